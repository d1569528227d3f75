/** What the clients of a node are told when it has been away. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import {
  type ClusterOptions,
  VirtualCluster,
  type VirtualNode,
} from "../../../support/virtual-cluster.ts";

const idleMs = 20_000;
const users = ["renewed", "saved", "logged out", "idle"];

/** Collects the events of the node's present run. */
function listen({ replica }: VirtualNode): string[] {
  const events: string[] = [];
  replica.announcer.observe((id, change) => {
    if (!["touched", "evicted", "expired_earlier"].includes(change))
      events.push(`${id}: ${change}`);
  });
  return events;
}

function site(options: Partial<ClusterOptions> = {}) {
  const cluster = new VirtualCluster({
    seed: 1,
    nodes: 2,
    replica: { discoveryMs: 3_000 },
    ...options,
  });
  const [stays, away] = [cluster.node(0), cluster.node(1)];
  cluster.startAll();
  cluster.advance(3_000 + limits.cautionMs);
  const create = (id: string, ms = idleMs) => {
    stays.replica.sessions.create(id, [], { idleMs: ms, absoluteMs: 0 }, stays.now);
    stays.wake();
  };
  for (const id of users) create(id);
  create("lasting", 0);
  cluster.advance(1_000);
  return {
    cluster,
    stays,
    away,
    create,
    /** Three users go on at the other node, for twice their idle time. */
    goOn(): void {
      const { sessions } = stays.replica;
      for (let left = 4; left > 0; left--) {
        cluster.advance(idleMs / 2);
        for (const id of users.slice(0, 3)) sessions.touch(id, undefined, stays.now);
        stays.wake();
      }
      sessions.patch("saved", [{ name: "cart", value: "full" }], [], stays.now);
      sessions.destroy("logged out", stays.now);
      create("new");
      cluster.advance(1_000);
    },
    /** Kills the node, and returns a function that starts it from its disk. */
    stop(survivors = ["node-0"]): () => string[] {
      const [blocks, { wallMs }] = [[...walkState(away.replica.store)], away.now];
      away.kill();
      return () => {
        away.start();
        const events = listen(away);
        const { restoration, evidence } = away.replica;
        evidence.recall(
          survivors.map((name) => ({ name })),
          0,
        );
        restoration.begin();
        restoration.resumeTime({ wallMs, machineMs: wallMs }, away.now);
        for (const block of blocks) restoration.take(block, wallMs, away.now, { kind: "snapshot" });
        restoration.end();
        away.wake();
        return events;
      };
    },
  };
}

const news = ["idle: expired", "logged out: destroyed", "new: created", "saved: changed"];

for (const delayMs of [0.2, 300]) {
  test(`a restarted node announces what has happened meanwhile, with a delay of ${delayMs} ms`, () => {
    const { cluster, away, stop, goOn } = site();
    const start = stop();
    goOn();
    cluster.faults.delayMs = delayMs;
    const events = start();
    cluster.advance(16_000);
    assert.deepEqual(events.sort(), news);
    assert.equal(away.replica.counters.store.expired, 1);
  });
}

test("a node that starts in a partition announces no expiry if it meets the others soon", () => {
  const { cluster, away, stop, goOn } = site();
  const start = stop();
  goOn();
  cluster.linked = () => false;
  const events = start();
  cluster.advance(8_000);
  assert.deepEqual([away.replica.phase, events], ["ready", []]);
  cluster.linked = () => true;
  cluster.advance(5_000);
  assert.deepEqual(events.sort(), news);
});

test("a member that stays away holds back the disk's expiries for two minutes", () => {
  const { cluster, stays, away, stop } = site();
  const start = stop();
  stays.kill();
  cluster.advance(2 * idleMs);
  const events = start();
  assert(cluster.advanceUntil(() => away.replica.phase === "ready", 10_000));
  cluster.advance(119_000);
  assert.equal(events.length, 0, "the member may still be booting");
  cluster.advance(2_000);
  assert.deepEqual(events.sort(), users.map((id) => `${id}: expired`).sort());
});

test("a member that stays away holds back no expiry of a session that this run has written", () => {
  const { cluster, stays, away, stop } = site();
  const start = stop();
  stays.kill();
  cluster.advance(2 * idleMs);
  const events = start();
  cluster.advance(10_000);
  away.replica.sessions.create("brief", [], { idleMs: 1_000, absoluteMs: 0 }, away.now);
  away.pause(5_000, "both");
  cluster.advance(20_000);
  assert.deepEqual(events, ["brief: created", "brief: expired"]);
});

