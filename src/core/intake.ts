import type { Now } from "../base/now.ts";
import type { DeltaCodec } from "../protocol/delta-codec.ts";
import type { Difference } from "../protocol/difference-codec.ts";
import type { TrieRange } from "../protocol/frames.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { Hash64 } from "../session/fingerprint.ts";
import type { HybridClock } from "../session/hybrid-clock.ts";
import { isKeepMark } from "../session/keep-mark.ts";
import { latestTime, type SessionDelta, wholeDelta } from "../session/record.ts";
import {
  compareStamps,
  laterStamp,
  type Stamp,
  stampTimeOf,
  stampWallMs,
  zeroStamp,
} from "../session/stamp.ts";
import type { BackingSeam } from "./backing/seam.ts";
import type { Arrived, HeldBefore } from "./commands/pending-destroys.ts";
import type { Replacements } from "./commands/replacements.ts";
import type { Counters } from "./counters.ts";
import type { Peer } from "./membership/peer.ts";
import { sharesTime } from "./peer-view.ts";
import type { BaseMiss } from "./reconcile/base-misses.ts";
import type { TransferBlock } from "./reconcile/block-assembler.ts";
import type { Taken } from "./reconcile/puller.ts";
import { roundsOf } from "./reconcile/rounds.ts";
import { readStubs } from "./reconcile/stub-block.ts";
import { isUse } from "./store/change.ts";
import { recordLevel } from "./store/digest/digest-trie.ts";
import { compareHashes, isDead, type Stub } from "./store/digest/stubs.ts";
import { isAfterEnd, latestEndMs } from "./store/expiry/lifetime.ts";
import type { OlderCopies } from "./store/expiry/older-copies.ts";
import type { Store } from "./store/store.ts";
import type { StoredRecord } from "./store/stored-record.ts";
import { baseIn, versionOf } from "./stream/difference-base.ts";
import { streamOf, syncEventsOf } from "./stream/peer-stream.ts";

/** `stub`: only a stub is kept; `skipped`: not even a stub fits. */
type Outcome = "changed" | "known" | "late" | "skewed" | "stub" | "skipped";

/** An older update that comes before its create may be forgotten while the create is under way. */
const unbornAgeMsMax = protocolLimits.unbornRetentionMs - protocolLimits.underWayMs;

type FetchOutcome = "complete" | "partial" | "rejected";

interface Parts {
  readonly codec: DeltaCodec;
  readonly store: Store;
  readonly clock: HybridClock;
  readonly counters: Counters;
  readonly backing: BackingSeam;
  readonly olderCopies: Pick<OlderCopies, "markArrival">;
  readonly replacements: Pick<Replacements, "crossingOf" | "resolve">;
  isJoining(): boolean;
  /** A peer has written to this session, whether or not this node kept the write. */
  written(id: string): void;
  /** The delta has changed the local record, or is a whole record that does not fit. */
  arrived(session: Arrived, delta: SessionDelta, now: Now, held?: HeldBefore): void;
  /** A peer's stub stands for a state that this node has not seen. */
  stubArrived(idHash: Hash64): void;
  wholeArrived(idHash: Hash64): void;
  offer(peer: Peer, ranges: readonly TrieRange[]): void;
}

/**
 * Merges the writes of peers, unless they are stamped too far in the future. A write is not kept if
 * this node has only a stub of its session: a partial record cannot be served, and fetching the
 * whole record for every remote write would evict the sessions that local clients use.
 */
