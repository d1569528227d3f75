import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import type { PeerStats, Stats } from "../../daemon/stats/stats.ts";
import { presentPeers, upPeers } from "../../monitor/present-peers.ts";
import type { Command } from "../arguments/command.ts";
import { readDuration, socketOption, stringOption } from "../arguments/shared-options.ts";
import { count, formatDuration } from "../output/format.ts";
import { print } from "../output/output.ts";
import { waitWhile } from "../process/polling.ts";
import { readStats } from "../sidecar-client.ts";

const options = {
  ...socketOption,
  timeout: {
    ...stringOption("Fail after this time, such as 90s or 10m; 0 checks once"),
    default: "2m",
  },
} as const;

export const drainCommand: Command<typeof options> = {
  command: "drain",
  options,
  describe: "Wait until this node can stop without losing sessions",
  builder: (yargs) =>
    yargs
      .example("$0 drain && systemctl stop sessioncast.socket", "before you remove a host")
      .example("$0 drain --timeout 0", "check whether it is safe to stop now"),
  handler: async ({ socket, timeout }) => {
    print(await drain(socket, readDuration(timeout)));
  },
};

/**
 * Waits until this node can stop without losing sessions, and returns the reason. It only observes:
 * peers pull what they lack by themselves. A stopping sidecar waits for the same condition, and then
 * sends its last writes.
 */
export async function drain(socket: string | undefined, timeoutMs: number): Promise<string> {
  let proof = "";
  const reason = await waitWhile(async () => {
    const stats = await readStats(socket);
    const sessions = unstoredSessions(stats);
    if (soleSessions(stats) > 0) return whyNot(stats, sessions);
    const none = stats.backing === undefined ? "it has no sessions" : "the backing store has all";
    const successor = holderOfAll(stats);
    const why = successor ? `${successor.node} has all ${count(sessions, "session")}, too` : none;
    proof = `${stats.node} may stop: ${why}`;
    return undefined;
  }, timeoutMs);
  if (reason === undefined) return printable(proof);
  throw new OperatorError(
    "E_NOT_DRAINED",
    `sessions would be lost if this node stopped now: ${reason}`,
    timeoutMs === 0
      ? "Wait for another node with sessioncast drain"
      : `Waited for ${formatDuration(timeoutMs)}. Start another node, or see sessioncast doctor`,
  );
}

function unstoredSessions(stats: Stats): number {
  return stats.backing?.unstored ?? stats.sessions.count;
}

export function holderOfAll(stats: Stats): PeerStats | undefined {
  return presentPeers(stats).find(({ hasAll }) => hasAll);
}

/** Returns how many sessions may be on no other node, and in no backing store. */
export function soleSessions(stats: Stats): number {
  return holderOfAll(stats) === undefined ? unstoredSessions(stats) : 0;
}

function whyNot(stats: Stats, sessions: number): string {
  const up = upPeers(stats);
  if (up.length === 0) return `no other node is up, and this one has ${count(sessions, "session")}`;
  const all = up.map(({ node, phase, records, stubs }) => {
    if (phase !== "ready") return `${node} is ${phase}, and has ${records} so far`;
    if (stubs > 0) return `${node} has evicted ${count(stubs, "session")}`;
    return `${node} may lack some, and is still synchronizing`;
  });
  return `${count(sessions, "session")} are here; ${all.join("; ")}`;
}