test("a peer that is loading its disk is not asked about expiries", () => {
  const { cluster, stays, stop, goOn } = site();
  const start = stop();
  const [early, earlyMs] = [[...walkState(stays.replica.store)], stays.now.wallMs];
  goOn();
  const [late, lateMs] = [[...walkState(stays.replica.store)], stays.now.wallMs];
  stays.kill();
  const events = start();
  cluster.advance(10_000);
  stays.start();
  const { restoration } = stays.replica;
  restoration.begin();
  for (const block of early) restoration.take(block, earlyMs, stays.now);
  cluster.advance(3_000);
  for (const block of late) restoration.take(block, lateMs, stays.now);
  restoration.end();
  stays.wake();
  cluster.advance(5_000);
  assert.deepEqual(events.sort(), news);
});

test("a disk that is read late announces what has expired since its last block", () => {
  const { cluster, stays, away } = site();
  const [blocks, { wallMs }] = [[...walkState(away.replica.store)], away.now];
  for (const node of [stays, away]) node.kill();
  cluster.advance(2 * idleMs);
  away.start();
  const events = listen(away);
  cluster.advance(20_000);
  for (const block of blocks) away.replica.restoration.takeLate(block, wallMs, wallMs, away.now);
  cluster.advance(10_000);
  assert.deepEqual(events.sort(), users.map((id) => `${id}: expired`).sort());
});

test("the only node announces each session that has expired during its stop", () => {
  const { cluster, stays, stop } = site();
  const start = stop([]);
  stays.kill();
  cluster.advance(2 * idleMs);
  const events = start();
  cluster.advance(5_500);
  assert.equal(events.length, 0, "ioredis may not have subscribed again");
  cluster.advance(2_500);
  assert.deepEqual(events.sort(), users.map((id) => `${id}: expired`).sort());
});

test("a node without a disk announces none of the sessions that its join brings", () => {
  const { cluster, away, create } = site();
  away.start();
  const events = listen(away);
  cluster.advance(3_000);
  create("new");
  cluster.advance(100);
  assert.deepEqual([away.replica.store.live.size, events], [6, ["new: created"]]);
});

test("a node that was paused announces no expiry of a session that has gone on", () => {
  const { cluster, away, goOn } = site();
  const events = listen(away);
  away.pause(2 * idleMs + 1_500, "both");
  goOn();
  cluster.advance(10_000);
  assert.deepEqual(events.sort(), news);
});

test("a cache asks the backing store for a session that its peers no longer hold", () => {
  const { cluster, stays, stop, goOn } = site({ backing: new MemoryBacking() });
  const start = stop([]);
  goOn();
  stays.kill();
  const events = start();
  cluster.advance(12_000);
  assert.deepEqual(events.sort(), ["idle: expired", "logged out: destroyed"]);
});

test("expiries that wait for a peer use only memory that is free, and the rest are counted", () => {
  const { cluster, away, stop } = site();
  const start = stop();
  cluster.advance(2 * idleMs);
  cluster.linked = () => false;
  const events = start();
  cluster.advance(8_000);
  const { store, counters } = away.replica;
  store.memory.memoryMax = store.memory.chargedBytes + 100;
  cluster.advance(1_000);
  cluster.linked = () => true;
  cluster.advance(5_000);
  assert.deepEqual([events.length, counters.store.expiriesUnannounced], [2, 2]);
});

for (const [source, take] of [
  ["the backing store", "load"],
  ["a peer", "apply"],
] as const) {
  test(`an expiry is not announced again if a late write is followed by the session from ${source}`, () => {
    const { cluster, stays } = site();
    const { store } = stays.replica;
    const whole = wholeDelta(store.peek("idle") ?? assert.fail());
    cluster.advance(2 * idleMs);
    const events = listen(stays);
    const { wallMs } = stays.now;
    const stamp = { time: stampTimeOf(wallMs - 1.5 * idleMs), tag: 1 };
    const head = { id: "idle", life: undefined, floor: undefined, expiry: undefined };
    assert(store.apply({ ...head, attributes: [{ name: "late", stamp, value: "1" }] }, wallMs));
    store[take](whole, wallMs);
    cluster.advance(idleMs);
    assert.deepEqual([events, store.has("idle")], [[], false]);
  });
}
