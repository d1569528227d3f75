import type { BackingRequest } from "../core/backing/backing-store.ts";
import { limits as coreLimits } from "../core/backing/limits.ts";
import { reasonOf } from "../redis-connector/connector.ts";
import { slotCount } from "../redis-connector/hash-slot.ts";
import {
  type BridgeSettings,
  type BridgeStatus,
  type FromBridge,
  noStatus,
  type Verdict,
} from "./bridge-messages.ts";
import { Engine, within } from "./engine.ts";
import { KeyChain } from "./key-chain.ts";
import { limits } from "./limits.ts";
import { Marks, type Reading } from "./marks.ts";
import { Meta, type StoreFacts } from "./meta.ts";
import { KeyNames } from "./record-seal.ts";
import { StoredRecords } from "./stored-records.ts";

/** Connects one sidecar to the engine. It keeps no session, so it may be killed at any time. */
export class Bridge {
  /** The sidecar's answer to `BridgeStatus.old`. */
  verdict: Verdict | undefined;
  readonly #names: KeyNames;
  readonly #chain: KeyChain;
  readonly #engine: Engine;
  readonly #meta: Meta;
  readonly #marks: Marks;
  readonly #records: StoredRecords;
  readonly #idleMsMax: number;
  /** The tickets of the running requests that move a large session. */
  readonly #largeTickets = new Set<number>();
  #status = noStatus;
  /** The store whose content this bridge has served. */
  #trustedId = 0;
  #isRolledBack = false;

  constructor({ engine, cluster, identity, keys, writer, idleMsMax }: BridgeSettings) {
    const names = new KeyNames(cluster, Buffer.from(identity));
    const chain = new KeyChain(keys);
    this.#names = names;
    this.#chain = chain;
    this.#engine = new Engine(engine);
    this.#meta = new Meta(names, chain);
    this.#marks = new Marks(names.marks, writer);
    const parts = { names, chain, engine: this.#engine, meta: this.#meta, marks: this.#marks };
    this.#records = new StoredRecords(parts);
    this.#idleMsMax = idleMsMax;
  }

  change({ engine, keys }: BridgeSettings): void {
    this.#engine.options = engine;
    this.#chain.rekey(keys);
  }

  /**
   * Runs a request. It never rejects, and reports failures in the reply. `metLarge` is called before
   * the request reads a large session.
   */
  async run(request: BackingRequest, metLarge?: () => void): Promise<FromBridge> {
    const about = { kind: "reply", ticket: request.ticket } as const;
    const failure = { ...about, block: new Uint8Array(0), failed: "all" } as const;
    if (this.#status.storeId === 0) return failure;
    if (request.isLarge) this.#largeTickets.add(request.ticket);
    this.#setTimeouts();
    try {
      const reply = await this.#records.run(request, () => {
        this.#largeTickets.add(request.ticket);
        this.#setTimeouts();
        metLarge?.();
      });
      const { lastError } = this.#engine;
      if (reply.failed.length > 0 && lastError) this.#report({ error: reasonOf(lastError) });
      return { ...about, ...reply };
    } catch (error) {
      this.#report({ error: reasonOf(error) });
      return failure;
    } finally {
      if (this.#largeTickets.delete(request.ticket)) this.#setTimeouts();
    }
  }

  /** A command that is sent while a large session is on its way queues behind that session. */
  #setTimeouts(): void {
    this.#engine.extendTimeouts(this.#largeTickets.size > 0 ? coreLimits.backingLargeExtraMs : 0);
  }

  get status(): BridgeStatus {
    const { shards } = this.#engine;
    const shardsDown = shards.flatMap(({ name, redis, error, primary }) => {
      const slots = primary.slots.reduce((sum, [first, last]) => sum + last + 1 - first, 0);
      return redis ? [] : { name, error: reasonOf(error), share: slots / slotCount };
    });
    return {
      ...this.#status,
      shardsDown,
      evictsBy: shards.find(({ evictsBy }) => evictsBy)?.evictsBy,
      unreadable: this.#records.unreadable,
      residentBytes: process.memoryUsage.rss(),
    };
  }

