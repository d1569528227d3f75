import type { PeerStats, Stats } from "../daemon/stats/stats.ts";

/**
 * Returns the peers, those that are not up first. It leaves out an earlier boot at the address of one
 * that is up, or under its name if the cluster does not miss that boot.
 */
export function presentPeers(stats: Stats): readonly PeerStats[] {
  const { peers } = stats;
  const missed = new Set(stats.unreachable.map(memberKey));
  const isRetired = (peer: PeerStats) => peer.state === "down" && !missed.has(memberKey(peer));
  const isBack = (peer: PeerStats) => (up: PeerStats) =>
    up.address === peer.address || (up.node === peer.node && isRetired(peer));
  const rank = (peer: PeerStats) => `${isUp(peer) ? 1 : 0}${peer.node}`;
  return peers
    .filter((peer) => isUp(peer) || !peers.filter(isUp).some(isBack(peer)))
    .sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
}

export function upPeers(stats: Stats): PeerStats[] {
  return presentPeers(stats).filter(isUp);
}

export function isUp({ state }: PeerStats): boolean {
  return state === "up";
}

/** `digest` is that of the node. Equal digests prove it, but under load they are rarely equal. */
export function hasSameSessions(peer: PeerStats, digest: unknown): boolean {
  return peer.digest === digest || peer.hasSameSessions;
}

/** Identifies a node across `peers` and `unreachable`; a new pod may reuse a name or an address. */
export function memberKey({ node, address }: Pick<PeerStats, "node" | "address">): string {
  return `${node} ${address}`;
}
