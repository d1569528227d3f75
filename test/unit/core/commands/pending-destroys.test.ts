/** Logouts that are made on a node before the session has arrived there. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../../../src/base/stored-names.ts";
import type { SessionDelta } from "../../../../src/session/record.ts";
import { stampsPerMs } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import { created, type LoneReplica, withReadyPeer } from "../../../support/replica/lone-replica.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const byDefault = { idleMs: undefined, absoluteMs: undefined };
const value = [{ name: "a", value: "v" }];
const ownedBy = (owner: string) => [{ name: ownerName, value: owner }];

/** A cluster of which node 0 does not hear the others, and they do not hear it. */
function parted(nodes: number): VirtualCluster {
  const cluster = new VirtualCluster({ seed: 1, nodes });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  cluster.linked = (from, to) => (from === 0) === (to === 0);
  return cluster;
}

/** What each running node shows of a session, once all hold the same. */
function shownAtRest(cluster: VirtualCluster, id: string): boolean[] {
  cluster.linked = () => true;
  const isAtRest = () =>
    cluster.ready && cluster.converged && cluster.live.every(({ replica }) => !replica.pending);
  // They also hold the same before they have heard of each other again.
  cluster.advance(30_000);
  assert(cluster.advanceUntil(isAtRest, 60_000));
  return cluster.live.map(({ replica, now }) => replica.sessions.get(id, now) !== undefined);
}

test("a session that arrives after its logout is destroyed on all nodes, by any route [slow]", () => {
  const [stream, repair, partition, join] = [1, 1_000, 60_000, 0];
  for (const forMs of [stream, repair, partition, join]) {
    const cluster = parted(3);
    const [here, there] = [cluster.node(0), cluster.node(1)];
    there.replica.sessions.create("s", value, byDefault, there.now);
    there.wake();
    cluster.advance(1);
    const outcome = here.replica.sessions.destroy("s", here.now);
    assert.deepEqual([outcome.applied, outcome.stamp], [false, undefined]);
    here.wake();
    cluster.advance(forMs);
    if (forMs === join) cluster.node(2).kill();
    if (forMs === join) cluster.node(2).start();
    assert.deepEqual(shownAtRest(cluster, "s"), [false, false, false], `${forMs} ms`);
    assert.equal(here.replica.counters.store.endedOnArrival, 1);
  }
});

test("a node that stops right after a logout destroys the session before it leaves", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 2 });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const [leaver, stays] = [cluster.node(0), cluster.node(1)];
  stays.replica.sessions.create("s", value, byDefault, stays.now);
  leaver.replica.sessions.destroy("s", leaver.now);
  leaver.leave();
  stays.wake();
  assert(cluster.advanceUntil(() => !leaver.running, 60_000));
  assert.equal(stays.replica.sessions.get("s", stays.now), undefined);
});

test("destroying ids that never existed leaves nothing for peers to see or keep", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 2 });
  cluster.startAll();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const { replica, now } = cluster.node(0);
  const before = cluster.node(0).digest;
  for (let count = 0; count < 100; count++) replica.sessions.destroy(`never-${count}`, now);
  assert.equal(replica.pending, false);
  assert.equal(cluster.node(0).digest, before);
  assert.equal(replica.store.recordCount, 0);
});

/** Whether a session lives on that a peer has stamped so much later than its logout here. */
function lives(lone: LoneReplica, afterMs: number): boolean {
  const time = lone.peerTime + afterMs * stampsPerMs;
  lone.replica.sessions.destroy("s", lone.now);
  lone.nowMs += 2 * limits.clockDriftMsMax;
  lone.receiveDeltas(1, created("s", time));
  return lone.replica.sessions.get("s", lone.now) !== undefined;
}

test("a logout covers sessions stamped later by up to the maximum clock drift", () => {
  const { clockDriftMsMax } = limits;
  assert.equal(lives(withReadyPeer(), -1_000), false);
  assert.equal(lives(withReadyPeer(), clockDriftMsMax), false);
  assert.equal(lives(withReadyPeer(), clockDriftMsMax + 1), true);
});

