/** Writes that wait for a number of peers, and how peers are counted. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { announcement } from "../../../../src/protocol/features.ts";
import { type Confirm, type Frame, type Receipt, Tag } from "../../../../src/protocol/frames.ts";
import { fragmentBytesMax } from "../../../../src/protocol/limits.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerHeartbeat,
  startWallMs,
  withReadyPeer,
} from "../../../support/replica/lone-replica.ts";
import { onlyOf } from "../../../support/replica/recording-outbox.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { VirtualNode } from "../../../support/virtual-cluster.ts";

const value = [{ name: "a", value: "v" }];
const byDefault = { idleMs: undefined, absoluteMs: undefined };
/** Of the replica under test. */
const boot = "00000000aaaa000000000001";
const ack = { peers: 1, timeoutMs: 1_000 };

function writeAndWait(lone: LoneReplica, asked = ack): void {
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  assert(lone.replicate(asked));
  lone.tick();
}

function holders(lone: LoneReplica): number[] {
  lone.tick();
  return lone.holders;
}

function question(lone: LoneReplica): Confirm {
  return onlyOf(lone.outbox.framesOf(Tag.confirm));
}

function receipt({ first, last }: Pick<Confirm, "first" | "last">, of = boot): Receipt {
  return { tag: Tag.receipt, boot: of, first, last, nonce: 0, echoMs: 0 };
}

test("a flush requests confirmations from the group, and the reply ends the wait", () => {
  const lone = withReadyPeer();
  writeAndWait(lone);
  const { first, last } = question(lone);
  const sent = onlyOf(lone.outbox.framesOf(Tag.delta)).sequence;
  assert.deepEqual([first, last], [sent, sent]);
  assert.deepEqual(holders(lone), []);
  lone.receive(receipt({ first, last }));
  assert.deepEqual(holders(lone), [1]);
  lone.outbox.takeSent();
  lone.pass(300);
  assert.deepEqual(lone.outbox.framesOf(Tag.confirm), [], "nobody waits any more");
});

/** Ready, with a peer, and bound to fall behind: it has room for few and may send little. */
function crowded(options: { countMax?: number; bytesMax?: number }): LoneReplica {
  const lone = withReadyPeer({ ...options, rateBytesPerSecondMax: limits.rateBytesPerSecondMin });
  for (let number = 0; number < 5_000; number++) {
    lone.replica.sessions.create(`first${number}`, value, byDefault, lone.now);
  }
  lone.tick();
  lone.outbox.takeSent();
  return lone;
}

test("a write that is evicted and dropped before it is sent gets no confirmations [slow]", () => {
  const lone = crowded({ countMax: 10_000 });
  writeAndWait(lone);
  for (let number = 0; number < limits.dirtyRecordsMin; number++) {
    lone.replica.sessions.create(`s${number}`, value, byDefault, lone.now);
  }
  assert(lone.replica.counters.stream.evictedUnsent > 0);
  lone.tick();
  assert.deepEqual(holders(lone), [0]);
});

test("a write that does not fit locally is confirmed only after it is sent [slow]", () => {
  const lone = crowded({ bytesMax: 600_000 });
  const large = [{ name: "a", value: "v".repeat(900_000) }];
  lone.replica.sessions.create("large", large, byDefault, lone.now);
  assert.equal(lone.replica.sessions.get("large", lone.now), undefined);
  assert(lone.replicate(ack));
  lone.tick();
  assert.equal(lone.replica.pending, true);
  assert.deepEqual(lone.outbox.framesOf(Tag.confirm), []);
});

test("a reply to another request is ignored", () => {
  const lone = withReadyPeer();
  writeAndWait(lone);
  const { first, last } = question(lone);
  lone.receive(receipt({ first: first + 1, last: last + 1 }));
  lone.receive(receipt({ first: first + 1, last }));
  assert.deepEqual(holders(lone), []);
});

test("a reply to an earlier boot of this node is ignored", () => {
  const lone = withReadyPeer();
  writeAndWait(lone);
  lone.receive(receipt(question(lone), "00000000aaaa000000000000"));
  assert.deepEqual(holders(lone), []);
});

