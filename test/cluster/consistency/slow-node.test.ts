/** The coordinator of three nodes is throttled or goes deaf, while apps take them for one store. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";
import { judge } from "./linearizability/scene.ts";

async function rolesOf(site: RedisSite) {
  await eventually(async () => (await site.coordinator()) !== undefined, "all follow one node");
  const faulty = (await site.coordinator()) ?? assert.fail("the nodes disagree again");
  const healthy = site.nodes.filter((node) => node !== faulty);
  const isReplaced = async () => healthy.includes((await site.coordinator(healthy)) ?? faulty);
  return { faulty, healthy, replaced: () => eventually(isReplaced, "another node coordinates") };
}

function prints({ socket }: SidecarProcess, command: string, pattern: RegExp): Promise<void> {
  const matches = async () => {
    const { stdout } = await runCommand([command, "--socket", socket]);
    return pattern.test(stdout.replace(/\s+/g, " "));
  };
  return eventually(matches, `${command} prints ${pattern}`);
}

function warns(node: SidecarProcess, code: string): Promise<void> {
  const hasCode = async () => (await node.stats()).warningCodes.includes(code);
  return eventually(hasCode, `${node.node} warns of ${code}`);
}

test("a throttled coordinator is named, hands over, and misses no write", async (context) => {
  const site = await RedisSite.sealed(3);
  context.after(() => site.close());
  const { faulty, healthy, replaced } = await rolesOf(site);
  await judge(context, site, "Redis", async ({ served, stalls }) => {
    await served(site.nodes);
    const endThrottle = faulty.throttle();
    context.after(endThrottle);
    for (const node of healthy) await warns(node, "peer_slow");
    await warns(faulty, "node_slow");
    // A node that is left out asks before each command, so no stall of its own excuses anything.
    stalls.unwatch(faulty);
    await replaced();
    for (let step = 0; step < 4; step++) await served(healthy);
    const [{ node }, observer] = [faulty, healthy[0] as SidecarProcess];
    await prints(observer, "doctor", new RegExp(`do not wait for ${node} \\(confirms in \\d+ ms`));
    await prints(observer, "peers", new RegExp(`ago [\\d.]+ ms .* ${node}: far slower`));
    await prints(observer, "metrics", new RegExp(`peer_confirmation_seconds{peer="${node}"`));
    endThrottle();
    await served(site.nodes);
  });
});

test("a deaf coordinator is replaced", { skip: withoutLab() }, async (context) => {
  const lab = new NetworkLab(3);
  context.after(() => lab.remove());
  // Without a minimum the deaf node would go on by itself, as in a partition.
  const settings = { SESSIONCAST_GOSSIP_NODES_MIN: "2" };
  const site = await RedisSite.sealed(3, { hosts: lab.hosts, settings });
  context.after(() => site.close());
  const { faulty, healthy, replaced } = await rolesOf(site);
  const cutOff = { node: faulty.node, fromMs: Number.POSITIVE_INFINITY };
  await judge(
    context,
    site,
    "Redis",
    async ({ served }) => {
      await served(site.nodes);
      cutOff.fromMs = performance.now();
      lab.lose(
        100,
        lab.hosts.filter((_, index) => site.nodes[index] === faulty),
      );
      await replaced();
      for (const node of healthy) await warns(node, "peer_cut_off");
      for (let step = 0; step < 6; step++) await served(healthy);
    },
    // The manual lets a node that is cut off answer plain commands as in a partition.
    ({ node, reply }) => node !== cutOff.node || (reply?.atMs ?? 0) < cutOff.fromMs,
  );
});
