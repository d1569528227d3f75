import { unreachable } from "../../base/assert.ts";
import { announcement } from "../../protocol/features.ts";
import { type BootId, type LeaseFrame, Tag, withdrawalTerm } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { Loader } from "../backing/seam.ts";
import type { Replicated, WriteBarrier } from "../consistency/write-barrier.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Discovery } from "../membership/discovery.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { hasNothingNew, hasWritesMissingHere, isLeftOut, isSlow, seemsSlow } from "../peer-view.ts";
import { ReadRepair } from "../reads/read-repair.ts";
import type { Receipts } from "../reads/receipts.ts";
import type { Puller } from "../reconcile/puller.ts";
import type { Store } from "../store/store.ts";
import { Coordinator } from "./coordinator.ts";
import { type View, viewOf } from "./election.ts";
import { type HeldLease, LeaseHolder } from "./lease-holder.ts";
import { idsOfScopes, type LeaseScope, slotsOf } from "./lease-scope.ts";

/** Other nodes wait for the lease, so its writes cannot wait behind large sessions as long as a save. */
const ackOfLease = {
  peers: "all",
  timeoutMs: limits.leaseMs,
  behindLargeMsMax: limits.confirmMsMax,
} as const;

/** The right to run one conditional command, which no other node has for the same keys. */
export interface KeyLease {
  isValid(nowMs: number): boolean;
  /** Gives it back once peers have the writes. Uncertain: the next holder may not have seen them. */
  release(nowMs: number, done: (isCertain: boolean, peers: number) => void): void;
}

interface Parts
  extends Uses<
    "boot" | "nodesMin" | "peers" | "outbox" | "budget" | "counters" | "phase" | "heartbeat"
  > {
  readonly slowPeers: SlowPeers;
  readonly store: Store;
  readonly puller: Puller;
  readonly evidence: Evidence;
  readonly discovery: Discovery;
  readonly barrier: WriteBarrier;
  readonly receipts: Receipts;
  readonly loader: Loader;
  /** Sends the record again with this turn's writes. */
  writeBack(id: string): void;
}

/**
 * Makes conditional commands atomic across the cluster: a node takes a lease on their keys, runs
 * them on its own copy, and releases the lease when the write is confirmed. No command is
 * forwarded, and there is no log. A key's slot is its leaf in the digest trie.
 *
 * With `nodesMin`, a command's outcome is certain only once that many nodes have its write. If they
 * are a majority, the cautious reads under the next coordinator reach at least one of them. A
 * command also runs only if that many nodes have recently answered a read, which shows that they
 * have not moved on without this node. Otherwise its unconfirmed write would overwrite theirs when
 * a partition heals. A cautious holder may have read an unconfirmed write, so it writes the record
 * back, as a read does in ABD (Attiya, Bar-Noy and Dolev 1995).
 */
