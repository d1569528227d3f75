import type { WriteOutcome } from "../../core/commands/commands.ts";
import type { RecordReader } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import { reuseOf } from "./logout-rule.ts";

const { redisMissesMax, redisReadSetMax } = limits;

/** When a session was begun, and when its content was last replaced. */
type Version = Pick<RecordReader, "lifeTime" | "floorTime">;

/**
 * What a client was last told of sessions whose ids are used again. That shows whether its write
 * knows of a logout; see logout-rule.ts.
 */
export class ReadSet {
  readonly #own = new Map<string, Version | "missing">();
  /** What any client of this node has missed, for libraries with a pool of connections. */
  readonly #shared: Set<string>;

  constructor(shared: Set<string>) {
    this.#shared = shared;
  }

  /** The client is told that there is no such key. */
  missed(key: string): void {
    this.forget(key);
    const reuse = reuseOf(key);
    if (reuse === "byConnection") trim(this.#own.set(key, "missing"), redisReadSetMax);
    else if (reuse === "byPool") trim(this.#shared.add(key), redisMissesMax);
  }

  /** The client is given a string, which it may save again. */
  read(key: string, { lifeTime, floorTime }: Version): void {
    this.forget(key);
    if (reuseOf(key) !== "byConnection") return;
    trim(this.#own.set(key, { lifeTime, floorTime }), redisReadSetMax);
  }

  /** The client has saved a whole session, and so knows of it up to that write. */
  wrote(key: string, { stamp }: WriteOutcome): void {
    if (stamp === undefined || this.#own.size === 0 || !this.#own.has(key)) return;
    this.#own.set(key, { lifeTime: stamp.time, floorTime: stamp.time });
  }

  /** The client knows of the key as it is now, so what it was told before does not matter. */
  forget(key: string): void {
    if (this.#own.size > 0) this.#own.delete(key);
    if (this.#shared.size > 0) this.#shared.delete(key);
  }

  hasMissed(key: string): boolean {
    return this.#own.get(key) === "missing" || this.#shared.has(key);
  }

  versionOf(key: string): Version | undefined {
    const told = this.#own.size > 0 ? this.#own.get(key) : undefined;
    return told === "missing" ? undefined : told;
  }
}

function trim(keys: Set<string> | Map<string, unknown>, sizeMax: number): void {
  if (keys.size > sizeMax) keys.delete(keys.keys().next().value as string);
}
