import { blockBytesOf, fragmentBytesOf } from "../../protocol/datagram-room.ts";
import type { DeltaCodec } from "../../protocol/delta-codec.ts";
import {
  type BootId,
  type Confirm,
  type DeltaFrame,
  type Fragment,
  type Frame,
  type Nak,
  Tag,
} from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { SessionDelta } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import type { Counters } from "../counters.ts";
import type { Path } from "../membership/path.ts";
import type { Address, GroupOutbox } from "../outbox.ts";
import type { Records } from "../store/packed/records.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { DirtyQueue } from "./dirty-queue.ts";
import type { Feedback } from "./feedback.ts";
import {
  groupBytesMaxOf,
  LargeBlocks,
  ordinaryBlockBytesMax,
  splitOversized,
} from "./large-blocks.ts";
import { limits } from "./limits.ts";
import type { Pacer } from "./pacer.ts";
import { RepairRing } from "./repair-ring.ts";
import { type AwaitPeers, SendWindow } from "./send-window.ts";
import { StreamPacker } from "./stream-packer.ts";

/** The bytes of a datagram beside the block; a fragment has four more. */
const overheadBytes =
  protocolLimits.headerBytes +
  protocolLimits.preambleBytes +
  protocolLimits.sealBytes +
  protocolLimits.frameHeaderBytes +
  6;

const confirmBytes = protocolLimits.frameHeaderBytes + 12;

/** A block that is being sent, in one datagram or in several. */
interface OutgoingBlock {
  /** This is the packer's memory. The next block is packed only when all of this one was sent. */
  readonly block: Uint8Array;
  /** The number of fragments; 1: the block is not fragmented. */
  readonly count: number;
  /** The size of each fragment but the last. */
  readonly pieceBytes: number;
  index: number;
}

/** The node that owns the stream. */
export interface Sender {
  readonly boot: BootId;
  readonly tag: number;
  /** Keeps the same object for a record as long as the record has unsent changes. */
  readonly keeper: Pick<Records, "hold" | "release" | "endTurn">;
  /** Whether all peers can use differences at present. */
  makesDifferences(): boolean;
  /** A record was evicted, and its unsent changes will never be sent. */
  givenUp(record: StoredRecord): void;
  readonly awaitPeers: AwaitPeers;
}

/** A peer that asks for repairs. */
export interface Requester {
  readonly address: Address;
  readonly feedback: Feedback;
  readonly path: Path;
}

/**
 * This node's numbered stream of deltas to the group.
 *
 * Unsent changes are a set of dirty records, not a queue of messages. A record remembers the stamp
 * of its first unsent change, and its state is read when a block is packed, just before sending. So
 * a second write to the same attribute costs nothing, and overload merges deltas instead of growing
 * queues. There is one flush at the end of each turn of the event loop: a single write is sent at
 * once, and under load turns get longer and datagrams fuller by themselves.
 *
 * Repair broadly follows NORM (RFC 5740) and PGM (RFC 3208). A receiver that misses a number asks
 * the sender by unicast. The first request is answered by unicast. A second one shortly after shows
 * that several receivers lost the datagram, and is answered by one multicast; further ones are
 * ignored for a moment. A repair that exceeds the rate limit is not queued, since the receiver asks
 * again.
 */
export class OutgoingStream {
  /** The large blocks of this stream, and of the peers' streams. */
  readonly largeBlocks = new LargeBlocks();
  readonly #self: Sender;
  readonly packer: StreamPacker;
  /** Recent unicast repairs by sequence number and address, oldest first, to suppress repeats. */
  readonly #repairedMs = new Map<string, number>();
  readonly #pacer: Pacer;
  readonly #window: SendWindow;
  readonly #outbox: GroupOutbox;
  readonly #counters: Counters;
  readonly ring = new RepairRing();
  readonly #dirty = new DirtyQueue();
  readonly #groups = new Map<StoredRecord, Set<StoredRecord>>();
  /** The dirty records that are large sessions. */
  readonly #large = new Set<StoredRecord>();
  /** The deltas queued by `send`, and how many of them are packed. */
  #deltas: SessionDelta[] = [];
  #deltasPacked = 0;
  #sending: OutgoingBlock | undefined;
  #sequence = 0;
  #confirmFrom: number | undefined;
  #takeBeat: (() => Frame[]) | undefined;
  /** The group was asked to confirm the numbers up to this one. */
  #askedUpTo = 0;
  #resumeMs = Number.NEGATIVE_INFINITY;
  /** Since when every flush has left unsent changes, or Infinity. */
  #behindSinceMs = Number.POSITIVE_INFINITY;
  /** All peers have followed the stream since this time, when it had come to this number. */
  #followed = { sinceMs: 0, sequence: 0 };

