/**
 * Learns how apps name their sessions, for an operator's commands: `doctor` proposes logout rules, `why`
 * tries prefixes, and `logout` admits what it cannot find. Nothing here affects a write.
 *
 * A change only puts its id into a ring. The ring is examined every few seconds, so the work does not
 * grow with the load, and a busy node sees a sample. Changes from peers count too, so any node can tell.
 */
import { lru } from "../../../base/lru.ts";
import { Ring } from "../../../base/ring.ts";
import type { Change } from "../../../core/store/change.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { limits } from "../../limits.ts";
import { isPlain, parseId } from "../keyspace/key-ids.ts";
import { isNative, kindOf } from "../keyspace/record-layout.ts";
import { isKey } from "./eviction-classes.ts";
import { randomIdAt } from "./key-patterns.ts";
import { springKeys } from "./libraries.ts";
import { LogoutRules } from "./logout-rules.ts";
import { type Exclusion, type FoundForm, SessionForms } from "./session-forms.ts";
import { isProbableSession } from "./session-signs.ts";

export interface KeyFindings {
  /** The entries of `local.redisLogoutRules`. */
  readonly logoutRules: readonly string[];
  /** What recent ids have before their random part. That may be secret, so it is not in `stats`. */
  readonly prefixes: readonly string[];
  /** Those of `prefixes` under which a key has behaved like a session. */
  readonly sessionPrefixes: readonly string[];
  /** Keys that behave like sessions and have no rule. */
  readonly forms: readonly FoundForm[];
  /** Guesses do not count, because this decides the exit code of `logout`. */
  readonly hasRedisSessions: boolean;
}

export interface SurveySources {
  peek(id: string): StoredRecord | undefined;
}

/** Whether a key with the prefix has behaved like a session. A library has other keys too. */
type HasSessions = boolean;

export class KeySurvey {
  readonly rules: LogoutRules;
  readonly #sources: SurveySources;
  readonly #logoutRules: readonly string[];
  readonly #changed = new Ring<string>(limits.surveySampleMax);
  readonly #deleted = new Ring<string>(limits.surveySampleMax);
  /** Sessions have their own table, so that the many prefixes of a cache cannot displace theirs. */
  readonly #sessionPrefixes = lru<string, HasSessions>(limits.surveyPrefixesMax);
  readonly #otherPrefixes = lru<string, HasSessions>(limits.surveyPrefixesMax);
  readonly #forms = new SessionForms();
  /** When a Redis session of a known library or a configured rule was last seen. */
  #knownSeenMs = Number.NEGATIVE_INFINITY;

  constructor(sources: SurveySources, logoutRules: readonly string[]) {
    this.#sources = sources;
    this.#logoutRules = logoutRules;
    this.rules = new LogoutRules(logoutRules);
  }

  note(id: string, change?: Change, state?: StoredRecord): void {
    if (change === "destroyed" && state !== undefined) this.#noteDeletion(state);
    this.#changed.add(id);
  }

  /** A late save may bring the key back before the next look, which would hide the logout. */
  #noteDeletion(record: StoredRecord): void {
    const key = keyOf(record.id);
    if (key === undefined || !isProbableSession(key, record, this.rules)) return;
    if ((key !== record.id || isKey(record)) && this.#doubtOf(key, record) === undefined)
      this.#deleted.add(key);
  }

  look(nowMs: number): void {
    for (const key of this.#deleted.take()) {
      const at = randomIdAt(key);
      if (this.#needsRule(key, at)) this.#forms.renewed(key, at, nowMs);
      this.#forms.deleted(key, at);
    }
    for (const id of new Set(this.#changed.take())) this.#examine(id, nowMs);
  }

  findings(nowMs: number): KeyFindings {
    this.look(nowMs);
    const sinceMs = nowMs - limits.surveyMemoryMs;
    return {
      logoutRules: this.#logoutRules,
      prefixes: [...new Set([...this.#sessionPrefixes.rkeys(), ...this.#otherPrefixes.rkeys()])],
      sessionPrefixes: [...this.#sessionPrefixes].flatMap(([prefix, has]) => (has ? prefix : [])),
      forms: this.#forms.found(sinceMs),
      hasRedisSessions: this.#knownSeenMs >= sinceMs,
    };
  }

  /** Whether the record of this id is a session by its name, or has the form of keys that behave so. */
  isSession(id: string): boolean {
    const key = keyOf(id);
    return key !== undefined && (this.rules.isSession(key) || this.#forms.has(key));
  }

  #examine(id: string, nowMs: number): void {
    const key = keyOf(id);
    if (key === undefined) return;
    const record = this.#sources.peek(id);
    const isLiveKey = record?.life.alive === true && (key !== id || isKey(record));
    const isKnown = this.rules.belongsToSessions(key);
    if (isKnown && isLiveKey && this.#knownSeenMs < nowMs && !isNative(record))
      this.#knownSeenMs = nowMs;
    const doubt = isLiveKey ? this.#doubtOf(key, record) : undefined;
    if (doubt !== undefined) this.#exclude(key, doubt, nowMs);
    const at = randomIdAt(key);
    if (at < 0) return;
    const isProbable = isLiveKey && isProbableSession(key, record, this.rules);
    const prefixes = isKnown || isProbable ? this.#sessionPrefixes : this.#otherPrefixes;
    const prefix = id.slice(0, at - key.length);
    prefixes.set(prefix, isProbable || prefixes.peek(prefix) === true);
    if (isProbable && doubt === undefined && this.#needsRule(key, at))
      this.#forms.renewed(key, at, nowMs);
    else if (record?.place === "tombstones") this.#forms.deleted(key, at);
  }

  /** A proposal comes after the configured entries, so it cannot change their keys. */
  #exclude(key: string, doubt: Exclusion, nowMs: number): void {
    if (!this.rules.isConfigured(key)) this.#forms.exclude(key, doubt, nowMs);
  }

  #doubtOf(key: string, record: StoredRecord): Exclusion | undefined {
    const { rules } = this;
    const isRuled =
      rules.ruleOf(key) !== "off" || (rules.isProtected(key) && kindOf(record) === "hash");
    return isRuled ? "ruled" : undefined;
  }

  /** A library's row may give a key no rule on purpose. Any app may use a prefix such as `session:`. */
  #needsRule(key: string, at: number): boolean {
    if (key.includes(springKeys.expiresInfix)) return false;
    return !this.rules.belongsToSessions(key) || (at > 0 && this.rules.isSession(key));
  }
}

function keyOf(id: string): string | undefined {
  return isPlain(id) ? id : parseId(id)?.key;
}
