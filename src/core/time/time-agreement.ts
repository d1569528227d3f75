import { medianOf } from "../../base/median.ts";
import type { Now } from "../../base/now.ts";
import type { Datagram, Phase } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import type { HeartbeatSchedule } from "../membership/heartbeat-schedule.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerClock } from "../membership/peer-clock.ts";
import type { Uses } from "../membership/uses.ts";
import { sharesTime } from "../peer-view.ts";
import { roundsOf } from "../reconcile/rounds.ts";
import type { Store } from "../store/store.ts";
import { acceptStampsOf, syncEventsOf } from "../stream/peer-stream.ts";
import { type ClockGroup, clockGroupsOf, type Voter } from "./clock-groups.ts";
import { type ClusterTime, isAdoptable } from "./cluster-time.ts";
import { type Histories, toldBy } from "./histories.ts";
import { limits } from "./limits.ts";
import { forgetLead, isStrangerAhead, vmPauseMs } from "./time-jumps.ts";

/** Time steps are multiples of this, so that nodes with the same time compute equal new stamps. */
const strideMs = 125;

interface Parts extends Uses<"peers" | "outbox" | "counters" | "phase" | "heartbeat"> {
  readonly time: ClusterTime;
  readonly clock: HybridClock;
  readonly store: Store;
  readonly heartbeats: HeartbeatSchedule;
  readonly restoration: { readonly isOpen: boolean; readonly untilMs: number };
  readonly renewals: { flush(wallMs: number): void };
  readonly join: { notBefore(atMs: number): void; awaitsMembers(nowMs: number): boolean };
  readonly histories: Histories;
  /** This much time has passed that the monotonic clock has not counted. */
  missed(ms: number): void;
  /** Reports a pause that only the peers have shown. */
  paused(pausedMs: number, now: Now): void;
}

/** The time to step to, and the nodes that have it. */
interface Destination {
  readonly aheadMs: number;
  readonly members: readonly Pick<Voter, "clock">[];
}

/** A pause in which this node's time stood still, from its first sign until the node has stepped. */
interface VmPause {
  readonly noticedMs: number;
  /** The peer that has shown the longest pause. Queued datagrams reveal it piece by piece. */
  witness: Peer;
  ms: number;
  dueMs: number;
}

/**
 * Keeps all nodes of a cluster on the same time. A starting node adopts the time of the running
 * nodes. When two groups whose times have diverged meet, one adopts the other's time. Each node
 * computes which one from heartbeats, without a vote. Until then neither side accepts the other's
 * writes.
 *
 * The side that moves also shifts the stamps that it has issued since they parted. So sessions keep
 * their lifetimes, writes keep their order, and logouts stay in effect. Older stamps, which both
 * sides share, stay as they are, or old copies would win over later writes.
 *
 * A node whose peers show that its own time has stood still needs no majority, and steps at once.
 */
export class TimeAgreement {
  readonly #parts: Parts;
  #dueMs = Number.NEGATIVE_INFINITY;
  /** Since when this node has seen nodes whose time it should follow, or Infinity. */
  #disagreedSinceMs = Number.POSITIVE_INFINITY;
  /** The hybrid clock when this host was last suspended. */
  #suspendedTime = 0;
  #wokeMs = Number.NEGATIVE_INFINITY;
  /** The missed time that has been passed to `missed` since the last step. */
  #missedMs = 0;
  #vmPause: VmPause | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Adopts the time of the sessions restored from disk, which is `aheadMs` ahead of ours. */
  restored(aheadMs: number, now: Now): void {
    if (Math.abs(aheadMs) > protocolLimits.timeApartMs) this.#follow({ aheadMs, members: [] }, now);
  }

  get dueMs(): number {
    return this.#vmPause?.dueMs ?? Number.POSITIVE_INFINITY;
  }

  /** Looks for a pause of this node. Call it before the frames of a datagram are handled. */
  arriving(peer: Peer, datagram: Datagram, now: Now): void {
    // A new peer with a later time may have started while this node was paused. Reporting a pause
    // makes this node ask its known peers.
    if (isStrangerAhead(peer, datagram, now) && this.#parts.phase() === "ready") {
      this.#parts.paused(protocolLimits.pauseMsMin, now);
    }
    if (peer.state === "up") this.#noteVmPause(peer, vmPauseMs(peer, datagram, now), now);
  }

