/** The limits of a logout on a node that lacks the session; see PROTOCOL.md, "Pending destroys". */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../../../src/base/stored-names.ts";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { tombstone } from "../../../../src/session/tombstone.ts";
import { limits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

const byDefault = { idleMs: undefined, absoluteMs: undefined };
const value = [{ name: "a", value: "v" }];
const full = { countMax: 10 };
const confirmed = { isConfirmed: true };

/** Starts a node for each of these options, and cuts off the first. */
function parted(...each: Partial<ReplicaOptions>[]): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 1, nodes: each.length, each });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  fill(cluster.node(0), "early");
  cluster.advance(1_000);
  isolate(cluster, 0);
  return cluster;
}

function isolate(cluster: VirtualCluster, index: number): void {
  cluster.linked = (from, to) => from !== index && to !== index;
  cluster.advance(20_000);
}

function heal(cluster: VirtualCluster): void {
  isolate(cluster, -1);
}

function logIn(node: VirtualNode, id = "s"): void {
  assert(node.replica.sessions.create(id, value, byDefault, node.now).applied);
  node.wake();
}

/** Makes the full nodes in reach evict all earlier sessions. */
function fill(node: VirtualNode, prefix: string): void {
  for (let count = 0; count < 2 * full.countMax; count++) logIn(node, `${prefix}-${count}`);
}

function logOut(node: VirtualNode, id = "s"): void {
  node.replica.sessions.destroy(id, node.now, confirmed);
  node.wake();
}

function isAlive(cluster: VirtualCluster): boolean {
  return cluster.live.some(({ replica, now }) => replica.sessions.get("s", now) !== undefined);
}

/** Node 0 learns of the session only by the stub of node 1, while node 2 holds it and is away. */
function withStubOnly(order: "login first" | "logout first"): VirtualCluster {
  const cluster = parted(full, full, {}, {});
  if (order === "logout first") logOut(cluster.node(0));
  logIn(cluster.node(3));
  cluster.advance(100);
  fill(cluster.node(3), "late");
  cluster.advance(1_000);
  // The writer would resend its stream, and so bring the record.
  cluster.node(3).kill();
  if (order === "login first") logOut(cluster.node(0));
  isolate(cluster, 2);
  assert(cluster.node(0).replica.store.hasStub("s"));
  return cluster;
}

test("a logout ends a session of which only a peer's stub arrives [slow]", () => {
  const cluster = withStubOnly("login first");
  heal(cluster);
  assert.equal(isAlive(cluster), false);
  assert(cluster.converged);
});

test("a later session survives behind its stub, and is pulled only once [slow]", () => {
  const cluster = withStubOnly("logout first");
  const { reconcile } = cluster.node(0).replica.counters;
  const { recordsReceived } = reconcile;
  heal(cluster);
  cluster.advance(limits.roundEveryMsMax);
  assert(isAlive(cluster));
  assert.equal(reconcile.recordsReceived, recordsReceived + 1);
});

test("an idle cluster stops asking for a stub whose record nobody has [slow]", () => {
  const cluster = withStubOnly("login first");
  const { reconcile } = cluster.node(0).replica.counters;
  cluster.advance(limits.roundEveryMsMax);
  const { chunksReceived } = reconcile;
  cluster.advance(3 * limits.roundEveryMsMax);
  assert.equal(reconcile.chunksReceived, chunksReceived);
});

test("an old copy does not end the later session that a stub stands for [slow]", () => {
  const cluster = parted(full, full, {}, {});
  isolate(cluster, 3);
  logIn(cluster.node(3));
  cluster.linked = (from, to) => from * to === 2;
  cluster.advance(20_000);
  logOut(cluster.node(0));
  logIn(cluster.node(2));
  cluster.advance(100);
  fill(cluster.node(2), "late");
  for (const peer of [0, 1, 3]) {
    if (peer > 0) cluster.linked = (from, to) => from * to === 0 && from + to === peer;
    cluster.advance(20_000);
  }
  assert.equal(cluster.node(0).replica.counters.store.endedOnArrival, 1);
  heal(cluster);
  assert(isAlive(cluster));
});

test("a logout ends a session for which not even a stub fits [slow]", () => {
  const cluster = parted({ ...full, stubsMax: 1 }, {}, {});
  logIn(cluster.node(2));
  cluster.advance(1_000);
  cluster.node(2).kill();
  logOut(cluster.node(0));
  heal(cluster);
  assert.equal(isAlive(cluster), false);
});

