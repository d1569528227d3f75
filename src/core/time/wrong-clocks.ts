import { middlesOf } from "../../base/median.ts";
import type { Now } from "../../base/now.ts";
import { limits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { linkTo } from "../peer-view.ts";
import type { ClusterTime } from "./cluster-time.ts";

/** A host whose clock an operator should correct. */
export interface WrongClock {
  /** The host's peer, or undefined for this node. */
  readonly peer: Peer | undefined;
  /** How far the clock is ahead of the median of all hosts. */
  readonly aheadMs: number;
}

/**
 * Returns the hosts whose clock differs from the median. With two middle values, the one nearer to
 * the cluster's time is used. The median itself need not be the true time. A late heartbeat
 * looks like a clock that is behind, so a difference counts only beyond the longest round trip.
 */
export function wrongClocks(time: ClusterTime, peers: PeerTable, now: Now): WrongClock[] {
  const shown: WrongClock[] = [{ peer: undefined, aheadMs: time.machineAheadMs }];
  let delayMs = 0;
  for (const peer of peers.up()) {
    const followedMs = peer.clock.aheadMs(now);
    if (followedMs === undefined) continue;
    const { confirmMs = Number.POSITIVE_INFINITY } = linkTo(peer);
    delayMs = Math.max(delayMs, Math.min(peer.clock.proofMs, confirmMs));
    shown.push({ peer, aheadMs: followedMs + peer.clock.machineAheadMs });
  }
  const [low, high] = middlesOf(shown.map(({ aheadMs }) => aheadMs));
  const medianMs = Math.abs(low) < Math.abs(high) ? low : high;
  return shown
    .map(({ peer, aheadMs }) => ({ peer, aheadMs: aheadMs - medianMs }))
    .filter(({ aheadMs }) => Math.abs(aheadMs) > limits.clockDriftMsMax + delayMs);
}
