import type { DeltaCodec } from "../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { HashKey } from "../session/fingerprint.ts";
import { hasLife, type Life } from "../session/record.ts";
import { compareStamps, stampWallMs } from "../session/stamp.ts";
import { isMinorEnd } from "../session/tombstone.ts";
import { limits } from "./reads/limits.ts";
import type { Change, Observer } from "./store/change.ts";
import { isPast } from "./store/expiry/expiry-wheel.ts";
import { deadlinesOf, visibleUntilMs } from "./store/expiry/lifetime.ts";
import { UnconfirmedExpiries } from "./store/expiry/unconfirmed-expiries.ts";
import { latestOf } from "./store/store.ts";
import type { StoredRecord } from "./store/stored-record.ts";
import type { Parts } from "./wiring.ts";

/**
 * Decides which changes of the store are events for clients. Apps act on an event: they close a
 * user's sockets, or drop a session from an index. So an event must be news, and it must be true.
 *
 * - What a node reads from its own disk is no news, nor is an older session that a join brings.
 * - A record that expires here may have been renewed elsewhere. The store removes it anyway, so that
 *   digests agree. If this node may lack writes, the event waits until a read confirms the end.
 *
 * A change that is no event is still reported as `touched`, since caches must drop their copies.
 */
export class Announcer {
  readonly #parts: Parts;
  /** Records that are as the disk had them wait for more than others do; see `#isDiskInDoubt`. */
  readonly #ofDisk: UnconfirmedExpiries;
  readonly #ofThisRun: UnconfirmedExpiries;
  /** The expired records for which a read is under way. */
  readonly #asked = new Map<string, StoredRecord>();
  #observer: Observer | undefined;
  #nowMs = 0;
  #retryMs = Number.NEGATIVE_INFINITY;
  /** When the node became ready, or last read from its disk if that was later. */
  #startedMs: number | undefined;

  constructor(parts: Parts, codec: DeltaCodec, hashKey: HashKey) {
    this.#parts = parts;
    this.#ofDisk = new UnconfirmedExpiries(codec, hashKey);
    this.#ofThisRun = new UnconfirmedExpiries(codec, hashKey);
    parts.store.observe((id, change, state, end) => {
      this.#tell(id, this.#eventOf(change, state, end), state, end);
    });
  }

  observe(observer: Observer | undefined): void {
    this.#observer = observer;
  }

  /** The number of expiries that are yet to be confirmed. */
  get waiting(): number {
    return this.#ofDisk.size + this.#ofThisRun.size + this.#asked.size;
  }

  get dueMs(): number {
    return this.#nextQueue() ? this.#retryMs : Number.POSITIVE_INFINITY;
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    const { store, join, counters } = this.#parts;
    if (join.phase !== "joining") this.#startedMs ??= nowMs;
    if (this.waiting === 0) return;
    const { bytesMax, memoryMax, chargedBytes } = store.memory;
    const roomBytes = Math.min(bytesMax, memoryMax - chargedBytes);
    counters.store.expiriesUnannounced +=
      this.#ofThisRun.shrinkTo(roomBytes) +
      this.#ofDisk.shrinkTo(roomBytes - this.#ofThisRun.bytes);
    for (let left = limits.expiriesPerTurnMax; left > 0 && nowMs >= this.#retryMs; left--) {
      const queue = this.#nextQueue();
      if (queue === undefined) return;
      this.#confirm(queue);
    }
  }

