/** A node that was away for long gets its repairs in any order, so an update may come before its create. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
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

test("a node that wakes does not serve a session that a shorter timeout has ended", () => {
  const { cluster, nodes, replicate, read, save } = commandCluster();
  const [writer, creator, sleeper] = nodes;
  save(writer, "other", "v");
  const awakeMs = cluster.nowMs + limits.unbornRetentionMs + 20_000;
  sleeper.pause(awakeMs - cluster.nowMs, "both");
  creator.replica.sessions.create("s", [{ name: "v", value: "old" }], lifetime, creator.now);
  replicate(creator);
  writer.replica.sessions.touch("s", 5_000, writer.now);
  replicate(writer);
  const isLate = () => cluster.nowMs > awakeMs - 1 && cluster.nowMs < awakeMs + 30;
  cluster.linked = (from, to) => !(from === creator.index && to === sleeper.index && isLate());
  cluster.advance(awakeMs - cluster.nowMs + 0.001);
  assert.equal(read(sleeper, "s"), undefined);
});

test("a repaired notice of a user's return is no gap on a node that lacks the session", () => {
  const full = { countMax: 20, stubsMax: 16 };
  const { cluster, nodes, replicate, save } = commandCluster({ each: [{}, {}, full] });
  const [writer, , reader] = nodes;
  const users = Array.from({ length: 200 }, (_, at) => `user-${at}`);
  for (const id of users) writer.replica.sessions.create(id, [], lifetime, writer.now);
  replicate(writer);
  cluster.advance(limits.unbornRetentionMs + 5_000);
  const losses = () => [...reader.replica.peers.up()].map((peer) => streamOf(peer).sync.losses);
  const before = losses();
  cluster.linked = (_, to) => to !== reader.index;
  for (const id of users) writer.replica.sessions.read(id, writer.now);
  writer.replica.renewals.flush(writer.now.wallMs);
  writer.wake();
  cluster.advance(5);
  cluster.linked = () => true;
  save(writer, "other", "v");
  cluster.advance(100);
  assert(reader.replica.counters.stream.lateDeltas > 0, "the notices have arrived");
  assert.deepEqual(losses(), before);
});
