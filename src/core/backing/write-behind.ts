import { backOffMs } from "../../base/back-off.ts";
import type { Now } from "../../base/now.ts";
import type { DeltaPacker } from "../../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { wholeDelta } from "../../session/record.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import { packedBytesMax, type StoredRecord } from "../store/stored-record.ts";
import type { Cache, SharedParts } from "./cache.ts";
import { limits } from "./limits.ts";
import { type Answer, hasFailed, type Requests } from "./requests.ts";
import type { Mark } from "./validity.ts";

interface Parts extends SharedParts {
  readonly stream: { readonly sequence: number };
  readonly requests: Requests;
  readonly cache: Cache;
  fullness(): number;
  /** Whether all peers have reached the same backing store, and so heed `released`. */
  mayRelease(): boolean;
}

interface Round {
  readonly beganMs: number;
  readonly beganTime: number;
  /** Every write up to this sequence number is stored or in this round. */
  readonly sequence: number;
  readonly ids: string[];
  sent: number;
  /** The large sessions among the ids, which are sent after all others. */
  readonly large: string[];
  batches: number;
  hasFailed: boolean;
  readonly waiters: ((isStored: boolean) => void)[];
}

interface Batch {
  readonly ids: readonly string[];
  readonly isLarge: boolean;
}

/**
 * Saves changed records to the backing store in rounds. A round covers all records changed since
 * the previous one began, so a record is written once however often it changed. Failed saves are
 * retried in the next round.
 *
 * A large session has a batch of its own at the end of a round, so that no small record fails with it
 * in a backing store that is nearly full. It is retried with a back-off, since each try moves megabytes.
 *
 * Each record is unpinned as soon as it is saved, so a shard that is down fills the backlog only
 * with its own keys. A peer that has not reached the same backing store ignores `released`, and
 * asks for a missed write until `stored` advances. While there is such a peer, this node's writes
 * stay pinned until a round completes without failure.
 */
