import type { ReportOf } from "../../../daemon/operator-calls.ts";
import type { Stats } from "../../../daemon/stats/stats.ts";
import { upPeers } from "../../../monitor/present-peers.ts";
import { type Problem, problemOf } from "../../../monitor/problems.ts";
import { callSidecar } from "../../operator-requests.ts";

export type PeerAnswer = ReportOf<"peerWarnings">["answers"][number];

export interface PeerAnswers {
  readonly answers: readonly PeerAnswer[];
  /** The names of the peers that are up, and have not answered. */
  readonly silent: readonly string[];
}

/** Asks what the peers have refused or dropped. */
export async function examinePeers(
  socket: string | undefined,
  stats: Stats,
): Promise<PeerAnswers & { problems: Problem[]; remarks: string[] }> {
  const up = upPeers(stats);
  // The stats socket refuses the request, which leaves all peers unasked.
  const report =
    up.length === 0
      ? undefined
      : await callSidecar(socket, "peerWarnings", undefined).catch(() => undefined);
  const answers = report?.answers ?? [];
  // Peers may share a name, so an answer counts for only one of them.
  const silent = up.map(({ node }) => node);
  for (const { node } of answers) {
    const at = silent.indexOf(node);
    if (at >= 0) silent.splice(at, 1);
  }
  const remark = `It could not learn which Redis commands were refused on ${silent.join(", ")}: run doctor there too.`;
  const hasRedis = stats.local.redis !== undefined;
  return {
    problems: problemsOf(answers),
    remarks: hasRedis && silent.length > 0 ? [remark] : [],
    answers,
    silent,
  };
}

/** All servers run the same app, so warnings that differ only in counts and sizes are shown once. */
export function problemsOf(answers: readonly Pick<PeerAnswer, "node" | "warnings">[]): Problem[] {
  const kinds = new Map<string, { first: PeerAnswer["warnings"][number]; nodes: string[] }>();
  for (const { node, warnings } of answers) {
    for (const first of warnings) {
      const kind = first.text.replace(/( with \d+ \w+)? \(\d+\)/g, "");
      kinds.getOrInsert(kind, { first, nodes: [] }).nodes.push(node);
    }
  }
  return [...kinds.values()].map(({ first, nodes: [node, ...others] }) => {
    const likewise = others.length > 0 ? `. The same holds on ${others.join(", ")}` : "";
    return problemOf({
      code: first.code,
      text: `on ${node}, ${first.text}${likewise}`,
      isRemark: first.isRemark === true,
    });
  });
}
