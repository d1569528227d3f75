/**
 * Answers the questions about a peer, from the state that `membership/`, `latency/` and `stream/`
 * keep. Other parts ask here, so that each question has one definition. Nothing here changes state.
 * src/README.md has a diagram.
 */

import type { BootId } from "../protocol/frames.ts";
import { limits } from "../protocol/limits.ts";
import { inquiryOf } from "./latency/inquiry.ts";
import { limits as latencyLimits } from "./latency/limits.ts";
import { latencyOf } from "./latency/peer-latency.ts";
import type { Reports } from "./latency/reports.ts";
import type { Discovery } from "./membership/discovery.ts";
import { limits as membershipLimits } from "./membership/limits.ts";
import { partitionOf } from "./membership/partition.ts";
import type { Peer } from "./membership/peer.ts";
import { progressOf } from "./stream/peer-progress.ts";
import { streamOf } from "./stream/peer-stream.ts";

// Does a write wait for the peer?

export function isAwaited(peer: Peer): boolean {
  return peer.isActive && !isLeftOut(peer);
}

export function isLeftOut(peer: Peer): boolean {
  return progressOf(peer).state === "left_out";
}

/** Whether `SlowPeers` has chosen to leave the peer out. It chooses only a minority. */
export function isSlow(peer: Peer): boolean {
  return latencyOf(peer).isSlow;
}

/** Whether the peer is slow, even if too few nodes would remain to leave it out. */
export function seemsSlow(peer: Peer, nowMs: number): boolean {
  return latencyOf(peer).seemsSlow(nowMs);
}

// Must a read ask the peer?

/**
 * What a read needs because of one peer. `wait`: the peer has not said yet what this node missed
 * during a pause. `ask_others`: the peer is unreachable, and other peers have its last writes.
 */
export type ReadDuty = "none" | "ask" | "wait" | "ask_others";

export function readDutyIfReachable(peer: Peer, isSelfJoining: boolean): ReadDuty {
  const { sync } = streamOf(peer);
  if (sync.isUnsure) return "wait";
  return sync.isAhead || (isSelfJoining && sync.isSynchronous) ? "ask" : "none";
}

/** `leftOutMs`: when this node last heard that the writes of some peer do not wait for it. */
export function readDutyIfUnreachable(peer: Peer, leftOutMs: number, nowMs: number): ReadDuty {
  const { unreachableSinceMs } = inquiryOf(peer);
  if (nowMs >= unreachableSinceMs + limits.cautionMs) return "none";
  const { sync, lacksData } = streamOf(peer);
  // What cut this node off from one peer may have hidden the last writes of another.
  const isUnheard = peer.state !== "left" && peer.lastHeardMs < leftOutMs;
  if (isUnheard && sync.isSynchronous) return "ask_others";
  // A peer that is still heard says what it has sent, although it cannot be asked.
  const isHeard = peer.state === "up" && peer.lastHeardMs > unreachableSinceMs;
  return sync.mayHaveLeftWrites(isHeard && !lacksData) ? "ask_others" : "none";
}

/** Whether the peer has been heard since then, and may have acknowledged writes without this node. */
export function isHeardAndAhead(peer: Peer, sinceMs: number): boolean {
  const { isUnsure, isAhead } = streamOf(peer).sync;
  return takesPart(peer) && peer.lastHeardMs >= sinceMs && (isUnsure || isAhead);
}

/** Whether a read of an id that this node does not know must ask the peer. */
export function mustBeAskedOnMiss(peer: Peer): boolean {
  if (peer.state !== "up" || !mayKnowMore(peer)) return false;
  return !latencyOf(peer).isImpaired || holdsMore(peer);
}

/**
 * Whether the peer is known to hold records that this node lacks, so that a miss waits for it however
 * slow it is. One that stays cut off counts as partitioned, since it would be ahead for good.
 */
export function holdsMore(peer: Peer): boolean {
  return streamOf(peer).sync.holdsMore && takesPart(peer) && !latencyOf(peer).staysCutOff;
}

/** Whether the peer has acknowledged writes that are known to be missing here. */
export function hasWritesMissingHere(peer: Peer): boolean {
  return streamOf(peer).sync.lacksWrites;
}

/** Whether repair has given up on writes of a peer whose clients wait for confirmations. */
export function hasMissedWritesOf(peer: Peer): boolean {
  const { hasGap, isSynchronous } = streamOf(peer).sync;
  return hasGap && isSynchronous;
}

/** Whether the peer holds writes that neither this node nor the backing store has. */
export function holdsUnsaved(peer: Peer): boolean {
  return peer.isBacked && streamOf(peer).sync.hasGap;
}

/** Whether the peer has yet to send a COMMIT since it started or this node paused. */
export function owesCommit(peer: Peer): boolean {
  const { sync } = streamOf(peer);
  return peer.state !== "left" && !peer.replaced && (!sync.isMet || sync.isUnsure);
}

// Is the peer reachable? The three tests differ in what a wrong answer costs.

/** Whether a question has timed out, or the peer cannot be asked at all. */
export function hasFailedInquiry(peer: Peer): boolean {
  return inquiryOf(peer).unreachableSinceMs < Number.POSITIVE_INFINITY;
}

/**
 * The test for reads of known records, where a wrong verdict gives a stale answer. If this node
 * (`self`) is the slow one, the peer's answers are probably waiting in its own socket. It then goes
 * on asking, and fails requests rather than answer them from memory.
 */
