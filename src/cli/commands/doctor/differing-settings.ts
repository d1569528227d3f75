import type { ConfigurationKey } from "../../../configuration/configuration-schema.ts";
import { environmentName } from "../../../configuration/configuration-sources.ts";
import { comparedKeys, normalForm } from "../../../configuration/setting-values.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { presentPeers } from "../../../monitor/present-peers.ts";
import { type Problem, problemOf } from "../../../monitor/problems.ts";
import type { Survey } from "../../operator-requests.ts";
import { formatSetting } from "../../output/setting-value.ts";
import type { PeerAnswer, PeerAnswers } from "./peer-problems.ts";

type NodeSettings = Pick<PeerAnswer, "node" | "settings">;

/**
 * Finds the settings that should be the same on all nodes, and are not. The local node tells its
 * `settings` in the survey, and each peer in its answer.
 */
export function compareSettings(
  stats: Stats,
  survey: Survey | undefined,
  { answers, silent }: PeerAnswers,
): { problems: Problem[]; remarks: string[] } {
  const down = presentPeers(stats).filter(({ state }) => state === "down");
  const nodes = survey ? [{ node: stats.node, settings: survey.settings }, ...answers] : answers;
  const untold = [...(survey ? [] : [stats.node]), ...silent, ...down.map(({ node }) => node)];
  if (nodes.length + untold.length === 1) return { problems: [], remarks: [] };
  // The node itself warns of this one, also against peers that tell no settings.
  const isWarnedOf = (key: ConfigurationKey) =>
    key === "sessions.tombstoneRetentionMs" && stats.warningCodes.includes("retention_differs");
  const remark =
    `The settings of ${untold.join(", ")} were not compared. A node does not tell them if it is ` +
    "down or slow, or if doctor uses the stats socket.";
  return {
    problems: comparedKeys.flatMap((key) => (isWarnedOf(key) ? [] : differenceIn(key, nodes))),
    remarks: untold.length > 0 ? [remark] : [],
  };
}

function differenceIn(key: ConfigurationKey, nodes: readonly NodeSettings[]): Problem[] {
  const groups = new Map<string, { value: unknown; names: string[] }>();
  for (const { node, settings } of nodes) {
    const value = settings[key];
    if (value === undefined) continue;
    groups.getOrInsert(normalForm(key, value), { value, names: [] }).names.push(node);
  }
  if (groups.size < 2) return [];
  const values = [...groups.values()].map(
    ({ value, names }) => `${formatSetting(key, value)} on ${names.sort().join(", ")}`,
  );
  const text =
    `${key} is ${values.join(", but ")}: give all nodes the same ${environmentName(key)}, ` +
    "and restart the changed nodes one at a time";
  return [problemOf({ code: "settings_differ", text })];
}
