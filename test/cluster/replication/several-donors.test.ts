import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../support/limits.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const sessionCount = 20_000;

test("a node takes the state from two donors at once, and goes on when one is killed", async () => {
  const cluster = await ProcessCluster.open();
  try {
    const [one, two] = [cluster.add("one"), cluster.add("two")];
    await Promise.all([one.start(), two.start()]);
    const writer = await one.client();
    const text = "x".repeat(400);
    for (let number = 0; number < sessionCount; number += 500) {
      const ids = Array.from({ length: 500 }, (_, offset) => `session-${number + offset}`);
      await Promise.all(ids.map((id) => writer.create(id, { text }, { ack: "all" })));
    }
    await cluster.converged(sessionCount);
    // Losses make the join long enough for something to happen meanwhile.
    const late = cluster.add("late", { SESSIONCAST_GOSSIP_FAULT_DROP_RATE: "0.2" });
    await late.launch();
    await eventually(async () => {
      const given = await Promise.all([one.stats(), two.stats()]);
      // More than one transfer each.
      const many = limits.joinTransferRecords * 1.1;
      return given.every(({ reconcile }) => (reconcile.recordsSent ?? 0) > many);
    }, "both donors give");
    assert.equal((await late.stats()).state, "joining");
    const before = (await one.stats()).reconcile.recordsSent ?? 0;
    await two.kill("SIGKILL");
    await eventually(async () => (await late.stats()).state === "ready", "the joiner is ready");
    const { reconcile, sessions } = await late.stats();
    assert.equal(sessions.count, sessionCount, "when it says that it is ready");
    const after = (await one.stats()).reconcile.recordsSent ?? 0;
    assert(after > before, "the one that is left gives the rest");
    const { transfersFailed: failed = 0, recordsReceived: received = 0 } = reconcile;
    assert(failed >= 1, "what the other gave was broken off");
    // Ranges do not hold exactly as many records as they should on average.
    const most = sessionCount + failed * limits.joinTransferRecords * 1.2;
    assert(received <= most, `only what was broken off comes again, not ${received} records`);
    await cluster.converged(sessionCount);
  } finally {
    await cluster.close();
  }
});
