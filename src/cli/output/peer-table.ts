import { printable } from "../../base/shown-text.ts";
import type { PeerStats } from "../../daemon/stats/stats.ts";
import { hasSameSessions, isUp } from "../../monitor/present-peers.ts";
import { formatDuration } from "./format.ts";
import { formatTable, wrap } from "./table.ts";

const titles = ["node", "state", "sessions", "heard"];

/** Prints one line per peer. `digest` is the digest of this node's sessions. */
export function formatPeers(
  peers: readonly PeerStats[],
  shown: { readonly digest: unknown; readonly columnsMax: number; readonly addresses: boolean },
): string {
  const addresses = shown.addresses ? ["address"] : [];
  const isTimed = peers.some(({ confirmMs }) => typeof confirmMs === "number");
  const rows = peers.map((peer) => [
    printable(peer.node || "-"),
    isUp(peer) && peer.phase !== "ready" ? peer.phase : peer.state,
    isUp(peer) ? sameness(peer, shown.digest) : "-",
    `${formatDuration(peer.lastHeardMs)} ago`,
    ...(isTimed ? [confirmationTime(peer)] : []),
    ...(shown.addresses ? [printable(peer.address)] : []),
  ]);
  const columns = [...titles, ...(isTimed ? ["confirms"] : []), ...addresses];
  return formatTable(columns, rows, shown.columnsMax);
}

function confirmationTime(peer: PeerStats): string {
  const { confirmMs } = peer;
  return isUp(peer) && typeof confirmMs === "number" ? `${confirmMs.toFixed(1)} ms` : "-";
}

function sameness(peer: PeerStats, digest: unknown): string {
  if (peer.isBacked === true) return "a cache";
  return hasSameSessions(peer, digest) ? "the same" : "others";
}

/** Describes each problem of a peer or of the path to it, with its remedy. */
export function peerTroubles(peers: readonly PeerStats[], columnsMax: number): readonly string[] {
  return peers.flatMap((peer) => {
    const share = Math.round(100 * peer.missedShare);
    const troubles = [
      peer.state === "down" && "not responding: if it does not come back, start its sidecar",
      peer.multicastFault && `its multicast does not arrive: ${peer.multicastFault}`,
      peer.isSlow && "far slower than the others, so writes do not wait for it",
      peer.lags && `misses ${share} % of the datagrams sent to it: give it more CPU`,
    ];
    const listed = troubles.filter((trouble) => typeof trouble === "string");
    return listed.flatMap((trouble) => wrap(printable(`${peer.node}: ${trouble}`), columnsMax));
  });
}
