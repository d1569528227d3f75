import type { Redis } from "ioredis";
import {
  Connector,
  type EngineOptions,
  isRefusal,
  type Layout,
  type Primary,
  reasonOf,
  redirectOf,
} from "../redis-connector/connector.ts";
import { nameOf } from "../redis-connector/engine-url.ts";
import { slotCount, slotOf } from "../redis-connector/hash-slot.ts";
import { limits } from "./limits.ts";
import { script } from "./script.ts";
import { type Access, Shard } from "./shard.ts";

/** One result per key, which is undefined if the key's shard did not answer. */
export type Each<T> = (T | undefined)[];

type Command<T> = (redis: Redis) => Promise<T>;

const probe = script<number>("return 1");

/**
 * Routes each command to the primary that holds its key: a single server, the master that Sentinels
 * name, or a cluster node. The cluster client of ioredis is not used, since it hides the shards.
 */
export class Engine {
  /** Why the last command has failed. */
  lastError: unknown;
  /** `hidden` is one endpoint in front of several shards, where a script may use only one slot. */
  kind: "single" | "cluster" | "hidden" = "single";
  /** Only a script tells `hidden` from `single`, and no script runs while writes are paused. */
  isKindKnown = true;
  /** New options apply from the next connection on. */
  options: EngineOptions;
  #shards = new Map<string, Shard>();
  readonly #ofSlots: (Shard | undefined)[] = [];
  #sentinel: Redis | undefined;
  #finding: Promise<void> | undefined;
  #probing: Promise<void> | undefined;
  #layoutDueMs = 0;
  #turn = 0;
  #extraMs = 0;

  constructor(options: EngineOptions) {
    this.options = options;
  }

  /** The shards that own slots, in slot order. */
  get shards(): Shard[] {
    return [...this.#shards.values()].filter(({ primary }) => primary.slots.length > 0);
  }

  /** Follows failovers, and reconnects. Rejects if no primary answers. */
  async refresh(): Promise<void> {
    const isUp = () => this.shards.some(({ redis }) => redis !== undefined);
    this.#finding ??= this.#findLayout(isUp()).finally(() => {
      this.#finding = undefined;
    });
    // A silent Sentinel or shard must not delay the use of the shards that are up.
    await (isUp() ? within(limits.bridgeLookMs, this.#finding.catch(this.#note)) : this.#finding);
    const checks = Promise.all(this.shards.map((shard) => shard.check()));
    await within(limits.bridgeLookMs, checks);
    if (!isUp()) await checks;
    if (!isUp()) throw this.shards[0]?.error;
    if (this.isKindKnown) return;
    this.#probing ??= this.#findKind().finally(() => {
      this.#probing = undefined;
    });
    await within(limits.bridgeLookMs, this.#probing);
  }

  /** Gives further commands this much more time than usual. */
  extendTimeouts(extraMs: number): void {
    this.#extraMs = extraMs;
    for (const { connections } of this.#shards.values()) {
      for (const { options } of connections)
        options.commandTimeout = limits.bridgeCommandMsMax + extraMs;
    }
  }

