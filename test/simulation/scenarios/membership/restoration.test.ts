/** Nodes that take back what they had before they were started, in simulated time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Written } from "../../../../src/core/time/cluster-time.ts";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { limits } from "../../../../src/protocol/limits.ts";
import { tombstone } from "../../../../src/session/tombstone.ts";
import { deltaCodec } from "../../../../src/wire/delta-codec.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

const sessions = 4_000;
const lifetime = { idleMs: 600_000, absoluteMs: undefined };

interface Kept {
  readonly blocks: readonly Uint8Array[];
  readonly written: Written;
}

function create(node: VirtualNode, id: string, idleMs = lifetime.idleMs): void {
  const { applied } = node.replica.sessions.create(id, [], { ...lifetime, idleMs }, node.now);
  assert(applied);
}

function keep({ replica, now }: VirtualNode): Kept {
  const blocks = [...walkState(replica.store)];
  const machineMs = now.wallMs + replica.time.machineAheadMs;
  return { blocks, written: { wallMs: now.wallMs, machineMs } };
}

function takeBack(node: VirtualNode, { blocks, written }: Kept): void {
  const { restoration } = node.replica;
  restoration.begin();
  restoration.resumeTime(written, node.now);
  for (const block of blocks) assert(restoration.take(block, written.wallMs, node.now));
  restoration.end();
  node.wake();
}

function filled(nodes: number): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 4, nodes });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  for (let index = 0; index < sessions; index++) create(cluster.node(0), `s-${index}`);
  cluster.node(0).wake();
  assert(cluster.advanceUntil(() => cluster.converged, 20_000));
  return cluster;
}

test("a restarted node pulls only the changes", () => {
  const cluster = filled(3);
  const [first, back] = [cluster.node(0), cluster.node(2)];
  const kept = keep(back);
  back.kill();
  cluster.advance(5_000);
  const changed = 40;
  for (let index = 0; index < changed / 2; index++) {
    first.replica.sessions.destroy(`s-${index}`, first.now);
    create(first, `new-${index}`);
  }
  first.wake();
  cluster.advance(1_000);
  back.start();
  takeBack(back, kept);
  assert(cluster.advanceUntil(() => back.replica.phase === "ready", 20_000));
  assert.equal(back.digest, first.digest);
  const { recordsReceived } = back.replica.counters.reconcile;
  assert(recordsReceived <= changed * 1.5, `${recordsReceived} records for ${changed} changes`);
});

test("a node that restarts while a large session is sent reads that once it is saved", () => {
  const largest = "v".repeat(limits.sessionBytesMax - 100);
  for (const sendingMs of [500, 2_000]) {
    const { cluster, nodes, save, write, replicate, read } = commandCluster({
      replica: { rateBytesPerSecondMax: 3e6 },
    });
    const [writer, , back] = nodes;
    save(writer, "s", "old");
    const kept = keep(back);
    write(writer, "s", largest);
    writer.wake();
    cluster.advance(sendingMs);
    back.start();
    takeBack(back, kept);
    replicate(writer);
    assert(read(back, "s") === largest, `a restart after ${sendingMs} ms`);
  }
});

test("a restarted node reads what a slow peer has saved before it heard of the restart", () => {
  for (const lagMs of [5, 30, 200]) {
    const { cluster, nodes, save, write, replicate, read } = commandCluster({
      replica: { mode: "unicast", seeds: ["node:0", "node:1", "node:2"] },
    });
    const [writer, , back] = nodes;
    save(writer, "s", "old");
    const kept = keep(back);
    back.kill();
    cluster.advance(5_000);
    writer.pause(lagMs, "both", 1_000);
    back.start();
    takeBack(back, kept);
    // By now the restarted node has seen that its digest equals that of the third node.
    cluster.advance(lagMs - 0.01);
    write(writer, "s", "new");
    replicate(writer);
    cluster.advance(100);
    assert.equal(read(back, "s"), "new", `a lag of ${lagMs} ms`);
  }
});

test("a restarted node misses nothing of a donor that dies just after their digests matched", () => {
  const cluster = filled(3);
  const [frozen, donor, back] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  // The sessions that end meanwhile make the donor's last count too high.
  for (let index = 0; index < 300; index++) create(donor, `brief-${index}`, 500 + index * 100);
  donor.wake();
  cluster.advance(3_000);
  const kept = keep(back);
  back.leave();
  cluster.advance(1_000);
  frozen.pause(20_000, "both", 1_000);
  back.start();
  takeBack(back, kept);
  cluster.advance(1_000);
  assert.equal(back.replica.phase, "joining");
  donor.kill();
  assert(cluster.advanceUntil(() => back.replica.phase === "ready", 15_000));
  assert.equal(back.replica.join.shortfall?.missing, undefined);
});

test("a session that ended meanwhile is not shown, not even for a moment", () => {
  const cluster = filled(2);
  const [first, back] = [cluster.node(0), cluster.node(1)];
  const kept = keep(back);
  back.kill();
  cluster.advance(5_000);
  first.replica.sessions.destroy("s-1", first.now);
  first.wake();
  // So that there is time to ask before all is compared.
  cluster.faults.delayMs = 20;
  back.start();
  takeBack(back, kept);
  cluster.advance(1);
  const outcomes = ["s-1", "s-2"].map((id) => {
    assert.notEqual(back.replica.reads.check(id), undefined, "a peer has to say so");
    return back.resolve(id);
  });
  assert(cluster.advanceUntil(() => outcomes.every((outcome) => outcome()), 2_000));
  assert.deepEqual(
    outcomes.map((outcome) => outcome()),
    ["known", "known"],
  );
  assert.equal(back.replica.sessions.get("s-1", back.now), undefined);
  assert(back.replica.sessions.get("s-2", back.now) !== undefined);
});

test("after all nodes restart, each has every session that any of them had", () => {
  const cluster = filled(3);
  const kept = cluster.nodes.map((node, index) => {
    create(node, `last of ${index}`);
    return keep(node);
  });
  for (const node of cluster.nodes) node.kill();
  cluster.advance(5_000);
  for (const [index, node] of cluster.nodes.entries()) {
    node.start();
    takeBack(node, kept[index] as Kept);
    cluster.advance(100);
  }
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 20_000));
  assert.equal(cluster.node(0).replica.store.live.size, sessions + 3);
  const received = cluster.nodes.map(({ replica }) => replica.counters.reconcile.recordsReceived);
  assert(Math.max(...received) < 20, `${received} records for one change of each`);
});

test("time does not go back, so expired sessions stay expired", () => {
  const cluster = new VirtualCluster({ seed: 4, nodes: 1 });
  const node = cluster.node(0);
  node.start();
  cluster.advance(1_000);
  create(node, "short", 60_000);
  create(node, "used", 60_000);
  const before = keep(node);
  cluster.advance(50_000);
  node.replica.sessions.touch("used", undefined, node.now);
  const after = keep(node);
  cluster.advance(30_000);
  const last = keep(node);
  node.kill();
  node.machineAheadMs = -3_600_000;
  node.start();
  for (const kept of [after, before, last]) takeBack(node, kept);
  assert(cluster.advanceUntil(() => node.replica.phase === "ready", 5_000));
  cluster.advance(3_000);
  assert.equal(node.replica.sessions.get("short", node.now), undefined);
  assert(node.replica.sessions.get("used", node.now) !== undefined);
  create(node, "short");
  assert(node.replica.sessions.get("short", node.now) !== undefined, "a later write wins");
});

test("cluster time continues even if host clocks were corrected since it began", () => {
  for (const setMs of [7_200_000, -7_200_000]) {
    const cluster = new VirtualCluster({ seed: 4, nodes: 2 });
    for (const node of cluster.nodes) node.machineAheadMs = -setMs;
    cluster.startAll();
    assert(cluster.advanceUntil(() => cluster.ready, 5_000));
    create(cluster.node(0), "short", 60_000);
    create(cluster.node(0), "long");
    cluster.node(0).wake();
    for (const node of cluster.nodes) node.machineAheadMs = 0;
    assert(cluster.advanceUntil(() => cluster.converged, 5_000));
    const kept = cluster.nodes.map(keep);
    for (const node of cluster.nodes) node.kill();
    cluster.advance(90_000);
    for (const [index, node] of cluster.nodes.entries()) {
      node.start();
      create(node, `new-${index}`);
      takeBack(node, kept[index] as Kept);
    }
    assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 20_000));
    for (const { replica, now } of cluster.nodes) {
      assert.equal(
        replica.sessions.get("short", now),
        undefined,
        "it was over while all were down",
      );
      assert(replica.sessions.get("long", now) !== undefined);
      for (const id of ["new-0", "new-1"]) assert(replica.sessions.get(id, now) !== undefined);
    }
  }
});

test("writes from a clock that was ahead are restored as if written now", () => {
  const cluster = new VirtualCluster({ seed: 4, nodes: 2 });
  const [ahead, node] = [cluster.node(0), cluster.node(1)];
  ahead.machineAheadMs = 3_600_000;
  ahead.start();
  assert(cluster.advanceUntil(() => ahead.replica.phase === "ready", 5_000));
  create(ahead, "short", 60_000);
  const { blocks, written } = keep(ahead);
  ahead.kill();
  node.start();
  assert(cluster.advanceUntil(() => node.replica.phase === "ready", 5_000));
  for (const block of blocks) node.replica.restoration.bring(block, written.wallMs, node.now);
  assert(node.replica.sessions.get("short", node.now) !== undefined);
  cluster.advance(90_000);
  assert.equal(node.replica.sessions.get("short", node.now), undefined);
});

/** Restarts the node with a restoration that reads these blocks and never ends. */
function restoreSlowly(cluster: VirtualCluster, node: VirtualNode, kept = keep(node)): void {
  const { written } = keep(node);
  node.leave();
  cluster.advance(500);
  node.start();
  const { restoration } = node.replica;
  restoration.begin();
  restoration.resumeTime(written, node.now);
  for (const block of kept.blocks) restoration.take(block, kept.written.wallMs, node.now);
  cluster.advance(300);
}

