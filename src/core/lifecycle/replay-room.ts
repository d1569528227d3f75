import { limits as protocolLimits } from "../../protocol/limits.ts";
import { currentSlot } from "../store/expiry/expiry-wheel.ts";
import type { Store } from "../store/store.ts";
import { limits } from "./limits.ts";

/**
 * Keeps the store within its limits while a disk is restored, so that what fitted before fits again.
 *
 * A journal has the writes in their order, but not the expiries that made room for them. So the store
 * evicts nothing while it merges a block. If it is then too full, it repeats the sweeps of that time,
 * oldest first, and stops as soon as everything fits. The node had removed at least those records,
 * so none of them is renewed by a later block. Only what is still too much is evicted.
 *
 * That does not hold for a node that had evicted, whose sweeps never stop early. So the latest sweeps
 * are a last resort, and until the end of the disk the store may exceed its limits instead.
 */
export class ReplayRoom {
  readonly #store: Store;
  /** The times of sweeps that the node has run, ascending, and how many of them were repeated. */
  #sweepTimes: number[] = [];
  #repeated = 0;
  /** Whether all sweeps have once been too little. */
  #wasFull = false;
  /** A snapshot lists sessions by their hashes, which leaves the LRU lists in no useful order. */
  #isSorted = true;
  #isInSnapshot = false;

  constructor(store: Store) {
    this.#store = store;
  }

  /** Call this before a block is merged. */
  beforeBlock(writtenMs: number, isJournal: boolean): void {
    this.#store.memory.defersLimits = true;
    this.#isInSnapshot = !isJournal;
    this.#isSorted &&= isJournal;
    if (!isJournal) return;
    // A block is written a moment after its changes, which may be of the slot before.
    for (const atMs of [writtenMs - protocolLimits.expirySlotMs, writtenMs]) {
      if (currentSlot(atMs) > currentSlot(this.#sweepTimes.at(-1) ?? 0))
        this.#sweepTimes.push(atMs);
    }
  }

  /** Enforces the limits. `readUntilMs` is the time of the latest block so far. */
  make(readUntilMs: number, wallMs: number, isReading: boolean): void {
    const store = this.#store;
    if (!store.memory.defersLimits || store.memory.excess === undefined) return;
    // A snapshot has the writes that were made while it was taken, and the journal that follows it
    // has the deletions that made room for them.
    if (isReading && store.memory.fitsTimes(limits.replayOverloadMax)) return;
    this.#sweepEnded(readUntilMs);
    // A slow disk dates a block later than its changes.
    this.#repeatSweeps(readUntilMs - limits.replayLagMs, readUntilMs, wallMs);
    if (isReading && store.memory.fitsTimes(limits.replayOverloadMax)) return;
    if (!(isReading && this.#wasFull) && store.memory.excess === "memory") {
      this.#repeatSweeps(readUntilMs, readUntilMs, wallMs);
      this.#wasFull = store.memory.excess === "memory";
    }
    this.#enforceLimits(isReading);
  }

  /** Call this after each batch of a regular sweep. The restore ends when one is complete and all fits. */
  swept(wallMs: number): void {
    const store = this.#store;
    if (!store.memory.defersLimits) return;
    while (store.isSweeping && (store.memory.excess ?? "expired") !== "expired")
      store.sweep(wallMs);
    store.memory.defersLimits = !this.#enforceLimits(false) || store.isSweeping;
    this.#sweepTimes = [];
    this.#repeated = 0;
  }

  /** Returns false if more is to be evicted in later turns. */
  #enforceLimits(isReading: boolean): boolean {
    const { memory } = this.#store;
    // Journals bring back sessions that the node had evicted, and those should be evicted again.
    if (!this.#isSorted && memory.excess === "memory" && !(isReading && this.#isInSnapshot)) {
      memory.sortByLastWrite();
      this.#isSorted = true;
    }
    while (!memory.enforceLimits(limits.replayEvictionsMax))
      if (memory.fitsTimes(limits.replayOverloadMax)) return false;
    return true;
  }

  /** Nothing renews a record that has ended, so those are swept as of the latest block. */
  #sweepEnded(readUntilMs: number): void {
    const store = this.#store;
    for (
      let isLeft = true;
      isLeft && store.memory.excess !== undefined;
      isLeft = store.hasMoreEnded
    )
      store.sweepEnded(readUntilMs);
  }

  /** Expired records may be at their limit for good, so only the earlier sweeps are repeated for them. */
  #repeatSweeps(untilMs: number, readUntilMs: number, wallMs: number): void {
    const store = this.#store;
    for (;;) {
      const atMs = this.#sweepTimes[this.#repeated];
      const { excess } = store.memory;
      const isNeeded = excess === "memory" || (excess === "expired" && untilMs < readUntilMs);
      if (atMs === undefined || atMs > untilMs || !isNeeded) return;
      store.sweep(wallMs, atMs);
      if (!store.isSweeping) this.#repeated += 1;
      this.#sweepEnded(readUntilMs);
    }
  }
}