export class Intake {
  readonly #parts: Parts;
  readonly #store: Store;
  readonly #counters: Counters;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#store = parts.store;
    this.#counters = parts.counters;
  }

  /**
   * Merges a block of the peer's stream. Returns whether all of it was kept, not counting the
   * writes reported to `onMiss`.
   */
  takeBlock(
    peer: Peer,
    bytes: Uint8Array,
    isOvertaken: boolean,
    now: Now,
    onMiss: (miss: BaseMiss) => void,
  ): boolean {
    const { block, differences } = this.#parts.codec.differences.split(bytes) ?? { block: bytes };
    const deltas = this.#decode(block);
    if (deltas === undefined) return false;
    this.#counters.stream.deltasReceived += deltas.length;
    if (!sharesTime(peer)) {
      this.#counters.stream.skewedDeltas += deltas.length;
      syncEventsOf(peer).lost();
      return false;
    }
    // Refusing is safe: the peer keeps its writes until they are in the backing store.
    if (this.#parts.backing.refusesDeltas) {
      this.#counters.backing.deltasRefused += deltas.length;
      return false;
    }
    let whole = true;
    deltas.forEach((sent, index) => {
      const difference = differences?.get(index);
      const found = this.#store.find(sent.id);
      const delta = difference === undefined ? sent : this.#rebuild(sent, difference, found);
      if (delta === undefined || (found !== undefined && isAfterEnd(delta, found))) {
        onMiss({ id: sent.id, stamp: difference?.stamp ?? newestOf(sent) });
        return;
      }
      const outcome = this.#applyPart(peer, delta, isOvertaken, now, found);
      if (outcome !== "changed" && outcome !== "known") whole = false;
    });
    return whole;
  }

  /**
   * Rebuilds from a difference a delta that has the same effect here as the peer's original.
   * Returns undefined if the base is not here. No part of it is merged then, since its floor alone
   * would leave an empty session.
   */
  #rebuild(
    sent: SessionDelta,
    difference: Difference,
    record: StoredRecord | undefined,
  ): SessionDelta | undefined {
    this.#counters.stream.differencesReceived += 1;
    const { id, life, floor, expiry } = sent;
    const { stamp, names, version } = difference;
    if (record === undefined) {
      // A stub only notes that an attribute was written.
      const attributes = [{ name: "", stamp, value: undefined }];
      const isForStub = life?.alive !== false && this.#store.hasStub(id);
      return isForStub ? { id, life, floor, attributes, expiry } : undefined;
    }
    // The record already has this write, or a later replace that drops its attributes.
    if (compareStamps(record.floor, stamp) >= 0) return sent;
    const base = baseIn(record, names);
    if (compareHashes(versionOf(base, record.idHash), version) !== 0) return undefined;
    const attributes = this.#parts.codec.differences.rebuild(base, difference);
    return attributes && { id, life, floor, attributes, expiry };
  }

  /**
   * Merges a session that this node has fetched. `partial`: the peer has only a part of it, or the
   * session has expired here and may have been used elsewhere since. `rejected`: it was not kept.
   */
  mergeFetched(peer: Peer, block: Uint8Array, now: Now): FetchOutcome {
    if (!sharesTime(peer)) return "rejected";
    const deltas = this.#decode(block) ?? [];
    this.#counters.reconcile.recordsReceived += deltas.length;
    let result: FetchOutcome = deltas.length > 0 ? "complete" : "rejected";
    for (const delta of deltas) {
      const isPart = delta.life === undefined && this.#store.hasStub(delta.id);
      const outcome = isPart ? "late" : this.#apply(peer, delta, now);
      if (delta.life !== undefined) this.#store.records.settle(delta.id);
      if (outcome === "stub" || outcome === "skewed") result = "rejected";
      else if (this.#store.isPartial(delta.id)) result = "partial";
      else if (outcome === "late" && this.#store.hasStub(delta.id)) result = "partial";
    }
    return result;
  }

  /**
   * Merges the blocks of a transfer. Returns how many records changed something here and how many
   * were skipped; undefined if a block is invalid or its sender has another time. `isWanted` says
   * whether a client waits for a record: that one is taken in even if others must be evicted for
   * it.
   */
  takeTransfer(
    peer: Peer,
    blocks: readonly TransferBlock[],
    isWanted: (id: string) => boolean,
    now: Now,
  ): Taken | undefined {
    if (!sharesTime(peer)) return undefined;
    let changes = 0;
    let skipped = 0;
    let skewed = 0;
    const count = (outcome: Outcome) => {
      if (outcome === "changed") changes += 1;
      else if (outcome === "skipped" || outcome === "skewed") skipped += 1;
      if (outcome === "skewed") skewed += 1;
    };
    const oldTime = stampTimeOf(now.wallMs - protocolLimits.underWayMs);
    const isJoining = this.#parts.isJoining();
    // If digests omit aged tombstones, no round brings the peer the one that ends its copy.
    const { trie, records } = this.#store;
    const ended: TrieRange[] = [];
    const check = (idHash: Readonly<Hash64>) => {
      if (trie.omitsAged && records.tombstones.holdsAged(idHash))
        ended.push({ level: recordLevel, prefix: idHash.high >>> 0 });
    };
    for (const { kind, bytes } of blocks) {
      if (kind === "stubs") {
        const stubs = readStubs(bytes);
        if (stubs === undefined) return undefined;
        this.#counters.reconcile.stubsReceived += stubs.length;
        for (const stub of stubs) {
          check(stub.idHash);
          const outcome = this.#mergeStub(stub, isJoining, now);
          if (outcome === "changed") syncEventsOf(peer).tookOld();
          count(outcome);
        }
        continue;
      }
      const deltas = this.#decode(bytes);
      if (deltas === undefined) return undefined;
      this.#counters.reconcile.recordsReceived += deltas.length;
      for (const delta of deltas) {
        const outcome = this.#applyWhole(peer, delta, isWanted, now);
        if (delta.life !== undefined) records.settle(delta.id);
        if (delta.life?.alive !== false) check(records.hashOf(delta.id));
        if (outcome === "changed" && latestTime(delta) < oldTime) syncEventsOf(peer).tookOld();
        count(outcome);
      }
    }
    this.#parts.offer(peer, ended);
    return { changes, skipped, skewed };
  }

  /** Follows the peer's hybrid clock, or notes how far it is ahead without following it. */
  noteClock(peer: Peer, time: number, { wallMs }: Now): void {
    const isAccepted = this.#parts.clock.observe(time, wallMs);
    if (isAccepted && streamOf(peer).skewMs > 0) roundsOf(peer).compareSoon();
    streamOf(peer).skewMs = isAccepted ? 0 : stampWallMs(time) - wallMs;
  }

  #mergeStub(stub: Stub, isJoining: boolean, { wallMs }: Now): Outcome {
    const { stubs, eviction } = this.#store;
    const own = stubs.find(stub.idHash);
    const isNews = eviction.mergeStub(stub, wallMs, isJoining);
    const merged = stubs.find(stub.idHash);
    if (
      merged &&
      (!own || compareHashes(own.fingerprint, merged.fingerprint) !== 0) &&
      !isDead(merged)
    )
      this.#parts.stubArrived(stub.idHash);
    return outcomeOf(isNews);
  }

  #decode(block: Uint8Array): SessionDelta[] | undefined {
    const deltas = this.#parts.codec.open(block);
    if (deltas === undefined) this.#counters.stream.badBlocks += 1;
    return deltas;
  }

  /** Merges a delta of the stream. A destroy is kept even where only a stub is here. */
  #applyPart(
    peer: Peer,
    delta: SessionDelta,
    isOvertaken: boolean,
    now: Now,
    found?: StoredRecord,
  ): Outcome {
    if (this.#isAncient(delta, isOvertaken, now.wallMs)) {
      this.#counters.stream.ancientDeltas += 1;
      return "late";
    }
    if (delta.life?.alive === false || !this.#store.hasStub(delta.id)) {
      if (this.#mayMissItsCreate(delta, now.wallMs)) syncEventsOf(peer).lost();
      return this.#apply(peer, delta, now, found, true);
    }
    if (this.#isSkewed(peer, delta, now)) return "skewed";
    this.#counters.stream.stubDeltas += 1;
    this.#store.markStubStale(delta);
    this.#parts.written(delta.id);
    return "stub";
  }

  /**
   * Stores a whole record only if it fits or a client waits for it. Otherwise a full node would evict
   * sessions that its clients use in favour of some that they may never request.
   */
  #applyWhole(
    peer: Peer,
    delta: SessionDelta,
    isWanted: (id: string) => boolean,
    now: Now,
  ): Outcome {
    const store = this.#store;
    const hadStub = store.hasStub(delta.id);
    const isPart = delta.life === undefined && hadStub;
    const fits = store.has(delta.id) || store.eviction.admits(delta, now.wallMs);
    const isTakenIn = isWanted(delta.id) || fits;
    if (!isPart && isTakenIn) return this.#apply(peer, delta, now);
    if (this.#isSkewed(peer, delta, now)) return "skewed";
    const isNews = store.eviction.storeAsStub(delta, now.wallMs);
    if (hadStub && !isPart) this.#parts.wholeArrived(store.records.hashOf(delta.id));
    if (hadStub || isNews === undefined) this.#parts.arrived(delta, delta, now, "stub");
    else if (isNews) this.#parts.arrived(delta, delta, now);
    // The stub matches this state and the record fits, so the record replaces the stub.
    return isNews === false && fits ? this.#apply(peer, delta, now) : outcomeOf(isNews);
  }

  /**
   * Whether a create is too old to accept from the stream. Beyond the tombstone retention, the
   * session may have been destroyed and its tombstone dropped. A reordered create without a TTL is
   * too old much sooner, as the write that set its TTL may be gone. Anti-entropy brings live ones.
   */
  #isAncient({ id, life, expiry }: SessionDelta, isOvertaken: boolean, wallMs: number): boolean {
    if (life?.alive !== true) return false;
    const ageMs = wallMs - stampWallMs(life.stamp.time);
    if (ageMs > this.#store.tombstoneRetentionMs) return true;
    const mayLackTtl = isOvertaken && expiry?.idleDeadlineMs === 0 && ageMs > unbornAgeMsMax;
    return mayLackTtl && !this.#store.has(id);
  }

  /**
   * Whether an update of an unknown session is too old to be kept until a repair brings the create.
   * The session would then look whole without this update. A cache has its own rule for late writes.
   */
  #mayMissItsCreate(delta: SessionDelta, wallMs: number): boolean {
    if (delta.life !== undefined || this.#store.isCache) return false;
    if (wallMs - stampWallMs(latestTime(delta)) <= unbornAgeMsMax) return false;
    if (this.#store.has(delta.id)) return false;
    // A touch may be old merely because it is backdated, so only one that ends the session counts.
    return !isUse(delta) || (latestEndMs(delta) || Number.POSITIVE_INFINITY) <= wallMs;
  }

  #isSkewed(peer: Peer, delta: SessionDelta, now: Now): boolean {
    const time = latestTime(delta);
    if (this.#parts.clock.observe(time, now.wallMs)) return false;
    this.#counters.stream.skewedDeltas += 1;
    syncEventsOf(peer).lost();
    this.noteClock(peer, time, now);
    return true;
  }

  #apply(
    peer: Peer,
    delta: SessionDelta,
    now: Now,
    found?: StoredRecord,
    isOfStream = false,
  ): Outcome {
    if (this.#isSkewed(peer, delta, now)) return "skewed";
    const held = found ?? this.#store.find(delta.id);
    const wasExpired = held?.place === "expired";
    const crossing = held && this.#parts.replacements.crossingOf(held, delta);
    const marked = this.#parts.olderCopies.markArrival(held, delta, now.wallMs);
    const applied = this.#store.apply(marked, now.wallMs, held);
    if (applied === undefined) {
      this.#counters.stream.lateDeltas += 1;
      this.#parts.backing.late(peer, delta, isOfStream, now);
      // An already expired write leaves nothing to store, so it is no gap in the stream.
      return isOfStream ? "known" : "late";
    }
    if (isOfStream) this.#parts.backing.streamed(peer, applied.record, delta, now);
    else this.#parts.backing.pulled(peer, applied.record, delta, applied.changed);
    if (!applied.changed) {
      if (crossing) this.#parts.replacements.resolve(crossing, now);
      return "known";
    }
    this.#counters.stream.deltasApplied += 1;
    this.#parts.written(delta.id);
    // The record may be too large for this node.
    const isHere = !applied.record.isEvicted;
    // Even a renewal revives the whole expired record, and its owner may have logged out since.
    this.#parts.arrived(
      applied.record,
      wasExpired ? wholeDelta(applied.record) : delta,
      now,
      wasExpired ? "expired" : undefined,
    );
    if (crossing) this.#parts.replacements.resolve(crossing, now);
    return isHere ? "changed" : "stub";
  }
}

/** What `StoredRecord.newest` is at least, once an update is merged. */
function newestOf({ floor = zeroStamp, attributes }: SessionDelta): Stamp {
  const changes = attributes.filter((each) => !isKeepMark(each));
  return changes.map(({ stamp }) => stamp).reduce(laterStamp, floor);
}

function outcomeOf(isNews: boolean | undefined): Outcome {
  if (isNews === undefined) return "skipped";
  return isNews ? "changed" : "known";
}
