/**
 * Apps on three sealed nodes contend for locks, counters, codes and sessions, while datagrams are
 * lost and nodes restart, freeze and die. HISTORY_CHECKOUT names another sidecar to try.
 */
import { resolve } from "node:path";
import { test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";
import { judge, type Scene } from "./linearizability/scene.ts";

const checkout = process.env.HISTORY_CHECKOUT;
const bins = checkout ? Array(3).fill(resolve(checkout, "bin/sessioncast.js")) : [];

/** Disturbs one node at a time. */
async function disturb({ site, stalls, served }: Scene): Promise<void> {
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
  { mode: "multicast", socket: "Redis", skip: false },
  { mode: "unicast", socket: "the library", skip: withoutLongTests },
] as const;

for (const { mode, socket, skip } of setups) {
  test(`three nodes are one store through loss, restarts and failovers: ${mode}, ${socket}`, {
    skip,
  }, async (context) => {
    const site = await RedisSite.sealed(3, { mode, loss: 0.05, bins });
    context.after(() => site.close());
    await judge(context, site, socket, disturb);
  });
}
