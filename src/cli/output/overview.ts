import { printable } from "../../base/shown-text.ts";
import { formatSize } from "../../base/size.ts";
import type { PeerStats, Stats } from "../../daemon/stats/stats.ts";
import { describeBacking } from "../../monitor/backing-figures.ts";
import { hasSameSessions, isUp, presentPeers } from "../../monitor/present-peers.ts";
import { count, formatDuration } from "./format.ts";
import { formatPeers } from "./peer-table.ts";
import { formatPairs, wrap } from "./table.ts";

const columnsMax = 80;
/** Warnings and peers share this many lines, so that the overview fits a terminal of 30 lines. */
const listedLinesMax = 15;
const peerLinesMin = 4;

/** Summarizes the node on one screen. `stats --all` shows the rest. */
export function formatOverview(stats: Stats): string {
  const peers = presentPeers(stats);
  const reserved = Math.min(peerLinesMin, peers.length);
  const warnings = warningLines(stats, listedLinesMax - reserved);
  const shown = peers.slice(0, Math.max(reserved, listedLinesMax - warnings.length));
  const more = peers.length - shown.length;
  const table = { digest: stats.digest, columnsMax, addresses: false };
  return [
    ...wrap(formatHeading(stats, stats.warnings.length, "warning"), columnsMax),
    ...warnings,
    "",
    formatPairs(figures(stats, peers)),
    ...(shown.length === 0 ? [] : ["", formatPeers(shown, table)]),
    ...(more === 0 ? [] : [`and ${more} more: sessioncast peers`]),
    "",
    "All counters: sessioncast stats --all. More checks: sessioncast doctor",
  ].join("\n");
}

const states: Readonly<Record<string, string>> = {
  joining: "is joining, and does not have all sessions yet",
  leaving: "is leaving, and hands its sessions over",
};

export function formatHeading(
  { node, cluster, state }: Record<"node" | "cluster" | "state", string>,
  faults: number,
  noun: "warning" | "problem",
): string {
  // A node without warnings can still have a problem that only doctor finds.
  const none = noun === "warning" ? "no warnings" : "no problems found";
  const trouble = faults === 0 ? none : `${count(faults, noun)}:`;
  const what = states[state] ?? `is ${state}`;
  return printable(`${node} of cluster ${cluster} ${what}; ${trouble}`);
}

/** Returns as many full warnings as fit, followed by the codes of the others. */
function warningLines(stats: Stats, linesMax: number): string[] {
  const texts = withCodes(stats.warnings, stats.warningCodes).map((text) =>
    wrap(text, columnsMax, "  "),
  );
  const lines: string[] = [];
  for (const [at, text] of texts.entries()) {
    const isLast = at === texts.length - 1;
    if (at > 0 && lines.length + text.length + (isLast ? 0 : 1) > linesMax) {
      const names = stats.warningCodes.slice(at).join(", ");
      const others = printable(`  and ${texts.length - at} more (see --all): ${names}`);
      return [...lines, others.slice(0, columnsMax)];
    }
    lines.push(...text);
  }
  return lines;
}

function figures(stats: Stats, peers: readonly PeerStats[]): (readonly [string, string])[] {
  const { sessions } = stats;
  const [bytes, bytesMax] = [sessions.bytes, sessions.bytesMax].map(formatSize);
  const { stubs } = sessions;
  const elsewhere = stubs === 0 ? "" : `, and ${stubs} evicted from this node`;
  const expired = sessions.keptExpired;
  const kept = `${expired}, kept in ${formatSize(sessions.keptExpiredBytes)}`;
  return [
    ["sessions", `${sessions.count}, in ${bytes} of ${bytesMax}${elsewhere}`],
    ...(expired === 0 ? [] : [["expired", kept] as const]),
    ...(stats.backing === undefined ? [] : [["backing", describeBacking(stats.backing)] as const]),
    ["memory", formatSize(stats.memory.residentBytes)],
    ["clients", describeClients(stats)],
    ["running", `${formatDuration(stats.uptimeMs)}, version ${stats.version}`],
    ["peers", describePeers(stats, peers)],
  ];
}

function describeClients({ local: { clients, redis } }: Stats): string {
  if (redis === undefined) return `${clients}, commands included`;
  return `${clients + redis.clients}, of which ${redis.clients} use the Redis protocol; commands included`;
}

/** Returns a text such as `2 up with the same sessions, 1 down`. */
function describePeers({ digest }: Stats, peers: readonly PeerStats[]): string {
  const present = peers.filter(isUp);
  const isEqual = present.every((peer) => hasSameSessions(peer, digest) || peer.isBacked === true);
  const sameness = isEqual ? "with the same sessions" : "not all with the same sessions now";
  const absent = Map.groupBy(
    peers.filter((peer) => !isUp(peer)),
    ({ state }) => state,
  );
  const counts = [...absent].map(([state, some]) => `${some.length} ${state}`);
  if (present.length > 0) counts.unshift(`${present.length} up ${sameness}`);
  return counts.join(", ") || "none";
}

/** Appends the code that the log uses for each warning. */
function withCodes(texts: readonly string[], codes: readonly string[]): string[] {
  return texts.map((text, at) => printable(`${text} (${codes[at]})`));
}

export function formatWarnings(stats: Stats): string {
  const texts = withCodes(stats.warnings, stats.warningCodes);
  const remarks = withCodes(stats.remarks, stats.remarkCodes);
  const warnings = texts.length === 0 ? "warnings  none" : ["warnings:", ...texts].join("\n  ");
  return remarks.length === 0 ? warnings : `${warnings}\n${["remarks:", ...remarks].join("\n  ")}`;
}
