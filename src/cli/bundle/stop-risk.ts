/** Decides from a sidecar's stats whether a package may stop or restart it with nobody watching. */
import type { Configuration } from "../../configuration/configuration.ts";
import type { Stats } from "../../daemon/stats/stats.ts";
import { presentPeers, upPeers } from "../../monitor/present-peers.ts";
import { holderOfAll, soleSessions } from "../commands/drain.ts";
import { count } from "../output/format.ts";

/** Returns what a stop would lose, if anything. `directory` is where the next start will look. */
export function lossAtStop(stats: Stats, directory: string): string | undefined {
  const sessions = soleSessions(stats);
  const { disk } = stats;
  if (sessions === 0 || (disk?.isKeeping && !disk.fault && disk.directory === directory)) return;
  return `this server has the only copy of ${count(sessions, "session")}, in memory`;
}

/** Returns why the node would lose sessions in a restart, or would not be ready soon after it. */
export function riskOfRestart(
  stats: Stats,
  { gossip, sessions }: Configuration,
): string | undefined {
  if (stats.state !== "ready") return `the sidecar is ${stats.state}, and a restart would wait too`;
  const ready = upPeers(stats).filter(({ phase }) => phase === "ready");
  if (ready.length + 1 < gossip.nodesMin) {
    return "fewer nodes than gossip.nodesMin are ready, and a restart would wait for more";
  }
  const loss = lossAtStop(stats, sessions.directory);
  if (loss !== undefined || holderOfAll(stats) !== undefined) return loss;
  // The disk has the sessions, but a start looks for these members before it serves any app.
  const silent = presentPeers(stats).filter(({ state }) => state === "down");
  if (ready.length > 0 || silent.length + stats.unreachable.length === 0) return;
  return "no other server answers, and a restart would wait for them";
}
