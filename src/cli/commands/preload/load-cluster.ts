import { randomInt } from "node:crypto";
import { setTimeout as delay } from "node:timers/promises";
import { OperatorError } from "../../../base/operator-error.ts";
import { printable } from "../../../base/shown-text.ts";
import { formatSize } from "../../../base/size.ts";
import { limits } from "../../../daemon/limits.ts";
import type {
  Amounts,
  PreloadOrder,
  PreloadReport,
  PreloadState,
} from "../../../daemon/storage/preload.ts";
import { callSidecar } from "../../operator-requests.ts";
import { count, formatDuration } from "../../output/format.ts";
import { Progress, print } from "../../output/output.ts";

const pollEveryMs = 200;
const settings: readonly (readonly [keyof Amounts, string, (amount: number) => string])[] = [
  ["bytes", "sessions.bytesMax", formatSize],
  ["sessions", "sessions.countMax", String],
  ["tombstones", "sessions.tombstonesMax", String],
];

/** Measures the backing store, loads it onto all nodes if it fits, and waits for their verification. */
export async function preload(socket: string | undefined, isCheck: boolean, timeoutMs: number) {
  const job = randomInt(1, 2 ** 32);
  const measured = await follow(socket, { job, mayLoad: false }, timeoutMs);
  checkFit(measured);
  const nodes = isCheck ? measured : await follow(socket, { job, mayLoad: true }, timeoutMs);
  const [{ found, unreadable }] = nodes;
  const what = `${count(found.sessions, "session")} (${formatSize(found.bytes)})`;
  print(
    `${what} ${isCheck ? "would fit" : "are verified in the memory of"} ${count(nodes.length, "node")}`,
  );
  if (unreadable > 0) {
    throw failure(
      `${count(unreadable, "more session")} cannot be read, and would be lost with the backing store`,
      "Add the key that encrypted them to the key file as an open key, and run the command again",
    );
  }
  if (!isCheck) print("Now restart one node after the other without backing.url");
}

type Nodes = readonly [own: PreloadState, ...peers: PreloadState[]];

async function follow(socket: string | undefined, order: PreloadOrder, timeoutMs: number) {
  const isLoading = order.mayLoad;
  using progress = new Progress();
  let [last, progressMs] = ["", performance.now()];
  for (; ; await delay(pollEveryMs)) {
    const report = await callSidecar(socket, "preload", order);
    const nodes = nodesIn(report, isLoading);
    const working = (isLoading ? nodes : [report.own]).filter(isWorking);
    const silent = report.peers - report.answers.length;
    if (working.length === 0 && silent <= 0) return nodes;
    const steps = working.map((node) => describe(node, isLoading));
    const text = printable(steps.join("; ") || `no answer from ${count(silent, "node")}`);
    progress.show(text);
    const state = JSON.stringify(working);
    if (state !== last) [last, progressMs] = [state, performance.now()];
    if (performance.now() < progressMs + timeoutMs) continue;
    const fact = `no node has made progress for ${formatDuration(timeoutMs)} (${text})`;
    throw failure(fact, "Keep the backing store, and see sessioncast doctor");
  }
}

function nodesIn({ own, answers }: PreloadReport, isLoading: boolean): Nodes {
  if (own.state === "none") {
    throw failure(`${own.node} has no backing store`, "Run the command on a node that has it");
  }
  const full = [own, ...answers].find(({ state }) => isLoading && state === "full");
  if (full === undefined) return [own, ...answers];
  throw failure(
    `${full.node} does not have enough memory for all sessions`,
    "Keep the backing store, or raise sessions.bytesMax and run the command again",
  );
}

function isWorking({ state }: PreloadState): boolean {
  return state !== "done" && state !== "none";
}

function describe({ node, state, pass, share }: PreloadState, isLoading: boolean): string {
  if (state === "waiting") return `${node} waits for the backing store`;
  const verb = !isLoading ? "measures" : pass === 1 ? "loads" : "verifies";
  return `${node} ${verb}, ${Math.floor(100 * share)} %`;
}

/** This leaves a margin for the logins that happen before the nodes are restarted. */
function checkFit(nodes: Nodes): void {
  const [{ found, share }] = nodes;
  const lacks = settings.flatMap(([name, setting, format]) => {
    const needed = Math.ceil(found[name] / share / limits.nearlyFullShare);
    const short = nodes.filter(({ room }) => room[name] < needed);
    const each = short.map(({ node, room }) => `${node} has ${format(room[name])}`);
    return short.length === 0 ? [] : `${setting} of ${format(needed)}, and ${each.join(", ")}`;
  });
  if (lacks.length === 0) return;
  throw failure(
    `nothing was loaded: the sessions need ${lacks.join("; ")}`,
    "Raise these settings and, if needed, the memory of each node, or keep the backing store",
  );
}

function failure(fact: string, remedy: string): OperatorError {
  return new OperatorError("E_PRELOAD", fact, remedy);
}
