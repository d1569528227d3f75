import { once } from "node:events";
import { createInterface } from "node:readline";
import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import type { LogoutReport } from "../../daemon/logout-all/cluster-logout.ts";
import { count } from "../output/format.ts";
import { Progress, print, printError, printJson } from "../output/output.ts";
import { readStats } from "../sidecar-client.ts";

/** A script that has forgotten `--yes` must not hang on an open pipe. */
const pipedAnswerMsMax = 10_000;

/** No node can tell whether a server was stopped long ago, so this is no failure. */
const evictedAdvice =
  "Every node has evicted sessions. If a server is stopped now, its disk may still have some of " +
  "them: repeat the command when that server is back.";

export async function logOutAll(
  socket: string | undefined,
  { json = false, yes = false },
): Promise<void> {
  printError(await describeLoss(socket));
  await warnOfUnruled(socket);
  if (!yes && !(await isConfirmed())) {
    throw failure("nothing was ended", "Answer yes, or pass --yes");
  }
  const { job, isOver, ...report } = await follow(socket);
  if (json) printJson(report);
  else print(`ended ${amountOf(report)} on ${count(report.nodes, "node")}`);
  if (report.hasEvicted) printError(evictedAdvice);
  if (report.complete) return;
  process.exitCode = 1;
  for (const advice of adviceOn(report)) {
    printError(`sessioncast: some sessions may remain. ${printable(advice)}`);
  }
}

async function describeLoss(socket: string | undefined): Promise<string> {
  const { cluster, node, sessions, backing } = await readStats(socket);
  const places = backing === undefined ? "on all nodes" : "on all nodes and in the backing store";
  return (
    `This logs out every user of every app in the cluster ${printable(cluster)}, ${places}.\n` +
    `It also deletes all tokens, caches and other keys; ${printable(node)} holds ${sessions.count} sessions and keys.\n` +
    "Locks with 'lock' or 'mutex' in their name, and the data-protection keys of ASP.NET Core stay."
  );
}

/** This comes before the question, so that the operator can still set a rule. */
async function warnOfUnruled(socket: string | undefined): Promise<void> {
  const { askSurvey } = await import("../operator-requests.ts");
  // A missing remark must not keep an operator from logging everybody out.
  const survey = await askSurvey(socket).catch(() => undefined);
  const patterns = survey?.forms.map(({ pattern }) => pattern).sort() ?? [];
  if (patterns.length === 0) return;
  printError(
    `Keys like ${printable(patterns.join(", "))} behave like sessions but have no logout rule, so a ` +
      "running request can save them back, as after FLUSHALL. To prevent that, first set a rule: " +
      'see "Rules for your own prefixes" in the manual.',
  );
}

async function isConfirmed(): Promise<boolean> {
  process.stderr.write("Log everybody out? [y/N] ");
  const { stdin } = process;
  const lines = createInterface({ input: stdin, terminal: false });
  const timer = stdin.isTTY ? undefined : setTimeout(() => lines.close(), pipedAnswerMsMax);
  const [answer = ""] = await Promise.race([once(lines, "line"), once(lines, "close")]);
  clearTimeout(timer);
  stdin.destroy();
  if (!stdin.isTTY) printError("");
  return /^y(?:es)?$/i.test(answer.trim());
}

async function follow(socket: string | undefined): Promise<LogoutReport> {
  const { callSidecar } = await import("../operator-requests.ts");
  using progress = new Progress();
  for (let job = 0; ;) {
    const report = await callSidecar(socket, "logoutAll", job).catch((error: Error) => {
      throw interrupted(error.message);
    });
    if (report?.job === undefined) throw interrupted("the sidecar has restarted");
    if (report.isOver) return report;
    job = report.job;
    progress.show(`ended ${amountOf(report)}`);
  }
}

function interrupted(cause: string): OperatorError {
  return failure(
    `some sessions may remain: ${cause}`,
    "Repeat the command when the sidecar is ready, or run it on another server",
  );
}

function amountOf({ sessions, otherKeys }: Pick<LogoutReport, "sessions" | "otherKeys">): string {
  return `${count(sessions, "session")} and ${count(otherKeys, "other key")}`;
}

function* adviceOn(report: Omit<LogoutReport, "job" | "isOver">): Generator<string> {
  const { unreachable, unfinished, isStoreMissed } = report;
  if (unreachable.length > 0) {
    yield `Unreachable: ${unreachable.join(", ")}. Repeat the command as soon as every node is back ` +
      "and ready. A server that never returns needs no repeat";
  }
  if (unfinished.length > 0) {
    yield `Not finished: ${unfinished.join(", ")}. Repeat the command when every node is ready, and sessioncast doctor reports no problem with a disk`;
  }
  if (isStoreMissed) {
    yield "The backing store could not be read or written completely. Repeat the command when " +
      "sessioncast doctor reports no problem with it";
  }
}

function failure(fact: string, remedy: string): OperatorError {
  return new OperatorError("E_LOGOUT_ALL", fact, remedy);
}
