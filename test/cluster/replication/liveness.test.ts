import { strict as assert } from "node:assert";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

async function started(names: readonly string[]): Promise<[ProcessCluster, SidecarProcess[]]> {
  const cluster = await ProcessCluster.open();
  const nodes = await Promise.all(names.map((name) => cluster.add(name).start()));
  for (const node of nodes) await until(node, names.length - 1, "up");
  return [cluster, nodes];
}

function until(node: SidecarProcess, count: number, state: string): Promise<void> {
  return eventually(
    async () => (await node.stats()).peers.filter((peer) => peer.state === state).length === count,
    `${node.node} has ${count} peers ${state}`,
  );
}

/** What a node has logged of its peers, in order. */
function logged(node: SidecarProcess): string[] {
  return [...node.log.matchAll(/peer_(?:up|down|left)/g)].map(([event]) => event);
}

test("a killed node is detected by its silence, once", async (t) => {
  const [cluster, [one, two]] = await started(["one", "two"]);
  t.after(() => cluster.close());
  assert(one && two);
  await two.kill("SIGKILL");
  await until(one, 1, "down");
  const [peer] = (await one.stats()).peers;
  // Its own count of the silence, so that a slow machine does not fail this test.
  assert(peer !== undefined && peer.lastHeardMs >= 2_800, `${peer?.lastHeardMs}`);
  assert.deepEqual(logged(one), ["peer_up", "peer_down"]);
});

test("two nodes with the same name are reported by all peers, and lose nothing", async (t) => {
  const [cluster, [one, two, three]] = await started(["one", "two", "three"]);
  t.after(() => cluster.close());
  assert(one && two && three);
  const twin = await cluster.add("twin", { SESSIONCAST_NODE: "three" }).start();
  const said = /several nodes are named three/;
  for (const node of [one, two, three, twin]) {
    await eventually(
      async () => said.test((await node.stats()).warnings.join()),
      `${node.node} says that a name is taken`,
    );
    await eventually(() => /warn name_taken/.test(node.log), `${node.node} logs it`);
    await (await node.client()).set(`by ${node.node}`, { a: 1 });
  }
  await cluster.converged(4);
});

test("a node stopped for two seconds is not down, and blames nobody", async (t) => {
  const [cluster, [one, two, three]] = await started(["one", "two", "three"]);
  t.after(() => cluster.close());
  assert(one && two && three);
  const nodes = [one, two, three];
  for (const node of nodes) await eventually(() => logged(node).length === 2, "its log is read");
  // A stop that the machine has made much longer proves nothing, so another takes its place.
  for (let times = 0, judged = 0; judged < 3; times++) {
    assert(times < 20, "this machine cannot stop a process for just two seconds");
    const before = nodes.map(logged);
    const stoppedMs = performance.now();
    two.signal("SIGSTOP");
    await pause(2_000);
    two.signal("SIGCONT");
    const isExact = performance.now() - stoppedMs <= 2_150;
    await (await one.client()).set(`s${times}`, { times });
    await cluster.converged(times + 1);
    for (const node of nodes) await until(node, 2, "up");
    if (!isExact) continue;
    assert.deepEqual(nodes.map(logged), before);
    judged += 1;
  }
});

test("a frozen node is down, blames nobody when it thaws, and catches up", async (t) => {
  const [cluster, [one, two, three]] = await started(["one", "two", "three"]);
  t.after(() => cluster.close());
  assert(one && two && three);
  two.signal("SIGSTOP");
  await until(one, 1, "down");
  await until(three, 1, "down");
  const client = await one.client();
  for (let index = 0; index < 200; index++) await client.set(`s${index}`, { index });
  two.signal("SIGCONT");
  await cluster.converged(200);
  for (const node of [one, two, three]) await until(node, 2, "up");
  assert.deepEqual(logged(two), ["peer_up", "peer_up"]);
  assert((await two.stats()).membership.ownPauses >= 1);
});