  /** Notes a VM pause of this node that the histories have shown, and not a jump in datagrams. */
  stoodStill(witness: Peer, now: Now): void {
    if (this.#parts.phase() !== "ready") return;
    this.#noteVmPause(witness, witness.clock.aheadMs(now) ?? 0, now);
  }

  #noteVmPause(peer: Peer, ms: number, now: Now): void {
    const known = this.#vmPause;
    if (ms < (known?.ms ?? 0) + limits.timeSlackMs) return;
    const { monotonicMs } = now;
    const dueMs = monotonicMs + limits.vmPauseSettleMs;
    this.#vmPause = { noticedMs: known?.noticedMs ?? monotonicMs, witness: peer, ms, dueMs };
    this.#woke(ms, now);
    if (known !== undefined) return;
    this.#parts.paused(ms, now);
    this.#askTime(peer);
    this.#parts.histories.pauseOf(peer, monotonicMs, now);
  }

  /** Handles a verified peer's datagram. A joining node adopts the time before it merges data. */
  heard(peer: Peer, { clock }: Datagram, now: Now): Now {
    this.#compare(peer, now);
    const isAccepted = sharesTime(peer) && !this.#parts.clock.isAhead(clock, now.wallMs);
    if (isAccepted) peer.clock.acceptedTime = Math.max(peer.clock.acceptedTime, clock);
    return peer.clock.isApart && this.#parts.phase() === "joining" ? this.#adjust(now) : now;
  }

