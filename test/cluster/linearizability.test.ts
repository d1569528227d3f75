/**
 * Apps on three sealed nodes contend for locks, counters, codes and sessions, while datagrams are
 * lost and nodes restart, freeze and die. HISTORY_CHECKOUT names another sidecar to try.
 */
import assert from "node:assert/strict";
import { resolve } from "node:path";
import { type TestContext, test } from "node:test";
import { RedisSite } from "../support/redis-site.ts";
import { eventually, type SidecarProcess } from "../support/sidecar-process.ts";
import { StallWatch } from "../support/stall-watch.ts";
import { libraryCalls, redisCalls } from "./linearizability/calls.ts";
import {
  byKey,
  keysMisread,
  keysNotLinearizable,
  type Operation,
  show,
  withoutPorcupine,
} from "./linearizability/history.ts";
import { Workload } from "./linearizability/workload.ts";

const skip = withoutPorcupine();
const checkout = process.env.HISTORY_CHECKOUT;
const bins = checkout ? Array(3).fill(resolve(checkout, "bin/sessioncast.js")) : [];
const answersPerStep = 25;

/** Disturbs one node at a time, and goes on when the nodes have given further answers. */
async function disturb(site: RedisSite, load: Workload, stalls: StallWatch): Promise<void> {
  const served = async (nodes: readonly SidecarProcess[]) => {
    load.recount();
    // Each answer has a time limit of its own, so that a slow machine is not taken for a hang.
    for (let count = 1; count <= answersPerStep; count++) {
      const haveAnswered = () => nodes.every(({ node }) => load.answersOf(node) >= count);
      await eventually(haveAnswered, `${nodes.map(({ node }) => node)} give answer ${count}`);
    }
  };
  const interrupt = async (node: SidecarProcess, signal: NodeJS.Signals) => {
    const socket = site.socketOf(site.nodes.indexOf(node));
    stalls.unwatch(socket);
    if (signal === "SIGSTOP") node.signal(signal);
    else await node.kill(signal);
    await served(site.nodes.filter((other) => other !== node));
    stalls.watch(socket);
    if (signal === "SIGSTOP") node.signal("SIGCONT");
    else await node.launch();
    await eventually(async () => (await node.stats()).state === "ready", `${node.node} is ready`);
    await served(site.nodes);
  };
  await served(site.nodes);
  // After these restarts the first node is the oldest, and so the coordinator. Then the second is.
  for (const node of site.nodes) await interrupt(node, "SIGINT");
  await interrupt(site.nodes[0] as SidecarProcess, "SIGKILL");
  await interrupt(site.nodes[1] as SidecarProcess, "SIGSTOP");
}

/** Only a key in whose time the machine has starved a node is outside the promise. */
function judge(
  context: TestContext,
  history: readonly Operation[],
  faulty: readonly string[],
  stalls: StallWatch,
): void {
  const keys = byKey(history);
  const promised = [...keys].flatMap(([key, operations]) => {
    const times = operations.flatMap(({ callMs, reply }) => [callMs, reply?.atMs ?? callMs]);
    return stalls.wasCalm(Math.min(...times), Math.max(...times)) ? [key] : [];
  });
  const broken = promised.filter((key) => faulty.includes(key));
  const uncertain = history.filter(({ reply }) => reply === undefined).length;
  context.diagnostic(
    `${history.length} operations, ${uncertain} uncertain; wrong are ${broken.length} of ` +
      `${promised.length} keys in calm times, and ${faulty.length - broken.length} of ` +
      `${keys.size - promised.length} beside a starved node`,
  );
  const first = keys.get(broken[0] ?? "") ?? [];
  assert.equal(
    broken.length,
    0,
    `${broken.length} keys are wrong, such as\n${first.map(show).join("\n")}`,
  );
}

const setups = [
  { mode: "multicast", socket: "Redis" },
  { mode: "unicast", socket: "the library" },
] as const;

for (const { mode, socket } of setups) {
  test(`three nodes are one store through loss, restarts and failovers: ${mode}, ${socket}`, async (context) => {
    const site = await RedisSite.sealed(3, { mode, loss: 0.05, bins });
    context.after(() => site.close());
    const stalls = new StallWatch();
    const load = new Workload();
    for (const [index, node] of site.nodes.entries()) {
      const path = site.socketOf(index);
      stalls.watch(path);
      load.add(node.node, () =>
        socket === "Redis" ? redisCalls(path) : libraryCalls(node.socket),
      );
    }
    try {
      await disturb(site, load, stalls);
    } finally {
      for (const node of site.nodes) node.signal("SIGCONT");
      await load.stop().finally(() => stalls.close());
    }
    await context.test("no read misses a write that was answered before it began", (inner) =>
      judge(inner, load.plain, keysMisread(load.plain), stalls),
    );
    await context.test("locks, counters and codes are linearizable", { skip }, (inner) =>
      judge(inner, load.conditional, keysNotLinearizable(load.conditional), stalls),
    );
  });
}
