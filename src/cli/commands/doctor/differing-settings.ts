import type { ConfigurationKey } from "../../../configuration/configuration-schema.ts";
import { environmentName } from "../../../configuration/configuration-sources.ts";
import { comparedKeys, normalForm } from "../../../configuration/setting-values.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { presentPeers } from "../../../monitor/present-peers.ts";
import { type Problem, problemOf } from "../../../monitor/problems.ts";
import { type Fields, recordOf } from "../../../monitor/report-fields.ts";
import { formatSetting } from "../../output/setting-value.ts";

/**
 * Finds the settings that should be the same on all nodes, and are not. The local node tells its
 * `settings` in the survey, and each peer in its answer.
 */
export function compareSettings(
  stats: Stats,
  survey: Fields,
  answers: readonly Fields[],
): { problems: Problem[]; remarks: string[] } {
  const down = presentPeers(stats).filter(({ state }) => state === "down");
  const nodes: Fields[] = [
    { node: stats.node, settings: survey.settings },
    ...answers,
    ...down.map(({ node }) => ({ node })),
  ];
  if (nodes.length === 1) return { problems: [], remarks: [] };
  // The node itself warns of this one, also against peers that tell no settings.
  const isWarnedOf = (key: ConfigurationKey) =>
    key === "sessions.tombstoneRetentionMs" && stats.warningCodes.includes("retention_differs");
  const untold = nodes.filter(({ settings }) => settings === undefined).map(({ node }) => node);
  const remark =
    `The settings of ${untold.join(", ")} were not compared. A node does not tell them if it is ` +
    "down, slow or older than release 0.11.0, or if doctor uses the stats socket.";
  return {
    problems: comparedKeys.flatMap((key) => (isWarnedOf(key) ? [] : differenceIn(key, nodes))),
    remarks: untold.length > 0 ? [remark] : [],
  };
}

function differenceIn(key: ConfigurationKey, nodes: readonly Fields[]): Problem[] {
  const groups = new Map<string, { value: unknown; names: string[] }>();
  for (const { node, settings } of nodes) {
    const value = recordOf(settings)[key];
    if (value === undefined) continue;
    const form = normalForm(key, value);
    const group = groups.get(form) ?? { value, names: [] };
    group.names.push(String(node));
    groups.set(form, group);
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
