import assert from "node:assert/strict";
import { test } from "node:test";
import { Growth } from "../../../../src/daemon/health/growth.ts";
import { membershipWarnings } from "../../../../src/daemon/health/peer-liveness.ts";
import { Restarts } from "../../../../src/daemon/health/restarts.ts";
import {
  fullnessWarnings,
  storeWarnings,
  tombstoneWarnings,
} from "../../../../src/daemon/health/store-warnings.ts";
import { Strangers } from "../../../../src/daemon/health/strangers.ts";
import { limits } from "../../../support/limits.ts";
import { WatchedNode } from "../../../support/replica/watched-node.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const minute = 60_000;
/** Time without anything else that happens. */
const idle = () => new VirtualCluster({ seed: 1, nodes: 0 });

test("a counter counts as growing only while it increases without a long pause", () => {
  const growth = new Growth();
  let nowMs = 0;
  let count = 0;
  const pass = (ms: number, everyMs: number) => {
    let lasted = false;
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += limits.warningsEveryMs;
      if (nowMs % everyMs === 0) count += 1;
      lasted = growth.lasts(count, nowMs);
    }
    return lasted;
  };
  assert(!pass(limits.growthMs, 2_000));
  assert(pass(limits.growthMs, 4_000));
  assert(!pass(limits.growthPauseMs, minute));
  assert(!pass(10 * minute, 10_000), "what happens now and then does not last");
  const busy = new Growth();
  busy.lasts(1, minute);
  assert(busy.lasts(20, 2 * minute), "a process that has no time to look has missed no pause");
});

const refusals = [
  ["wrong_key", /sealed with a key that this node does not hold.*sha256sum/],
  ["wrong_cluster", /another cluster or another key file: compare --cluster.*sha256sum/],
  ["unsealed", /not sealed: start that node with --key-file/],
  ["sealed", /this node has no key: start it with --key-file/],
  ["bad_version", /another version of the protocol: bring all nodes to one release/],
] as const;
for (const [reason, words] of refusals) {
  test(`a would-be peer that is refused (${reason}) raises a warning while that lasts`, () => {
    const strangers = new Strangers();
    let refused = 0;
    let goesOn = true;
    let hasPeers = false;
    const watched = new WatchedNode(idle(), (nowMs) => {
      if (goesOn) refused += 1;
      const rejectedFrom = { [reason]: "10.0.0.7:45883" };
      return strangers.look({ rejects: { [reason]: refused }, rejectedFrom }, hasPeers, nowMs);
    });
    assert.deepEqual(watched.pass(5 * minute), ["warn datagrams_refused"]);
    assert.match(watched.texts.join(), /^datagrams from 10\.0\.0\.7 are refused/);
    assert.match(watched.texts.join(), words);
    hasPeers = true;
    const isOver = reason !== "wrong_key" && reason !== "bad_version";
    assert.deepEqual(watched.pass(minute), isOver ? ["info datagrams_refused_over"] : []);
    goesOn = false;
    assert.deepEqual(watched.pass(minute), isOver ? [] : ["info datagrams_refused_over"]);
  });
}

test("nodes of one name are no restart loop, and raise a warning only if both run", () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: limits.startsMax + 2, names: "equal" });
  cluster.node(0).start();
  const [{ replica }, moving] = [cluster.node(0), cluster.node(1)];
  const codes = () => membershipWarnings(replica, "own").map(({ code }) => code);
  moving.start();
  cluster.advance(1_000);
  moving.kill();
  moving.move();
  cluster.advance(10);
  moving.start();
  cluster.advance(1_000);
  assert.deepEqual([[...replica.peers.up()].length, codes()], [2, []]);
  for (const node of cluster.nodes.slice(2)) node.start();
  cluster.advance(1_000);
  assert.deepEqual(codes(), ["name_taken"]);
  assert.deepEqual(new Restarts().look(replica.peers.all(), cluster.nowMs), []);
});

