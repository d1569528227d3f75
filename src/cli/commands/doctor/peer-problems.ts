import { askPeerWarnings } from "../../../client/operator-reports.ts";
import { isUp, presentPeers } from "../../../monitor/present-peers.ts";
import { type Problem, problemOf } from "../../../monitor/problems.ts";
import { type Fields, listOf, recordOf } from "../../../monitor/report-fields.ts";

/** Asks what the peers have refused or dropped, and names those that did not say. */
export async function examinePeers(
  socket: string | undefined,
  stats: Fields,
): Promise<{ problems: Problem[]; remarks: string[] }> {
  const up = presentPeers(stats).filter(isUp);
  // A sidecar of 0.3.0 and the stats socket refuse the request, which leaves all peers unasked.
  const report = up.length === 0 ? {} : await askPeerWarnings(socket).catch(() => ({}));
  const answers = listOf(recordOf(report).answers).map(recordOf);
  const problems = answers.flatMap(({ node, warnings }) =>
    listOf(warnings)
      .map(recordOf)
      .map(({ code, text }) => problemOf({ code: String(code), text: `on ${node}, ${text}` })),
  );
  const silent = up.filter((peer) => !answers.some(({ node }) => node === peer.node));
  const names = silent.map(({ node }) => node).join(", ");
  const remark = `It could not learn which Redis commands were refused on ${names}: run doctor there too.`;
  const hasRedis = recordOf(stats.local).redis !== undefined;
  return { problems, remarks: hasRedis && silent.length > 0 ? [remark] : [] };
}
