import { groupsOf, type ReportedPeer, type ReportedStats } from "./reported-stats.ts";

/** Returns the peers, those that are not up first, without earlier boots of nodes that are up. */
export function presentPeers(stats: ReportedStats): readonly ReportedPeer[] {
  const peers = groupsOf(stats.peers);
  const there = new Set(peers.filter(isUp).map(({ node }) => node));
  const rank = (peer: ReportedPeer) => `${isUp(peer) ? 1 : 0}${peer.node}`;
  return peers
    .filter((peer) => isUp(peer) || !there.has(peer.node))
    .sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
}

export function isUp({ state }: ReportedPeer): boolean {
  return state === "up";
}

/** Identifies a node across `peers` and `unreachable`; a new pod may reuse a name or an address. */
export function memberKey({ node, address }: ReportedPeer): string {
  return `${node} ${address}`;
}

/** The unreachable members by `memberKey`. */
export function unreachableMembers({ unreachable }: ReportedStats): Map<string, ReportedPeer> {
  return new Map(groupsOf(unreachable).map((member) => [memberKey(member), member]));
}