test("a session created locally after the logout survives", () => {
  const lone = withReadyPeer();
  lone.replica.sessions.destroy("s", lone.now);
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  const { life } = lone.replica.store.find("s") ?? {};
  assert(life !== undefined);
  // A peer has it by now, and writes to it.
  const stamp = { time: life.stamp.time + 1, tag: 2 };
  const attributes = [{ name: "b", stamp, value: "later" }];
  const written = { id: "s", life, floor: life.stamp, expiry: undefined, attributes };
  lone.receiveDeltas(1, written);
  assert.equal(lone.replica.sessions.get("s", lone.now)?.attributes.length, 2);
});

test("a second logout applies to a session that was recreated elsewhere", () => {
  const lone = withReadyPeer();
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  lone.replica.sessions.destroy("s", lone.now);
  lone.nowMs += 10;
  const anew = created("s", lone.peerTime);
  lone.nowMs += 10;
  assert.equal(lone.replica.sessions.destroy("s", lone.now).applied, false);
  lone.receiveDeltas(1, anew);
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
});

test("a clock correction does not extend a pending logout to later sessions", () => {
  for (const aheadMs of [3_600_000, -3_600_000]) {
    const lone = withReadyPeer();
    lone.aheadMs = aheadMs;
    const before = lone.peerTime;
    lone.nowMs += 10;
    lone.replica.sessions.destroy("before", lone.now);
    lone.replica.sessions.destroyAll("ada", undefined, lone.now);
    lone.nowMs += 1_000;
    lone.aheadMs = 0;
    const after = lone.peerTime;
    lone.receiveDeltas(1, created("before", before), owned("hers", before, "ada"));
    lone.receiveDeltas(2, created("after", after), owned("anew", after, "ada"));
    const ids = ["before", "hers", "after", "anew"];
    const shown = ids.filter((id) => lone.replica.sessions.get(id, lone.now) !== undefined);
    assert.deepEqual(shown, ["after", "anew"], `${aheadMs} ms`);
  }
});

function owned(id: string, time: number, owner: string): SessionDelta {
  const delta = created(id, time);
  const stamp = { time, tag: 2 };
  return { ...delta, attributes: [{ name: ownerName, stamp, value: owner }, ...delta.attributes] };
}

test("destroyAll also destroys the owner's earlier sessions that arrive later", () => {
  const cluster = parted(2);
  const [here, there] = [cluster.node(0), cluster.node(1)];
  const start = (id: string, owner: string) =>
    there.replica.sessions.create(id, ownedBy(owner), byDefault, there.now);
  for (const id of ["before", "kept"]) start(id, "ada");
  start("other", "bob");
  there.replica.sessions.create("login", value, byDefault, there.now);
  there.replica.sessions.patch("login", ownedBy("ada"), [], there.now);
  cluster.advance(10);
  const { count, stamp } = here.replica.sessions.destroyAll("ada", "kept", here.now);
  assert.deepEqual([count, stamp], [0, undefined]);
  cluster.advance(10);
  start("after", "ada");
  there.wake();
  const shown = Object.fromEntries(
    ["before", "kept", "other", "login", "after"].map((id) => [id, shownAtRest(cluster, id)]),
  );
  const [all, none] = [
    [true, true],
    [false, false],
  ];
  assert.deepEqual(shown, { before: none, kept: all, other: all, login: none, after: all });
});

test("the latest pending destroys are kept, and dropped ones are counted", () => {
  const lone = withReadyPeer();
  const { pendingDestroysMax } = limits;
  const time = lone.peerTime;
  for (let count = 0; count <= pendingDestroysMax; count++)
    lone.replica.sessions.destroy(`s${count}`, lone.now);
  assert.equal(lone.replica.counters.store.earlyEndsDropped, 1);
  lone.receiveDeltas(1, created("s0", time), created("s1", time), created("s2", time));
  const shown = ["s0", "s1", "s2"].map(
    (id) => lone.replica.sessions.get(id, lone.now) !== undefined,
  );
  assert.deepEqual(shown, [true, false, false]);
});
