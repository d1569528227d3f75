import { randomUUID } from "node:crypto";
import type { Redis } from "ioredis";
import { type Connector, isRefusal, optional, type Primary } from "../redis-connector/connector.ts";
import { nameOf } from "../redis-connector/engine-url.ts";

/**
 * The connection to one primary. It works like a circuit breaker: after a timeout, requests fail at
 * once until the primary answers again, so that it does not delay the keys of other shards.
 */
export class Shard {
  primary: Primary;
  error: unknown = new Error("no connection yet");
  /** This changes whenever the cursors of SCAN may have become invalid. */
  run = "";
  /** Its `maxmemory-policy`, if that lets it drop sessions. */
  evictsBy: string | undefined;
  readonly #connect: () => Promise<Redis>;
  #redis: Redis | undefined;
  #opening: Promise<void> | undefined;
  #canReadInfo = true;
  #isClosed = false;

  constructor(primary: Primary, connector: () => Connector, database: number) {
    this.primary = primary;
    this.#connect = () => connector().connect(primary, database);
  }

  get name(): string {
    return nameOf(this.primary);
  }

  /** The connection, or undefined while the shard is down. */
  get redis(): Redis | undefined {
    return this.#redis;
  }

  /** Connects if it is down, and reads its settings. This never rejects. */
  check(): Promise<void> {
    this.#opening ??= this.#check()
      .catch((error) => this.fail(error))
      .finally(() => {
        this.#opening = undefined;
      });
    return this.#opening;
  }

  /** The command is sent before this returns, so commands keep their order. */
  async ask<T>(command: (redis: Redis) => Promise<T>): Promise<T> {
    const redis = this.#redis;
    if (redis === undefined) throw this.error;
    try {
      return await command(redis);
    } catch (error) {
      if (!isRefusal(error) && redis === this.#redis) this.fail(error);
      throw error;
    }
  }

  fail(error: unknown): void {
    this.error = error;
    this.#redis?.disconnect();
    this.#redis = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.fail(new Error("it is no longer a primary"));
  }

  async #check(): Promise<void> {
    if (this.#redis !== undefined) return await this.#readInfo(this.#redis);
    const redis = await this.#connect();
    [this.run, this.#canReadInfo] = [randomUUID(), true];
    try {
      await this.#readInfo(redis);
      if (!this.#isClosed) this.#redis = redis;
    } finally {
      if (this.#redis !== redis) redis.disconnect();
    }
  }

  /** Reads the server's INFO. Rejects a server that is now a replica, as its reads may be stale. */
  async #readInfo(redis: Redis): Promise<void> {
    if (!this.#canReadInfo) return;
    const sections = ["server", "memory", "replication"].map((name) => optional(redis.info(name)));
    const info = (await Promise.all(sections)).join("");
    this.#canReadInfo = info !== "";
    if (/^role:slave/m.test(info)) throw new Error("it is a replica");
    this.run = /^run_id:.*/m.exec(info)?.[0] ?? this.run;
    const [, policy] = /^maxmemory_policy:(\S+)/m.exec(info) ?? [];
    this.evictsBy = /^maxmemory:[1-9]/m.test(info) && policy !== "noeviction" ? policy : undefined;
  }
}
