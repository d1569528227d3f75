/** Whose word a node takes while it reads its disk. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { VirtualNode } from "../../../support/virtual-cluster.ts";

/** Stops the node. The result starts it on its disk, and returns what lets it finish reading. */
function stop(node: VirtualNode, how: "kill" | "leave" = "kill"): () => () => void {
  const { store, successors, histories } = node.replica;
  const { wallMs } = node.now;
  const blocks = [...walkState(store)];
  const [names, { contacts }] = [successors.toRecall(), histories.excerpt(wallMs)];
  node[how]();
  return () => {
    node.start();
    const { restoration, successors } = node.replica;
    restoration.begin();
    successors.recall(names, contacts);
    return () => {
      for (const block of blocks) assert(restoration.take(block, wallMs, node.now));
      restoration.end();
      node.wake();
    };
  };
}

function site(members: number) {
  const made = commandCluster();
  for (const node of made.nodes.slice(members)) node.kill();
  made.cluster.advance(limits.isolatedDownAfterMs + limits.cautionMs);
  made.save(made.nodes[0], "s", "ada");
  return made;
}

for (const [members, who] of [
  [1, "a new node"],
  [2, "a member that has restarted without a disk"],
] as const) {
  test(`a loading node does not take the word of ${who}`, () => {
    const { cluster, nodes, read } = site(members);
    const [loading, empty] = nodes;
    const restart = stop(loading);
    empty.start();
    assert(cluster.advanceUntil(() => cluster.ready, 5_000));
    const finish = restart();
    cluster.advance(1_000);
    assert(loading.knows(empty));
    assert.equal(read(loading, "s"), false);
    const outcome = loading.resolve("s");
    cluster.advance(200);
    finish();
    assert(cluster.advanceUntil(() => outcome() !== undefined, limits.fetchMsMax));
    assert.deepEqual([outcome(), read(loading, "s")], ["known", "ada"]);
  });
}

test("a loading node does not show a session that a returning peer has kept past its logout", () => {
  const { cluster, nodes, read, replicate } = site(2);
  const [loading, stale] = nodes;
  const write = stale.replica.sessions.get("s", stale.now)?.stamp;
  cluster.linked = () => false;
  cluster.advance(2_000);
  loading.replica.sessions.destroy("s", loading.now);
  replicate(loading);
  const restart = stop(loading);
  cluster.linked = () => true;
  const finish = restart();
  cluster.advance(1_000);
  assert.equal(read(loading, "s"), false);
  const failures: unknown[] = [];
  loading.replica.reads.resolve(["s"], write ?? "read", loading.now.monotonicMs, (failure) =>
    failures.push(failure),
  );
  loading.wake();
  assert(cluster.advanceUntil(() => failures.length > 0, 5_000));
  assert.deepEqual(failures, ["restored"], "also if the client names a write");
  finish();
  assert.equal(read(loading, "s"), undefined);
});

test("a new node that a loading node has met is no successor at the next start", () => {
  const { cluster, nodes, read } = site(1);
  const [loading, empty] = nodes;
  const restart = stop(loading);
  empty.start();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const finish = restart();
  cluster.advance(1_000);
  finish();
  assert(cluster.advanceUntil(() => loading.replica.phase === "ready", 5_000));
  assert(!empty.replica.store.has("s"), "the two have not merged yet");
  stop(loading)();
  cluster.advance(1_000);
  assert.equal(read(loading, "s"), false);
});

test("a loading node answers at once beside a member that has stayed, among new nodes too", () => {
  const { cluster, nodes, held } = site(2);
  const [loading] = nodes;
  const restart = stop(loading);
  for (let count = 0; count < 4; count++) cluster.add().start();
  cluster.advance(2 * limits.cautionMs);
  restart();
  cluster.advance(100);
  const outcomes = ["s", ..."abcdefgh"].map((id) => loading.resolve(id));
  cluster.advance(5);
  assert.deepEqual(new Set(outcomes.map((outcome) => outcome())), new Set(["known"]));
  assert.equal(held(loading, "s"), "ada");
});

test("a join is not stalled on a peer while the node reads its disk, but is when nothing comes later", () => {
  const { cluster, nodes, save } = site(2);
  const [loading, peer] = nodes;
  const finish = stop(loading)();
  save(peer, "t", "bob");
  cluster.advance(3 * limits.joinStalledMs);
  assert.equal(loading.replica.join.stalledOn.length, 0);
  // Heartbeats pass, and records do not.
  save(peer, "large", "v".repeat(5_000));
  cluster.passes = () => 400;
  save(peer, "larger", "v".repeat(6_000));
  finish();
  cluster.advance(limits.joinStalledMs - 100);
  assert.equal(loading.replica.join.stalledOn.length, 0);
  cluster.advance(200);
  assert.equal(loading.replica.join.stalledOn.length, 1);
});

test("peers answer a restarted node that has acknowledged a write before it met them", () => {
  for (const afterMs of [0, 0.25, 0.5, 0.75, 1, 2]) {
    const { cluster, nodes, save, read } = commandCluster();
    const [back] = nodes;
    save(back, "s", "ada");
    cluster.advance(1_000);
    const restart = stop(back, "leave");
    assert(cluster.advanceUntil(() => !back.running, 5_000));
    cluster.advance(100);
    restart();
    cluster.advance(afterMs);
    save(back, "early", "bob");
    cluster.advance(300);
    const found = [read(back, "s"), read(back, "nobody's")];
    assert.deepEqual(found, ["ada", undefined], `a write after ${afterMs} ms`);
  }
});

test("a loading node that is behind its socket waits for its answers, and asks less often", () => {
  const { cluster, nodes, held } = site(2);
  const [loading, peer] = nodes;
  stop(loading)();
  cluster.advance(100);
  const unicast = peer.unicast.bind(peer);
  let answers = 0;
  peer.unicast = (address, frames) => {
    if (!frames.some(({ tag }) => tag === Tag.found)) return unicast(address, frames);
    answers += 1;
    cluster.at(cluster.nowMs + 1_200, () => unicast(address, frames));
  };
  for (let lags = 0; lags < 10; lags++) loading.replica.health.lagged(200, loading.now.monotonicMs);
  const outcome = loading.resolve("s");
  assert(cluster.advanceUntil(() => outcome() !== undefined, limits.readRepairMsMax));
  assert.deepEqual([outcome(), held(loading, "s")], ["known", "ada"]);
  assert(answers <= 1_200 / limits.reachMs + 2, `${answers} answers`);
});