  constructor(
    self: Sender,
    codec: DeltaCodec,
    pacer: Pacer,
    outbox: GroupOutbox,
    counters: Counters,
  ) {
    this.#self = self;
    this.packer = new StreamPacker(self, codec, counters);
    this.#pacer = pacer;
    this.#window = new SendWindow(self.awaitPeers);
    this.#outbox = outbox;
    this.#counters = counters;
  }

  /** A local write with this stamp is to be sent. */
  changed(record: StoredRecord, stamp: Stamp): void {
    const { dirtySince } = record;
    record.dirtySince = Math.min(dirtySince ?? stamp.time, stamp.time);
    if (record.isLarge) this.#large.add(record);
    if (dirtySince !== undefined) return;
    this.#self.keeper.hold(record);
    if (this.#dirty.push(record)) this.#dirty.sweep((waiting) => this.#isWanted(waiting));
  }

  /** Queues a small, already merged delta ahead of the dirty records. Callers bound the queue. */
  send(delta: SessionDelta): void {
    this.#deltas.push(delta);
  }

  /** Both records are sent in one block, if one can hold them. */
  changedTogether(source: StoredRecord, target: StoredRecord): void {
    const [one, other] = [this.#groupOf(source), this.#groupOf(target)];
    if (one === other) return;
    // The smaller group moves, or a transaction with many keys would take quadratic time.
    const [group, moved] = one.size >= other.size ? [one, other] : [other, one];
    for (const record of moved) this.#groups.set(record, group.add(record));
  }

  #groupOf(record: StoredRecord): Set<StoredRecord> {
    return this.#groups.getOrInsertComputed(record, () => new Set([record]));
  }

  /** The stamp time since which the oldest dirty record has waited. */
  get queuedTime(): number | undefined {
    const { first } = this.#dirty;
    return first && Math.max(first.queuedTime, first.dirtySince ?? 0);
  }

  get pending(): boolean {
    return this.#sending !== undefined || this.#hasUnpacked();
  }

  /** Whether a large session is yet to be sent, which may delay later writes for seconds. */
  get hasLargeUnsent(): boolean {
    return this.#large.size > 0 || this.#isSendingLarge();
  }

  #isSendingLarge(): boolean {
    return (this.#sending?.block.length ?? 0) > ordinaryBlockBytesMax;
  }

  #windowOpensMs(): number {
    return this.#isSendingLarge() ? this.#window.opensMs : Number.NEGATIVE_INFINITY;
  }

  /** Whether the last flush could not send everything. */
  get hasLeftovers(): boolean {
    return this.#behindSinceMs < Number.POSITIVE_INFINITY;
  }

