import { type Lru, lru } from "../../../base/lru.ts";
import type { SessionState } from "../../../session/record.ts";
import { limits } from "../limits.ts";
import type { DroppedWrites } from "./dropped-writes.ts";
import type { LogoutRule } from "./libraries.ts";
import type { LogoutRules } from "./logout-rules.ts";
import { Succession } from "./succession.ts";

/** The stamp times at which a session was created and its content was last replaced. */
interface Version {
  readonly lifeTime: number;
  readonly floorTime: number;
}

/** All clients of a node share this state. */
export interface SharedReads {
  readonly rules: LogoutRules;
  /** The keys that were reported as missing to any client since the stamp time `sinceTime`. */
  readonly misses: Lru<string, true>;
  readonly sinceTime: number;
  readonly dropped: DroppedWrites;
}

/**
 * Remembers what one client last read of the sessions whose ids are reused. That shows whether its
 * write was made before or after a logout, which late-saves.ts asks. libraries.ts explains each rule.
 */
export class ReadSet {
  readonly succession = new Succession();
  /** Whether the client has read, saved or deleted any key. */
  hasUsedKeys = false;
  /** Most clients need none, and PHP connects for each request. */
  #own: Lru<string, Version | "missing"> | undefined;
  readonly #shared: SharedReads;
  /** The keys that the running transaction or script has deleted. It is undefined if none is running. */
  #deletedAtOnce: Set<string> | undefined;

  constructor(shared: SharedReads) {
    this.#shared = shared;
  }

  /** Records that the client was told that the key does not exist. */
  missed(key: string): void {
    this.hasUsedKeys = true;
    const { rules, misses, dropped } = this.#shared;
    dropped.missed(key);
    const rule = rules.reuseOf(key);
    if (rule === undefined || (rule === "request" && this.hasRead(key))) return;
    if (rule !== "pool") this.#note(key, "missing");
    misses.set(key, true);
  }

  /** Runs a transaction or a script, which may write a key again after deleting it. */
  atOnce(run: () => void): void {
    const outer = this.#deletedAtOnce;
    this.#deletedAtOnce ??= new Set();
    try {
      run();
    } finally {
      this.#deletedAtOnce = outer;
    }
  }

  isReplacing(key: string): boolean {
    return this.#deletedAtOnce?.has(key) === true;
  }

  deleted(key: string): void {
    this.#deletedAtOnce?.add(key);
    this.hasUsedKeys = true;
    const rule = this.#shared.rules.reuseOf(key);
    if (rule !== undefined && rule !== "pool") this.#note(key, "missing");
  }

  /** Records that the client has read the content of a key, which it may save again. */
  read(key: string, lifeTime: number, floorTime: number): void {
    this.succession.found(key);
    this.hasUsedKeys = true;
    const rule = this.#shared.rules.reuseOf(key);
    if (rule === undefined || (rule === "request" && this.hasRead(key))) return;
    this.#knows(key, rule, { lifeTime, floorTime });
  }

  /** Records that the client was told that the key exists. That does not show it a new session. */
  found(key: string, { life, floor }: SessionState): void {
    const rule = this.#shared.rules.reuseOf(key);
    if (rule === undefined || this.hasRead(key)) return;
    this.#knows(key, rule, { lifeTime: life.stamp.time, floorTime: floor.time });
  }

  /** Records that the client has saved a whole session, and so knows it up to that write. */
  wrote(key: string, time: number): void {
    this.hasUsedKeys = true;
    const rule = this.#shared.rules.reuseOf(key);
    if (rule !== undefined) this.#knows(key, rule, { lifeTime: time, floorTime: time });
  }

  /** Records a write of items to this life of a key. A client that never reads holds no old content. */
  wroteItems(key: string, lifeTime: number): void {
    const { misses } = this.#shared;
    this.hasUsedKeys = true;
    if (this.#own?.has(key)) this.#note(key, { lifeTime, floorTime: 0 });
    if (misses.size > 0) misses.delete(key);
  }

  /** Whether the client holds content of the key, as far as a rule needs to know. */
  hasRead(key: string): boolean {
    return this.#versionOf(key) !== undefined;
  }

  /**
   * Whether the client's last read found the key, so that it surely writes the old session. That is
   * unknown under the rule `request`, which keeps only the first read.
   */
  holdsOldSession(key: string): boolean {
    return this.hasRead(key) && this.#shared.rules.ruleOf(key) === "connection";
  }

  hasMissed(key: string): boolean {
    const { rules, misses } = this.#shared;
    return this.#own?.peek(key) === "missing" || (misses.has(key) && rules.ruleOf(key) === "pool");
  }

  /** Whether this client writes without having seen the logout at this stamp time. */
  isBeforeLogout(key: string, time: number): boolean {
    const { rules, misses, sinceTime } = this.#shared;
    const rule = rules.ruleOf(key);
    if (rule === "pool") return !misses.has(key) && time >= sinceTime;
    // Under `never` and `spring`, a new login has a new id, so every write to a deleted key is late.
    if (rule !== "connection" && rule !== "request") return rule !== "off";
    // A slow request has read the session, whereas a new login was told that the session is gone.
    const told = this.#own?.peek(key);
    if (told !== undefined) return told !== "missing";
    // This client has read nothing, so its request may have reconnected. The write may be a new login if
    // another client was told that the session is gone, or if the logout is older than this sidecar.
    return !misses.has(key) && time >= sinceTime;
  }

  /**
   * Whether the session that this client has read was replaced by a new one with the same id. A later
   * creation time alone does not prove that, because two nodes may create one session concurrently.
   */
  isOfEarlierLife(key: string, { life, floor }: SessionState): boolean {
    const told = this.#versionOf(key);
    if (told === undefined || life.stamp.time <= told.lifeTime) return false;
    return floor.time > Math.max(told.floorTime, told.lifeTime);
  }

  #note(key: string, version: Version | "missing"): void {
    this.#own ??= lru(limits.redisReadSetMax);
    this.#own.set(key, version);
  }

  #versionOf(key: string): Version | undefined {
    const told = this.#own?.peek(key);
    return told === "missing" ? undefined : told;
  }

  #knows(key: string, rule: LogoutRule, version: Version): void {
    const { misses } = this.#shared;
    if (rule !== "pool") this.#note(key, version);
    if (misses.size > 0) misses.delete(key);
  }
}
