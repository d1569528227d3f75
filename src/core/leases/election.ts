import type { BootId } from "../../protocol/frames.ts";
import type { SlowPeers } from "../latency/slow-peers.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { canCoordinate, leasesUntilMs } from "../peer-view.ts";

/** One node's view of the members that take part in leases. */
export interface View {
  /** The coordinator's boot id, or undefined if no member is ready. */
  readonly coordinator: BootId | undefined;
  readonly peers: readonly Peer[];
  /** The members that are left out of `peers` because most report them as cut off. */
  readonly cutOff: readonly Peer[];
  /** The earliest time at which a silent peer drops out of this view. */
  readonly untilMs: number;
}

interface Elector extends Uses<"boot" | "peers" | "phase"> {
  readonly slowPeers: SlowPeers;
}

/**
 * Elects the coordinator: the oldest ready member, which boot ids show since they begin with the
 * start time. A member that most others report as slow or cut off is skipped, as with CheckQuorum
 * in etcd, unless that applies to all.
 *
 * A peer leaves the view shortly before the failure detector declares it down, and also when this
 * node hears nobody, so that failover takes a bounded time. A peer that others vouch for stays in
 * the view unless most members report it cut off, which takes as long as a lease lasts.
 */
export function viewOf(self: Elector, nowMs: number): View {
  const { reports } = self.slowPeers;
  const peers: Peer[] = [];
  const cutOff: Peer[] = [];
  const ready = self.phase() === "ready" ? [self.boot] : [];
  let untilMs = Number.POSITIVE_INFINITY;
  for (const peer of self.peers.all()) {
    const endMs = leasesUntilMs(peer);
    if (nowMs >= endMs) continue;
    untilMs = Math.min(untilMs, endMs);
    const isCutOff = reports.isAgreed("cutOff", peer.boot);
    (isCutOff ? cutOff : peers).push(peer);
    if (!isCutOff && peer.phase === "ready") ready.push(peer.boot);
  }
  ready.sort();
  const coordinator = ready.find((boot) => canCoordinate(boot, reports)) ?? ready[0];
  return { coordinator, peers, cutOff, untilMs };
}