  /** Returns the possibly adjusted time. */
  tick(now: Now): Now {
    this.#parts.store.journal.clockRead(this.#parts.time.machineAheadMs);
    if (this.#vmPause !== undefined) return this.#catchUp(this.#vmPause, now);
    if (now.monotonicMs < this.#dueMs) return now;
    this.#dueMs = now.monotonicMs + protocolLimits.heartbeatMs / 2;
    for (const peer of this.#parts.peers.up()) this.#compare(peer, now);
    return this.#adjust(now);
  }

  /** Handles a pause of the process. If the host's clock has jumped, the host was suspended. */
  resumed(pausedMs: number, now: Now): void {
    if (this.#parts.time.machineSetMs !== now.wallMs) return;
    this.#suspendedTime = this.#parts.clock.time;
    this.#missedMs = 0;
    this.#woke(pausedMs, now);
  }

  /** Whether a suspension ended so recently that this node may not have its peers' time yet. */
  hasJustWoken({ monotonicMs }: Now): boolean {
    return monotonicMs < this.#wokeMs + protocolLimits.timeStubbornMs;
  }

  /** The host's clock and the peers may show the same pause, which must count only once. */
  #woke(missedMs: number, now: Now): void {
    if (!this.hasJustWoken(now)) this.#missedMs = 0;
    if (missedMs > this.#missedMs) this.#parts.missed(missedMs - this.#missedMs);
    this.#missedMs = Math.max(this.#missedMs, missedMs);
    this.#wokeMs = now.monotonicMs;
  }

  #askTime({ address }: Peer): void {
    this.#parts.outbox.unicast(address, [this.#parts.heartbeat(true)]);
  }

  /** Steps to the time in the witness's heartbeat, which is more exact than that of its datagrams. */
  #catchUp(vmPause: VmPause, now: Now): Now {
    const { peers, restoration, paused } = this.#parts;
    const { witness, noticedMs, ms } = vmPause;
    const { monotonicMs } = now;
    if (monotonicMs < vmPause.dueMs) return now;
    const aheadMs = witness.clock.aheadMs(now) ?? 0;
    const ownPauseMs = this.#parts.histories.pauseOf(witness, noticedMs, now);
    const hasTime =
      witness.heartbeatMs >= noticedMs && aheadMs >= ms - protocolLimits.clockDriftMsMax;
    const isKnown = hasTime && ownPauseMs !== undefined;
    // A witness that reports a pause of its own may have jumped ahead, while this node has not
    // slept.
    const isDisputed = (ownPauseMs ?? 0) >= ms / 2;
    if (!isKnown && monotonicMs < noticedMs + protocolLimits.downAfterMs) {
      vmPause.dueMs = monotonicMs + limits.vmPauseSettleMs;
      this.#askTime(witness);
      return now;
    }
    this.#vmPause = undefined;
    // Only this witness is dismissed, and another peer may still show the pause. This one may have
    // slept too, and have stepped already.
    if (isDisputed) {
      forgetLead(witness);
      return now;
    }
    this.#missedMs = 0;
    for (const peer of peers.all()) forgetLead(peer);
    const isBehind = aheadMs > protocolLimits.timeApartMs && isAdoptable(now.wallMs + aheadMs);
    if (!isKnown || !isBehind || restoration.isOpen) return now;
    // Peers that have not been heard since the pause would otherwise seem to be behind.
    const members = [...peers.up()].filter(
      (peer) => peer === witness || peer.clock.apartSinceMs >= noticedMs,
    );
    for (const { clock } of members) clock.wentOn({ monotonicMs, wallMs: now.wallMs + aheadMs });
    const moved = this.#follow({ aheadMs, members }, now);
    paused(aheadMs, moved);
    return moved;
  }

  #compare(peer: Peer, now: Now): void {
    if (!peer.clock.compare(peer.heartbeatMs, now)) return;
    if (!peer.clock.isApart) forgetLead(peer);
    // Writes of a peer whose clock is too far off are refused, and are never retransmitted.
    if (peer.clock.isApart) syncEventsOf(peer).partitioned();
    else roundsOf(peer).compareAtOnce();
  }

  #adjust(now: Now): Now {
    // The time must not step during a restore, since all its records get the same correction.
    if (this.#parts.restoration.isOpen) return now;
    const writtenMs = this.#coldStartMs();
    // The members that are yet to start may outvote a clock that would expire all sessions.
    if (writtenMs > 0 && this.#parts.join.awaitsMembers(now.monotonicMs)) return now;
    const voters = this.#voters(writtenMs, now);
    const groups = clockGroupsOf(voters);
    const [best] = groups;
    if (best === undefined) return now;
    const isOutvoted = Math.abs(best.aheadMs) > protocolLimits.timeApartMs;
    const home = groups.find(({ members }) => members.some(({ clock }) => clock === undefined));
    // The other group may be unable to adopt our time. If it has as many joined nodes as ours, we
    // adopt its time after a while.
    const rival = groups.find((group) => group !== home && group.joined === home?.joined);
    const other = isOutvoted ? best : writtenMs > 0 ? undefined : rival;
    if (other === undefined) {
      this.#disagreedSinceMs = Number.POSITIVE_INFINITY;
      if (rival === undefined) this.#parts.time.slew(this.#correctionMs(voters));
      return now;
    }
    this.#disagreedSinceMs = Math.min(this.#disagreedSinceMs, now.monotonicMs);
    const delayMs = this.#followDelayMs(other, isOutvoted);
    if (now.monotonicMs < this.#disagreedSinceMs + delayMs) return now;
    this.#disagreedSinceMs = Number.POSITIVE_INFINITY;
    const hasShared = other.members.some(({ clock }) => clock?.sharedUntilMs);
    const moved = this.#follow(other, now);
    // This node has probably slept if it has fallen behind nodes whose time it once shared.
    if (hasShared && other.aheadMs > protocolLimits.clockDriftMsMax) {
      this.#parts.paused(other.aheadMs, moved);
    }
    return moved;
  }

  #followDelayMs({ joined }: ClockGroup, isOutvoted: boolean): number {
    if (!isOutvoted) return protocolLimits.timeStubbornMs;
    if (this.#parts.phase() !== "joining") return limits.timeOutvotedMs;
    // Nodes that start together have heard of each other by the last hello.
    return joined > 0 ? 0 : Math.max(...protocolLimits.helloMs);
  }

  /** The latest write on any disk while all nodes are starting, or 0. */
  #coldStartMs(): number {
    const { phase, peers, restoration } = this.#parts;
    const up = [...peers.up()];
    if (phase() !== "joining" || up.some((peer) => peer.phase !== "joining")) return 0;
    return Math.max(restoration.untilMs, ...up.map((peer) => toldBy(peer).storage?.writtenMs ?? 0));
  }

  #voters(writtenMs: number, now: Now): Voter[] {
    const { phase, store, time } = this.#parts;
    const voterOf = (aheadMs: number, its: Phase, records: number, clock?: PeerClock): Voter => {
      const leastMs = now.wallMs + aheadMs + Math.min(0, (clock ?? time).machineAheadMs);
      const isCredible = writtenMs > 0 && leastMs >= writtenMs;
      return { aheadMs, hasJoined: its !== "joining", records, isCredible, clock };
    };
    const voters = [voterOf(0, phase(), store.recordCount + store.stubs.size)];
    for (const { clock, heartbeatMs, phase: theirs, count, stubs } of this.#parts.peers.up()) {
      const aheadMs = clock.aheadMs(now);
      if (aheadMs === undefined || !isAdoptable(now.wallMs + aheadMs)) continue;
      if (now.monotonicMs > heartbeatMs + protocolLimits.freshMs) continue;
      voters.push(voterOf(aheadMs, theirs, count + stubs, clock));
    }
    return voters;
  }

  /**
   * The offset to slew by, towards the median of the hosts' clocks. A host whose clock is wrong
   * counts with its node's cluster time instead.
   */
  #correctionMs(voters: readonly Voter[]): number {
    const shown = voters.map(({ aheadMs, clock }) => {
      const { machineAheadMs } = clock ?? this.#parts.time;
      return (
        aheadMs + (Math.abs(machineAheadMs) <= protocolLimits.timeApartMs ? machineAheadMs : 0)
      );
    });
    const medianMs = medianOf(shown);
    // Without this dead band, network delay would keep slowing all clocks down.
    return Math.abs(medianMs) < limits.timeSlackMs ? 0 : medianMs;
  }