function getsLease(cluster: VirtualCluster, node: VirtualNode, id: string): boolean {
  let isGranted: boolean | undefined;
  node.replica.leases.acquire([id], node.now.monotonicMs, (lease) => {
    isGranted = lease !== undefined;
    lease?.release(node.now.monotonicMs, () => {});
  });
  node.wake();
  assert(cluster.advanceUntil(() => isGranted !== undefined, 10_000));
  return isGranted === true;
}

test("a node that reads its disk for long fails no lock on its peer", () => {
  for (const restarted of [0, 1]) {
    const cluster = filled(2);
    restoreSlowly(cluster, cluster.node(restarted));
    for (let round = 0; round < 10; round++) {
      assert(getsLease(cluster, cluster.node(1 - restarted), `s-${round}`), `round ${round}`);
      cluster.advance(300);
    }
  }
});

test("a node that reads its disk gives its new writes to a peer, but nothing half read", () => {
  const cluster = filled(2);
  // A new coordinator reads from all peers before it uses a lease.
  const at = cluster.nodes.findIndex(({ replica }) => replica.leases.coordinator === replica.boot);
  const [back, peer] = [cluster.node(at), cluster.node(1 - at)];
  // The logout of this session is further on in the journal, and the peer has forgotten it.
  const past = filled(1).node(0);
  create(past, "ended");
  cluster.advance(5_000);
  restoreSlowly(cluster, back, keep(past));
  // A merge is not sent, so the peer has to ask for this one.
  const lone = filled(1);
  lone.advance(back.now.wallMs - lone.node(0).now.wallMs);
  create(lone.node(0), "new");
  for (const block of keep(lone.node(0)).blocks)
    back.replica.restoration.bring(block, back.now.wallMs, back.now);
  for (const id of ["ended", "new"]) assert(getsLease(cluster, peer, id));
  assert.deepEqual([peer.replica.store.has("ended"), peer.replica.store.has("new")], [false, true]);
});