export class WriteBehind {
  /** Every write of this node up to this sequence number is saved. */
  stored = 0;
  /** Up to this sequence number, saved writes may be unpinned although others have failed. */
  released = 0;
  /** Everything that this node had to save at this stamp time is saved. */
  savedTime = 0;
  /** When the oldest unsaved change began to wait, or Infinity. */
  waitsSinceMs = Number.POSITIVE_INFINITY;
  hasFailed = false;
  /** Whether rounds follow each other without a pause. */
  hurries = false;
  readonly #parts: Parts;
  readonly #packer: DeltaPacker;
  /** The ids that this node has pinned. The value is true if peers may lack the change. */
  readonly #pinned = new Map<string, boolean>();
  /** The subset that was written by clients of this node. */
  readonly #own = new Set<string>();
  #dirty = new Set<string>();
  /** Ids whose save failed. They come last in the next round, so that they delay no new write. */
  #retries = new Set<string>();
  /** The large sessions among them, with the time of their next try. */
  readonly #backOffs = new Map<string, { readonly tries: number; readonly dueMs: number }>();
  #waiters: Round["waiters"] = [];
  #round: Round | undefined;
  #beganMs = Number.NEGATIVE_INFINITY;
  #pauseMs: number = limits.backingRoundMs;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#packer = parts.codec.packer();
  }

  /** `isTakenOver`: the change was sent by a node that may not have reached all others. */
  add(id: string, isTakenOver = false): void {
    this.#dirty.add(id);
    // A logout, or a save that makes the session small, does not wait for the back-off.
    if (this.#backOffs.has(id) && !this.#isLarge(id)) this.#backOffs.delete(id);
    const wasTakenOver = this.#pinned.get(id);
    if (wasTakenOver === undefined) this.#parts.backlog.pin(id);
    if (wasTakenOver === undefined || isTakenOver) this.#pinned.set(id, isTakenOver);
  }

  addOwn(id: string): void {
    this.add(id);
    this.#own.add(id);
  }

  /**
   * Adds the changes that peers have yet to save. This node's own are on their way. If each scan added
   * those again, no round would release one during a burst of scans, and each would save them all.
   */
  addOfPeers(): void {
    const { backlog } = this.#parts;
    for (const id of backlog.ids())
      if (backlog.pinsOf(id) > (this.#pinned.has(id) ? 1 : 0)) this.add(id);
  }

  get isIdle(): boolean {
    return this.#pinned.size === 0;
  }

  /** Lets the next round try all large sessions, for a backing store that is back, or for a scan. */
  endBackOffs(): void {
    this.#backOffs.clear();
  }

  /** Calls back when a round that begins after this call has ended. */
  flush(done: (isStored: boolean) => void): void {
    this.#waiters.push(done);
  }

  get dueMs(): number {
    const { audit, stream, requests } = this.#parts;
    if (this.#round !== undefined) return Number.POSITIVE_INFINITY;
    if (this.#waiters.length > 0) return Number.NEGATIVE_INFINITY;
    const hasWork = this.#dirty.size + this.#retries.size > 0 || audit.isOpen;
    if (hasWork ? !requests.isReachable : this.stored === stream.sequence) {
      return Number.POSITIVE_INFINITY;
    }
    const isUrgent = this.hurries || this.#parts.fullness() > limits.backlogUrgentShare;
    return this.#beganMs + (isUrgent && !this.hasFailed ? 1 : this.#pauseMs);
  }

  tick(now: Now): void {
    const nowMs = now.monotonicMs;
    if (!this.isIdle) this.waitsSinceMs = Math.min(this.waitsSinceMs, nowMs);
    else this.#savedUpTo(stampTimeOf(now.wallMs));
    if (nowMs < this.dueMs) return;
    const { audit, stream } = this.#parts;
    // Under load the rounds become longer, so that each write of a record covers more changes.
    const busyMs = this.hasFailed ? 0 : this.#dirty.size * limits.backingRoundMsPerRecord;
    this.#pauseMs = Math.min(Math.max(limits.backingRoundMs, busyMs), limits.backingRoundMsMax);
    if (audit.isOpen && !this.hasFailed) for (const id of audit.next()) this.add(id, true);
    for (const id of this.#retries) this.#dirty.add(id);
    const round = {
      beganMs: nowMs,
      beganTime: stampTimeOf(now.wallMs),
      sequence: stream.sequence,
      ids: [...this.#dirty],
      sent: 0,
      large: [],
      batches: 0,
      hasFailed: false,
      waiters: this.#waiters,
    };
    this.#round = round;
    this.#beganMs = nowMs;
    this.#dirty = new Set();
    this.#retries = new Set();
    this.#waiters = [];
    this.#sendBatches(round, now);
  }

  #sendBatches(round: Round, now: Now): void {
    const { store, requests, validity } = this.#parts;
    while (round.batches < limits.backingBatchesMax) {
      const batch = this.#pack(round, now.monotonicMs);
      if (batch === undefined) break;
      if (this.#packer.count === 0) continue;
      const mark = validity.mark(now.monotonicMs);
      const { tombstoneRetentionMs } = store;
      const save = { block: this.#packer.take(), wallMs: now.wallMs, tombstoneRetentionMs };
      const request = { kind: "save", ...save, isLarge: batch.isLarge } as const;
      round.batches += 1;
      requests.send(request, limits.backingSaveMsMax, now, (answer, then) => {
        round.batches -= 1;
        this.#answered(round, batch, answer, mark, then);
        this.#sendBatches(round, then);
      });
    }
    if (round.batches === 0) this.#end(round);
  }

  /** Packs the next records as they are now. Returns undefined if the round has none left. */
  #pack(round: Round, nowMs: number): Batch | undefined {
    const { store } = this.#parts;
    const packer = this.#packer;
    const ids: string[] = [];
    while (ids.length < limits.backingBatchMax && packer.bytes < limits.backingBatchBytes) {
      const id = round.ids[round.sent];
      if (id === undefined) break;
      round.sent += 1;
      const record = store.peek(id);
      if (!this.hurries && nowMs < (this.#backOffs.get(id)?.dueMs ?? nowMs)) this.#retry(round, id);
      else if (this.#isLarge(id, record)) round.large.push(id);
      else {
        ids.push(id);
        this.#packRecord(id, record);
      }
    }
    if (ids.length > 0) return { ids, isLarge: false };
    const id = round.large.shift();
    if (id === undefined) return undefined;
    this.#packRecord(id, store.peek(id));
    return { ids: [id], isLarge: true };
  }

  #packRecord(id: string, record: StoredRecord | undefined): void {
    for (const state of [this.#parts.backlog.spilled(id), record]) {
      if (state !== undefined) this.#packer.add(wholeDelta(state), Number.POSITIVE_INFINITY);
    }
  }

  #isLarge(id: string, record = this.#parts.store.peek(id)): boolean {
    const spilled = this.#parts.backlog.spilled(id);
    if (spilled !== undefined && packedBytesMax(spilled) > protocolLimits.smallRecordBytesMax)
      return true;
    return record?.isLarge === true;
  }

  #retry(round: Round, id: string): void {
    round.hasFailed = true;
    this.#retries.add(id);
  }

  #backOff(id: string, nowMs: number): void {
    const tries = this.#backOffs.get(id)?.tries ?? 0;
    const pauseMs = backOffMs(limits.backingLargeRetryMs, tries, limits.backingLargeRetryMsMax);
    this.#backOffs.set(id, { tries: tries + 1, dueMs: nowMs + pauseMs });
  }

  #answered(round: Round, { ids, isLarge }: Batch, answer: Answer, mark: Mark, now: Now): void {
    const { store, cache, counters } = this.#parts;
    const more = new Map(answer.records.map((record) => [record.id, record]));
    const written = new Set(answer.written);
    counters.backing.writes += written.size;
    // If a whole batch fails, the rest is not sent. It is retried before this batch next time.
    if (ids.every((id) => hasFailed(answer, id))) {
      for (const id of round.ids.splice(round.sent)) this.#retries.add(id);
    }
    for (const id of ids) {
      if (hasFailed(answer, id)) {
        counters.backing.writesFailed += 1;
        this.#retry(round, id);
        // A small record is costly too if it replaces a large one, which each try reads.
        if (isLarge || answer.large?.includes(id)) this.#backOff(id, now.monotonicMs);
        continue;
      }
      if (!written.has(id)) counters.backing.writesNeedless += 1;
      const isValid = store.has(id) && cache.take(id, more.get(id), mark, now);
      if (isValid && written.has(id) && this.#pinned.get(id)) cache.share(id);
    }
  }

  /** `savedTime` stops during an outage, so that peers can tell that nothing was saved. */
  #savedUpTo(time: number): void {
    const { audit, requests } = this.#parts;
    if (!requests.isReachable || audit.has("joined") || audit.has("unstored")) return;
    this.savedTime = Math.max(this.savedTime, time);
  }

  #end(round: Round): void {
    const { backlog, audit } = this.#parts;
    const { size } = this.#pinned;
    this.#round = undefined;
    this.hasFailed = round.hasFailed;
    const keepsOwn = round.hasFailed && !this.#parts.mayRelease();
    const owned = this.#own.size;
    for (const id of this.#pinned.keys()) {
      const isUnsaved = this.#dirty.has(id) || this.#retries.has(id);
      if (!this.#retries.has(id)) this.#backOffs.delete(id);
      if (isUnsaved || (keepsOwn && this.#own.has(id))) continue;
      this.#pinned.delete(id);
      this.#own.delete(id);
      backlog.release(id);
    }
    if (round.hasFailed && this.#own.size < owned) this.released = this.#parts.stream.sequence;
    if (!round.hasFailed) {
      this.stored = round.sequence;
      this.#savedUpTo(round.beganTime);
      audit.saved();
      this.waitsSinceMs = this.isIdle ? Number.POSITIVE_INFINITY : round.beganMs;
    }
    // Any increase tells peers that this node may have evicted a write that they missed.
    else if (this.#pinned.size < size) this.savedTime += 1;
    for (const done of round.waiters) done(!round.hasFailed);
  }
}