  /** Checks whether the engine is usable, and whether it has lost data. */
  async look(): Promise<void> {
    try {
      await this.#engine.refresh();
      await this.#look(await this.#marks.read(this.#engine));
    } catch (error) {
      this.#report({ storeId: 0, old: undefined, error: reasonOf(error) });
    }
  }

  close(): void {
    this.#engine.close();
  }

  async #look(readings: readonly Reading[]): Promise<void> {
    if (readings.length === 0) throw this.#engine.lastError;
    for (const { loss } of readings) {
      if (loss === undefined) continue;
      this.#report({ loss, losses: this.#status.losses + 1 });
      this.#isRolledBack = true;
    }
    let facts = await this.#readMeta(readings);
    const { storeId } = facts;
    const idleMs = idleMsOf(readings, facts);
    const isOld = idleMs > this.#idleMsMax;
    const { verdict } = this;
    this.verdict = undefined;
    if (isOld && !facts.isNew && (storeId !== this.#trustedId || this.#isRolledBack)) {
      if (verdict === undefined) {
        const old = { storeId, idleMs, isRolledBack: this.#isRolledBack };
        return this.#report({ storeId: 0, old, error: "its content is old, and is being checked" });
      }
      if (verdict.voidMs > 0) await this.#meta.voidBefore(this.#engine, verdict.voidMs);
      facts = await this.#readMeta(readings);
    }
    [this.#trustedId, this.#isRolledBack] = [storeId, false];
    this.#chain.voidMs = facts.voidMs;
    const writers = [...new Set(readings.flatMap((reading) => reading.writers))];
    if (this.#status.storeId === 0) this.#report({ error: undefined });
    this.#report({ storeId, old: undefined, voidMs: facts.voidMs, writers });
    const copy = this.#engine.kind === "cluster" ? facts.copy : undefined;
    // Paused writes must not delay the news that the engine can be read.
    const writes = [
      this.#marks.renew(this.#engine, readings, copy),
      this.#noteUse(readings, facts),
    ];
    await within(limits.bridgeLookMs, Promise.all(writes));
    // If this user may not run INFO, a replica is detected only when it refuses the mark.
    const { shards } = this.#engine;
    if (shards.every(({ redis }) => redis === undefined)) throw shards[0]?.error;
  }

  async #noteUse(readings: readonly Reading[], { usedMs }: StoreFacts): Promise<void> {
    const nowMs = nowMsOf(readings);
    const everyMs = Math.min(limits.bridgeUsedMs, this.#idleMsMax * limits.bridgeUsedShare);
    // The engine's clock may have been set back.
    if (Math.abs(nowMs - usedMs) >= everyMs) await this.#meta.noteUse(this.#engine, nowMs);
  }

  async #readMeta(readings: readonly Reading[]): Promise<StoreFacts> {
    try {
      return await this.#meta.read(this.#engine);
    } catch (error) {
      const copy = readings.find(({ meta }) => meta !== undefined)?.meta;
      if (copy === undefined || this.#engine.shardOf(this.#names.meta)?.redis) throw error;
      return this.#meta.fromCopy(copy);
    }
  }

  #report(changes: Partial<BridgeStatus>): void {
    this.#status = { ...this.#status, ...changes };
  }
}

function nowMsOf(readings: readonly Reading[]): number {
  return Math.max(...readings.map(({ nowMs }) => nowMs));
}

/**
 * Returns how long no bridge has used the engine. Missing marks do not prove that content is old,
 * since an engine may evict any key. The less precise time in `meta` is used then.
 */
function idleMsOf(readings: readonly Reading[], { usedMs }: StoreFacts): number {
  const byMarks = Math.min(...readings.map(({ idleMs }) => idleMs));
  return Number.isFinite(byMarks) || usedMs === 0 ? byMarks : nowMsOf(readings) - usedMs;
}