  #eventOf(change: Change, state: StoredRecord | undefined, end: Life | undefined): Change {
    const { restoration, join } = this.#parts;
    if (change === "evicted" || change === "touched") return change;
    if (change === "expired" && state !== undefined) return this.#eventOfExpiry(state);
    const copy = state && this.#takeExpired(state.id);
    if (restoration.isReplaying) {
      this.#startedMs = undefined;
      // A disk that is read late may end a session that this node has served meanwhile.
      const isLogout = end !== undefined && !isMinorEnd(end);
      return isLogout && join.phase !== "joining" ? change : "touched";
    }
    if (change !== "created" || state === undefined) return change;
    if (copy !== undefined && compareStamps(copy.life.stamp, state.life.stamp) === 0)
      return compareStamps(copy.newest, state.newest) === 0 ? "touched" : "changed";
    const awayFromMs = restoration.lastWrittenMs || join.startedWallMs;
    const isOld = join.phase === "joining" && stampWallMs(state.life.stamp.time) < awayFromMs;
    return isOld ? "touched" : change;
  }

  #eventOfExpiry(record: StoredRecord): Change {
    const { restoration, reads } = this.#parts;
    if (isPast(visibleUntilMs(deadlinesOf(record)), restoration.sweptUntilMs))
      return "expired_earlier";
    this.#takeExpired(record.id);
    const isOfDisk = stampWallMs(latestOf(record)) <= restoration.lastWrittenMs;
    const isUnsure = reads.mayLackRenewal(record) || (isOfDisk && this.#isDiskInDoubt());
    if (!isUnsure) return "expired";
    (isOfDisk ? this.#ofDisk : this.#ofThisRun).add(record);
    return "touched";
  }

  /** Ends the wait for this id, since clients hear of a later state. Returns the expired record. */
  #takeExpired(id: string): StoredRecord | undefined {
    if (this.waiting === 0) return undefined;
    const copy = this.#asked.get(id) ?? this.#ofDisk.take(id) ?? this.#ofThisRun.take(id);
    this.#asked.delete(id);
    return copy;
  }

  /**
   * Once this node is ready, its reads do not wait for the members that outlived its last run, though
   * those may have renewed its sessions. Events do wait for those members, but only for a while. After
   * that this node acts as one side of a partition, and announces what has expired on its side.
   */
  #isDiskInDoubt(): boolean {
    const readyForMs = this.#nowMs - (this.#startedMs ?? this.#nowMs);
    // Subscribers need a moment to reconnect.
    if (readyForMs < limits.expiriesAfterStartMs) return true;
    if (this.#isAnyJoining()) return true;
    const isMemberMissing = Boolean(this.#parts.evidence.doubts()?.survivors.length);
    return isMemberMissing && readyForMs < limits.expiriesAwaitMembersMs;
  }

  #isAnyJoining(): boolean {
    const { join, peers } = this.#parts;
    return join.phase === "joining" || peers.up().some(({ phase }) => phase === "joining");
  }

  /** A peer that loads its disk would answer with a state from the middle of its journal. */
  #nextQueue(): UnconfirmedExpiries | undefined {
    if (this.waiting === 0 || this.#asked.size >= limits.expiriesAskedMax) return undefined;
    if (this.#ofThisRun.size > 0) return this.#isAnyJoining() ? undefined : this.#ofThisRun;
    return this.#ofDisk.size > 0 && !this.#isDiskInDoubt() ? this.#ofDisk : undefined;
  }

  #confirm(queue: UnconfirmedExpiries): void {
    const copy = queue.takeFirst();
    const { store, reads } = this.#parts;
    const { id } = copy;
    // A peer has the session, and fetching it would evict another.
    if (store.hasStub(id)) return;
    this.#asked.set(id, copy);
    let pauseMs = 0;
    reads.resolve([id], "read", this.#nowMs, (failure) => {
      if (failure !== undefined) pauseMs = protocolLimits.expirySlotMs;
      if (pauseMs > 0) this.#retryMs = Math.max(this.#retryMs, this.#nowMs + pauseMs);
      if (this.#asked.get(id) !== copy) return;
      this.#asked.delete(id);
      if (failure === undefined) this.#tellEnd(copy);
      else queue.add(copy);
    });
    // Memory has not answered at once. The reads of clients need the budget for fetches, too.
    pauseMs = limits.expiriesAskPauseMs;
  }

  /** Announces the end that a read has found, if any. A peer may have deleted the session instead. */
  #tellEnd(copy: StoredRecord): void {
    const { id } = copy;
    const held = this.#parts.store.peek(id);
    if (held === undefined || !hasLife(held) || held.place === "expired")
      this.#tell(id, "expired", copy);
    else if (!held.life.alive) this.#tell(id, "destroyed", copy, held.life);
  }

  #tell(id: string, event: Change, state?: StoredRecord, end?: Life): void {
    if (event === "expired" && state !== undefined) {
      this.#parts.counters.store.expired += 1;
      this.#parts.store.journal.announced(visibleUntilMs(deadlinesOf(state)));
    }
    this.#observer?.(id, event, state, end);
  }
}
