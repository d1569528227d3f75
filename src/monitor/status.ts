import type { PeerStats, Stats } from "../daemon/stats/stats.ts";
import { backingFiguresOf } from "./backing-figures.ts";
import type { Charts } from "./history.ts";
import { isUp, memberKey, presentPeers } from "./present-peers.ts";
import type { Report } from "./problems.ts";

type Route = "multicast" | "copies" | "nothing";

/**
 * Returns the JSON that the status page polls every second. `node` is missing if the sidecar does not
 * answer. `charts` has the samples of the last hour, `everyMs` apart, oldest first.
 */
export function statusOf({ stats, problems }: Report, charts: Charts, everyMs: number) {
  if (stats === undefined) return { problems, peers: [], charts, everyMs };
  const { count, bytes, bytesMax, stubs } = stats.sessions;
  const node = {
    name: stats.node,
    cluster: stats.cluster,
    version: stats.version,
    state: stats.state,
    uptimeMs: stats.uptimeMs,
    sessions: { count, bytes, bytesMax, stubs },
    ...(stats.backing !== undefined && { backing: backingFiguresOf(stats.backing) }),
    clients: stats.local.clients + (stats.local.redis?.clients ?? 0),
    residentBytes: stats.memory.residentBytes,
  };
  return { node, problems, peers: linksOf(stats), charts, everyMs };
}

function linksOf(stats: Stats) {
  const peers = presentPeers(stats);
  const known = new Set(peers.map(memberKey));
  const unreachable = new Set(stats.unreachable.map(memberKey));
  // A member that is not in the node's peer table has no times.
  const silence = { isHeardBy: "nothing", hearsBy: "nothing", lastHeardMs: 0, missedShare: 0 };
  const unlisted = stats.unreachable
    .filter((member) => !known.has(memberKey(member)))
    .map(({ node, address }) => ({ name: node || "-", address, state: "down", ...silence }));
  return [
    ...unlisted.map((link) => ({ ...link, isUnreachable: true })),
    ...peers.map((peer) => ({
      ...linkOf(peer, stats),
      isUnreachable: unreachable.has(memberKey(peer)),
    })),
  ];
}

/** Describes a peer, and how datagrams travel between it and this node in each direction. */
function linkOf(peer: PeerStats, { paths }: Stats) {
  // Without multicast, every peer gets its own unicast copy of each datagram.
  const hasGroup = paths.mode !== "unicast";
  const routeOf = (getsCopies: boolean): Route => {
    if (!isUp(peer)) return "nothing";
    return hasGroup && !getsCopies ? "multicast" : "copies";
  };
  return {
    name: peer.node || "-",
    address: peer.address,
    state: isUp(peer) && peer.phase !== "ready" ? peer.phase : peer.state,
    lastHeardMs: peer.lastHeardMs,
    isHeardBy: routeOf(peer.multicast === false),
    hearsBy: routeOf(peer.getsCopies === true),
    missedShare: peer.missedShare,
    ...(typeof peer.confirmMs === "number" && { confirmMs: peer.confirmMs }),
    ...(peer.isSlow === true && { isSlow: true }),
  };
}
