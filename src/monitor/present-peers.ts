import { type Fields, listOf, recordOf } from "./report-fields.ts";

/** Returns the peers, those that are not up first, without earlier boots of nodes that are up. */
export function presentPeers(stats: Fields): readonly Fields[] {
  const peers = listOf(stats.peers).map(recordOf);
  const there = new Set(peers.filter(isUp).map(({ node }) => node));
  const rank = (peer: Fields) => `${isUp(peer) ? 1 : 0}${peer.node}`;
  return peers
    .filter((peer) => isUp(peer) || !there.has(peer.node))
    .sort((left, right) => (rank(left) < rank(right) ? -1 : 1));
}

export function isUp({ state }: Fields): boolean {
  return state === "up";
}

/** Identifies a node across `peers` and `unreachable`; a new pod may reuse a name or an address. */
export function memberKey({ node, address }: Fields): string {
  return `${node} ${address}`;
}

/** The unreachable members by `memberKey`, or undefined if the sidecar is too old to list them. */
export function unreachableMembers({ unreachable }: Fields): Map<string, Fields> | undefined {
  if (!Array.isArray(unreachable)) return undefined;
  return new Map(unreachable.map(recordOf).map((member) => [memberKey(member), member]));
}