  #follow(group: Destination, now: Now): Now {
    this.#vmPause = undefined;
    const byMs = Math.round(group.aheadMs / strideMs) * strideMs;
    const from = now.wallMs;
    // Only stored records are restamped, so deferred renewals are merged first.
    this.#parts.renewals.flush(from);
    this.#parts.time.move(byMs);
    this.#parts.join.notBefore(now.monotonicMs + limits.timeAnnounceMs);
    const moved = { monotonicMs: now.monotonicMs, wallMs: from + byMs };
    const keptMs = this.#keptUntilMs(group, byMs, moved.wallMs);
    // The last writes before a suspension may be stamped in the millisecond of waking, or ahead of it.
    const isJustBefore =
      byMs > 0 && this.#suspendedTime <= stampTimeOf(keptMs + protocolLimits.clockDriftMsMax);
    // Writes of the group that were queued for this node must not be shifted past its later ones.
    // Their writers may have restarted since.
    const writers = [
      ...group.members,
      ...[...this.#parts.peers.all()].filter(({ replaced }) => replaced),
    ];
    const accepted = byMs > 0 ? writers.map(({ clock }) => clock?.acceptedTime ?? 0) : [];
    const keptTime = Math.max(
      isJustBefore ? this.#suspendedTime : 0,
      stampTimeOf(keptMs),
      ...accepted,
    );
    // A node that has only slept has nothing to shift, and saves the walk through its store.
    const { records, latestTime } =
      byMs > 0 && this.#parts.clock.time <= keptTime
        ? { records: 0, latestTime: this.#parts.clock.time }
        : this.#parts.store.restamp({ keptTime, byMs }, moved.wallMs);
    this.#parts.histories.timeMoved(keptMs, byMs);
    this.#parts.clock.setRight(Math.max(latestTime, stampTimeOf(moved.wallMs)));
    this.#parts.counters.clock.recoveries += 1;
    // Peers refuse what this node writes until they know its new time.
    this.#parts.heartbeats.dataSent(now.monotonicMs);
    for (const peer of this.#parts.peers.all()) {
      peer.clock.partedAt(keptMs);
      acceptStampsOf(peer);
      forgetLead(peer);
      this.#compare(peer, moved);
      roundsOf(peer).compareAtOnce();
    }
    this.#parts.outbox.notify({ event: "time_followed", byMs, records });
    return moved;
  }

  /**
   * Returns the time up to which records keep their stamps, since the other side has them too. That
   * covers none if the two sides have never met, and all if their times differ by no more than
   * peers accept anyway. Records from before a restart were shared as well. But no stamp may stay
   * further ahead than peers accept.
   */
  #keptUntilMs({ members }: Destination, byMs: number, wallMs: number): number {
    const sharedMs = Math.max(0, ...members.map(({ clock }) => clock?.sharedUntilMs ?? 0));
    const isSmall = Math.abs(byMs) <= protocolLimits.clockDriftMsMax;
    // If this host was suspended since, the groups parted just before it woke, perhaps for a write.
    // Otherwise our last writes may have reached them after their last heartbeat reached us.
    const wokeMs = this.#parts.time.machineSetMs - 1;
    const partedMs = wokeMs >= sharedMs ? wokeMs : sharedMs + 2 * protocolLimits.heartbeatMs;
    const { untilMs } = this.#parts.restoration;
    const apartMs = Math.max(untilMs, sharedMs === 0 ? 0 : partedMs);
    const keptMs = isSmall ? Number.MAX_SAFE_INTEGER : apartMs;
    return byMs < 0 ? Math.min(keptMs, wallMs + protocolLimits.clockDriftMsMax) : keptMs;
  }
}