test("deletions of missing cache keys displace no logout, but other logouts do [slow]", () => {
  for (const isMinor of [true, false]) {
    const cluster = parted({}, {});
    logIn(cluster.node(1));
    cluster.advance(1_000);
    logOut(cluster.node(0));
    const { replica, now } = cluster.node(0);
    for (let count = 0; count < limits.pendingDestroysMax; count++)
      replica.sessions.destroy(`missing-${count}`, now, { ...confirmed, isMinor });
    heal(cluster);
    assert.equal(isAlive(cluster), !isMinor);
  }
});

test("a login just before a logout looks like one just after it by a slower clock [slow]", () => {
  const [before, after] = [0, 400].map((behindMs) => {
    const cluster = parted({}, {}, {});
    const [here, writer] = [cluster.node(0), cluster.node(2)];
    writer.pause(behindMs, "neither");
    // The writer last heard a peer too long ago for that peer's clock to show in its stamps.
    cluster.linked = () => false;
    cluster.at(cluster.nowMs + 1_000 + behindMs, () => logIn(writer));
    cluster.at(cluster.nowMs + 1_200, () => logOut(here));
    cluster.advance(2_000);
    isolate(cluster, 0);
    writer.kill();
    heal(cluster);
    const record = here.replica.store.peek("s");
    assert(record !== undefined && isAlive(cluster));
    return wholeDelta(record);
  });
  assert.deepEqual(before, after);
});

test("a cut-off node without a disk loses a logout at its restart, even with a tombstone [slow]", () => {
  const digests = ["no logout", "pending", "tombstone"].map((history) => {
    const cluster = parted({}, {});
    logIn(cluster.node(1));
    cluster.advance(1_000);
    if (history === "pending") logOut(cluster.node(0));
    if (history === "tombstone") bury(cluster.node(0), "s");
    cluster.advance(1_000);
    cluster.node(0).start();
    heal(cluster);
    assert(isAlive(cluster));
    return cluster.node(0).digest;
  });
  assert.equal(new Set(digests).size, 1);
});

/** Returns what starts the node again, with the pending destroys that its disk would have now. */
function storeDestroys(node: VirtualNode): () => void {
  const stored = node.replica.storedDestroys.toStore(node.now);
  return () => {
    node.start();
    node.replica.storedDestroys.recall(stored, node.now);
  };
}

test("with a disk, a logout outlives restarts, whenever its session arrives [slow]", () => {
  for (const room of [{}, full]) {
    for (const arrival of ["in the join", "later"]) {
      const cluster = parted(room, room, {}, {});
      logIn(cluster.node(3));
      cluster.advance(100);
      fill(cluster.node(3), "late");
      cluster.advance(1_000);
      cluster.node(3).kill();
      logOut(cluster.node(0));
      // The second restart comes before the node is ready.
      for (const _ of ["once", "again"]) storeDestroys(cluster.node(0))();
      if (arrival === "later") assert(cluster.advanceUntil(() => cluster.ready, 60_000));
      heal(cluster);
      assert.equal(isAlive(cluster), false, `${arrival}, ${JSON.stringify(room)}`);
    }
  }
});

test("a stored logout spares a session that is created just after it was stored [slow]", () => {
  const cluster = parted({}, {});
  heal(cluster);
  const here = cluster.node(0);
  here.replica.sessions.destroy("s", here.now);
  const restart = storeDestroys(here);
  logIn(here);
  cluster.advance(1_000);
  restart();
  heal(cluster);
  assert(isAlive(cluster));
});

test("a logout that was stored by a clock far ahead ends no session [slow]", () => {
  const cluster = parted({}, {});
  const here = cluster.node(0);
  here.leap(3_600_000);
  logOut(here);
  const restart = storeDestroys(here);
  here.machineAheadMs = 0;
  restart();
  logIn(cluster.node(1));
  heal(cluster);
  assert(isAlive(cluster));
});

/** Node 1 has started the session 2 s after a logout on node 0, whose time then stood still. */
function suspendedAfterLogout(cluster: VirtualCluster): VirtualCluster {
  logOut(cluster.node(0));
  cluster.advance(2_000);
  logIn(cluster.node(1));
  cluster.advance(1_000);
  cluster.node(0).pause(6_000, "neither");
  cluster.advance(20_000);
  return cluster;
}