export function isReachable(peer: Peer, self: BootId, reports: Reports): boolean {
  if (!hasFailedInquiry(peer)) return true;
  return takesPart(peer) && reports.isAgreed("slow", self) && reports.says(peer, "slow", self);
}

/**
 * The test for an id that another peer has reported absent. It is quicker, or logins would fail until
 * a dead peer is marked down. Silence counts too, as the retry budget may delay an inquiry.
 */
export function isUnlikelyToAnswer(peer: Peer, listeningSinceMs: number, nowMs: number): boolean {
  const hasListened = nowMs >= listeningSinceMs + latencyLimits.reachMs;
  const isUnheard = hasListened && nowMs >= peer.lastHeardMs + limits.pingAfterMs;
  return inquiryOf(peer).isSilent || isUnheard || latencyOf(peer).isImpaired;
}

/** The test for partitions. A wrong verdict ends logins, so no other node may hear the peer either. */
export function isUnheardByAll(
  { boot, state, suspicion }: Peer,
  others: Pick<Discovery, "isReachedByPeers">,
  nowMs: number,
): boolean {
  if (state === "down") return !others.isReachedByPeers(boot);
  const isVouched = nowMs < suspicion.vouchedMs + membershipLimits.vouchForMs;
  return state === "up" && suspicion.suspected && !isVouched;
}

/** Whether the peer is alive, but datagrams do not pass both ways. Its inquiry then fails at once. */
export function isCutOff(peer: Peer): boolean {
  return latencyOf(peer).isCutOff;
}

/**
 * A peer with another cluster time counts as unreachable, and all its writes are refused, even old ones.
 * Otherwise this node would shift their stamps when it adopts the peer's time, past later writes.
 */
export function sharesTime(peer: Peer): boolean {
  return !peer.clock.isApart && streamOf(peer).skewMs === 0;
}

/** Whether this node confirms the peer's writes, and can ask it questions. */
export function takesPart(peer: Peer): boolean {
  return peer.isActive && sharesTime(peer);
}

// Can the peer be a donor, and is it in sync?

export function hasRecords({ state, count, stubs }: Peer): boolean {
  return state === "up" && count + stubs > 0;
}

export function canDonate(peer: Peer): boolean {
  return hasRecords(peer) && !peer.clock.isApart;
}

/** Whether the peer may have records that only anti-entropy will bring here. */
export function mayKnowMore(peer: Peer): boolean {
  return streamOf(peer).sync.mayKnowMore;
}

/** Whether this node may have records that only anti-entropy will bring to the peer. */
export function mayKnowLess(peer: Peer): boolean {
  return streamOf(peer).sync.mayLack;
}

/** Whether this node has all acknowledged writes that the peer has. */
export function hasNothingNew(peer: Peer): boolean {
  return !streamOf(peer).sync.isAhead && !mayKnowMore(peer);
}

export function isInSync(peer: Peer): boolean {
  return isHeardWithoutLoss(peer) && !mayKnowMore(peer) && !mayKnowLess(peer);
}

/** Whether the peer is ready and not suspected, and this node lacks none of its writes. */
export function isSteady(peer: Peer | undefined): boolean {
  if (peer?.phase !== "ready" || !isHeardWithoutLoss(peer)) return false;
  return !partitionOf(peer).current?.isOpen && !streamOf(peer).sync.isAhead && sharesTime(peer);
}

/** Whether the peer is away or behind, and so may still ask for old frames of this node's stream. */
export function mayAskLate(peer: Peer): boolean {
  if (peer.state === "left" || peer.replaced) return false;
  return !isHeardWithoutLoss(peer) || isLeftOut(peer) || isCutOff(peer);
}

/** Whether a join that begins now misses no acknowledged write of the peer. */
export function isEnrolled(peer: Peer): boolean {
  return streamOf(peer).sync.isEnrolled || !peer.hasAnnounced;
}

function isHeardWithoutLoss(peer: Peer): boolean {
  return peer.state === "up" && !peer.suspicion.suspected && !streamOf(peer).lacksData;
}

// Can the peer coordinate?

/** Returns until when the peer takes part in leases, unless it is heard again. */
export function leasesUntilMs(peer: Peer): number {
  if (!peer.isActive) return Number.NEGATIVE_INFINITY;
  const vouchedMs = peer.suspicion.vouchedMs - limits.pingAfterMs;
  return Math.max(peer.lastHeardMs, vouchedMs) + limits.failoverMs;
}

/** Whether a ready voter may be elected. The boot id may be that of this node. */
export function canCoordinate(boot: BootId, reports: Reports): boolean {
  return !reports.isAgreed("slow", boot) && !reports.isAgreed("cutOff", boot);
}

export function baseRoundTripMs(peer: Peer): number {
  return latencyOf(peer).baseMs;
}

/** How long the peer's last replies have waited in queues. */
export function queuedMs(peer: Peer): number {
  return latencyOf(peer).roundTrips.leastMs - baseRoundTripMs(peer);
}

/**
 * The measurements of the link to a peer, for statistics and warnings. `hasGap`: repair has given up
 * on a part of the peer's stream that is still missing.
 */
export function linkTo(peer: Peer) {
  const { confirmMs } = latencyOf(peer).roundTrips;
  const { incoming, feedback, skewMs, sync } = streamOf(peer);
  const { lags, share: missedShare } = feedback;
  const missingSequences = incoming.missingCount;
  return { confirmMs, hasGap: sync.hasGap, lags, missedShare, missingSequences, skewMs };
}