test("a node that reads its disk does not make up the minimum for a lock", () => {
  for (const nodes of [2, 3]) {
    const cluster = new VirtualCluster({ seed: 4, nodes, replica: { nodesMin: 2 } });
    cluster.startAll();
    assert(cluster.advanceUntil(() => cluster.ready, 5_000));
    restoreSlowly(cluster, cluster.node(0));
    cluster.advance(5_000);
    assert.equal(getsLease(cluster, cluster.node(1), "lock"), nodes === 3);
  }
});

test("a logout from a disk that is set aside lasts as long as its session could live", () => {
  const cluster = new VirtualCluster({
    seed: 1,
    nodes: 1,
    replica: { tombstoneRetentionMs: 1_000 },
  });
  cluster.startAll();
  cluster.advance(3_000);
  const node = cluster.node(0);
  for (const id of ["kept", "ended"])
    node.replica.sessions.create(id, [], { idleMs: 3_600_000, absoluteMs: 0 }, node.now);
  const { blocks, written } = keep(node);
  const packer = deltaCodec.packer();
  packer.add(tombstone("ended", node.replica.writer.stamp(node.now.wallMs)), 1_000);
  const journal = [...blocks, packer.take()];
  node.kill();
  node.start();
  const { restoration, store } = node.replica;
  restoration.begin();
  for (const block of [...journal, ...journal])
    restoration.take(block, written.wallMs, node.now, { kind: "outdated" });
  restoration.end();
  assert(store.has("ended"));
  node.wake();
  cluster.advance(60_000);
  assert.deepEqual([store.has("kept"), store.peek("ended")?.life.alive], [false, false]);
});
