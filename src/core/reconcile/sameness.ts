/**
 * Tells an operator whether a peer has the same sessions as this node, apart from writes in flight.
 * No decision of the node depends on the answer.
 *
 * A peer's digest is as old as its last heartbeat, so it is compared with the digest that this node
 * had at that moment. On busy nodes even those two are rarely equal. There the peer counts as the
 * same unless the streams or the rounds of anti-entropy show a difference.
 */
import type { Peer } from "../membership/peer.ts";
import { isCutOff, isLeftOut, linkTo, mayKnowLess, mayKnowMore, sharesTime } from "../peer-view.ts";
import { limits } from "./limits.ts";
import { roundsOf } from "./rounds.ts";

/** `isBehind`: this node has had changes for long that it could not send yet. */
export function hasSameSessions(peer: Peer, isBehind: boolean, nowMs: number): boolean {
  if (peer.state !== "up") return false;
  const { equalMs, digestChangedMs } = roundsOf(peer);
  if (nowMs < equalMs + limits.sameForMs) return true;
  // Writes in flight would change the peer's digest.
  const isBusy = nowMs < digestChangedMs + limits.sameForMs;
  return isBusy && !isBehind && !mayMissWrites(peer) && !roundsOf(peer).findsAgain(nowMs);
}

function mayMissWrites(peer: Peer): boolean {
  if (peer.phase === "joining" || mayKnowMore(peer) || mayKnowLess(peer)) return true;
  const { lags, hasGap } = linkTo(peer);
  return lags || hasGap || isLeftOut(peer) || isCutOff(peer) || !sharesTime(peer);
}
