import { rangesOf } from "../../protocol/datagram-room.ts";
import { type Chunk, Tag, type TrieRange } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { inquiryOf } from "../latency/inquiry.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import type { TransferBlock } from "./block-assembler.ts";
import { endOfTransfer, firstWindow, IncomingTransfer } from "./incoming-transfer.ts";
import { limits } from "./limits.ts";

/** Counts what happened to the records of a transfer; see `Intake.takeTransfer`. */
export interface Taken {
  readonly changes: number;
  readonly skipped: number;
  /** Skipped records whose stamps are further in the future than this node accepts. */
  readonly skewed: number;
}

type ReadEnded = (isComplete: boolean, skipped: number) => void;

interface Parts extends Uses<"outbox" | "budget" | "prng" | "counters"> {
  /** Merges blocks. Returns undefined if one is invalid, or the peer follows another cluster time. */
  received(peer: Peer, blocks: readonly TransferBlock[]): Taken | undefined;
  ended(transfer: IncomingTransfer, completed: boolean): void;
}

/**
 * Pulls ranges of records from peers, with one transfer per peer at a time and a small limit
 * overall. Ranges requested during a transfer wait for its end. The transfers of a join take long,
 * so they have a separate limit of the same size and do not block others.
 */
export class Puller {
  readonly #parts: Parts;
  readonly #transfers = new Map<number, IncomingTransfer>();
  readonly #joins = new Set<IncomingTransfer>();
  /** The transfers that clients wait for, with their callbacks. */
  readonly #reads = new Map<IncomingTransfer, ReadEnded>();
  /** The ranges that wait, by `keyOf`, in the order in which they were found. */
  readonly #waiting = new Map<Peer, Map<number, TrieRange>>();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Requests these ranges, now or when a transfer may start. A range that is already queued is not
   * added again. One that is in transfer is, since it may have changed after it was read.
   */
  pull(peer: Peer, ranges: readonly TrieRange[], nowMs: number): void {
    if (ranges.length === 0) return;
    const waiting = this.#waiting.getOrInsertComputed(peer, () => new Map());
    for (const range of ranges) {
      const key = keyOf(range);
      if (waiting.has(key)) continue;
      if (waiting.size < limits.rangesWaitingMax) waiting.set(key, range);
      // A range that is dropped here is found again by the next round.
      else this.#parts.counters.reconcile.rangesDropped += 1;
    }
    this.#startWaiting(nowMs);
  }

