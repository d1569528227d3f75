/** What the kernel does with the addresses of `gossip.peers`: absent hosts, and NAT. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { limits } from "../../support/limits.ts";
import { KeyFiles } from "../../support/processes/key-files.ts";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutLab();

async function openSite(t: TestContext) {
  const lab = new NetworkLab(2);
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close().finally(() => lab.remove()));
  const keys = new KeyFiles(cluster.directory);
  const start = (name: string, { prefix }: LabHost, peers: string[], discoveryMs: number) => {
    const settings = {
      SESSIONCAST_GOSSIP_INTERFACE: "eth0",
      SESSIONCAST_GOSSIP_MODE: "unicast",
      SESSIONCAST_GOSSIP_PEERS: peers.join(),
      SESSIONCAST_GOSSIP_DISCOVERY_MS: String(discoveryMs),
    };
    return cluster.add(name, { ...keys.environment(name), ...settings }, prefix).start();
  };
  const [near, far] = lab.hosts;
  assert(near && far);
  return { lab, cluster, near, far, start };
}

test("the longest list of absent hosts never fills the send buffer", { skip }, async (t) => {
  const { lab, cluster, near, far, start } = await openSite(t);
  const peers = Array.from({ length: limits.seedsMax }, (_, at) => {
    return `198.18.${81 + (at >> 8)}.${at % 256}`;
  });
  lab.renumber(near, `${peers[1]}/21`);
  lab.renumber(far, `${peers[300]}/21`);
  const first = await start("first", near, peers, 1_000);
  await (await first.client()).create("early", {});
  await start("second", far, peers, 60_000);
  await cluster.converged(1);
  const hasGreetedMany = async () =>
    ((await first.stats()).paths.greetings ?? 0) > limits.seedsMax / 2;
  await eventually(hasGreetedMany, "the greetings go on beside a peer");
  assert.deepEqual([lab.fullSendBuffersOf(near), lab.fullSendBuffersOf(far)], [0, 0]);
});

test("nodes behind NAT with random ports do not wait for each other", { skip }, async (t) => {
  const { lab, near, far, start } = await openSite(t);
  for (const host of lab.hosts) lab.remapPorts(host);
  const peers = [near.address, far.address];
  // A node that waited for a listed address would not be ready before the test ends.
  const nodes = await Promise.all([
    start("near", near, peers, 600_000),
    start("far", far, peers, 600_000),
  ]);
  const stats = await Promise.all(nodes.map((node) => node.stats()));
  const own = stats.map(({ datagrams }) => datagrams.address);
  const known = stats.flatMap((one) => one.peers.map(({ address }) => address));
  assert.equal(known.length, 2);
  assert(
    known.some((address) => !own.includes(address)),
    "a node is known under another port",
  );
});
