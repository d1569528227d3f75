import { BoundedMap } from "../../../base/bounded-map.ts";
import type { SessionState } from "../../../session/record.ts";
import { limits } from "../limits.ts";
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
  readonly misses: BoundedMap<string, true>;
  readonly sinceTime: number;
}

/**
 * Remembers what one client last read of the sessions whose ids are reused. That shows whether its
 * write was made before or after a logout; see logout-rules.ts.
 */
export class ReadSet {
  readonly succession = new Succession();
  readonly #own = new BoundedMap<string, Version | "missing">(limits.redisReadSetMax);
  readonly #shared: SharedReads;
  /** The keys that the running transaction or script has deleted. It is undefined if none is running. */
  #deletedAtOnce: Set<string> | undefined;

  constructor(shared: SharedReads) {
    this.#shared = shared;
  }

  /** Records that the client was told that the key does not exist. */
  missed(key: string): void {
    const { rules, misses } = this.#shared;
    if (!rules.isReused(key)) return;
    this.#note(key, "missing");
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
    if (this.#shared.rules.isReused(key)) this.#note(key, "missing");
  }

  /** Records that the client has read a session, which it may save again. */
  read(key: string, lifeTime: number, floorTime: number): void {
    this.succession.found(key);
    this.#knows(key, lifeTime, floorTime);
  }

  #knows(key: string, lifeTime: number, floorTime: number): void {
    const { rules, misses } = this.#shared;
    const rule = rules.reuseOf(key);
    if (rule === "connection") this.#own.set(key, { lifeTime, floorTime });
    if (rule !== undefined && misses.size > 0) misses.delete(key);
  }

  /** Records that the client has saved a whole session, and so knows it up to that write. */
  wrote(key: string, time: number): void {
    this.#knows(key, time, time);
  }

  hasMissed(key: string): boolean {
    const { rules, misses } = this.#shared;
    return this.#own.get(key) === "missing" || (misses.has(key) && rules.ruleOf(key) === "pool");
  }

  /** Whether this client writes without having seen the logout at this stamp time. */
  isBeforeLogout(key: string, time: number): boolean {
    const { rules, misses, sinceTime } = this.#shared;
    const rule = rules.ruleOf(key);
    if (rule === "pool") return !misses.has(key) && time >= sinceTime;
    if (rule !== "connection") return rule !== "off";
    const told = this.#own.get(key);
    if (told !== undefined) return told !== "missing";
    // A new login must not be dropped because its request has lost a connection, or its sidecar.
    return !misses.has(key) && time >= sinceTime;
  }

  /**
   * Whether the session that this client has read was replaced by a new one with the same id. A later
   * creation time alone does not prove that, because two nodes may create one session concurrently.
   */
  isOfEarlierLife(key: string, { life, floor }: SessionState): boolean {
    const told = this.#own.size > 0 ? this.#own.get(key) : undefined;
    if (told === undefined || told === "missing") return false;
    return life.stamp.time > told.lifeTime && floor.time > told.floorTime;
  }

  #note(key: string, told: Version | "missing"): void {
    if (this.#shared.rules.ruleOf(key) === "connection") this.#own.set(key, told);
  }
}
