import { Feature } from "../../protocol/features.ts";
import type { BootId, Phase } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";

/** Who takes part in leases, as one node sees it. */
export interface View {
  /** Undefined: no member is ready. */
  readonly coordinator: BootId | undefined;
  readonly peers: readonly Peer[];
  /** When silence may change this view. */
  readonly untilMs: number;
}

interface Elector {
  readonly boot: BootId;
  readonly peers: PeerTable;
  readonly slowPeers: SlowPeers;
  phase(): Phase;
}

/**
 * The coordinator is the oldest ready member, since boot ids begin with their time. One that most
 * members find slow or cut off is passed over, as with CheckQuorum in etcd, unless all are. Nodes
 * that know no reports would not follow that choice.
 *
 * A peer drops out a little before the failure detector calls it down, and also if this node hears
 * nobody, so that the failover has a fixed bound. One that others vouch for stays in, unless most
 * members have found it cut off, which takes as long as a lease lasts.
 */
export function viewOf(self: Elector, nowMs: number): View {
  const { reports } = self.slowPeers;
  const peers: Peer[] = [];
  const ready = self.phase() === "ready" ? [self.boot] : [];
  let untilMs = Number.POSITIVE_INFINITY;
  let areAllReporting = true;
  for (const peer of self.peers.all()) {
    if (peer.state !== "up" || !peer.supports(Feature.consistency)) continue;
    const heardMs = Math.max(peer.lastHeardMs, peer.suspicion.vouchedMs - limits.pingAfterMs);
    if (nowMs >= heardMs + limits.failoverMs || reports.isAgreed("cutOff", peer.boot)) continue;
    peers.push(peer);
    untilMs = Math.min(untilMs, heardMs + limits.failoverMs);
    areAllReporting &&= peer.supports(Feature.latency);
    if (peer.phase === "ready") ready.push(peer.boot);
  }
  const isFit = (boot: BootId) =>
    !reports.isAgreed("slow", boot) && !reports.isAgreed("cutOff", boot);
  ready.sort();
  const coordinator = (areAllReporting ? ready.find(isFit) : undefined) ?? ready[0];
  return { coordinator, peers, untilMs };
}
