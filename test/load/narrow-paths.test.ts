import { strict as assert } from "node:assert";
import { test } from "node:test";
import { LoadWriter } from "../support/processes/load-writer.ts";
import { NetworkLab, withoutLab } from "../support/processes/network-lab.ts";
import { ProcessCluster, type SidecarProcess } from "../support/processes/sidecar-process.ts";
import { eventually } from "../support/until.ts";

/** Paths that pass no large packets and send no word of it, with real sidecars. */

const skip = withoutLab();
const port = 21_200;
const sessions = 3_000;

/** The MTU of a path, and the datagrams that pass it. */
const paths = [
  { mtu: 1_280, datagramBytes: 1_232 },
  { mtu: 576, datagramBytes: 548 },
];
const modes = ["multicast", "unicast"] as const;

/** Three hosts, each with a sidecar that is not started yet. */
async function site(t: { after(run: () => Promise<void>): void }, mode: (typeof modes)[number]) {
  const lab = new NetworkLab(3);
  const cluster = await ProcessCluster.open();
  t.after(async () => {
    await cluster.close();
    lab.remove();
  });
  const peers = lab.hosts.map(({ address }) => `${address}:${port}`).join();
  const [near, far, late] = lab.hosts.map(({ address, prefix }, index) => {
    const environment = {
      SESSIONCAST_GOSSIP_INTERFACE: address,
      SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
      ...(mode === "unicast" && {
        SESSIONCAST_GOSSIP_MODE: mode,
        SESSIONCAST_GOSSIP_PORT: String(port),
        SESSIONCAST_GOSSIP_PEERS: peers,
        // The first node starts while the listed others are not there yet.
        SESSIONCAST_GOSSIP_DISCOVERY_MS: "1s",
      }),
    };
    return cluster.add(`host-${index}`, environment, prefix);
  });
  const behind = lab.hosts[2];
  assert(near && far && late && behind);
  return { lab, cluster, near, far, late, behind };
}

async function fill(node: SidecarProcess, prefix: string, count: number): Promise<void> {
  const client = await node.client();
  for (let from = 0; from < count; from += 200) {
    const ids = Array.from({ length: 200 }, (_, at) => `${prefix}-${from + at}`);
    await Promise.all(
      ids.map((id) => client.create(id, { text: "x".repeat(100) }, { ack: "local" })),
    );
  }
  // Larger than all fragments of a narrow path together.
  await client.create(`${prefix}-large`, { text: "x".repeat(700_000) }, { ack: "local" });
}

/** The largest datagrams that a node sends to another. */
async function sizeTo(node: SidecarProcess, other: SidecarProcess): Promise<number | undefined> {
  const { peers } = await node.stats();
  return peers.find((peer) => peer.node === other.node)?.datagramBytes;
}

for (const { mtu, datagramBytes } of paths) {
  for (const mode of modes) {
    test(`a node behind an MTU of ${mtu} gets all sessions, by ${mode}`, { skip }, async (t) => {
      const { lab, cluster, near, far, late, behind } = await site(t, mode);
      lab.narrow(behind, mtu);
      await Promise.all([near.start(), far.start()]);
      await fill(near, "before", sessions);
      await cluster.converged(sessions + 1);
      await late.start();
      assert.match(late.log, /ready reason=in_sync/);
      await cluster.converged(sessions + 1);
      await Promise.all([fill(near, "to", 400), fill(late, "from", 400)]);
      await cluster.converged(sessions + 803);
      await eventually(async () => {
        const sizes = [await sizeTo(near, late), await sizeTo(late, near), await sizeTo(near, far)];
        return sizes.join() === [datagramBytes, datagramBytes, 1_372].join();
      }, "each knows what passes");
      await eventually(() => /path_narrow /.test(near.log), "the operator is told");
    });
  }

  test(`an MTU that falls to ${mtu} under load costs no write`, { skip }, async (t) => {
    const { lab, cluster, near, far, late, behind } = await site(t, "multicast");
    await Promise.all([near, far, late].map((node) => node.start()));
    await fill(near, "load", 400);
    await cluster.converged(401);
    const clients = await Promise.all([near, late].map((node) => node.client()));
    const writers = clients.map(
      (client, at) => new LoadWriter(client, `by-${at}`, 400, { ballastBytes: 200 }),
    );
    const written = (writes: number) =>
      eventually(() => writers.every((writer) => writer.writes >= writes), "much is written");
    await written(1_000);
    lab.narrow(behind, mtu);
    // A node probes only after a loss, and small writes may pack into datagrams that still pass.
    const text = "x".repeat(10_000);
    await Promise.all(
      clients.map((client, at) => client.create(`full-${at}`, { text }, { ack: "local" })),
    );
    await eventually(async () => (await sizeTo(near, late)) === datagramBytes, "it is found out");
    await eventually(async () => (await sizeTo(late, near)) === datagramBytes, "there as well");
    await written(3_000);
    for (const writer of writers) await writer.stop();
    await cluster.converged();
    for (const node of [near, far, late]) {
      for (const writer of writers) {
        assert.deepEqual(await writer.lackedBy(await node.client()), []);
      }
    }
  });
}

test("jumbo frames are used between hosts whose path supports them", { skip }, async (t) => {
  const { lab, cluster, near, far, late, behind } = await site(t, "multicast");
  for (const host of lab.hosts) lab.widen(host);
  await Promise.all([near.start(), far.start()]);
  await fill(near, "before", sessions);
  await cluster.converged(sessions + 1);
  await eventually(async () => (await sizeTo(near, far)) === 8_192, "large datagrams pass");
  lab.narrow(behind, 1_500);
  await late.start();
  await Promise.all([fill(near, "to", 400), fill(late, "from", 400)]);
  await cluster.converged(sessions + 803);
  await eventually(async () => {
    const sizes = [await sizeTo(near, late), await sizeTo(late, near), await sizeTo(near, far)];
    return sizes.join() === [1_372, 1_372, 8_192].join();
  }, "each knows what passes");
  assert.doesNotMatch(near.log, /path_narrow/);
});