  #hasUnpacked(): boolean {
    return this.#deltas.length > 0 || this.#dirty.first !== undefined;
  }

  /** When `flush` has something to do; -Infinity: as soon as possible. */
  get dueMs(): number {
    return this.pending
      ? Math.max(this.#resumeMs, this.#windowOpensMs())
      : Number.POSITIVE_INFINITY;
  }

  /** The highest sequence number that was sent. */
  get sequence(): number {
    return this.#sequence;
  }

  /** The highest sequence number assigned, including unsent fragments of the current block. */
  get sequenceTaken(): number {
    const sending = this.#sending;
    return this.#sequence + (sending === undefined ? 0 : sending.count - sending.index);
  }

  get dirtyRecords(): number {
    return this.#dirty.size;
  }

  /** The stamp time of the oldest unsent change, or undefined if there is none. */
  get oldestDirty(): number | undefined {
    return this.#deltas.length > 0 ? 0 : this.#dirty.first?.dirtySince;
  }

  /**
   * Sends the oldest changes as the rate allows, and returns whether any were sent. The datagrams per
   * call are limited, so that sending cannot starve receiving. With `confirmFrom`, the last datagram
   * requests confirmation from that sequence number on. Otherwise it carries the heartbeat of
   * `takeBeat`, if it has room.
   */
  flush(nowMs: number, confirmFrom?: number, takeBeat?: () => Frame[]): boolean {
    this.#takeBeat = takeBeat;
    this.#confirmFrom = confirmFrom;
    const before = this.#sequence;
    const { fanOut, datagramBytes } = this.#outbox;
    // A larger datagram counts as several, since it takes as much of a receiver's buffer.
    const share =
      Math.max(1, fanOut) * Math.max(1, datagramBytes / protocolLimits.datagramBytesUsual);
    this.#resumeMs = Number.NEGATIVE_INFINITY;
    for (let slice = limits.sendSliceDatagramsMax; slice > 0 && this.pending; slice -= share) {
      if (this.#outbox.sendQueueBytes > limits.sendQueuePauseBytes) {
        this.#counters.pacing.backlogPauses += 1;
        this.#resumeMs = nowMs + limits.sendQueueLookMs;
        break;
      }
      // The writes of a flush count as sent only with its last block, so a large one starts its own.
      if (this.#sequence > before && this.#isLargeNext()) break;
      if (nowMs < this.#windowOpensMs()) break;
      if (!this.#pacer.mayFlush(nowMs)) {
        this.#resumeMs = this.#pacer.dueMs;
        break;
      }
      this.#sendNext(nowMs);
    }
    this.#self.keeper.endTurn();
    if (!this.pending) this.#behindSinceMs = Number.POSITIVE_INFINITY;
    else if (nowMs < this.#behindSinceMs) this.#behindSinceMs = nowMs;
    return this.#sequence > before;
  }

  /** Asks the group to confirm these numbers, unless the request went out with the last flush. */
  askToConfirm(first: number, last: number): void {
    if (last > this.#askedUpTo) this.#outbox.multicast([confirmOf(first, last)]);
    this.#askedUpTo = Math.max(this.#askedUpTo, last);
  }

  /** Resends the last `count` frames to one peer, and asks again for its confirmation. */
  probe(
    requester: Requester,
    { first, last }: Omit<Confirm, "tag">,
    count: number,
    nowMs: number,
  ): void {
    const { address, path, feedback } = requester;
    for (let sequence = last - count + 1; sequence <= last; sequence++) {
      this.#counters.consistency.probes += 1;
      const frame = this.ring.get(sequence)?.frame;
      if (frame === undefined) continue;
      const bytes = datagramBytesOf(frame);
      if (bytes > path.datagramBytes || !this.#pacer.mayRepair(feedback.isOutlier, nowMs)) continue;
      this.#pacer.repaired(feedback.isOutlier, bytes, nowMs);
      this.#outbox.unicast(address, [frame]);
    }
    this.#outbox.unicast(address, [confirmOf(first, last)]);
  }

  /**
   * Frees the frames that peers have had ample time to ask for. `isFollowed` is false while a peer is
   * away or behind. All frames are kept then, since repair is quicker than anti-entropy.
   */
  sweep(isFollowed: boolean, nowMs: number): void {
    const { sinceMs, sequence } = this.#followed;
    if (isFollowed && nowMs < sinceMs + limits.repairKeptMs) return;
    if (isFollowed) this.ring.release(sequence);
    this.#followed = { sinceMs: nowMs, sequence: this.#sequence };
  }

  /** Whether the send backlog has lasted longer than a repair would take. */
  isBehind(nowMs: number): boolean {
    return nowMs >= this.#behindSinceMs + limits.mismatchMs;
  }

  #isLargeNext(): boolean {
    return this.#sending === undefined && this.#dirty.first?.isLarge === true;
  }

  #sendNext(nowMs: number): void {
    this.#sending ??= this.#nextBlock();
    const sending = this.#sending;
    if (sending === undefined) return;
    const sequence = this.#sequence + 1;
    const { block, count, pieceBytes, index } = sending;
    // A cut that was made at a low speed could make a large block take a minute.
    if (index === 0 && this.#isSendingLarge()) this.#pacer.setRate(this.#pacer.rateMax, nowMs);
    if (count === 1) {
      this.#emit({ tag: Tag.delta, sequence, block }, nowMs);
    } else {
      const bytes = block.subarray(index * pieceBytes, (index + 1) * pieceBytes);
      this.#counters.stream.fragmentsSent += 1;
      const fragment = { tag: Tag.fragment, sequence, index, count, bytes } as const;
      this.largeBlocks.note(fragment, nowMs);
      this.#emit(fragment, nowMs);
      if (this.#isSendingLarge()) this.#window.sent(bytes.length, nowMs);
    }
    sending.index += 1;
    if (sending.index === count) this.#sending = undefined;
  }

  /** Returns undefined if nothing is left to send. */
  #nextBlock(): OutgoingBlock | undefined {
    const blockBytesMax = blockBytesOf(this.#outbox.datagramBytes);
    if (this.#deltas.length > 0) this.#packDeltas(blockBytesMax);
    else this.#packDirty(blockBytesMax);
    if (this.packer.count === 0) return undefined;
    return splitBlock(this.packer.show(), this.#outbox);
  }

  #packDeltas(bytesMax: number): void {
    for (; this.#deltasPacked < this.#deltas.length; this.#deltasPacked++) {
      if (!this.packer.addWhole(this.#deltas[this.#deltasPacked] as SessionDelta, bytesMax)) return;
      this.#counters.stream.deltasSent += 1;
    }
    this.#deltas = [];
    this.#deltasPacked = 0;
  }

  #packDirty(bytesMax: number): void {
    for (let record = this.#dirty.first; record !== undefined; record = this.#dirty.first) {
      const group = this.#groups.get(record);
      if (group === undefined) {
        if (!this.#pack(record, bytesMax)) return;
        continue;
      }
      // A group gets its own block, fragmented if necessary, which receivers apply atomically.
      if (this.packer.count > 0) return;
      this.#packTogether(group);
      if (this.packer.count > 0) return;
    }
  }

  /** Packs a group of records. Those that do not fit one block follow in another. */
  #packTogether(group: Set<StoredRecord>): void {
    const bytesMax = groupBytesMaxOf(group);
    for (const record of group) {
      // A receiver that lacked a base would take one record without the other.
      this.packer.forget(record);
      if (record.dirtySince !== undefined && !this.#pack(record, bytesMax)) return;
      group.delete(record);
      this.#groups.delete(record);
    }
  }

  /** Adds the unsent changes of a record to the block. Returns false if they do not fit. */
  #pack(record: StoredRecord, bytesMax: number): boolean {
    if (!record.hasContent) return !this.#isWanted(record);
    // A peer that confirms a replaced change must have what has replaced it.
    const isAwaited = this.#confirmFrom !== undefined;
    const delta = record.since({ time: record.dirtySince ?? 0, tag: this.#self.tag }, isAwaited);
    const parts = record.isLarge ? splitOversized(delta) : undefined;
    if (parts !== undefined) this.#deltas.push(...parts);
    // The delta is empty if a peer's later write has replaced the change.
    else if (!isEmpty(delta)) {
      if (!this.packer.add(record, delta, bytesMax)) return false;
      this.#counters.stream.deltasSent += 1;
    }
    this.#clean(record);
    return true;
  }

  #clean(record: StoredRecord): void {
    record.dirtySince = undefined;
    record.backdated = undefined;
    if (this.#large.size > 0) this.#large.delete(record);
    this.packer.forget(record);
    this.#self.keeper.release(record);
  }

  /** Whether a queued record is still to be sent. Evicted ones are dropped to bound the queue. */
  #isWanted(record: StoredRecord): boolean {
    if (record.dirtySince === undefined) return false;
    if (record.place !== "none") return true;
    this.#self.givenUp(record);
    this.#clean(record);
    this.#groups.get(record)?.delete(record);
    this.#groups.delete(record);
    this.#counters.stream.evictedUnsent += 1;
    return false;
  }

  /** Answers a peer that misses part of the stream. */
  repair(nak: Nak, requester: Requester, nowMs: number): void {
    if (nak.boot !== this.#self.boot) {
      this.#counters.naks.foreignBoot += 1;
      return;
    }
    const { address, feedback } = requester;
    feedback.note(nak.ranges, this.#sequence);
    for (const [key, atMs] of this.#repairedMs) {
      if (nowMs - atMs < limits.repairLingerMs) break;
      this.#repairedMs.delete(key);
    }
    let missedUpTo = 0;
    for (const range of nak.ranges) {
      const end = Math.min(range.first + range.count, this.#sequence + 1);
      for (let sequence = range.first; sequence < end; sequence++) {
        if (this.#repairOne(sequence, requester, nowMs)) continue;
        missedUpTo = Math.max(missedUpTo, sequence);
      }
    }
    if (missedUpTo === 0) return;
    // No number before this one will be repeated for the peer.
    const oldest = Math.max(this.ring.oldest, missedUpTo + 1);
    this.#outbox.unicast(address, [{ tag: Tag.nakMiss, oldest }]);
  }

  /** Returns false if the frame has left the ring, or exceeds the peer's path MTU. */
  #repairOne(sequence: number, requester: Requester, nowMs: number): boolean {
    const { address, feedback, path } = requester;
    const sent = this.ring.get(sequence);
    if (sent === undefined) return false;
    const sinceMs = nowMs - sent.repairedAtMs;
    const isShared = sent.requester !== address && sinceMs < limits.repairSharedMs;
    const key = `${sequence} ${address}`;
    // The requester "*" means that a multicast repair has served all peers.
    const answeredMs = sent.requester === "*" ? sent.repairedAtMs : this.#repairedMs.get(key);
    if (answeredMs !== undefined && nowMs - answeredMs < limits.repairLingerMs) return true;
    const bytes = datagramBytesOf(sent.frame);
    const fits = bytes <= path.datagramBytes;
    if (!fits && path.isKnown) return false;
    const full = this.#outbox.sendQueueBytes > limits.sendQueuePauseBytes;
    if (!fits || full || !this.#pacer.mayRepair(feedback.isOutlier, nowMs)) {
      // The next request may be within the limits. Queuing the repair here would only delay it.
      this.#counters.naks.repairsDeferred += 1;
      return true;
    }
    // This is not the first repair: the datagram may be too large for the path.
    if (sent.repairedAtMs > Number.NEGATIVE_INFINITY) path.startProbing(nowMs, bytes);
    // With a large unicast fan-out, most copies of a group repair would be wasted.
    const isToGroup = isShared && this.#outbox.fanOut <= limits.repairFanOutMax;
    sent.requester = isToGroup ? "*" : address;
    sent.repairedAtMs = nowMs;
    if (isToGroup) {
      this.#counters.naks.repairsMulticast += 1;
      this.#pacer.repaired(feedback.isOutlier, bytes * this.#outbox.fanOut, nowMs);
      this.#outbox.multicast([sent.frame]);
    } else {
      this.#repairedMs.set(key, nowMs);
      this.#counters.naks.repairsUnicast += 1;
      this.#pacer.repaired(feedback.isOutlier, bytes, nowMs);
      this.#outbox.unicast(address, [sent.frame]);
    }
    return true;
  }

  #emit(frame: DeltaFrame | Fragment, nowMs: number): void {
    this.#sequence = frame.sequence;
    this.ring.push(frame);
    this.#counters.stream.datagramsSent += 1;
    this.#pacer.flushed(datagramBytesOf(frame) * this.#outbox.fanOut, nowMs);
    const isLast = frame.tag === Tag.delta || frame.index === frame.count - 1;
    this.#outbox.multicast(isLast && !this.#hasUnpacked() ? this.#piggyback(frame) : [frame]);
  }

  /** Adds to the last frame of a flush what would otherwise follow it in a datagram of its own. */
  #piggyback(frame: DeltaFrame | Fragment): Frame[] {
    const bytes = datagramBytesOf(frame);
    const { datagramBytes } = this.#outbox;
    if (this.#confirmFrom !== undefined && bytes + confirmBytes <= datagramBytes) {
      this.#askedUpTo = frame.sequence;
      return [frame, confirmOf(this.#confirmFrom, frame.sequence)];
    }
    // A heartbeat fits the smallest datagram. It must also pass a path whose MTU has just shrunk.
    const room = Math.min(datagramBytes, protocolLimits.datagramBytesNarrow) - bytes;
    if (this.#takeBeat === undefined || room < protocolLimits.datagramBytesMin) return [frame];
    return [frame, ...this.#takeBeat()];
  }
}

function splitBlock(block: Uint8Array, { datagramBytes }: GroupOutbox): OutgoingBlock {
  if (block.length <= blockBytesOf(datagramBytes))
    return { block, count: 1, pieceBytes: 0, index: 0 };
  // On a very narrow path, the fragments of a large block exceed the MTU, since their count is limited.
  // If they are lost, or the network drops IP fragments, anti-entropy brings the block.
  const leastBytes = Math.ceil(block.length / protocolLimits.fragmentsPerMessageMax);
  const pieceBytes = Math.max(fragmentBytesOf(datagramBytes), leastBytes);
  const count = Math.ceil(block.length / pieceBytes);
  return { block, count, pieceBytes, index: 0 };
}

export function confirmOf(first: number, last: number): Confirm {
  return { tag: Tag.confirm, first: Math.min(first, last), last };
}

function isEmpty({ life, floor, expiry, attributes }: SessionDelta): boolean {
  return (
    life === undefined && floor === undefined && expiry === undefined && attributes.length === 0
  );
}

function datagramBytesOf(frame: DeltaFrame | Fragment): number {
  if (frame.tag === Tag.delta) return frame.block.length + overheadBytes;
  return frame.bytes.length + overheadBytes + 4;
}