test("a logout spares a later session that the node has seen, also after a suspension [slow]", () => {
  const cluster = parted({}, {}, {});
  heal(cluster);
  suspendedAfterLogout(cluster);
  isolate(cluster, 0);
  const { replica, now } = cluster.node(1);
  assert(replica.sessions.patch("s", [{ name: "b", value: "w" }], [], now).applied);
  cluster.node(1).wake();
  cluster.advance(1_000);
  // Without its writer, the change arrives as a whole record.
  cluster.node(1).kill();
  heal(cluster);
  assert(isAlive(cluster));
});

test("a stored logout spares a later session, although the node's time has stepped [slow]", () => {
  const cluster = suspendedAfterLogout(parted({}, {}));
  const { time, storedDestroys } = cluster.node(0).replica;
  const stored = storedDestroys.toStore(cluster.node(0).now);
  time.move(6_000);
  assert.deepEqual(storedDestroys.toStore(cluster.node(0).now), stored);
  storeDestroys(cluster.node(0))();
  heal(cluster);
  assert(isAlive(cluster));
});

test("a stored logout ends the old copy on a disk, and no later session [slow]", () => {
  for (const absoluteMs of [0, 1_000]) {
    const cluster = parted({}, {});
    const here = cluster.node(0);
    const { sessions, store } = cluster.node(1).replica;
    sessions.create("s", value, { ...byDefault, absoluteMs }, cluster.node(1).now);
    const record = store.peek("s");
    assert(record !== undefined);
    const [copy, writtenMs] = [wholeDelta(record), here.now.wallMs];
    cluster.advance(2_000);
    logOut(here);
    const restart = storeDestroys(here);
    cluster.advance(2_000);
    logOut(cluster.node(1));
    logIn(cluster.node(1));
    cluster.advance(2_000);
    restart();
    assert(cluster.advanceUntil(() => cluster.ready, 60_000));
    // The copy is merged in the same turn, so that it has not been swept.
    here.replica.storedDestroys.recall(here.replica.storedDestroys.toStore(here.now), here.now);
    here.replica.store.apply(copy, writtenMs);
    here.replica.storedDestroys.tick(0, here.now);
    assert.equal(here.replica.sessions.get("s", here.now), undefined);
    assert.equal(here.replica.counters.store.endedOnArrival, absoluteMs === 0 ? 1 : 0);
    heal(cluster);
    assert(isAlive(cluster));
  }
});

test("a logout that was stored by a clock that is still ahead spares a later session [slow]", () => {
  const cluster = parted({}, {}, {});
  const here = cluster.node(0);
  here.leap(30_000);
  logOut(here);
  cluster.advance(10_000);
  logIn(cluster.node(1));
  cluster.advance(40_000);
  storeDestroys(here)();
  heal(cluster);
  assert(isAlive(cluster) && cluster.converged);
});

test("a logout still ends its session after a later one of that id has expired [slow]", () => {
  // The second wait outlasts the retention.
  for (const awayMs of [60_000, 150_000]) {
    const cluster = withShortRetention();
    isolate(cluster, 2);
    logIn(cluster.node(2));
    cluster.advance(1_000);
    logOut(cluster.node(0));
    cluster.advance(1_000);
    const { replica, now } = cluster.node(1);
    assert(replica.sessions.create("s", value, { ...byDefault, idleMs: 1_000 }, now).applied);
    cluster.node(1).wake();
    cluster.advance(awayMs);
    heal(cluster);
    assert.equal(isAlive(cluster), false);
  }
});

test("an old copy does not end a later session that has gone to the backing store [slow]", () => {
  const backing = new MemoryBacking();
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, backing, each: [full, full, {}] });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const here = cluster.node(0);
  backing.reaches = (index) => index !== 2;
  isolate(cluster, 2);
  logIn(cluster.node(2));
  cluster.advance(2_000);
  logOut(here);
  logIn(cluster.node(1));
  cluster.advance(1_000);
  fill(here, "late");
  cluster.advance(5_000);
  backing.reaches = () => true;
  heal(cluster);
  assert.equal(here.replica.counters.store.endedOnArrival, 1);
  assert.equal(backing.records.get("s")?.life?.alive, true);
});