export class Leases {
  readonly #parts: Parts;
  readonly #holder: LeaseHolder;
  readonly #coordinator: Coordinator;
  readonly #cautiousReads: ReadRepair;
  /** Frames wait for the tick, which first updates the view. */
  readonly #inbox: { readonly from: BootId; readonly frame: LeaseFrame }[] = [];
  #view: View = {
    coordinator: undefined,
    peers: [],
    cutOff: [],
    untilMs: Number.POSITIVE_INFINITY,
  };
  #nowMs = 0;
  /** The start time of the last read that `nodesMin` nodes have answered, counting this node. */
  #quorumMs: number;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#quorumMs = parts.nodesMin > 1 ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
    const send = this.#send.bind(this);
    this.#holder = new LeaseHolder(send, parts.budget, parts.counters);
    this.#coordinator = new Coordinator(parts, send);
    this.#cautiousReads = new ReadRepair(parts, parts.counters.leases);
  }

  get coordinator(): BootId | undefined {
    return this.#view.coordinator;
  }

  get dueMs(): number {
    return Math.min(
      this.#view.untilMs,
      this.#holder.dueMs,
      this.#coordinator.dueMs,
      this.#cautiousReads.dueMs,
    );
  }

  /**
   * Takes a lease on at least one key. Calls `done` at once or later, with no lease on failure.
   */
  acquire(scopes: readonly LeaseScope[], nowMs: number, done: (lease?: KeyLease) => void): void {
    const { peers, store, evidence, phase } = this.#parts;
    if (!evidence.hasMinimum) {
      this.#parts.counters.membership.belowMinimum += 1;
      done();
      return;
    }
    if (peers.isEmpty && phase() !== "joining") {
      done(this.#lend(undefined, []));
      return;
    }
    const ids = idsOfScopes(scopes);
    this.#holder.acquire(slotsOf(scopes, store), nowMs, (held) => {
      if (held === undefined) done();
      else if (
        held.isCautious ||
        this.#needsQuorum(Math.max(nowMs, this.#nowMs)) ||
        this.#mayLack(ids)
      ) {
        this.#readFirst(ids, held, done);
      } else done(this.#lend(held, ids));
    });
  }

  receive(from: BootId, frame: LeaseFrame): void {
    this.#inbox.push({ from, frame });
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.#cautiousReads.resumed(nowMs);
    if (pausedMs >= limits.ownPauseMsMin) this.#coordinator.resign();
  }

  /** Ages leases by a time that the monotonic clock has not counted, as on a suspended machine. */
  missed(ms: number): void {
    this.#holder.missed(ms);
    this.#quorumMs -= ms;
    this.#coordinator.resign();
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    this.#view = viewOf(this.#parts, nowMs);
    this.#holder.follow(this.#view.coordinator);
    if (this.#inbox.length > 0) {
      for (const { from, frame } of this.#inbox.splice(0)) this.#take(from, frame);
    }
    if (this.#holder.tick(this.#parts.barrier.isDelayedByLarge(nowMs), nowMs)) {
      // In a cluster without other writes, nothing else would show that the coordinator is cut off.
      const peer = this.#view.peers.find(({ boot }) => boot === this.#view.coordinator);
      if (peer !== undefined) this.#parts.slowPeers.check(peer, nowMs);
    }
    this.#coordinator.tick(this.#view, nowMs);
    if (!this.#cautiousReads.isIdle) this.#cautiousReads.tick(this.#sources(), nowMs);
  }

  /** Whether the last read from `nodesMin` nodes is too old, or this node has missed a write. */
  #needsQuorum(nowMs: number): boolean {
    const { nodesMin, peers } = this.#parts;
    if (nowMs >= this.#quorumMs + limits.leaseMs / 2) return true;
    // Being left out is not enough, since a peer that hears nobody leaves out every node.
    return nodesMin > 1 && peers.up().some(hasWritesMissingHere);
  }

  /**
   * Whether this node may lack a write to these records. A member that has not met this node does not
   * wait for it. Also, an update may arrive before the write that recreates a deleted key, and a
   * command that creates the key would then erase both.
   */
  #mayLack(ids: readonly string[]): boolean {
    const { phase, discovery, store } = this.#parts;
    if (phase() === "joining" || discovery.unmet().length > 0) return true;
    return ids.some((id) => store.isUpdatedAfterEnd(id));
  }

  /**
   * The peers that a cautious holder asks. Slow ones are skipped, unless they are needed for the
   * minimum, or may be the only ones with the last write of a node that has just fallen silent.
   */
  #sources(): Peer[] {
    const { receipts, peers, nodesMin } = this.#parts;
    const all = receipts.inReach().filter((peer) => this.#view.peers.includes(peer));
    const sound = all.filter((peer) => !isSlow(peer));
    if (sound.length === all.length || sound.length + 1 < nodesMin) return all;
    const sinceMs = this.#nowMs - limits.failoverMs - limits.cautionMs;
    const isLost = (peer: Peer) =>
      !all.includes(peer) && peer.phase === "ready" && peer.lastHeardMs > sinceMs;
    const isOther = (peer: Peer) => !seemsSlow(peer, this.#nowMs);
    return peers.all().some((peer) => isLost(peer) && isOther(peer)) ? all : sound;
  }

  #isInSyncWithAll(): boolean {
    const { peers, discovery } = this.#parts;
    if (discovery.hasStrangers || discovery.unreachable().length > 0) return false;
    return this.#sources().filter(hasNothingNew).length === [...peers.up()].length;
  }

  #readFirst(ids: readonly string[], held: HeldLease, done: (lease?: KeyLease) => void): void {
    const beganMs = this.#nowMs;
    let open = ids.length;
    let areFresh = true;
    for (const id of ids) {
      this.#cautiousReads.read(id, (isFresh) => {
        areFresh &&= isFresh && this.#sources().length + 1 >= this.#parts.nodesMin;
        // The peers may have saved and evicted a write that this node has missed.
        if (areFresh && !this.#isInSyncWithAll()) this.#parts.loader.reload(id);
        open -= 1;
        if (open > 0) return;
        if (areFresh) this.#quorumMs = Math.max(this.#quorumMs, beganMs);
        else this.#holder.release(held, [], this.#nowMs);
        done(areFresh ? this.#lend(held, ids) : undefined);
      });
    }
  }

  /** `held` is undefined on a node without peers. */
  #lend(held: HeldLease | undefined, ids: readonly string[]): KeyLease {
    const isHeld = (nowMs: number) => held === undefined || nowMs < held.validUntilMs;
    const isValid = (nowMs: number) =>
      held === undefined || (isHeld(nowMs) && nowMs < this.#quorumMs + limits.leaseMs);
    const release: KeyLease["release"] = (nowMs, done) => {
      if (held?.isCautious && this.#parts.nodesMin > 1) {
        // A node that has missed a saved write reads it from the backing store.
        for (const id of ids) if (this.#parts.loader.isUnsaved(id)) this.#parts.writeBack(id);
      }
      if (held !== undefined) held.awaitsPeers = true;
      this.#replicate(nowMs, (peers, isEverywhere, thenMs, isSent) => {
        // A renewed lease may outlast the wait to be sent.
        const isInTime = isHeld(thenMs) && (isSent || held === undefined);
        const isCertain = peers + 1 >= this.#parts.nodesMin && isInTime;
        if (!isCertain) this.#parts.counters.leases.uncertain += 1;
        const isKnown = (isEverywhere || isInTime) && this.#parts.discovery.unmet().length === 0;
        const missed = isEverywhere ? [] : this.#leftOut();
        if (held !== undefined) this.#holder.release(held, isKnown ? missed : "unknown", thenMs);
        done(isCertain, peers);
      });
    };
    return { isValid, release };
  }

  /** Waits for all peers, and then for a slow one if fewer than `nodesMin` have confirmed. */
  #replicate(nowMs: number, done: Replicated): void {
    const { barrier, nodesMin, peers } = this.#parts;
    const since = barrier.mark;
    barrier.wait(ackOfLease, nowMs, (count, isEverywhere, thenMs, isSent) => {
      const ack = { peers: nodesMin - 1, timeoutMs: limits.slowBarrierMsMax };
      const mayGrow = count < ack.peers && peers.up().some((peer) => seemsSlow(peer, thenMs));
      const again: Replicated = (holders, _, atMs) => done(holders, isEverywhere, atMs, isSent);
      if (!mayGrow || !barrier.wait(ack, thenMs, again, since))
        done(count, isEverywhere, thenMs, isSent);
    });
  }

  #leftOut(): BootId[] {
    return [...this.#parts.peers.up()].flatMap((peer) => (isLeftOut(peer) ? peer.boot : []));
  }

  /** An ACQUIRE is preceded by a MISSED frame if `missed` names any members. */
  #send(to: BootId, frame: LeaseFrame, missed: readonly BootId[] = []): void {
    const { boot, peers, heartbeat } = this.#parts;
    const peer = peers.get(to);
    const hasMissed = frame.tag === Tag.acquire && missed.length > 0;
    const frames: LeaseFrame[] = hasMissed ? [{ tag: Tag.missed, boots: missed }, frame] : [frame];
    if (to === boot) for (const each of frames) this.#take(to, each);
    if (peer?.state !== "up") return;
    // A member consents only once it knows that this node is ready.
    const introduction = frame.tag === Tag.claim ? [heartbeat(), announcement()] : [];
    this.#parts.outbox.unicast(peer.address, [...introduction, ...frames]);
  }

  #take(from: BootId, frame: LeaseFrame): void {
    if (frame.tag === Tag.claim) {
      const rivals = this.#view.peers.flatMap(({ boot, phase }) => (phase === "ready" ? boot : []));
      if (frame.term === withdrawalTerm) this.#coordinator.onWithdrawal(from);
      else this.#holder.onClaim(from, frame, rivals, this.#nowMs);
    } else if (frame.tag === Tag.consent) {
      if (frame.term === withdrawalTerm) this.#holder.onDismissal(from);
      else this.#coordinator.onConsent(from, frame, this.#nowMs);
    } else if (frame.tag === Tag.acquire) this.#coordinator.onAcquire(from, frame, this.#nowMs);
    else if (frame.tag === Tag.grant) this.#holder.onGrant(from, frame, this.#nowMs);
    else if (frame.tag === Tag.missed) this.#coordinator.onMissed(frame, this.#nowMs);
    else unreachable(frame);
  }
}