  /** Whether any range of this peer is queued or in transfer. */
  isPulling(peer: Peer): boolean {
    if (this.#waiting.has(peer)) return true;
    for (const transfer of this.#transfers.values()) {
      if (transfer.peer === peer && !this.#reads.has(transfer)) return true;
    }
    return false;
  }

  /** Whether the join can begin a transfer from this peer. */
  isFree(peer: Peer): boolean {
    if (this.#joins.size >= limits.transferIncomingMax) return false;
    return !this.#joins.values().some((transfer) => transfer.peer === peer);
  }

  /** Begins a transfer of the join at once; see `isFree`. */
  join(peer: Peer, ranges: readonly TrieRange[], nowMs: number): IncomingTransfer {
    const transfer = this.#begin(peer, ranges, nowMs);
    this.#joins.add(transfer);
    return transfer;
  }

  /** Starts a short transfer for clients immediately, regardless of the limits. */
  read(
    peer: Peer,
    ranges: readonly TrieRange[],
    nowMs: number,
    ended: ReadEnded,
  ): IncomingTransfer {
    const transfer = this.#begin(peer, ranges, nowMs);
    this.#reads.set(transfer, ended);
    return transfer;
  }

  get active(): boolean {
    return this.#transfers.size > 0;
  }

  get transferCount(): number {
    return this.#transfers.size - this.#reads.size;
  }

  get chunksAhead(): number {
    let count = 0;
    for (const { ahead } of this.#transfers.values()) count += ahead;
    return count;
  }

  /** The length of the longest queue of ranges. */
  get rangesWaiting(): number {
    let count = 0;
    for (const ranges of this.#waiting.values()) count = Math.max(count, ranges.size);
    return count;
  }

  /** Returns false if the chunk belongs to no transfer from this peer, or was not expected. */
  onChunk(peer: Peer, chunk: Chunk, nowMs: number): boolean {
    this.#parts.counters.reconcile.chunksReceived += 1;
    const transfer = this.#transfers.get(chunk.transfer);
    if (transfer === undefined || transfer.peer !== peer) {
      this.#parts.outbox.unicast(peer.address, [endOfTransfer(chunk.transfer)]);
      return false;
    }
    const progress = transfer.add(chunk, nowMs);
    if (progress.state === "surplus") return false;
    if (progress.state === "broken") {
      this.#end(transfer, false, nowMs);
      return true;
    }
    if (progress.blocks.length > 0) {
      const taken = this.#parts.received(peer, progress.blocks);
      if (taken === undefined) {
        this.#end(transfer, false, nowMs);
        return true;
      }
      transfer.changes += taken.changes;
      transfer.skipped += taken.skipped;
      transfer.skewed += taken.skewed;
    }
    // A slow donor has clients of its own to serve, so a join gives it credit only by the timer.
    const isSpared = this.#joins.has(transfer) && inquiryOf(peer).patienceMs(nowMs) > 0;
    if (progress.state === "done") this.#end(transfer, true, nowMs);
    else if (transfer.isCreditDue(isSpared)) {
      this.#parts.outbox.unicast(peer.address, [transfer.credit(nowMs, this.#window(transfer))]);
    }
    return true;
  }

  /** Handles a refusal or abort by the donor. Returns false if the transfer is unknown. */
  onRefused(peer: Peer, id: number, nowMs: number): boolean {
    const transfer = this.#transfers.get(id);
    if (transfer?.peer !== peer) return false;
    this.#end(transfer, false, nowMs);
    return true;
  }

  tick(nowMs: number): void {
    for (const transfer of this.#transfers.values()) {
      // A peer that has left or was restarted gives nothing more.
      const isGone = transfer.peer.state !== "up";
      if (isGone || transfer.silentMs(nowMs) >= limits.transferSilenceMs) {
        this.#end(transfer, false, nowMs);
      } else if (nowMs >= transfer.dueMs) {
        const credit = transfer.credit(nowMs, this.#window(transfer));
        transfer.pauseUntil(this.#parts.budget.spend(1, nowMs));
        if (transfer.started) this.#parts.outbox.unicast(transfer.peer.address, [credit]);
        else {
          if (inquiryOf(transfer.peer).patienceMs(nowMs) === 0)
            transfer.peer.path.startProbing(nowMs);
          this.#want(transfer);
        }
      }
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    for (const transfer of this.#transfers.values()) dueMs = Math.min(dueMs, transfer.dueMs);
    return dueMs;
  }

  /** All transfers share one window, since the chunks in flight must fit the socket buffer. */
  #window(transfer: IncomingTransfer): number {
    const share = Math.floor(
      protocolLimits.transferWindowChunks / Math.max(1, this.#transfers.size),
    );
    const window = Math.max(firstWindow(), share);
    return this.#reads.has(transfer) ? window : Math.min(window, transfer.linkChunks);
  }

  #startWaiting(nowMs: number): void {
    for (const [peer, ranges] of this.#waiting) {
      const others = [...this.#transfers.values()].filter(
        (one) => !this.#joins.has(one) && !this.#reads.has(one),
      );
      if (others.length >= limits.transferIncomingMax) return;
      if (others.some((transfer) => transfer.peer === peer)) continue;
      const asked = ranges.values().take(rangesOf(peer.path.datagramBytes)).toArray();
      for (const range of asked) ranges.delete(keyOf(range));
      if (ranges.size === 0) this.#waiting.delete(peer);
      this.#begin(peer, asked, nowMs);
    }
  }

  #begin(peer: Peer, ranges: readonly TrieRange[], nowMs: number): IncomingTransfer {
    const transfer = new IncomingTransfer(this.#parts.prng.uint32(), peer, ranges, nowMs);
    this.#transfers.set(transfer.id, transfer);
    this.#parts.counters.reconcile.transfersIn += 1;
    this.#want(transfer);
    return transfer;
  }

  #want(transfer: IncomingTransfer): void {
    const { id, ranges } = transfer;
    this.#parts.outbox.unicast(transfer.peer.address, [{ tag: Tag.want, transfer: id, ranges }]);
  }

  #end(transfer: IncomingTransfer, completed: boolean, nowMs: number): void {
    this.#transfers.delete(transfer.id);
    this.#parts.outbox.unicast(transfer.peer.address, [endOfTransfer(transfer.id)]);
    this.#reads.get(transfer)?.(completed, transfer.skipped);
    if (this.#reads.delete(transfer)) return;
    const isJoins = this.#joins.delete(transfer);
    if (!completed) {
      this.#parts.counters.reconcile.transfersFailed += 1;
      // The ranges that wait would fail as well. The next round finds them again.
      if (!isJoins) this.#waiting.delete(transfer.peer);
    }
    this.#parts.ended(transfer, completed);
    this.#startWaiting(nowMs);
  }
}

/** A number for each range; prefixes have 32 bits at most. */
function keyOf({ level, prefix }: TrieRange): number {
  return level * 2 ** 32 + prefix;
}
