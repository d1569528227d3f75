import assert from "node:assert/strict";
import { test } from "node:test";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

test("a node receives its own writes only once another node runs on its host", {
  skip: withoutLab(),
}, async (context) => {
  const lab = new NetworkLab(1);
  const cluster = await ProcessCluster.sealed();
  context.after(async () => {
    await cluster.close();
    lab.remove();
  });
  const { address, prefix } = lab.hosts[0] as LabHost;
  const start = (name: string) =>
    cluster.add(name, { SESSIONCAST_GOSSIP_INTERFACE: address }, prefix).start();
  const writer = await start("writer");
  const client = await writer.client();
  /** Returns the share of a large write that has come back. */
  const echoOf = async (id: string) => {
    const before = (await writer.stats()).datagrams.bytesReceived ?? 0;
    await client.create(id, { text: "x".repeat(50_000) }, { ack: "all" });
    await cluster.converged();
    return (((await writer.stats()).datagrams.bytesReceived ?? 0) - before) / 50_000;
  };
  assert((await echoOf("alone")) < 0.5);
  await start("neighbour");
  assert((await echoOf("together")) > 0.5);
});
