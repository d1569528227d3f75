/**
 * Learns how apps name their sessions, for an operator's commands: `doctor` names those without a logout
 * rule, `why` tries prefixes, and `logout` admits what it cannot find. Nothing here affects a write.
 *
 * A change only puts its id into a sample. That is examined every few seconds, so the work does not grow
 * with the load. Changes from peers count too, so any node can tell.
 */
import { lru } from "../../../base/lru.ts";
import { stringName } from "../../../base/stored-names.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { limits } from "../../limits.ts";
import { isPlain, parseId } from "../keyspace/key-ids.ts";
import { isNative, typeOf, valueIn } from "../keyspace/record-layout.ts";
import { limits as redisLimits } from "../limits.ts";
import { emptyText } from "../resp/stored-value.ts";
import { patternOf } from "./key-patterns.ts";
import { namesLogin } from "./kinds/key-words.ts";
import { randomIdAt } from "./kinds/random-ids.ts";
import { kindOf, kindOfName, treatments } from "./kinds/record-kinds.ts";
import { isRenewedLikeSession } from "./kinds/record-signs.ts";
import { springKeys } from "./libraries.ts";
import { LogoutRules } from "./logout-rules.ts";
import { isOfNodeApp } from "./record-origins.ts";

export interface KeyFindings {
  /** The entries of `local.redisLogoutRules`. */
  readonly logoutRules: readonly string[];
  /** What recent ids have before their random part. That may be secret, so it is not in `stats`. */
  readonly prefixes: readonly string[];
  /** Those of `prefixes` under which a key has behaved like a session. */
  readonly sessionPrefixes: readonly string[];
  /** The patterns of keys that behave like sessions and have no rule. */
  readonly forms: readonly { readonly pattern: string }[];
  /** Guesses do not count, because this decides the exit code of `logout`. */
  readonly hasRedisSessions: boolean;
}

/** Whether a key with the prefix has behaved like a session. A library has other keys too. */
type HasSessions = boolean;

export class KeySurvey {
  readonly rules: LogoutRules;
  readonly #store: { peek(id: string): StoredRecord | undefined };
  readonly #logoutRules: readonly string[];
  readonly #sample = new Set<string>();
  /** Sessions have their own table, so that the many prefixes of a cache cannot displace theirs. */
  readonly #sessionPrefixes = lru<string, HasSessions>(limits.surveyPrefixesMax);
  readonly #otherPrefixes = lru<string, HasSessions>(limits.surveyPrefixesMax);
  /** Each pattern has the starts of a few ids, so keys that begin with one hash of a site count once. */
  readonly #unruled = lru<string, { ids: Set<string>; seenMs: number }>(limits.surveyPrefixesMax);
  /** When a Redis session of a known library or a configured rule was last seen. */
  #knownSeenMs = Number.NEGATIVE_INFINITY;

  constructor(store: { peek(id: string): StoredRecord | undefined }, rules: readonly string[]) {
    this.#store = store;
    this.#logoutRules = rules;
    this.rules = new LogoutRules(rules);
  }

  note(id: string): void {
    if (this.#sample.size < limits.surveySampleMax) this.#sample.add(id);
  }

  look(nowMs: number): void {
    for (const id of this.#sample) this.#examine(id, nowMs);
    this.#sample.clear();
  }

  findings(nowMs: number): KeyFindings {
    this.look(nowMs);
    const sinceMs = nowMs - limits.surveyMemoryMs;
    return {
      logoutRules: this.#logoutRules,
      prefixes: [...new Set([...this.#sessionPrefixes.rkeys(), ...this.#otherPrefixes.rkeys()])],
      sessionPrefixes: [...this.#sessionPrefixes].flatMap(([prefix, has]) => (has ? prefix : [])),
      forms: [...this.#unruled]
        .filter(([, { ids, seenMs }]) => ids.size === limits.surveyKeysMin && seenMs >= sinceMs)
        .map(([pattern]) => ({ pattern })),
      hasRedisSessions: this.#knownSeenMs >= sinceMs,
    };
  }

  /** Whether the record of this id is a session by its name, or has the pattern of keys that behave so. */
  isSession(id: string): boolean {
    const key = keyOf(id);
    if (key === undefined) return false;
    const unruled = this.#unruled.size > 0 ? this.#unruled.peek(patternOf(key)) : undefined;
    // A cache may be renewed too, so the pattern also has to name a login.
    if (unruled?.ids.size === limits.surveyKeysMin && namesLogin(patternOf(key))) return true;
    return kindOfName(key, this.rules) === "session";
  }

  #examine(id: string, nowMs: number): void {
    const key = keyOf(id);
    if (key === undefined) return;
    const record = this.#store.peek(id);
    const isLiveKey = record?.life.alive === true && !isOfNodeApp(record);
    const isKnown = this.rules.belongsToSessions(key);
    if (isKnown && isLiveKey && !isNative(record)) this.#knownSeenMs = nowMs;
    const at = randomIdAt(key);
    if (at < 0) return;
    const isProbable = isLiveKey && this.#behavesLikeSession(record);
    const prefixes = isKnown || isProbable ? this.#sessionPrefixes : this.#otherPrefixes;
    const prefix = id.slice(0, at - key.length);
    prefixes.set(prefix, isProbable || prefixes.peek(prefix) === true);
    const pattern = isProbable && this.#lacksRule(key, record) ? patternOf(key) : "";
    if (pattern === "") return;
    const ids = this.#unruled.peek(pattern)?.ids ?? new Set();
    if (ids.size < limits.surveyKeysMin)
      ids.add(key.slice(at, at + redisLimits.redisRandomIdCharsMin));
    this.#unruled.set(pattern, { ids, seenMs: nowMs });
  }

  #behavesLikeSession(record: StoredRecord): boolean {
    const { isSession, tombstone } = treatments[kindOf(record, this.rules)];
    return isSession && tombstone !== "brief" && isRenewedLikeSession(record);
  }

  /** A library's row may give a key no rule on purpose. Any app may use a prefix such as `session:`. */
  #lacksRule(key: string, record: StoredRecord): boolean {
    const { rules } = this;
    if (rules.ruleOf(key) !== "off") {
      // A default rule may leave this value out. An empty session of PHP shows nothing.
      const content = typeOf(record) === "hash" ? record.inPlace() : valueIn(record, stringName);
      return content !== undefined && content !== emptyText && rules.isOtherUse(key, content);
    }
    if (key.includes(springKeys.expiresInfix)) return false;
    if (rules.isProtected(key) && typeOf(record) === "hash") return false;
    return !rules.belongsToSessions(key) || rules.isLogin(key);
  }
}

function keyOf(id: string): string | undefined {
  return isPlain(id) ? id : parseId(id)?.key;
}
