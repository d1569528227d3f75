import { strict as assert } from "node:assert";
import { test } from "node:test";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

/** Restarts as operators and their tools do them, with clients that write all the while. */

const sessions = 20_000;

async function filled(nodes: number): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.open();
  await Promise.all(
    Array.from({ length: nodes }, (_, index) => cluster.add(`node-${index}`).start()),
  );
  const client = await cluster.nodes[0]?.client();
  const text = "x".repeat(300);
  for (let number = 0; number < sessions; number += 500) {
    const together = Array.from({ length: 500 }, (_, offset) => `kept-${number + offset}`);
    await Promise.all(together.map((id) => client?.create(id, { text }, { ack: "all" })));
  }
  await cluster.converged(sessions);
  return cluster;
}

for (const nodes of [2, 3]) {
  test(`${nodes} sidecars lose nothing if each restarts once the previous one has its socket`, async () => {
    const cluster = await filled(nodes);
    try {
      let written = 0;
      for (const [index, node] of cluster.nodes.entries()) {
        const next = cluster.nodes[(index + 1) % nodes];
        const writer = await next?.client();
        const outcomes = await Promise.allSettled(
          Array.from({ length: 100 }, (_, at) =>
            writer?.create(`new-${index}-${at}`, { index }, { ack: "all" }),
          ),
        );
        // A joining node refuses a create, and writes nothing, if no peer tells in time that the id is free.
        for (const outcome of outcomes) {
          if (outcome.status === "fulfilled") written += 1;
          else if (index === nodes - 1) assert.match(outcome.reason.message, /cannot tell yet/);
          else throw outcome.reason;
        }
        assert.equal(await node.kill(), 0, node.log);
        await node.launch();
      }
      await cluster.converged(sessions + written);
    } finally {
      await cluster.close();
    }
  });
}

test("sidecars that are all restarted at once lose nothing", async () => {
  const cluster = await filled(3);
  try {
    await Promise.all(
      cluster.nodes.map(async (node) => {
        assert.equal(await node.kill(), 0, node.log);
        await node.launch();
      }),
    );
    await cluster.converged(sessions);
  } finally {
    await cluster.close();
  }
});

test("the last sidecar says how many sessions end with it", async () => {
  const cluster = await ProcessCluster.open();
  try {
    const node = await cluster.add("only").start();
    await (await node.client()).create("s", {});
    assert.equal(await node.kill(), 0);
    assert.match(node.log, /warn sessions_left_behind sessions=1 remedy=/);
  } finally {
    await cluster.close();
  }
});
