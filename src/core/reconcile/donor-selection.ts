import { limits as protocolLimits } from "../../protocol/limits.ts";
import { type Peer, perPeer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import { canDonate, hasRecords } from "../peer-view.ts";
import { limits } from "./limits.ts";

/** How many transfers of a join the peer refused or failed in a row, and when to ask it again. */
export const failuresOf = perPeer(() => ({ count: 0, pauseUntilMs: 0 }));

/**
 * Returns the peers that can supply the whole state, those with most records first. A peer with far
 * fewer records than another is incomplete, whatever it claims: it has evicted some, or was
 * partitioned for a time. If every full donor failed last time, smaller ones are used.
 */
export function fullDonors(peers: PeerTable): Peer[] {
  const donors = [...peers.up()].filter((peer) => canDonate(peer) && peer.phase === "ready");
  donors.sort((left, right) => right.count - left.count);
  const fullest = donors.find((peer) => failuresOf(peer).count === 0) ?? donors[0];
  const enough = ((fullest?.count ?? 0) * limits.donorSharePercent) / 100;
  return donors.filter(({ count }) => count >= enough);
}

/** Whether the peer can give the whole state. If no peer has any sessions, each of them can. */
export function isFullDonor(donors: readonly Peer[], peer: Peer): boolean {
  return donors.length === 0 || donors.includes(peer);
}

/** Peers that have a part of the state, or that had all of it and are about to leave. */
export function partialDonors(peers: PeerTable): Peer[] {
  return [...peers.up()].filter((peer) => canDonate(peer) && peer.phase !== "ready");
}

/**
 * Returns the peers that are heard and seem to have sessions but do not answer, as behind a one-way
 * firewall. Replayed datagrams of dead nodes look the same, but are older than this node's start.
 */
export function unverifiedDonors(peers: PeerTable, sinceWallMs: number, nowMs: number): Peer[] {
  return [...peers.all()].filter(
    ({ state, replaced, count, stubs, heartbeatMs, clock }) =>
      state === "unproven" &&
      !replaced &&
      count + stubs > 0 &&
      nowMs < heartbeatMs + protocolLimits.freshMs &&
      clock.toldMs > sinceWallMs - protocolLimits.clockDriftMsMax,
  );
}

/**
 * Returns the peers with sessions that follow another cluster time. One side soon adopts the other's
 * time, but not during a pause of this node, so the wait starts no earlier than `awakeMs`.
 */
export function donorsWithOtherTime(peers: PeerTable, awakeMs: number, nowMs: number): Peer[] {
  const sinceMs = nowMs - 2 * protocolLimits.timeStubbornMs;
  return [...peers.up()]
    .filter(hasRecords)
    .filter(({ clock }) => clock.isApart && Math.max(clock.apartSinceMs, awakeMs) > sinceMs);
}