test("a node in a restart loop raises a warning until it stays up", () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: 2 });
  cluster.startAll();
  const { replica } = cluster.node(0);
  const restarts = new Restarts();
  const watched = new WatchedNode(cluster, (nowMs) => restarts.look(replica.peers.all(), nowMs));
  const restart = () => {
    cluster.node(1).kill();
    cluster.node(1).start();
    return watched.pass(minute / 2);
  };
  assert.deepEqual(watched.pass(minute), []);
  for (let times = 0; times < limits.startsMax - 1; times++) assert.deepEqual(restart(), []);
  assert.deepEqual(restart(), ["warn peer_restarts"]);
  assert.match(watched.texts.join(), /node-1 at node:1 \(5 times\)/);
  assert.deepEqual(restart(), []);
  assert.deepEqual(watched.pass(limits.startsWithinMs), ["info peer_restarts_over"]);
  assert.deepEqual(watched.pass(limits.startsWithinMs), []);
});

test("a node without room for all sessions warns until it holds them all again", () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: 2, each: [{ countMax: 10 }] });
  cluster.startAll();
  const watched = new WatchedNode(cluster, () => storeWarnings(cluster.node(0).replica));
  const { replica } = cluster.node(1);
  const ids = Array.from({ length: 30 }, (_, at) => `s-${at}`);
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  assert.deepEqual(watched.pass(minute), []);
  for (const id of ids)
    replica.sessions.create(id, [{ name: "a", value: "x" }], lifetime, cluster.now);
  cluster.node(1).wake();
  assert.deepEqual(watched.pass(5 * minute), ["warn sessions_evicted"]);
  assert.match(watched.texts.join(), /^\d+ sessions were evicted here/);
  for (const id of ids.slice(0, 25)) replica.sessions.destroy(id, cluster.now);
  cluster.node(1).wake();
  assert.deepEqual(watched.pass(5 * minute), ["info sessions_evicted_over"]);
  assert.equal(cluster.node(0).replica.store.live.size, 5);
});

test("a nearly full node warns until it has room or is full", () => {
  const cluster = new VirtualCluster({ seed: 7, nodes: 1, replica: { countMax: 100 } });
  cluster.startAll();
  const { replica } = cluster.node(0);
  const watched = new WatchedNode(cluster, () => fullnessWarnings(replica, { countMax: 100 }));
  const lifetime = { idleMs: undefined, absoluteMs: undefined };
  const create = (from: number, to: number) => {
    for (let at = from; at < to; at++)
      replica.sessions.create(`s-${at}`, [], lifetime, cluster.now);
  };
  create(0, 89);
  assert.deepEqual(watched.pass(minute), []);
  create(89, 90);
  assert.deepEqual(watched.pass(minute), ["warn sessions_nearly_full"]);
  assert.match(watched.texts.join(), /^90 sessions use 90 % of the limit.*sessions\.countMax/);
  replica.sessions.destroy("s-0", cluster.now);
  assert.deepEqual(watched.pass(minute), ["info sessions_nearly_full_over"]);
});

test("a node that has dropped tombstones warns as long as they would matter", () => {
  const options = { tombstonesMax: 10, tombstoneRetentionMs: 5 * minute };
  const cluster = new VirtualCluster({ seed: 7, nodes: 1, replica: options });
  cluster.startAll();
  const watched = new WatchedNode(cluster, () =>
    tombstoneWarnings(cluster.node(0).replica, cluster.now.wallMs),
  );
  const { replica } = cluster.node(0);
  const lifetime = { idleMs: 15 * minute, absoluteMs: undefined };
  for (let at = 0; at < 20; at++) {
    replica.sessions.create(`s-${at}`, [], lifetime, cluster.now);
    replica.sessions.destroy(`s-${at}`, cluster.now);
  }
  assert.deepEqual(watched.pass(4 * minute), ["warn tombstones_dropped"]);
  assert.deepEqual(watched.pass(10 * minute), ["info tombstones_dropped"]);
  assert.deepEqual(watched.pass(15 * minute), ["info tombstones_dropped_over"]);
});