test("a confirmation request is retried with backoff, and the result counts the holders", () => {
  const lone = withReadyPeer();
  writeAndWait(lone, { peers: 2, timeoutMs: 500 });
  const { first, last } = question(lone);
  lone.receive(receipt({ first, last }));
  lone.pass(499);
  assert.equal(lone.outbox.framesOf(Tag.confirm).length, 7);
  assert.deepEqual(holders(lone), []);
  lone.receive(peerHeartbeat({ sequence: 0 }));
  lone.pass(1);
  assert.deepEqual(holders(lone), [1]);
  assert.equal(lone.replica.counters.confirmations.tooFew, 1);
});

test("a peer that has left does not count", () => {
  const lone = withReadyPeer();
  writeAndWait(lone, { peers: 2, timeoutMs: 500 });
  lone.receive(receipt(question(lone)));
  lone.receive({ tag: Tag.leave });
  lone.pass(500);
  assert.deepEqual(holders(lone), [0]);
});

test("a peer with an equal digest counts as holding the write", () => {
  const lone = withReadyPeer();
  writeAndWait(lone);
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 2 } }));
  assert.deepEqual(holders(lone), []);
  lone.receive(peerHeartbeat({ digest: lone.replica.store.trie.root }));
  assert.deepEqual(holders(lone), [1]);
});

test("the number of waiting writes is bounded", () => {
  const lone = withReadyPeer();
  for (let count = 0; count < limits.confirmationsMax; count++) {
    assert(lone.replicate(ack));
  }
  assert.equal(lone.replicate(ack), false);
  assert.equal(lone.replica.counters.confirmations.refused, 1);
  lone.pass(ack.timeoutMs);
  assert.equal(holders(lone).length, limits.confirmationsMax);
  assert(lone.replicate(ack));
});

/** Whether this node says that it has applied the range. */
function confirms(lone: LoneReplica, first: number, last: number): boolean {
  lone.outbox.takeSent();
  lone.receive({ tag: Tag.confirm, first, last });
  lone.tick();
  return lone.outbox.framesOf(Tag.receipt).some((each) => each.first <= first && each.last >= last);
}

/** A replica that hears a peer's stream from number 11 on. */
function listening(hasFeatures = true): LoneReplica {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ sequence: 10 }));
  if (hasFeatures) lone.receive(announcement());
  return lone;
}

test("a request that overtakes the writer's features is confirmed when they arrive", () => {
  const lone = listening(false);
  lone.receiveDeltas(11, created("a", lone.peerTime));
  assert.equal(confirms(lone, 11, 11), false);
  lone.receive(announcement());
  lone.tick();
  assert.equal(onlyOf(lone.outbox.framesOf(Tag.receipt)).last, 11);
});

test("received sequence numbers are confirmed, but not missing or unknown ones", () => {
  const lone = listening();
  lone.receiveDeltas(11, created("a", lone.peerTime));
  assert.equal(confirms(lone, 11, 11), true);
  assert.equal(confirms(lone, 10, 11), false, "10 was sent before this node heard of the peer");
  assert.equal(confirms(lone, 11, 12), false, "12 is not there yet");
  lone.receiveDeltas(13, created("c", lone.peerTime));
  assert.equal(confirms(lone, 11, 13), false, "12 is missing");
  lone.receiveDeltas(12, created("b", lone.peerTime));
  assert.equal(confirms(lone, 11, 13), true);
});

test("sequence numbers that repair gave up on are not confirmed", () => {
  const lone = listening();
  lone.receiveDeltas(13, created("c", lone.peerTime));
  lone.receive({ tag: Tag.nakMiss, oldest: 13 });
  assert.equal(confirms(lone, 12, 13), false);
  assert.equal(confirms(lone, 13, 13), true);
});

test("a write that was refused for its clock, or cannot be read, is not confirmed", () => {
  const lone = listening();
  const ahead = stampTimeOf(startWallMs + 10 * limits.clockDriftMsMax);
  lone.receiveDeltas(11, created("ahead", ahead));
  assert.equal(confirms(lone, 11, 11), false);
  lone.receive({ tag: Tag.delta, sequence: 12, block: Uint8Array.of(255) });
  assert.equal(confirms(lone, 12, 12), false);
  lone.receiveDeltas(13, created("good", lone.peerTime));
  assert.equal(confirms(lone, 13, 13), true);
});