  close(): void {
    this.#sentinel?.disconnect();
    for (const shard of this.#shards.values()) shard.close();
  }

  /** The first slot of each slot range that can fail or roll back independently. */
  get parts(): number[] {
    if (this.kind !== "hidden") return this.shards.map(firstSlotOf);
    return Array.from({ length: limits.bridgeHiddenParts }, (_, at) => at * hiddenSlots);
  }

  partOf(key: string): number {
    if (this.kind === "hidden") return slotOf(key) - (slotOf(key) % hiddenSlots);
    return firstSlotOf(this.shardOf(key));
  }

  shardOf(key: string): Shard | undefined {
    return this.#ofSlots[this.kind === "cluster" ? slotOf(key) : 0];
  }

  /** Sends a command to the key's shard before returning, and follows one redirection. */
  async ask<T>(key: string, command: Command<T>, access: Access = "read"): Promise<T> {
    const shard = this.shardOf(key);
    if (shard === undefined) throw new Error("no node of the cluster serves the key's slot");
    const from = shard.redis;
    try {
      return await shard.ask(command, access);
    } catch (error) {
      const redirect = from && redirectOf(error, from);
      if (redirect === undefined) throw error;
      if (!redirect.isAsk) this.#layoutDueMs = 0;
      const target = this.#shardAt({ ...redirect, slots: [] });
      if (target.redis === undefined) await target.check();
      return await target.ask((redis) => {
        if (redirect.isAsk) redis.asking().catch(() => {});
        return command(redis);
      }, access);
    }
  }

  /** Like `ask`, but returns undefined on failure, and keeps the error in `lastError`. */
  try<T>(key: string, command: Command<T>, access: Access): Promise<T | undefined> {
    return this.ask(key, command, access).catch(this.#note);
  }

  /**
   * Returns each key's value, or null if the key does not exist. Unless it `takesLarge`, it only tells
   * which values are large sessions. Only their heads are sent, so no other reply waits long for them.
   */
  async get(
    keys: readonly string[],
    timeoutMs: number,
    takesLarge: boolean,
  ): Promise<Each<Buffer | null | "large">> {
    const read = async (key: string) => {
      const value = await (takesLarge ? this.range(key, 0, -1) : this.#getSmall(key));
      // No stored value is empty.
      return value.length === 0 ? null : value;
    };
    if (this.kind !== "cluster") return await Promise.all(this.together(() => keys.map(read)));
    const results: Each<Buffer | null | "large"> = keys.map(() => undefined);
    const get = async (key: string, at: number) => {
      results[at] = await read(key).catch(this.#note);
    };
    await within(timeoutMs + this.#extraMs, Promise.all(this.together(() => keys.map(get))));
    return [...results];
  }

  /** Batches the commands that `send` issues into one write per server. */
  together<T>(send: () => T): T {
    const streams = this.shards.flatMap(({ connections }) =>
      connections.map(({ stream }) => stream),
    );
    for (const stream of streams) stream.cork();
    const sent = send();
    for (const stream of streams) stream.uncork();
    return sent;
  }

  /** Most values fit into the head. A script could do this in one step, but at twice the server's CPU. */
  async #getSmall(key: string): Promise<Buffer | "large"> {
    const head = await this.range(key, 0, limits.bridgeHeadBytes - 1);
    if (head.length < limits.bridgeHeadBytes) return head;
    // The commands that the manual lists for a Redis user do not include STRLEN.
    const last = limits.bridgeValueBytesMax - 1;
    if ((await this.range(key, last, last)).length > 0) return "large";
    // Another node may have replaced the value meanwhile, so the head is read again.
    const value = await this.range(key, 0, last);
    return value.length > last ? "large" : value;
  }

  /** Reads the bytes from `first` to `last` of a value, where -1 is its end. */
  range(key: string, first: number, last: number): Promise<Buffer> {
    return this.ask(key, (redis) => redis.getrangeBuffer(key, first, last));
  }

  readonly #note = (error: unknown): undefined => {
    this.lastError = error;
  };

  readonly #connector = () => new Connector(this.options, limits.bridgeCommandMsMax);

  async #findLayout(isUp: boolean): Promise<void> {
    const connector = this.#connector();
    if (this.options.master === undefined && isUp) {
      const up = this.shards.filter(({ redis }) => redis !== undefined);
      const isDue = up.length < this.shards.length || performance.now() >= this.#layoutDueMs;
      const asked = this.kind === "cluster" && isDue ? up[this.#turn++ % up.length] : undefined;
      if (asked) this.#adopt(await asked.ask((redis) => connector.layoutFrom(redis)));
      return;
    }
    const known = this.#sentinel && (await connector.layoutFrom(this.#sentinel).catch(this.#note));
    if (known) return this.#adopt(known);
    this.#sentinel?.disconnect();
    this.#sentinel = undefined;
    // The hosts in the URL may be gone, while shards that were discovered through them are back.
    const found = await connector.discover().catch((error) => {
      if (this.shards.length === 0) throw error;
    });
    if (found === undefined) return;
    const { seed, layout } = found;
    if (this.options.master !== undefined) this.#sentinel = seed;
    else {
      seed.disconnect();
      if (layout.isCluster || this.kind === "cluster")
        this.kind = layout.isCluster ? "cluster" : "single";
      this.isKindKnown = layout.isCluster;
    }
    this.#adopt(layout);
  }

  /** This never rejects. */
  async #findKind(): Promise<void> {
    const kind = await this.shards[0]?.ask(kindBehind, "write").catch(this.#note);
    if (kind !== undefined && !this.isKindKnown) [this.kind, this.isKindKnown] = [kind, true];
  }

  #adopt({ primaries }: Layout): void {
    const shards = primaries.map((primary) => Object.assign(this.#shardAt(primary), { primary }));
    // A node that is importing its first slot is in no layout yet, and is reconnected on demand.
    for (const shard of this.#shards.values()) if (!shards.includes(shard)) shard.close();
    this.#shards = new Map(shards.map((shard) => [shard.name, shard]));
    this.#ofSlots.length = 0;
    this.#ofSlots.length = slotCount;
    for (const shard of shards) {
      for (const [first, last] of shard.primary.slots) this.#ofSlots.fill(shard, first, last + 1);
    }
    this.#layoutDueMs = performance.now() + limits.bridgeLayoutMs;
  }

  #shardAt(primary: Primary): Shard {
    const { database = 0 } = this.options;
    const connect = () => new Shard(primary, this.#connector, database);
    return this.#shards.getOrInsertComputed(nameOf(primary), connect);
  }
}

const hiddenSlots = slotCount / limits.bridgeHiddenParts;

function firstSlotOf(shard: Shard | undefined): number {
  return shard?.primary.slots[0]?.[0] ?? 0;
}

async function kindBehind(endpoint: Redis): Promise<"single" | "hidden"> {
  try {
    await probe(endpoint, ["sc:{a}", "sc:{b}"], []);
    return "single";
  } catch (error) {
    if (!isRefusal(error) || reasonOf(error).startsWith("LOADING")) throw error;
    return /slot|shard/i.test(reasonOf(error)) ? "hidden" : "single";
  }
}

/** Resolves like the promise, or with undefined after the timeout. */
export function within<T>(timeoutMs: number, promise: Promise<T>): Promise<T | undefined> {
  const { promise: timeout, resolve } = Promise.withResolvers<undefined>();
  const timer = setTimeout(resolve, timeoutMs, undefined);
  return Promise.race([promise, timeout]).finally(() => clearTimeout(timer));
}
