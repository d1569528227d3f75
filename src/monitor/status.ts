import { type BackingFigures, backingFiguresOf } from "./backing-figures.ts";
import type { Charts } from "./history.ts";
import { isUp, memberKey, presentPeers, unreachableMembers } from "./present-peers.ts";
import type { Problem, Report } from "./problems.ts";
import { numberOf } from "./report-fields.ts";
import type { ReportedPeer, ReportedStats } from "./reported-stats.ts";

/** The JSON that the status page polls every second. */
export interface Status {
  /** Undefined if the sidecar does not answer. */
  readonly node?: {
    readonly name: string;
    readonly cluster: string;
    readonly version: string;
    readonly state: string;
    readonly uptimeMs: number;
    readonly sessions: Readonly<Record<"count" | "bytes" | "bytesMax" | "stubs", number>>;
    readonly backing?: BackingFigures;
    readonly clients: number;
    readonly residentBytes: number;
  };
  readonly problems: readonly Problem[];
  readonly peers: readonly Link[];
  /** The samples of the last hour, `everyMs` apart, oldest first. */
  readonly charts: Charts;
  readonly everyMs: number;
}

type Route = "multicast" | "copies" | "nothing";

/** A peer, and how datagrams travel between it and this node in each direction. */
interface Link {
  readonly name: string;
  readonly address: string;
  readonly state: string;
  /** Whether this node cannot reach the member. */
  readonly isUnreachable?: boolean;
  /** 0 for a member that is not in the node's peer table. */
  readonly lastHeardMs: number;
  readonly isHeardBy: Route;
  readonly hearsBy: Route;
  /** The fraction of this node's recent datagrams that the peer missed. */
  readonly missedShare: number;
  /** How long the peer takes to confirm a write. Absent until a write has waited for it. */
  readonly confirmMs?: number;
  /** Set if the peer is so slow that writes no longer wait for it. */
  readonly isSlow?: true;
}

export function statusOf(
  { stats, problems }: Report,
  { charts, everyMs }: Pick<Status, "charts" | "everyMs">,
): Status {
  if (stats === undefined) return { problems, peers: [], charts, everyMs };
  const { count, bytes, bytesMax, stubs } = stats.sessions ?? {};
  const node = {
    name: String(stats.node),
    cluster: String(stats.cluster),
    version: String(stats.version),
    state: String(stats.state),
    uptimeMs: numberOf(stats.uptimeMs),
    sessions: {
      count: numberOf(count),
      bytes: numberOf(bytes),
      bytesMax: numberOf(bytesMax),
      stubs: numberOf(stubs),
    },
    ...(stats.backing !== undefined && { backing: backingFiguresOf(stats) }),
    clients: numberOf(stats.local?.clients),
    residentBytes: numberOf(stats.memory?.residentBytes),
  };
  return { node, problems, peers: linksOf(stats), charts, everyMs };
}

function linksOf(stats: ReportedStats): Link[] {
  const peers = presentPeers(stats);
  const unreachable = unreachableMembers(stats);
  const known = new Set(peers.map(memberKey));
  const unlisted = [...unreachable.values()]
    .filter((member) => !known.has(memberKey(member)))
    .map((member): ReportedPeer => ({ ...member, state: "down" }));
  return [...unlisted, ...peers].map((peer) => {
    return { ...linkOf(peer, stats), isUnreachable: unreachable.has(memberKey(peer)) };
  });
}

function linkOf(peer: ReportedPeer, { paths }: ReportedStats): Link {
  // Without multicast, every peer gets its own unicast copy of each datagram.
  const hasGroup = paths?.mode !== "unicast";
  const routeOf = (getsCopies: boolean): Route => {
    if (!isUp(peer)) return "nothing";
    return hasGroup && !getsCopies ? "multicast" : "copies";
  };
  return {
    name: String(peer.node || "-"),
    address: String(peer.address),
    state: isUp(peer) && peer.phase !== "ready" ? String(peer.phase) : String(peer.state),
    lastHeardMs: numberOf(peer.lastHeardMs),
    isHeardBy: routeOf(peer.multicast === false),
    hearsBy: routeOf(peer.getsCopies === true),
    missedShare: numberOf(peer.missedShare),
    ...(typeof peer.confirmMs === "number" && { confirmMs: peer.confirmMs }),
    ...(peer.isSlow === true && { isSlow: true }),
  };
}