test("a stored logout of any age spares the later session that a stub stands for [slow]", () => {
  for (const awayMs of [0, 55_000, 150_000]) {
    const replica = { tombstoneRetentionMs: 100_000 };
    const cluster = new VirtualCluster({ seed: 1, nodes: 3, replica, each: [full, {}, {}] });
    cluster.startAll();
    assert(cluster.advanceUntil(() => cluster.ready, 5_000));
    const here = cluster.node(0);
    isolate(cluster, 2);
    logIn(cluster.node(2));
    cluster.advance(2_000);
    logOut(here);
    const restart = storeDestroys(here);
    logIn(here);
    cluster.advance(1_000);
    restart();
    assert(cluster.advanceUntil(() => cluster.ready, 60_000));
    for (const prefix of ["late", "later", "latest"]) fill(here, prefix);
    cluster.advance(5_000 + awayMs);
    assert(here.replica.store.hasStub("s"));
    // The read fetches the old copy, since only its holder is in reach.
    cluster.linked = (from, to) => from !== 1 && to !== 1;
    for (let turn = 0; turn < 100; turn++) {
      here.resolve("s");
      cluster.advance(100);
    }
    heal(cluster);
    assert(isAlive(cluster), `${awayMs} ms`);
  }
});

/** Three nodes that keep tombstones for 100 s. */
function withShortRetention(): VirtualCluster {
  const replica = { tombstoneRetentionMs: 100_000 };
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, replica });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  return cluster;
}

test("an old logout of its id does not save a session from its owner's logout [slow]", () => {
  for (const isRestarted of [false, true]) {
    const cluster = withShortRetention();
    const [here, there] = [cluster.node(0), cluster.node(1)];
    logOut(here);
    if (isRestarted) storeDestroys(here)();
    cluster.advance(150_000);
    isolate(cluster, 0);
    const owned = [{ name: ownerName, value: "bob" }];
    assert(there.replica.sessions.create("s", owned, byDefault, there.now).applied);
    there.wake();
    cluster.advance(1_000);
    here.replica.sessions.destroyAll("bob", undefined, here.now);
    heal(cluster);
    assert.equal(isAlive(cluster), false);
  }
});

test("ids that are deleted and used again displace no logout [slow]", () => {
  const cluster = parted(full, {});
  const here = cluster.node(0);
  logIn(cluster.node(1));
  cluster.advance(1_000);
  logOut(here);
  for (let count = 0; count < limits.pendingDestroysMax; count++) {
    logOut(here, `reused-${count}`);
    here.replica.sessions.create(`reused-${count}`, value, byDefault, here.now);
  }
  assert.equal(here.replica.storedDestroys.toStore(here.now).length, 1);
});

test("a full list of stored logouts displaces none that was made since [slow]", () => {
  const cluster = parted({}, {});
  const here = cluster.node(0);
  logIn(cluster.node(1));
  for (let count = 0; count < limits.pendingDestroysMax; count++)
    here.replica.sessions.destroy(`missing-${count}`, here.now, confirmed);
  cluster.advance(1_000);
  storeDestroys(here)();
  logOut(here);
  assert(cluster.advanceUntil(() => cluster.ready, 60_000));
  heal(cluster);
  assert.equal(isAlive(cluster), false);
});

/** The alternative to a pending destroy, which peers and disks would keep through a restart. */
function bury(node: VirtualNode, id: string): void {
  const { writer } = node.replica;
  const stamp = writer.stamp(node.now.wallMs - limits.clockDriftMsMax);
  writer.write(tombstone(id, stamp), node.now.wallMs, stamp);
  node.wake();
}

test("tombstones for missing ids would survive a restart, but drop saves and displace logouts [slow]", () => {
  for (const end of [logOut, bury]) {
    const few = { tombstonesMax: 16 };
    const cluster = parted(few, few, few);
    const [here, peer] = [cluster.node(1), cluster.node(2)];
    logIn(cluster.node(0));
    logIn(here, "user");
    logOut(here, "user");
    cluster.advance(5_000);
    for (let count = 0; count < few.tombstonesMax; count++) end(here, `bot-${count}`);
    cluster.advance(5_000);
    for (const id of ["s", "unused"]) end(here, id);
    cluster.advance(1_000);
    const { sessions, store } = peer.replica;
    assert.equal(store.has("user"), end === logOut);
    assert.equal(sessions.set("unused", value, byDefault, peer.now).applied, end === logOut);
    here.start();
    heal(cluster);
    assert.equal(isAlive(cluster), end === logOut);
  }
});
