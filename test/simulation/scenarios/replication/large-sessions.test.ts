/** Sessions that take longer to send than the timeouts of reads, writes and leases. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { ackOfAll } from "../../../../src/core/consistency/write-barrier.ts";
import { fragmentedBytesMax } from "../../../../src/protocol/datagram-room.ts";
import { fragmentBytesMax } from "../../../../src/protocol/limits.ts";
import { limits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const largest = "v".repeat(limits.sessionBytesMax - 100);
const lifetime = { idleMs: 0, absoluteMs: 0 };
const dropsIpFragments = () => limits.datagramBytesUsual;

test("the limit of a session is a twelfth of a small store, but at least 1 MiB", () => {
  const sizes = [2, 12, 48, 95, 256].map((mebi) => {
    const { nodes, write } = commandCluster({ replica: { bytesMax: mebi * 1_048_576 } });
    return write(nodes[0], "s", `${largest}${largest}`).excess?.limit;
  });
  assert.deepEqual(sizes, [1_048_576, 1_048_576, 4_194_304, 8_300_000, 8_300_000]);
  const backed = { backing: new MemoryBacking(), replica: { bytesMax: 48 * 1_048_576 } };
  const { nodes, write } = commandCluster(backed);
  assert.equal(write(nodes[0], "s", largest).excess?.limit, 2_097_152);
});

test("a large session needs no IP fragments, and its lost datagrams are repaired", () => {
  const { cluster, nodes, save, held } = commandCluster();
  cluster.passes = dropsIpFragments;
  cluster.faults.loss = 0.02;
  assert.equal(save(nodes[0], "s", largest).result, 2);
  for (const node of nodes) {
    assert(held(node, "s") === largest);
    assert.equal(node.replica.counters.reconcile.chunksReceived, 0);
  }
});

test("a large session is sent no faster than its peers read it", () => {
  const { cluster, nodes, write, held } = commandCluster();
  const { counters } = nodes[0].replica;
  nodes[2].pause(1_000, "both", 1_000);
  write(nodes[0], "s", largest);
  nodes[0].wake();
  cluster.advance(900);
  const windowBytes = limits.largePartBytes * limits.largePartsInFlightMax;
  assert.equal(counters.stream.fragmentsSent, Math.ceil(windowBytes / fragmentBytesMax));
  cluster.advance(1_000);
  assert(held(nodes[2], "s") === largest);
});

test("after the largest ordinary key, a dead peer delays a save as briefly as ever", () => {
  const { cluster, nodes, write, save } = commandCluster();
  write(nodes[0], "cache", "v".repeat(limits.smallRecordBytesMax - 17));
  nodes[0].wake();
  cluster.advance(100);
  nodes[2].kill();
  assert(save(nodes[0], "small", "v").ms < 2 * limits.barrierMsMax);
});

test("a dead peer delays a large session only once", () => {
  const { nodes, save } = commandCluster();
  nodes[2].kill();
  const { result, ms } = save(nodes[0], "s", largest);
  assert.equal(result, 1);
  assert(ms < limits.slowBarrierMsMax + 500, `${ms} ms`);
});

test("anti-entropy does not send a large session that is still on its way", () => {
  const { cluster, nodes, write, held } = commandCluster({
    replica: { rateBytesPerSecondMax: 2e6 },
  });
  write(nodes[0], "s", largest);
  nodes[0].wake();
  const writtenMs = cluster.nowMs;
  assert(cluster.advanceUntil(() => cluster.converged, 10_000));
  assert(cluster.nowMs - writtenMs > 2 * limits.mismatchMs, "digests differed for long");
  for (const node of nodes) {
    assert(held(node, "s") === largest);
    assert.equal(node.replica.counters.reconcile.rounds, 0);
  }
});

test("a read waits for a large session that its node has missed, while that keeps arriving", () => {
  const { cluster, nodes, save, read } = commandCluster();
  // On so narrow a path, the fragments of the session exceed the MTU, and are all dropped.
  cluster.datagramBytesMax = limits.datagramBytesMin;
  cluster.passes = () => limits.datagramBytesMin;
  for (const node of nodes) node.start();
  cluster.advance(10_000);
  cluster.faults.delayMs = 6;
  save(nodes[0], "s", "old");
  const value = "v".repeat(limits.fragmentsPerMessageMax * 1_000 - 500);
  assert.equal(save(nodes[0], "s", value).result, 0);
  const askedMs = cluster.nowMs;
  assert(read(nodes[1], "s") === value);
  assert(cluster.nowMs - askedMs > limits.readRepairMsMax, "it took longer than other reads may");
});

test("a joining node fetches a large session for longer than other fetches may take", () => {
  const { cluster, nodes, write, read } = commandCluster();
  write(nodes[0], "s", largest);
  nodes[0].wake();
  assert(cluster.advanceUntil(() => cluster.converged, 5_000));
  // A joining node would ask the writer before each read, and not fetch.
  nodes[0].leave();
  cluster.advance(limits.cautionMs);
  cluster.faults.delayMs = 20;
  nodes[2].start();
  cluster.advance(300);
  const askedMs = cluster.nowMs;
  assert(read(nodes[2], "s") === largest);
  assert(cluster.nowMs - askedMs > limits.readRepairMsMax + limits.fetchMsMax);
});

test("a lease lasts while its write waits behind a large session", () => {
  const slowLink = { rateBytesPerSecondMax: 2_000_000 };
  const { cluster, nodes, write, lease, release, held } = commandCluster({ replica: slowLink });
  const [, holder, rival] = nodes;
  const taken = lease(holder, "lock").result;
  write(holder, "s", largest);
  write(holder, "lock", "taken");
  const seen: unknown[] = [];
  rival.replica.leases.acquire(["lock"], rival.now.monotonicMs, () =>
    seen.push(held(rival, "lock")),
  );
  rival.wake();
  const releasedMs = cluster.nowMs;
  assert.equal(release(holder, taken), true, "the outcome is certain");
  assert(cluster.nowMs - releasedMs > limits.leaseMs);
  cluster.advance(100);
  assert.deepEqual(seen, ["taken"]);
});

test("a lease whose command has not run expires as usual beside a large session", () => {
  const { cluster, nodes, write, lease } = commandCluster({
    replica: { rateBytesPerSecondMax: 2e6 },
  });
  const [, holder, writer] = nodes;
  const taken = lease(holder, "lock").result;
  write(writer, "s", largest);
  writer.wake();
  cluster.advance(1.5 * limits.leaseMs);
  assert.equal(taken?.isValid(holder.now.monotonicMs), false);
});

test("a save behind a large session is not answered before it is sent", () => {
  const { nodes, write, save, held } = commandCluster({ replica: { rateBytesPerSecondMax: 2e6 } });
  write(nodes[0], "large", largest);
  const { result, ms } = save(nodes[0], "small", "v");
  assert(ms > limits.confirmMsDefault, "it has waited for longer than the Node stores ask");
  assert.deepEqual([result, held(nodes[1], "small")], [2, "v"]);
});

test("a save waits behind a large session for longer than any timeout", () => {
  const { cluster, nodes, write, held } = commandCluster({
    replica: { rateBytesPerSecondMax: 500_000 },
  });
  const [node, peer] = nodes;
  const writtenMs = cluster.nowMs;
  write(node, "large", largest);
  write(node, "small", "v");
  const seen: unknown[] = [];
  node.replica.barrier.wait(ackOfAll, node.now.monotonicMs, () => seen.push(held(peer, "small")));
  node.wake();
  assert(cluster.advanceUntil(() => seen.length > 0, 60_000));
  assert.deepEqual(seen, ["v"]);
  assert(cluster.nowMs - writtenMs > limits.confirmMsMax);
});

test("a command whose write is never sent is uncertain, although its lease was renewed", () => {
  const { cluster, nodes, write, lease } = commandCluster({
    replica: { rateBytesPerSecondMax: 500_000 },
  });
  const [, holder] = nodes;
  const taken = lease(holder, "lock").result;
  write(holder, "s", largest);
  write(holder, "lock", "taken");
  const outcomes: boolean[] = [];
  taken?.release(holder.now.monotonicMs, (isCertain) => outcomes.push(isCertain));
  holder.wake();
  cluster.advance(limits.confirmMsMax + 100);
  assert.deepEqual(outcomes, [false]);
});

test("a save does not wait for a large session that is written after it", () => {
  const { cluster, nodes, write } = commandCluster({ replica: { rateBytesPerSecondMax: 2e6 } });
  const [node] = nodes;
  let holders: number | undefined;
  write(node, "small", "v");
  node.replica.barrier.wait({ peers: "all", timeoutMs: 10_000 }, node.now.monotonicMs, (count) => {
    holders = count;
  });
  write(node, "large", largest);
  node.wake();
  cluster.advance(100);
  assert.equal(holders, 2);
});

test("for some seconds after a large session, saves of all nodes wait for a peer that lags", () => {
  const { cluster, nodes, save } = commandCluster();
  const holdersWhileOneLags = () => {
    nodes[2].pause(3 * limits.barrierMsMax, "both", 100);
    return save(nodes[1], "small", `at ${cluster.nowMs}`).result;
  };
  save(nodes[0], "large", largest);
  assert.equal(holdersWhileOneLags(), 2);
  cluster.advance(limits.largeBlockLagMs);
  assert.equal(holdersWhileOneLags(), 1);
});

test("a session that merges have made larger than any block still reaches a joining node", () => {
  const { cluster, nodes, held } = commandCluster();
  const half = "v".repeat(fragmentedBytesMax * 0.6);
  nodes[0].replica.sessions.create("s", [], lifetime, nodes[0].now);
  nodes[0].wake();
  cluster.advance(100);
  for (const [at, { replica, now }] of nodes.slice(0, 2).entries())
    replica.sessions.patch("s", [{ name: `of-${at}`, value: half }], [], now);
  for (const node of nodes) node.wake();
  assert(cluster.advanceUntil(() => cluster.converged, 5_000));
  const { store } = nodes[0].replica;
  assert((store.peek("s")?.bytes ?? 0) > fragmentedBytesMax);
  nodes[2].start();
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 30_000));
  assert(held(nodes[2], "s") === half);
});

test("a node that has lost a write keeps asking while its writer compares only slices", () => {
  const { cluster, nodes, save, write, read } = commandCluster({
    each: [{ rateBytesPerSecondMax: 250_000 }],
  });
  const [writer, reader, third] = nodes;
  third.leave();
  cluster.advance(limits.cautionMs);
  save(writer, "s", "old");
  const value = "v".repeat(1_000_000);
  let isSaved = false;
  write(writer, "s", value);
  writer.replica.barrier.wait({ peers: "all", timeoutMs: 60_000 }, writer.now.monotonicMs, () => {
    isSaved = true;
  });
  // This backlog keeps the writer from answering whole rounds.
  for (const id of ["a", "b", "c", "d"]) write(writer, id, value);
  writer.wake();
  cluster.advance(2 * limits.mismatchMs);
  cluster.passes = (_, to) =>
    to === reader.index ? limits.datagramBytesNarrow : limits.datagramBytesMax;
  assert(cluster.advanceUntil(() => isSaved, 60_000));
  cluster.passes = () => limits.datagramBytesMax;
  cluster.advance(limits.sliceEveryMs + limits.roundEveryMs);
  assert(read(reader, "s") === value);
});
