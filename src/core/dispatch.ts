import { unreachable } from "../base/assert.ts";
import type { Now } from "../base/now.ts";
import { announcement } from "../protocol/features.ts";
import {
  type Absent,
  type Commit,
  type Credit,
  type DeltaFrame,
  type Evicted,
  type Found,
  type Fragment,
  type Frame,
  type Heartbeat,
  type HistoryFrame,
  type LeaseFrame,
  type MembershipFrame,
  paddingTransfer,
  type Receipt,
  Tag,
} from "../protocol/frames.ts";
import type { Peer } from "./membership/peer.ts";
import type { BaseMiss } from "./reconcile/base-misses.ts";
import { progressOf } from "./stream/peer-progress.ts";
import { receiverOf, streamOf, syncEventsOf } from "./stream/peer-stream.ts";
import type { Parts } from "./wiring.ts";

/** Passes each frame of a known peer to the part of the replica that handles it. */
export class Dispatch {
  readonly #to: Parts;
  /** Peers that have asked for a heartbeat, and get it once they are verified. */
  readonly #helloWaits = new WeakSet<Peer>();
  #now: Now = { monotonicMs: 0, wallMs: 0 };

  constructor(to: Parts) {
    this.#to = to;
  }

  take(peer: Peer, frame: Frame, now: Now): void {
    this.#now = now;
    // A boot's features never change, so even a replayed datagram reports them correctly.
    if (frame.tag === Tag.chunk && frame.transfer === paddingTransfer)
      peer.announceFeatures(frame.index);
    else if (!peer.trusted) this.#takeUntrusted(peer, frame);
    else if (frame.tag === Tag.history) this.#to.histories.receive(peer, frame, now);
    else this.#takeTrusted(peer, frame, now);
  }

  #takeTrusted(peer: Peer, frame: Exclude<Frame, HistoryFrame>, now: Now): void {
    const { monotonicMs } = now;
    const to = this.#to;
    switch (frame.tag) {
      case Tag.delta:
      case Tag.fragment:
        this.#onData(peer, frame);
        return;
      case Tag.nak:
        progressOf(peer).lost();
        to.outgoing.repair(frame, receiverOf(peer), monotonicMs);
        return;
      case Tag.nakMiss:
        this.#count(streamOf(peer).incoming.forget(frame.oldest));
        return;
      case Tag.digest:
        if (this.#compares()) to.antiEntropy.onDigest(peer, frame, monotonicMs);
        return;
      case Tag.leaves:
        if (this.#compares()) to.antiEntropy.onLeaves(peer, frame, monotonicMs);
        return;
      case Tag.want:
        to.barrier.onWant(peer, monotonicMs);
        to.donor.onWant(peer, frame, now);
        return;
      case Tag.offer:
        if (this.#compares()) to.antiEntropy.pull(peer, frame.ranges, monotonicMs);
        return;
      case Tag.chunk:
        this.#count(to.puller.onChunk(peer, frame, monotonicMs));
        return;
      case Tag.credit:
        this.#onCredit(peer, frame);
        return;
      case Tag.fetch:
        to.donor.onFetch(peer, frame, monotonicMs);
        return;
      case Tag.found:
        this.#onFound(peer, frame);
        return;
      case Tag.absent:
      case Tag.evicted:
        this.#onWithout(peer, frame);
        return;
      case Tag.confirm:
        streamOf(peer).sync.confirmAsked(frame.last, monotonicMs);
        return;
      case Tag.publish:
      case Tag.published:
        if (frame.boot === to.boot) to.messages.receive(peer, frame, monotonicMs);
        else this.#count(false);
        return;
      case Tag.echoRequest:
      case Tag.echoReply:
      case Tag.report:
        to.slowPeers.receive(peer, frame, monotonicMs);
        return;
      case Tag.missed:
      case Tag.receipt:
      case Tag.commit:
      case Tag.claim:
      case Tag.consent:
      case Tag.acquire:
      case Tag.grant:
        this.#onConsistency(peer, frame);
        return;
      default:
        this.#onMembership(peer, frame);
    }
  }

  /**
   * From unverified peers only heartbeats, pings and acks are acted on. No answer is longer than
   * what it answers. Their deltas are not kept, since anybody could fill a buffer for them; only
   * the sequence numbers are noted, and requested once the peer is verified.
   */
  #takeUntrusted(peer: Peer, frame: Frame): void {
    switch (frame.tag) {
      case Tag.heartbeat:
        this.#introduce(peer, frame);
        streamOf(peer).incoming.noteAnnounced(frame.sequence);
        if (frame.hello) this.#helloWaits.add(peer);
        return;
      case Tag.ping:
      case Tag.ack:
        this.#onMembership(peer, frame);
        return;
      case Tag.delta:
      case Tag.fragment:
        streamOf(peer).incoming.note(frame.sequence);
        break;
      default:
    }
    if (peer.replaced) this.#to.counters.guard.replacedFrames += 1;
    else this.#to.counters.guard.unprovenFrames += 1;
  }

  #onMembership(peer: Peer, frame: MembershipFrame): void {
    const { monotonicMs } = this.#now;
    const to = this.#to;
    switch (frame.tag) {
      case Tag.heartbeat:
        this.#onHeartbeat(peer, frame);
        return;
      case Tag.leave:
        to.peers.leave(peer);
        return;
      case Tag.ping:
        this.#answerPing(peer, frame.nonce);
        // A peer pings a node that it does not hear.
        to.slowPeers.check(peer, monotonicMs);
        return;
      case Tag.ack:
        this.#onAck(peer, frame.nonce);
        return;
      case Tag.copies:
        to.outbox.onCopies(peer, frame, monotonicMs);
        return;
      case Tag.suspect:
        to.membership.failureDetector.onSuspect(peer, frame, monotonicMs);
        return;
      case Tag.pingRequest:
        to.membership.failureDetector.onPingRequest(peer, frame, monotonicMs);
        return;
      case Tag.vouch:
        this.#count(to.membership.failureDetector.onVouch(peer, frame, monotonicMs));
        return;
      case Tag.askMembers:
        to.membership.gossip.onAsk(peer, frame, to.join.isSearching);
        return;
      case Tag.members:
        this.#count(to.membership.gossip.onMembers(peer, frame, monotonicMs));
        return;
      default:
        unreachable(frame);
    }
  }

