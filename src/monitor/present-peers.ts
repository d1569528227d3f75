import type { PeerStats, Stats } from "../daemon/stats/stats.ts";

/** Returns the peers, those that are not up first, without earlier boots at the address of one that is up. */
export function presentPeers(stats: Stats): readonly PeerStats[] {
  const { peers } = stats;
  const there = new Set(peers.filter(isUp).map(({ address }) => address));
  const rank = (peer: PeerStats) => `${isUp(peer) ? 1 : 0}${peer.node}`;
  return peers
    .filter((peer) => isUp(peer) || !there.has(peer.address))
    .sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
}

export function isUp({ state }: PeerStats): boolean {
  return state === "up";
}

/** `digest` is that of the node. Equal digests prove it, but under load they are rarely equal. */
export function hasSameSessions(peer: PeerStats, digest: unknown): boolean {
  return peer.digest === digest || peer.hasSameSessions === true;
}

/** Identifies a node across `peers` and `unreachable`; a new pod may reuse a name or an address. */
export function memberKey({ node, address }: Pick<PeerStats, "node" | "address">): string {
  return `${node} ${address}`;
}
