import { Feature } from "../../protocol/features.ts";
import type { BootId, Phase } from "../../protocol/frames.ts";
import { limits } from "../../protocol/limits.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";

/** Who takes part in leases, as one node sees it. */
export interface View {
  /** The oldest ready member, since boot ids begin with their time; undefined: none is ready. */
  readonly coordinator: BootId | undefined;
  readonly peers: readonly Peer[];
  /** When silence may change this view. */
  readonly untilMs: number;
}

/**
 * A peer drops out a little before the failure detector calls it down, and also if this node hears
 * nobody, so that the failover has a fixed bound. One that others vouch for stays in.
 */
export function viewOf(self: BootId, phase: Phase, table: PeerTable, nowMs: number): View {
  const peers: Peer[] = [];
  let coordinator = phase === "ready" ? self : undefined;
  let untilMs = Number.POSITIVE_INFINITY;
  for (const peer of table.all()) {
    if (peer.state !== "up" || !peer.supports(Feature.consistency)) continue;
    const heardMs = Math.max(peer.lastHeardMs, peer.suspicion.vouchedMs - limits.pingAfterMs);
    if (nowMs >= heardMs + limits.failoverMs) continue;
    peers.push(peer);
    untilMs = Math.min(untilMs, heardMs + limits.failoverMs);
    const isOlder = coordinator === undefined || peer.boot < coordinator;
    if (peer.phase === "ready" && isOlder) coordinator = peer.boot;
  }
  return { coordinator, peers, untilMs };
}
