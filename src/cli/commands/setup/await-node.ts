import { OperatorError } from "../../../base/operator-error.ts";
import { printable } from "../../../base/shown-text.ts";
import type { Configuration } from "../../../configuration/configuration.ts";
import { upPeers } from "../../../monitor/present-peers.ts";
import { askReport, type Report } from "../../../monitor/problems.ts";
import { formatDuration } from "../../output/format.ts";
import { waitWhile } from "../../process/polling.ts";
import { readStats } from "../../sidecar-client.ts";

/** Waits for the service, and returns a sentence about it. The first server cannot have a peer. */
export async function awaitNode(
  { local, gossip }: Configuration,
  needsPeer: boolean,
  timeoutMs: number,
): Promise<string> {
  let report: Report = { stats: undefined, problems: [] };
  await waitWhile(async () => {
    report = await askReport(() => readStats(local.socket));
    const { stats } = report;
    if (stats === undefined) return "the sidecar does not answer";
    const peers = upPeers(stats).length;
    if (needsPeer && peers === 0) return "no peer answers";
    // It is no use waiting for listed servers that the operator sets up next.
    const awaitsOthers =
      typeof stats.waitsFor === "string" && peers + 1 < Math.max(2, gossip.peers.length);
    return stats.state === "ready" || awaitsOthers ? undefined : "the sidecar is joining";
  }, timeoutMs);
  const { stats, problems } = report;
  const waited = `after ${formatDuration(timeoutMs)}`;
  if (stats === undefined) {
    const fact = `the service does not answer at ${local.socket} ${waited}`;
    throw new OperatorError("E_NOT_READY", fact, "See journalctl --unit sessioncast");
  }
  const peers = upPeers(stats).map(({ node }) => node);
  if (needsPeer && peers.length === 0) {
    const fact = `the service runs at ${stats.datagrams.address}, but sees no peer ${waited}`;
    const reasons = problems.map(({ text }) => text);
    const remedy = `${remedyOfSilence(gossip)}. If keys have changed since you copied the join file, copy it again`;
    throw new OperatorError("E_NO_PEER", [fact, ...reasons].join("; "), remedy);
  }
  const state = stats.waitsFor ? `${stats.state} (${stats.waitsFor})` : stats.state;
  const sees = peers.join(", ") || "no peer yet";
  return printable(`${stats.node} of cluster ${stats.cluster} is ${state}, and sees ${sees}.`);
}

function remedyOfSilence({ mode, port, peers }: Configuration["gossip"]): string {
  const firewall = `Let UDP port ${port} pass the firewalls of all servers`;
  return mode === "unicast"
    ? `${firewall}, check that a sidecar runs on ${peers.join(" or ")}, and repeat this command`
    : `${firewall}. If the network has no multicast, as in most clouds, repeat setup on each server with --peers and the hosts of all`;
}