  /**
   * The heartbeat lets the peer measure the delay of this node's other heartbeats. The features are
   * for a peer that has forgotten this node, and gets no new path probes from it.
   */
  #answerPing(peer: Peer, nonce: number): void {
    const ack = { tag: Tag.ack, nonce } as const;
    const frames = peer.trusted ? [ack, this.#to.heartbeat(), announcement()] : [ack];
    this.#to.outbox.unicast(peer.source, frames);
  }

  #onAck(peer: Peer, nonce: number): void {
    const { monotonicMs } = this.#now;
    if (this.#to.membership.paths.onAck(peer, nonce, monotonicMs)) return;
    const isUp = this.#to.peers.onAck(peer, nonce, monotonicMs);
    const hasSent = peer.trusted && streamOf(peer).incoming.open(monotonicMs);
    // A join delivers earlier writes. After the join, either side may have missed some.
    const isLate = hasSent && this.#to.phase() !== "joining";
    if (isUp) this.#to.antiEntropy.meet(peer);
    if (hasSent && this.#to.join.hasBegun) syncEventsOf(peer).lost();
    if (isLate) this.#to.antiEntropy.metLate(peer, monotonicMs);
    if (isUp && (isLate || this.#helloWaits.has(peer))) this.#answerHello(peer);
  }

  #onHeartbeat(peer: Peer, heartbeat: Heartbeat): void {
    const { monotonicMs } = this.#now;
    const isLatest = this.#introduce(peer, heartbeat);
    streamOf(peer).incoming.announce(heartbeat.sequence, monotonicMs);
    if (isLatest && this.#to.antiEntropy.compare(peer, monotonicMs)) this.#to.barrier.holds(peer);
    if (this.#to.phase() === "ready") this.#to.refill.from(peer, monotonicMs);
    this.#to.stubChecks.from(peer, monotonicMs);
    if (heartbeat.hello) this.#answerHello(peer);
  }

  #introduce(peer: Peer, heartbeat: Heartbeat): boolean {
    this.#to.counters.membership.heartbeatsReceived += 1;
    const { monotonicMs } = this.#now;
    const isLatest = this.#to.peers.introduce(peer, heartbeat, monotonicMs);
    if (peer.clock.isInDoubt) this.#to.membership.failureDetector.askTime(peer, monotonicMs);
    if (!isLatest) this.#to.counters.guard.oldHeartbeats += 1;
    return isLatest;
  }

  #answerHello(peer: Peer): void {
    this.#helloWaits.delete(peer);
    this.#to.counters.membership.heartbeatsSent += 1;
    this.#to.outbox.unicast(peer.address, [this.#to.heartbeat()]);
  }

  #onData(peer: Peer, frame: DeltaFrame | Fragment): void {
    const { monotonicMs } = this.#now;
    const { incoming, reassembly, sync } = streamOf(peer);
    if (!incoming.accept(frame.sequence, monotonicMs)) {
      this.#to.counters.stream.duplicates += 1;
      return;
    }
    this.#to.budget.earn();
    if (frame.tag === Tag.fragment) this.#to.outgoing.largeBlocks.note(frame, monotonicMs);
    const block = frame.tag === Tag.delta ? frame.block : reassembly.add(frame, monotonicMs);
    if (block === undefined) {
      // This node confirms the end of a block that began before it met the peer, and lacks the rest.
      if (frame.tag === Tag.fragment && frame.sequence - frame.index < incoming.baseline)
        sync.lost();
      return;
    }
    const { intake, baseMisses } = this.#to;
    const onMiss = (miss: BaseMiss) => baseMisses.add(peer, frame.sequence, miss, monotonicMs);
    const isOvertaken = frame.sequence < incoming.highest;
    if (!intake.takeBlock(peer, block, isOvertaken, this.#now, onMiss))
      incoming.markLost(frame.sequence);
  }

  #onConsistency(peer: Peer, frame: Receipt | Commit | LeaseFrame): void {
    const { monotonicMs } = this.#now;
    const { boot, barrier, receipts, leases } = this.#to;
    // A reply to an earlier boot of this node refers to that boot's sequence numbers.
    if ("boot" in frame && frame.boot !== boot) this.#count(false);
    else if (frame.tag === Tag.receipt) barrier.onReceipt(peer, frame, monotonicMs);
    else if (frame.tag === Tag.commit) receipts.onCommit(peer, frame, monotonicMs);
    else leases.receive(peer.boot, frame);
  }

  #onFound(peer: Peer, found: Found): void {
    const { fetcher, intake } = this.#to;
    const { nonce, block, kept } = found;
    const fetch = fetcher.asked(nonce);
    this.#count(fetcher.census.onAnswer(peer, nonce, "held") || fetch !== undefined);
    if (block.length > 0) {
      const outcome = intake.mergeFetched(peer, block, this.#now);
      if (fetch === undefined) return;
      if (outcome === "partial") fetcher.onEvicted(peer, fetch);
      else if (outcome === "complete") fetcher.onFound(peer, fetch, kept);
    } else if (fetch !== undefined) fetcher.onTooLarge(peer, fetch, kept, this.#now.monotonicMs);
  }

  #onWithout(peer: Peer, { tag, nonce }: Absent | Evicted): void {
    const { fetcher } = this.#to;
    const fetch = fetcher.asked(nonce);
    const holding = tag === Tag.evicted ? "evicted" : "absent";
    this.#count(fetcher.census.onAnswer(peer, nonce, holding) || fetch !== undefined);
    if (fetch === undefined) return;
    if (tag === Tag.evicted) fetcher.onEvicted(peer, fetch);
    else fetcher.onAbsent(peer, fetch, this.#now.monotonicMs);
  }

  /** A donor sends a credit to refuse or end a transfer, a receiver to ask for more. */
  #onCredit(peer: Peer, credit: Credit): void {
    if (credit.transfer === paddingTransfer) return;
    const { monotonicMs } = this.#now;
    const { puller, donor } = this.#to;
    const isRefused = credit.window === 0 && puller.onRefused(peer, credit.transfer, monotonicMs);
    const isServed = donor.onCredit(peer, credit, monotonicMs);
    this.#count(isRefused || isServed);
  }

  #compares(): boolean {
    const compares = this.#to.antiEntropy.isEnabled;
    this.#count(compares);
    return compares;
  }

  /** Counts a reply that matches no pending request. */
  #count(isAsked: boolean): void {
    if (!isAsked) this.#to.counters.guard.unasked += 1;
  }
}
