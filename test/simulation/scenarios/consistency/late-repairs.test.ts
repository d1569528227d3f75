/** A node that was away for long gets its repairs in any order, so an update may come before its create. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../../src/protocol/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const ids = Array.from({ length: 20 }, (_, at) => `user-${at}`);
const lifetime = { idleMs: 1_800_000, absoluteMs: 0 };

for (const creator of [0, 1] as const) {
  const by = creator === 0 ? "the same peer" : "another peer";
  test(`a node that wakes reads the last save of a session that ${by} has created`, () => {
    const { cluster, nodes, replicate, read } = commandCluster();
    const [writer, , sleeper] = nodes;
    const awakeMs = cluster.nowMs + limits.unbornRetentionMs + 20_000;
    sleeper.pause(awakeMs - cluster.nowMs, "both");
    for (const id of ids) {
      const { replica, now } = nodes[creator];
      replica.sessions.create(id, [{ name: "v", value: "old" }], lifetime, now);
      replicate(nodes[creator]);
      writer.replica.sessions.patch(id, [{ name: "v", value: "new" }], [], writer.now);
      replicate(writer);
    }
    cluster.faults.jitterMs = 2;
    cluster.advance(awakeMs - cluster.nowMs + 0.001);
    assert.deepEqual(
      ids.filter((id) => read(sleeper, id) !== "new"),
      [],
    );
  });
}
