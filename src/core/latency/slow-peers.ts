import { middlesOf } from "../../base/median.ts";
import { type Echo, type Report, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { limits } from "./limits.ts";
import type { LocalHealth } from "./local-health.ts";
import { latencyOf } from "./peer-latency.ts";
import { Penalty } from "./penalty.ts";
import { Reports } from "./reports.ts";

interface Parts extends Uses<"boot" | "nodesMin" | "peers" | "outbox" | "budget" | "counters"> {
  readonly health: LocalHealth;
  /** This node's report has changed, and should not wait for the next heartbeat. */
  reportChanged(nowMs: number): void;
}

/**
 * Finds peers that are far slower than the rest, so that no node waits for them, like Envoy's
 * outlier detection. It sets `isSlow` and `isCutOff` of `PeerLatency`.
 *
 * In a healthy cluster this sends nothing. Any sign of trouble with a peer triggers one echo
 * request, and after a late reply the peer is monitored. The fastest peer is then probed equally
 * often, as a control: if it is late too, the fault is local or cluster-wide, and no peer is left
 * out.
 *
 * A node that is itself slow waits longer for its peers, as in Lifeguard (Dadgar et al. 2018).
 * If it left them out, they would have to ask it before each read.
 *
 * The rules in this folder go beyond a threshold on latency because that alone cannot tell one slow
 * peer from an overloaded cluster, which does not recover if its nodes leave each other out and
 * retry.
 */
export class SlowPeers {
  readonly reports: Reports;
  dueMs = Number.POSITIVE_INFINITY;
  readonly #parts: Parts;
  #control: Peer | undefined;
  /** If all watched peers are already slow, the control is probed at their lower rate. */
  #areAllSlow = false;
  /** The penalty accumulated by the control peers. */
  readonly #background = new Penalty();
  #lateMs: number = limits.lateMsMin;
  /** The earliest time at which a peer can count as silent. The failure detector ticks then. */
  #silenceMs = 0;
  #tickedMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.reports = new Reports(parts.boot, parts.peers);
  }

  /** How long writes wait for a peer that does not confirm. */
  get timeoutMs(): number {
    const { barrierMsMax, slowBarrierMsMax } = protocolLimits;
    if (this.#isSlowItself()) return slowBarrierMsMax;
    return Math.min(Math.max(barrierMsMax, this.#lateMs), slowBarrierMsMax);
  }

  /** Probes a peer after a sign that it is slow or does not hear this node. */
  check(peer: Peer, nowMs: number): void {
    if (this.#parts.health.isLate(nowMs)) return;
    latencyOf(peer).roundTrips.doubtedMs = nowMs;
    this.#request(peer, nowMs);
  }

  sent(peer: Peer, last: number, nowMs: number): void {
    latencyOf(peer).roundTrips.sent(last, nowMs);
  }

  confirmed(peer: Peer, last: number, nowMs: number): void {
    const { roundTrips } = latencyOf(peer);
    if (roundTrips.confirmed(last, nowMs) >= this.#lateMs) this.check(peer, nowMs);
    // The confirmation may show that a request was lost, which brings the next one forward.
    if (roundTrips.isWaiting) this.dueMs = Math.min(this.dueMs, this.#nextMs(peer));
  }

  receive(peer: Peer, frame: Echo | Report, nowMs: number): void {
    if (frame.tag === Tag.report) {
      this.#receiveReport(peer, frame, nowMs);
    } else if (frame.tag === Tag.echoRequest) {
      this.#parts.outbox.unicast(peer.address, [{ ...frame, tag: Tag.echoReply }]);
    } else {
      const lateMs = latencyOf(peer).roundTrips.replied(frame.sentMs, this.#lateMs, nowMs);
      this.#penalize(peer, lateMs, false, nowMs);
      if (latencyOf(peer).isCutOff) this.dueMs = nowMs;
    }
  }

  resumed(pausedMs: number): void {
    for (const peer of this.#parts.peers.all()) latencyOf(peer).roundTrips.discard(pausedMs);
  }

  tick(nowMs: number): void {
    if (nowMs < this.dueMs && nowMs < this.#silenceMs) return;
    const all = [...this.#parts.peers.all()];
    const measured = all.filter((peer) => peer.isActive);
    // The lower middle counts, so that one slow peer of two does not set the standard.
    const [typicalMs] = middlesOf(measured.map((peer) => latencyOf(peer).roundTrips.leastMs));
    this.#lateMs = Math.max(limits.lateMsMin, limits.lateFactor * typicalMs);
    const passedMs = Math.min(nowMs - this.#tickedMs, limits.echoEveryMsMax);
    this.#tickedMs = nowMs;
    for (const peer of measured) {
      this.#penalize(peer, latencyOf(peer).roundTrips.takeStall(this.#lateMs, nowMs), true, nowMs);
      // Heavy loss can look like a cut link. Its penalty must outlast a reply that gets through.
      if (latencyOf(peer).isCutOff) this.#penalize(peer, passedMs, false, nowMs);
    }
    this.#judge(measured, nowMs);
    for (const peer of all) latencyOf(peer).isAgreedSlow = this.reports.isAgreed("slow", peer.boot);
    const slow = new Set(this.#isSlowItself() ? [] : this.#chooseSlow(all, nowMs));
    for (const peer of all) {
      if (slow.has(peer) && !latencyOf(peer).isSlow)
        this.#parts.counters.consistency.peersSlow += 1;
      latencyOf(peer).isSlow = slow.has(peer);
      latencyOf(peer).isCutOff = isCutOff(peer, nowMs);
      latencyOf(peer).staysCutOff = isCutOff(peer, nowMs - limits.congestedMsMax);
    }
    const cutOff = all.filter((peer) => latencyOf(peer).isCutOff);
    // Only own measurements are reported, or nodes would echo each other's verdicts forever.
    const found = [...slow].filter((peer) => latencyOf(peer).penalty.isSlow(nowMs));
    if (this.reports.tick(found, cutOff, nowMs)) this.#parts.reportChanged(nowMs);
    const holdMs = slow.size > 0 ? nowMs + limits.echoEveryMsMax : Number.POSITIVE_INFINITY;
    this.dueMs = Math.min(this.#ask(measured, nowMs), holdMs, this.reports.dueMs);
    const heard = measured.flatMap((peer) => (isSilent(peer, nowMs) ? [] : peer.lastHeardMs));
    const heardMs = Math.min(nowMs, ...heard);
    this.#silenceMs = heardMs + protocolLimits.pingAfterMs;
  }

  #receiveReport(from: Peer, report: Report, nowMs: number): void {
    const { peers, health } = this.#parts;
    if (this.reports.receive(from, report, nowMs)) this.dueMs = nowMs;
    for (const peer of report.cutOff.flatMap((boot) => peers.get(boot) ?? [])) {
      this.check(peer, nowMs);
    }
    for (const peer of report.slow.flatMap((boot) => peers.get(boot) ?? [])) {
      const latency = latencyOf(peer);
      latency.reported(nowMs);
      if (health.isLate(nowMs)) continue;
      latency.roundTrips.doubtedMs = nowMs;
      if (!latency.isUnconfirmed(nowMs) || nowMs >= backoffMs(peer)) this.#request(peer, nowMs);
    }
  }

  #isSlowItself(): boolean {
    return this.reports.isAgreed("slow", this.#parts.boot);
  }

  #request(peer: Peer, nowMs: number): void {
    if (!peer.isActive || nowMs < this.#nextMs(peer)) return;
    const { roundTrips, isSlow } = latencyOf(peer);
    roundTrips.asked(nowMs);
    // The reply counts too, since the peer sends it whatever its own budget says.
    roundTrips.budgetMs = this.#parts.budget.spendSpare(2, nowMs);
    this.#parts.counters.consistency.echoes += 1;
    const request = { tag: Tag.echoRequest, sentMs: Math.floor(nowMs) };
    // A slow peer gets the report too: if it missed several, it would try to coordinate again.
    this.#parts.outbox.unicast(peer.address, isSlow ? [request, this.reports.own] : [request]);
    this.dueMs = Math.min(this.dueMs, this.#nextMs(peer));
  }

  #nextMs(peer: Peer): number {
    const { roundTrips, isSlow } = latencyOf(peer);
    return roundTrips.nextMs(peer === this.#control ? this.#areAllSlow : isSlow);
  }

  #penalize(peer: Peer, ms: number, isStall: boolean, nowMs: number): void {
    // A joining node is busy for a good reason.
    if (ms === 0 || (!isStall && peer.phase === "joining")) return;
    latencyOf(peer).penalty.add(ms, isStall, nowMs);
    if (peer === this.#control) this.#background.add(ms, isStall, nowMs);
    this.dueMs = Math.min(this.dueMs, nowMs + limits.echoRetryMs);
  }

  #judge(peers: readonly Peer[], nowMs: number): void {
    if (peers.length < 2) return;
    const scores = peers.map((peer) => latencyOf(peer).penalty.at(nowMs));
    const sorted = scores.toSorted((one, other) => one - other);
    // The lower median of the others is one of two values, depending on which side a peer is on.
    const [low = 0, high = 0] = sorted.slice((peers.length - 2) >> 1);
    const reporters = this.reports.reporters("slow");
    for (const [index, peer] of peers.entries()) {
      const ofOthers = (scores[index] ?? 0) <= low ? high : low;
      const isReported = reporters.get(peer.boot)?.some((by) => !latencyOf(by).isSlow) ?? false;
      const { penalty } = latencyOf(peer);
      penalty.judge(Math.max(this.#background.at(nowMs), ofOthers), isReported, nowMs);
    }
  }

  /**
   * Only a minority is left out, and `nodesMin` nodes remain. A slow peer stays so while it is down,
   * or it would become the coordinator for a moment each time that it comes back.
   */
  #chooseSlow(all: readonly Peer[], nowMs: number): Peer[] {
    const isMember = ({ replaced, phase }: Peer) => !replaced && phase !== "leaving";
    const slow = all.filter((peer) => isMember(peer) && latencyOf(peer).seemsSlow(nowMs));
    const isSound = (peer: Peer) =>
      peer.state === "up" && peer.phase === "ready" && !latencyOf(peer).roundTrips.isStalled;
    const sound =
      1 + all.filter((peer) => isSound(peer) && !latencyOf(peer).seemsSlow(nowMs)).length;
    const nodes = sound + slow.length;
    const most = Math.min(Math.ceil(nodes / 2) - 1, nodes - this.#parts.nodesMin);
    // Peers that are already slow come first, so that two do not alternate.
    slow.sort((one, other) => Number(latencyOf(other).isSlow) - Number(latencyOf(one).isSlow));
    return slow.slice(0, Math.max(0, most));
  }

  /** Sends the requests that are due. Returns when the next one is. */
  #ask(peers: readonly Peer[], nowMs: number): number {
    const ranked = peers
      .map((peer) => ({ peer, score: latencyOf(peer).penalty.at(nowMs) }))
      .sort((one, other) => other.score - one.score)
      .map(({ peer }) => peer);
    const reporters = this.reports.reporters("slow");
    const watched = ranked
      .filter((peer) => isWatched(peer, reporters.has(peer.boot), nowMs))
      .slice(0, limits.watchedMax);
    const best = ranked.slice(1).findLast((peer) => !latencyOf(peer).roundTrips.isStalled);
    this.#control = watched.length > 0 ? best : undefined;
    const suspects = watched.filter((peer) => !latencyOf(peer).isUnconfirmed(nowMs));
    this.#areAllSlow = suspects.every((peer) => latencyOf(peer).isSlow);
    let nextMs = Number.POSITIVE_INFINITY;
    for (const peer of peers) {
      const isOwed = latencyOf(peer).roundTrips.isWaiting || isSilent(peer, nowMs);
      if (!isOwed && peer !== this.#control && !watched.includes(peer)) continue;
      const isFrequent = peer === this.#control ? suspects.length > 0 : suspects.includes(peer);
      if (isOwed || isFrequent || nowMs >= backoffMs(peer)) {
        this.#request(peer, nowMs);
        nextMs = Math.min(nextMs, this.#nextMs(peer), cutOffMs(peer, nowMs));
      } else nextMs = Math.min(nextMs, backoffMs(peer));
    }
    return nextMs;
  }
}

/**
 * When a peer with an unconfirmed report, or its control, is probed next. A report may last for a
 * long hold time, or for as long as one link is bad, and must not keep the whole cluster busy.
 */
function backoffMs(peer: Peer): number {
  return latencyOf(peer).roundTrips.askedMs + limits.echoUnconfirmedEveryMs;
}

function isSilent({ lastHeardMs }: Peer, nowMs: number): boolean {
  return nowMs >= lastHeardMs + protocolLimits.pingAfterMs;
}

/** When a peer that does not reply may begin to count as cut off, or Infinity if that is past. */
function cutOffMs(peer: Peer, nowMs: number): number {
  const atMs = latencyOf(peer).roundTrips.waitsSinceMs + protocolLimits.leaseMs;
  return atMs > nowMs ? atMs : Number.POSITIVE_INFINITY;
}

/**
 * Late replies alone do not prolong a watch, or a jittery network would never be idle. A reported
 * peer is probed, so it is watched to get a control; otherwise jitter could confirm the report.
 */
function isWatched(peer: Peer, isReported: boolean, nowMs: number): boolean {
  const { isSlow, roundTrips } = latencyOf(peer);
  const isLate = latencyOf(peer).wasLate(nowMs);
  return isSlow || ((isLate || isReported) && nowMs < roundTrips.doubtedMs + limits.watchMsMax);
}

/** Whether the peer shows signs of life, but has not replied for as long as a lease lasts. */
function isCutOff(peer: Peer, nowMs: number): boolean {
  const { state, lastHeardMs, suspicion } = peer;
  const { waitsSinceMs } = latencyOf(peer).roundTrips;
  const isAlive =
    Math.max(lastHeardMs, suspicion.vouchedMs) > waitsSinceMs + protocolLimits.heartbeatMs;
  return state === "up" && isAlive && nowMs >= waitsSinceMs + protocolLimits.leaseMs;
}
