import { limits as protocolLimits } from "../../protocol/limits.ts";
import { currentSlot } from "../store/expiry/expiry-wheel.ts";
import type { Store } from "../store/store.ts";
import { limits } from "./limits.ts";

/** The order of the store's LRU lists. A snapshot lists sessions by their hashes, not by their use. */
type LruOrder =
  /** The lists are in the order of the last writes. */
  | "sorted"
  /** The latest block was of a snapshot. A sort is useless yet, since more of the snapshot may follow. */
  | "in_snapshot"
  /** A journal has followed the snapshot, so a sort lasts. */
  | "after_snapshot";

/** What the disk has shown of the last run. It "was_full" if its records did not fit after all sweeps. */
type LastRun = "had_room" | "was_full";

/**
 * Keeps the store within its limits while a disk is restored, so that what fitted before fits again.
 *
 * A journal has the writes in their order, but not the expiries that made room for them. Suppose
 * that the last run had room for two sessions:
 *
 * 1. It creates A for a year, and B for a minute.
 * 2. B expires, and a sweep removes B. The journal does not show that.
 * 3. It creates C, and restarts.
 * 4. The restore merges A, B and C. A store that enforced its limits now would evict A, the oldest.
 *
 * Sweeping as of the present is no remedy, since a block that is yet to be read may renew B. So this
 * class enforces the limits in the store's place, from the first block until the first complete
 * sweep after which all fits. It takes these measures in order, each only while there is an excess:
 *
 * 1. It sweeps the tombstones and expired records that were due at the time of the latest block.
 * 2. It repeats the last run's old sweeps, the oldest first. The last run had removed at least those
 *    records, so no later block renews them. In the example, that removes B.
 * 3. It repeats the recent sweeps, those of the `replayLagMs` before the latest block. A slow disk
 *    dates a block later than its changes, so these sweeps may remove a session whose renewal is in
 *    the next block.
 * 4. It evicts sessions, by their last writes.
 *
 * While blocks are yet to be read, the store may hold `replayOverloadMax` times its limits, which
 * mostly avoids measures 3 and 4.
 */
export class ReplayRoom {
  readonly #store: Store;
  /** The times at which the last run has swept, ascending, and how many of those sweeps were repeated. */
  #sweepTimes: number[] = [];
  #repeated = 0;
  #lastRun: LastRun = "had_room";
  #order: LruOrder = "sorted";

  constructor(store: Store) {
    this.#store = store;
  }

  /** Takes the limits over from the store. Call it before each block is merged. */
  beforeBlock(writtenMs: number, kind: "journal" | "snapshot"): void {
    this.#store.memory.enforcedBy = "restore";
    if (kind === "snapshot") {
      this.#order = "in_snapshot";
      return;
    }
    if (this.#order === "in_snapshot") this.#order = "after_snapshot";
    // A block is written a moment after its changes, which may be of the slot before.
    for (const atMs of [writtenMs - protocolLimits.expirySlotMs, writtenMs]) {
      if (currentSlot(atMs) > currentSlot(this.#sweepTimes.at(-1) ?? 0))
        this.#sweepTimes.push(atMs);
    }
  }

  /** Makes room while more blocks may follow. `readUntilMs` is the time of the latest block so far. */
  makeWhileReading(readUntilMs: number, wallMs: number): void {
    const { memory } = this.#store;
    if (!this.#isRoomNeeded) return;
    // Later blocks may remove the excess. A snapshot has the writes that were made while it was
    // taken, and the journal that follows it has the deletions that made room for those writes.
    if (memory.fitsTimes(limits.replayOverloadMax)) return;
    this.#sweepEnded(readUntilMs);
    this.#repeatSweeps("old", readUntilMs, wallMs);
    // The recent sweeps may cost a live session, so an overload is the lesser evil.
    if (memory.fitsTimes(limits.replayOverloadMax)) return;
    // If the last run was full, no sweep makes everything fit. All recent sweeps would be repeated
    // after every block, and would remove each session that was renewed just before its end.
    if (this.#lastRun === "had_room") this.#repeatRecentSweeps(readUntilMs, wallMs);
    if (this.#order === "after_snapshot") this.#sortForEviction();
    this.#evict();
  }

  /** Makes room when all blocks are read, but the node may not sweep as of the present yet. */
  makeAfterReading(readUntilMs: number, wallMs: number): void {
    if (!this.#isRoomNeeded) return;
    this.#sweepEnded(readUntilMs);
    this.#repeatSweeps("old", readUntilMs, wallMs);
    this.#repeatRecentSweeps(readUntilMs, wallMs);
    this.#sortForEviction();
    this.#evict();
  }

  /** Call it after each batch of a regular sweep. It hands the limits back to the store when it can. */
  swept(wallMs: number): void {
    const store = this.#store;
    const { memory } = store;
    if (memory.enforcedBy === "store") return;
    // No live session or tombstone may be dropped for records that this sweep is about to remove.
    while (store.isSweeping && (memory.excess === "memory" || memory.excess === "tombstones"))
      store.sweep(wallMs);
    this.#sortForEviction();
    const fits = this.#evict();
    if (fits && !store.isSweeping) memory.enforcedBy = "store";
    // A sweep as of the present covers all sweeps of the last run.
    this.#sweepTimes = [];
    this.#repeated = 0;
  }

  get #isRoomNeeded(): boolean {
    const { memory } = this.#store;
    return memory.enforcedBy === "restore" && memory.excess !== undefined;
  }

  /** Nothing renews a record that has ended, so those records are swept as of the latest block. */
  #sweepEnded(readUntilMs: number): void {
    const store = this.#store;
    while (store.memory.excess !== undefined) {
      store.sweepEnded(readUntilMs);
      if (!store.records.tombstones.behind) return;
    }
  }

  #repeatRecentSweeps(readUntilMs: number, wallMs: number): void {
    const { memory } = this.#store;
    if (memory.excess !== "memory") return;
    this.#repeatSweeps("recent", readUntilMs, wallMs);
    this.#lastRun = memory.excess === "memory" ? "was_full" : "had_room";
  }

  #repeatSweeps(age: "old" | "recent", readUntilMs: number, wallMs: number): void {
    const store = this.#store;
    const untilMs = age === "old" ? readUntilMs - limits.replayLagMs : readUntilMs;
    for (;;) {
      const atMs = this.#sweepTimes[this.#repeated];
      if (atMs === undefined || atMs > untilMs) return;
      const { excess } = store.memory;
      // A recent sweep may cost a live session. An excess of expired records is not worth that risk,
      // since a node may be at that limit all the time.
      const isNeeded = excess === "memory" || (excess === "expired" && age === "old");
      if (!isNeeded) return;
      store.sweep(wallMs, atMs);
      // A large sweep takes several batches.
      if (!store.isSweeping) this.#repeated += 1;
      this.#sweepEnded(readUntilMs);
    }
  }

  /** Journals bring back the sessions that the last run had evicted. The sort has them evicted first. */
  #sortForEviction(): void {
    const { memory } = this.#store;
    if (this.#order === "sorted") return;
    // A sort reads all sessions, and is of no use unless one of them is evicted.
    if (memory.excess !== "memory") return;
    memory.sortByLastWrite();
    this.#order = "sorted";
  }

  /**
   * Evicts one batch, so that the node keeps answering, and more only while the overload is beyond
   * its limit. Returns false if more is to be evicted in later turns.
   */
  #evict(): boolean {
    const { memory } = this.#store;
    while (!memory.enforceLimits(limits.replayEvictionsMax))
      if (memory.fitsTimes(limits.replayOverloadMax)) return false;
    return true;
  }
}
