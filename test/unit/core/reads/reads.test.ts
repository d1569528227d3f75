/** Which doubt a node has, whom it asks, and what it reports if they are silent. Time is virtual. */

import { strict as assert } from "node:assert";
import { test } from "node:test";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { keepMark } from "../../../../src/session/keep-mark.ts";
import { emptyState } from "../../../../src/session/record.ts";
import { tombstone } from "../../../../src/session/tombstone.ts";
import { limits } from "../../../support/limits.ts";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";
import {
  created,
  LoneReplica,
  peerHeartbeat,
  withReadyPeer,
} from "../../../support/replica/lone-replica.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

test("each state of a node has its own doubt", () => {
  assert.equal(new LoneReplica().replica.reads.check("s"), "joining");
  assert.equal(new LoneReplica({ nodesMin: 2 }).replica.reads.check("s"), "below_minimum");
  const restoring = new LoneReplica();
  restoring.replica.restoration.begin();
  assert.equal(restoring.replica.reads.check("s"), "restored");

  const lone = withReadyPeer({ countMax: 1 });
  const { reads, peers } = lone.replica;
  assert.equal(reads.check("s"), undefined);
  assert.equal(reads.check("s", { time: lone.peerTime, tag: 2 }), "write_missing");
  lone.receiveDeltas(1, created("old", lone.peerTime), created("new", lone.peerTime));
  assert.deepEqual([reads.check("old"), reads.check("new")], ["evicted", undefined]);
  for (const peer of peers.all()) roundsOf(peer).markOutOfSync();
  assert.deepEqual([reads.check("s"), reads.check("new")], ["maybe_elsewhere", undefined]);
  lone.replica.resumed(limits.pauseMsMin, lone.now);
  assert.equal(reads.check("new"), "behind");
});

test("a keep mark that overtakes the write with its stamp does not stand for that write", () => {
  const lone = withReadyPeer();
  const floor = { time: lone.peerTime + 1, tag: 2 };
  const write = { ...created("s", floor.time, "new"), life: undefined };
  const mark = keepMark({ ...emptyState("s"), floor }, 60_000);
  lone.receiveDeltas(1, created("s", lone.peerTime, "old"));
  lone.receiveDeltas(3, { ...write, floor: undefined, expiry: undefined, attributes: [mark] });
  assert.equal(lone.replica.reads.check("s", floor), "write_missing");
  const { sessions, store } = lone.replica;
  /** The stamp for `ifStamp` has one source in a decoded record, and one in a packed record. */
  const shownTimes = () => {
    const { record } = store.open("s") ?? assert.fail();
    for (let left = record.count; left > 0; left--) record.next();
    return [record.newestTime, sessions.get("s", lone.now)?.stamp.time];
  };
  const seen = sessions.get("s", lone.now)?.stamp;
  assert.deepEqual(shownTimes(), [floor.time - 1, floor.time - 1]);
  lone.receiveDeltas(2, write);
  assert.equal(lone.replica.reads.check("s", floor), undefined);
  assert.deepEqual(shownTimes(), [floor.time, floor.time]);
  assert.equal(sessions.patch("s", [], [], lone.now, { ifStamp: seen }).refusal, "changed");
});

test("a full save asks a peer that may know more, but a create does not", () => {
  const lone = withReadyPeer();
  lone.receive(peerHeartbeat({ count: 1, digest: { high: 1, low: 1 } }));
  for (const peer of lone.replica.peers.all()) roundsOf(peer).markOutOfSync();
  const { reads } = lone.replica;
  assert.deepEqual(
    [reads.check("s", "create"), reads.check("s", "save")],
    [undefined, "maybe_elsewhere"],
  );
});

test("peers are asked for a linked record that is not here", () => {
  const lone = withReadyPeer();
  lone.resolve("page", "linked");
  lone.tick();
  assert.equal(lone.outbox.framesOf(Tag.fetch).length, 1);
});

test("a command does not overtake one that waits for peers", () => {
  const { cluster, nodes, save } = commandCluster();
  const [writer, , reader] = nodes;
  save(writer, "s", "1");
  cluster.faults.delayMs = 20;
  reader.replica.resumed(limits.pauseMsMin, reader.now);
  const order: string[] = [];
  for (let sent = 0; order.length < sent || sent < 10; cluster.advance(5)) {
    if (sent === 10) continue;
    const name = `${sent++}`;
    reader.replica.reads.resolve(["s"], "read", reader.now.monotonicMs, () => order.push(name));
    reader.wake();
  }
  assert.equal(order.join(""), "0123456789");
});

test("peers that leave together do not keep a reader from a ready one that has a logout [slow]", () => {
  const { cluster, save, replicate, read } = commandCluster({ nodes: limits.readSourcesMax + 3 });
  const reader = cluster.node(limits.readSourcesMax);
  const peers = Array.from(reader.replica.peers.up(), ({ name }) => Number(name.split("-")[1]));
  const leaving = peers.slice(0, limits.readSourcesMax);
  const writer = cluster.node(peers.at(-1) ?? 0);
  save(writer, "s", "1");
  cluster.advance(1_000);
  cluster.linked = (from, to) => from !== writer.index || !leaving.includes(to);
  cluster.queue.push(cluster.nowMs + 400, () => {
    for (const index of leaving) cluster.node(index).leave();
  });
  reader.sleep(210);
  writer.replica.sessions.destroy("s", writer.now);
  replicate(writer);
  writer.kill();
  for (let reads = 0; reads < 100; reads++) {
    cluster.advance(15);
    assert.equal(read(reader, "s"), undefined);
  }
});

test("peers that still read their disks do not keep a reader from a ready one [slow]", () => {
  const { cluster, save, read } = commandCluster({ nodes: limits.readSourcesMax + 2 });
  const reader = cluster.node(0);
  const peers = [...reader.replica.peers.up()];
  const holder = cluster.node(Number(peers.at(-1)?.name.split("-")[1]));
  save(holder, "s", "1");
  cluster.advance(1_000);
  // A merge is not sent, so only the last peer has the logout.
  const { wallMs } = holder.now;
  holder.replica.store.apply(tombstone("s", holder.replica.writer.stamp(wallMs)), wallMs);
  for (const peer of peers) Object.defineProperty(streamOf(peer).sync, "isAhead", { value: true });
  for (const peer of peers.slice(0, -1)) Object.assign(peer, { phase: "joining" });
  reader.replica.resumed(limits.pauseMsMin, reader.now);
  assert.equal(read(reader, "s"), undefined);
});

test("a ready node with a silent peer tells a Redis client to try again, and why", async (t) => {
  const { cluster, one } = virtualRedis(t);
  for (const peer of cluster.node(0).replica.peers.all()) roundsOf(peer).markOutOfSync();
  cluster.node(1).kill();
  const reply =
    "-TRYAGAIN nothing was done: peers that may have the session have not answered in time";
  assert.equal(await one("GET", "unknown"), reply);
});
