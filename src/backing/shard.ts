import { randomUUID } from "node:crypto";
import type { Redis } from "ioredis";
import { type Connector, isRefusal, optional, type Primary } from "../redis-connector/connector.ts";
import { nameOf } from "../redis-connector/engine-url.ts";

/** Each script counts as a write, since Redis holds back all scripts while writes are paused. */
export type Access = "read" | "write";

/**
 * The connections to one primary. They work like a circuit breaker: after a timeout, requests fail at
 * once until the primary answers again, so that it does not delay the keys of other shards.
 *
 * Reads have a connection of their own. Redis pauses writes for a failover, and answers each
 * connection in order, so a read would wait behind a paused write.
 */
export class Shard {
  primary: Primary;
  error: unknown = new Error("no connection yet");
  /** This changes whenever the cursors of SCAN may have become invalid. */
  run = "";
  /** Its `maxmemory-policy`, if that lets it drop sessions. */
  evictsBy: string | undefined;
  readonly #connect: () => Promise<Redis>;
  #reader: Redis | undefined;
  #writer: Redis | undefined;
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

  /** The connection for reads, or undefined while the shard is down. */
  get redis(): Redis | undefined {
    return this.#reader;
  }

  get connections(): Redis[] {
    return [this.#reader, this.#writer].filter((redis) => redis !== undefined);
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

  /** The command is sent before this returns, so the commands of one kind keep their order. */
  async ask<T>(command: (redis: Redis) => Promise<T>, access: Access = "read"): Promise<T> {
    const redis = access === "read" ? this.#reader : this.#writer;
    if (redis === undefined) throw this.error;
    try {
      return await command(redis);
    } catch (error) {
      if (!isRefusal(error) && redis === this.#reader) this.fail(error);
      else if (!isRefusal(error) && redis === this.#writer) this.#failWrites(error);
      throw error;
    }
  }

  fail(error: unknown): void {
    this.#failWrites(error);
    this.#reader?.disconnect();
    this.#reader = undefined;
  }

  #failWrites(error: unknown): void {
    this.error = error;
    this.#writer?.disconnect();
    this.#writer = undefined;
  }

  close(): void {
    this.#isClosed = true;
    this.fail(new Error("it is no longer a primary"));
  }

  async #check(): Promise<void> {
    if (this.#reader === undefined) return await this.#open();
    await this.#readInfo(this.#reader);
    if (this.#writer === undefined) await this.#open().catch((error) => this.#failWrites(error));
  }

  /** Both connections are made anew, since the address may lead to another server by now. */
  async #open(): Promise<void> {
    const tries = await Promise.allSettled([this.#connect(), this.#connect()]);
    const opened = tries.flatMap((one) => (one.status === "fulfilled" ? one.value : []));
    try {
      for (const one of tries) if (one.status === "rejected") throw one.reason;
      [this.run, this.#canReadInfo] = [randomUUID(), true];
      await this.#readInfo(opened[0] as Redis);
      if (this.#isClosed) return;
      // QUIT lets the reads that are on their way finish.
      const former = this.#reader;
      former?.quit().catch(() => former.disconnect());
      [this.#reader, this.#writer] = opened.splice(0);
    } finally {
      for (const redis of opened) redis.disconnect();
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