test("a fragmented block is confirmed once complete, and not if it was dropped", () => {
  const lone = listening();
  const block = blockOf([created("large", lone.peerTime, "v".repeat(3 * fragmentBytesMax))]);
  const count = Math.ceil(block.length / fragmentBytesMax);
  const piece = (first: number, index: number): Frame => ({
    tag: Tag.fragment,
    sequence: first + index,
    index,
    count,
    bytes: block.subarray(index * fragmentBytesMax, (index + 1) * fragmentBytesMax),
  });
  for (let index = 0; index < count - 1; index++) lone.receive(piece(11, index));
  assert.equal(confirms(lone, 11, 10 + count), false, "the last piece is missing");
  lone.receive(piece(11, count - 1));
  assert.equal(confirms(lone, 11, 10 + count), true);
  const next = 11 + count;
  lone.receive(piece(next, 0));
  lone.pass(2 * limits.reassemblyMs);
  assert.equal(lone.replica.counters.stream.reassembliesDropped, 1);
  assert.equal(confirms(lone, next, next), false);
});

/** The two peers of the first node have evicted its session "s". */
const withEvicted = { each: [{}, { countMax: 2 }, { countMax: 2 }] };

function evict(write: (id: string) => unknown, nodes: readonly VirtualNode[]): void {
  for (const id of ["s", "a", "b", "c"]) write(id);
  assert(nodes.slice(1).every(({ replica }) => replica.store.hasStub("s")));
}

for (const peers of ["all", 2] as const) {
  test(`peers that have evicted a session do not count for a write that waits for ${peers} [slow]`, () => {
    const { nodes, save, write, replicate } = commandCluster(withEvicted);
    evict((id) => save(nodes[0], id, "old"), nodes);
    write(nodes[0], "s", "new");
    assert.equal(replicate(nodes[0], peers).result, 0);
    write(nodes[0], "new session", "any");
    assert.equal(replicate(nodes[0], peers).result, 2);
  });
}

test("peers that have evicted a session do not count towards the node minimum", () => {
  const options = { ...withEvicted, replica: { nodesMin: 2 } };
  const { nodes, save, write, lease, release } = commandCluster(options);
  evict((id) => save(nodes[0], id, "old"), nodes);
  const { result } = lease(nodes[0], "s");
  write(nodes[0], "s", "new");
  assert.equal(release(nodes[0], result), false);
});

test("WAIT ignores peers that evicted a session until they hold a later write of the client", async (t) => {
  const { one, cluster } = virtualRedis(t, {}, { nodes: 3, ...withEvicted });
  for (const key of ["s", "a", "b", "c"]) await one("SET", key, "old");
  assert.equal(await one("WAIT", 2, 0), ":2");
  assert(cluster.node(1).replica.store.hasStub("s"));
  await one("SET", "s", "new");
  await one("SET", "other", "any");
  assert.deepEqual([await one("WAIT", 0, 0), await one("WAIT", 0, 0)], [":0", ":0"]);
  await one("SET", "next", "any");
  assert.equal(await one("WAIT", 2, 0), ":2");
});

test("WAIT counts a peer that has joined after old writes of its connection", async (t) => {
  const { one, cluster } = virtualRedis(t, {}, { replica: { countMax: 2 } });
  for (const key of ["a", "b", "c"]) await one("SET", key, "old");
  cluster.add().start();
  cluster.advance(2 * limits.redisWaitSpanMs);
  await one("SET", "new", "any");
  assert.equal(await one("WAIT", 0, 0), ":2");
});

test("a write that waits for one peer is not delayed by another, and leaves nobody out", () => {
  const { cluster, nodes, write, replicate } = commandCluster();
  cluster.linked = (from, to) => from !== 2 && to !== 2;
  write(nodes[0], "s", "1");
  const { result, ms } = replicate(nodes[0], 1);
  assert.deepEqual([result, ms < 1], [1, true]);
  write(nodes[0], "s", "2");
  assert.equal(replicate(nodes[0], 2).result, 1);
  assert.equal(nodes[0].replica.counters.consistency.peersLeftOut, 0);
});

test("a write that has expired on arrival counts as held", () => {
  const { cluster, nodes, replicate } = commandCluster({ faults: { delayMs: 5 } });
  cluster.advance(limits.expirySlotMs - (cluster.now.wallMs % limits.expirySlotMs) - 2);
  nodes[0].replica.sessions.create("brief", value, { idleMs: 0, absoluteMs: 1 }, nodes[0].now);
  assert.equal(replicate(nodes[0]).result, 2);
  assert.equal(nodes[1].replica.counters.stream.lateDeltas, 1);
});
