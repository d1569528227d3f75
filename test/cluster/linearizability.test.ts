/**
 * Apps on three sealed nodes contend for locks, counters, codes and sessions, while datagrams are
 * lost and nodes restart, freeze and die. HISTORY_CHECKOUT names another sidecar to try.
 */
import { resolve } from "node:path";
import { test } from "node:test";
import { RedisSite } from "../support/redis-site.ts";
import { eventually, type SidecarProcess } from "../support/sidecar-process.ts";
import { StallWatch } from "../support/stall-watch.ts";
import { libraryCalls, redisCalls } from "./linearizability/calls.ts";
import {
  assertHolds,
  isStarved,
  judgeConditional,
  judgeSessions,
  type Operation,
  withoutPorcupine,
} from "./linearizability/history.ts";
import { Workload } from "./linearizability/workload.ts";

const skip = withoutPorcupine();
const checkout = process.env.HISTORY_CHECKOUT;
const bins = checkout ? Array(3).fill(resolve(checkout, "bin/sessioncast.js")) : [];
const answersPerStep = 25;

/**
 * Disturbs one node at a time, and goes on when the nodes have given further answers. Only
 * those count that no stall can excuse, so a slow machine takes longer and judges no less.
 */
async function disturb(site: RedisSite, load: Workload, stalls: StallWatch): Promise<void> {
  const isCalm = (answer: Operation) => !isStarved(answer, stalls.starved);
  const served = async (nodes: readonly SidecarProcess[]) => {
    load.recount();
    // Each answer has a time limit of its own, so that a slow machine is not taken for a hang.
    for (let count = 1; count <= answersPerStep; count++) {
      const haveAnswered = () => nodes.every(({ node }) => load.answersOf(node, isCalm) >= count);
      await eventually(haveAnswered, `${nodes.map(({ node }) => node)} give answer ${count}`);
    }
  };
  const interrupt = async (node: SidecarProcess, signal: NodeJS.Signals) => {
    stalls.unwatch(node);
    if (signal === "SIGSTOP") node.signal(signal);
    else await node.kill(signal);
    await served(site.nodes.filter((other) => other !== node));
    stalls.watch(node);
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

const setups = [
  { mode: "multicast", socket: "Redis" },
  { mode: "unicast", socket: "the library" },
] as const;

for (const { mode, socket } of setups) {
  test(`three nodes are one store through loss, restarts and failovers: ${mode}, ${socket}`, async (context) => {
    const site = await RedisSite.sealed(3, { mode, loss: 0.05, bins });
    context.after(() => site.close());
    const stalls = new StallWatch(site);
    const load = new Workload();
    for (const [index, node] of site.nodes.entries()) {
      const path = site.socketOf(index);
      load.add(node.node, () =>
        socket === "Redis" ? redisCalls(path) : libraryCalls(node.socket),
      );
    }
    try {
      await disturb(site, load, stalls);
      await load.stop();
      await stalls.settle();
    } finally {
      for (const node of site.nodes) node.signal("SIGCONT");
      await load.stop().finally(() => stalls.close());
    }
    const { plain, conditional } = load;
    await context.test("no read misses a write that was answered before it began", (inner) =>
      inner.diagnostic(assertHolds(plain, judgeSessions(plain, stalls.starved))),
    );
    await context.test("locks, counters and codes are linearizable", { skip }, (inner) =>
      inner.diagnostic(assertHolds(conditional, judgeConditional(conditional, stalls.starved))),
    );
  });
}
