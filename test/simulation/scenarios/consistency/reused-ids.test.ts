/** A key begins again after its end, and a second node changes it before the create has reached the third. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { stateOf } from "../../../../src/core/backing/merge-stored.ts";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { limits } from "../../../../src/protocol/limits.ts";
import { tombstone } from "../../../../src/session/tombstone.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const endless = { idleMs: 0, absoluteMs: 0 };
const second = [{ name: "second", value: "2" }];

function reusedId(end: "destroyed" | "expired", first = "1") {
  const commands = commandCluster();
  const { cluster, replicate } = commands;
  const [writer, creator, reader] = commands.nodes;
  const old = [{ name: "old", value: "0" }];
  creator.replica.sessions.create("s", old, { idleMs: 100, absoluteMs: 0 }, creator.now);
  if (end === "destroyed") creator.replica.sessions.destroy("s", creator.now);
  replicate(creator);
  cluster.advance(200);
  assert(reader.replica.store.has("s"), "the reader still has the end");
  const lifetime = { idleMs: 60_000, absoluteMs: 0 };
  return {
    ...commands,
    writer,
    reader,
    /** The create reaches the reader only if `isLost` is false. */
    create(isLost = true) {
      cluster.linked = (from, to) => !(isLost && from === creator.index && to === reader.index);
      creator.replica.sessions.create(
        "s",
        [{ name: "first", value: first }],
        lifetime,
        creator.now,
      );
      creator.wake();
      while (!writer.replica.sessions.get("s", writer.now)) cluster.advance(0.1);
    },
    namesAt: ({ replica, now } = reader) =>
      replica.sessions
        .get("s", now)
        ?.attributes.flatMap(({ name, value }) => (value ? name : []))
        .sort(),
  };
}

for (const end of ["destroyed", "expired"] as const) {
  test(`a node shows a patch that it has confirmed, if it had missed the create: ${end}`, () => {
    const { writer, create, replicate, namesAt } = reusedId(end);
    create();
    writer.replica.sessions.patch("s", second, [], writer.now);
    assert.equal(replicate(writer).result, 2);
    assert.deepEqual(namesAt(), ["first", "second"]);
  });

  test(`a destroy holds on a node that had missed the create: ${end}`, () => {
    const { cluster, nodes, writer, reader, create, replicate, namesAt } = reusedId(end);
    create();
    writer.replica.sessions.set("s", second, { ...endless, idleMs: undefined }, writer.now);
    replicate(writer);
    assert.deepEqual(namesAt(), ["second"]);
    reader.replica.sessions.destroy("s", reader.now, { isConfirmed: true });
    cluster.linked = () => true;
    cluster.advance(limits.cautionMs);
    assert.deepEqual(
      nodes.map((node) => namesAt(node)),
      [undefined, undefined, undefined],
    );
  });

  test(`a new timeout never brings the values of the earlier life back: ${end}`, () => {
    const { cluster, writer, create, namesAt } = reusedId(end);
    create();
    writer.replica.sessions.touch("s", 600_000, writer.now);
    writer.wake();
    for (let step = 0; step < 500 && namesAt() === undefined; step++) cluster.advance(0.02);
    assert.deepEqual(namesAt(), ["first"]);
  });

  test(`a read that names the patch waits for the create: ${end}`, () => {
    const { cluster, writer, reader, create, namesAt } = reusedId(end);
    create();
    const { stamp = assert.fail() } = writer.replica.sessions.patch("s", second, [], writer.now);
    writer.wake();
    for (let step = 0; step < 500 && reader.replica.reads.check("s", stamp); step++)
      cluster.advance(0.02);
    assert.deepEqual(namesAt(), ["first", "second"]);
  });

  test(`without a loss, no node gets a large record twice: ${end}`, () => {
    const { cluster, nodes, writer, create, replicate, namesAt } = reusedId(
      end,
      "x".repeat(30_000),
    );
    create(false);
    cluster.advance(5);
    const sent = () => nodes.map(({ replica }) => replica.counters.reconcile.recordsSent);
    const before = sent();
    writer.replica.sessions.patch("s", second, [], writer.now);
    replicate(writer);
    assert.deepEqual(namesAt(), ["first", "second"]);
    assert.deepEqual([sent(), writer.replica.counters.stream.fragmentsSent], [before, 0]);
  });
}

test("a save that races a logout is confirmed, stays hidden, and is no gap", () => {
  const { cluster, nodes, save, write, replicate, read } = commandCluster();
  const [writer, ender] = nodes;
  save(writer, "s", "1");
  ender.replica.sessions.destroy("s", ender.now);
  cluster.linked = (from, to) => !(from === ender.index && to === writer.index);
  ender.wake();
  cluster.advance(2);
  cluster.linked = () => true;
  write(writer, "s", "2");
  assert.equal(replicate(writer).result, 2);
  cluster.advance(100);
  for (const node of nodes) {
    assert.equal(read(node, "s"), undefined);
    for (const peer of node.replica.peers.up()) assert.equal(streamOf(peer).sync.losses, 0);
  }
});

/** Only the backing store has the tombstone, and the reader hears nothing from the creator. */
function endedInBackingStore() {
  const backing = new MemoryBacking();
  const commands = commandCluster({ backing });
  const { cluster, nodes } = commands;
  const [writer, creator, reader] = nodes;
  const end = () =>
    backing.records.set(
      "s",
      stateOf(tombstone("s", creator.replica.writer.stamp(creator.now.wallMs))),
    );
  cluster.linked = (from, to) => !(from === creator.index && to === reader.index);
  // Saves to the backing store come in rounds, so the next ones have to wait.
  for (const node of [creator, writer]) {
    commands.write(node, `other-${node.index}`, "v");
    node.wake();
  }
  cluster.advance(2);
  const create = () => {
    creator.replica.sessions.create("s", [{ name: "v", value: "first" }], endless, creator.now);
    creator.wake();
    while (!writer.replica.sessions.get("s", writer.now)) cluster.advance(0.1);
  };
  const patch = () => {
    cluster.advance(1);
    writer.replica.sessions.patch("s", [{ name: "v", value: "second" }], [], writer.now);
    commands.replicate(writer);
  };
  return { ...commands, backing, reader, end, create, patch };
}

test("a cache shows a patch that it has confirmed, while the backing store has the earlier end", () => {
  const { backing, reader, end, create, patch, read } = endedInBackingStore();
  end();
  create();
  patch();
  assert.equal(backing.records.get("s")?.life.alive, false, "the create is not saved yet");
  assert.equal(read(reader, "s"), "second");
});

test("a cache that has only a late patch gets the logout from the backing store", () => {
  const { reader, end, create, patch, read } = endedInBackingStore();
  create();
  end();
  patch();
  assert.equal(read(reader, "s"), undefined);
});
