import { askPeerWarnings } from "../../../client/operator-reports.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { isUp, presentPeers } from "../../../monitor/present-peers.ts";
import { type Problem, problemOf } from "../../../monitor/problems.ts";
import { type Fields, listOf, recordOf } from "../../../monitor/report-fields.ts";

/** Asks what the peers have refused or dropped, and names those that did not say. Their answer is empty. */
export async function examinePeers(
  socket: string | undefined,
  stats: Stats,
): Promise<{ problems: Problem[]; remarks: string[]; answers: Fields[] }> {
  const up = presentPeers(stats).filter(isUp);
  // The stats socket refuses the request, which leaves all peers unasked.
  const report = up.length === 0 ? {} : await askPeerWarnings(socket).catch(() => ({}));
  const answers = listOf(recordOf(report).answers).map(recordOf);
  // Peers may share a name, so an answer counts for only one of them.
  const silent = [...up];
  for (const { node } of answers) {
    const at = silent.findIndex((peer) => peer.node === node);
    if (at >= 0) silent.splice(at, 1);
  }
  const names = silent.map(({ node }) => node).join(", ");
  const remark = `It could not learn which Redis commands were refused on ${names}: run doctor there too.`;
  const hasRedis = stats.local.redis !== undefined;
  return {
    problems: problemsOf(answers),
    remarks: hasRedis && silent.length > 0 ? [remark] : [],
    answers: [...answers, ...silent.map(({ node }) => ({ node }))],
  };
}

/** All servers run the same app, so warnings that differ only in counts and sizes are shown once. */
export function problemsOf(answers: readonly Fields[]): Problem[] {
  const kinds = new Map<
    string,
    { code: string; text: string; isRemark: boolean; others: unknown[] }
  >();
  for (const { node, warnings } of answers) {
    for (const { code, text, isRemark } of listOf(warnings).map(recordOf)) {
      const kind = String(text).replace(/( with \d+ \w+)? \(\d+\)/g, "");
      const first = kinds.get(kind);
      if (first !== undefined) first.others.push(node);
      else
        kinds.set(kind, {
          code: String(code),
          text: `on ${node}, ${text}`,
          isRemark: isRemark === true,
          others: [],
        });
    }
  }
  return [...kinds.values()].map(({ code, text, isRemark, others }) => {
    const likewise = others.length > 0 ? `. The same holds on ${others.join(", ")}` : "";
    return problemOf({ code, text: text + likewise, isRemark });
  });
}
