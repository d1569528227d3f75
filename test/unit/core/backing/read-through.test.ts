/** Loads and saves whose replies arrive in the order that the test chooses. */

import { strict as assert } from "node:assert";
import { test } from "node:test";
import type { BackingRequest } from "../../../../src/core/backing/backing-store.ts";
import { limits } from "../../../support/limits.ts";
import { LoneReplica } from "../../../support/replica/lone-replica.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

test("a load that the save of a spilled session overtakes does not report it as absent", () => {
  const stored = new MemoryBacking();
  const requests: BackingRequest[] = [];
  const backingStore = { send: (request: BackingRequest) => requests.push(request) };
  const lone = new LoneReplica({ countMax: 1, backingStore });
  const { backing, sessions } = lone.replica;
  assert(backing);
  const run = () => requests.splice(0).map((request) => stored.run(request, lone.now.wallMs));
  const serve = () => {
    for (let round = 0; round < 3; round++) {
      lone.pass(limits.backingRoundMs);
      for (const reply of run()) backing.answered(reply, lone.now);
    }
  };
  backing.reached(stored.id);
  lone.settle();
  serve();

  const attributes = [{ name: "user", value: "ada" }];
  for (const id of ["a", "b"]) sessions.set(id, attributes, { idleMs: 0, absoluteMs: 0 }, lone.now);
  assert(backing.backlog.spilled("a"));
  lone.resolve("a");
  lone.tick();
  requests.sort((one, other) => Number(other.kind === "load") - Number(one.kind === "load"));
  const [load, ...saves] = run();
  assert(load);
  for (const reply of saves) backing.answered(reply, lone.now);
  serve();
  assert.equal(backing.backlog.spilled("a"), undefined);

  backing.answered(load, lone.now);
  serve();
  assert.deepEqual(lone.resolved, [true]);
  assert.equal(sessions.get("a", lone.now)?.attributes[0]?.value, "ada");
});

for (const linkMs of [0, 400]) {
  test(`a load of a waking host replaces no later save, if it reaches peers after ${linkMs} ms [slow]`, () => {
    const cluster = new VirtualCluster({ seed: 1, nodes: 3, backing: new MemoryBacking() });
    const [writer, sleeper] = [cluster.node(0), cluster.node(1)];
    const save = (value: string) => {
      const lifetime = { idleMs: 0, absoluteMs: 0 };
      writer.replica.sessions.set("s", [{ name: "cart", value }], lifetime, writer.now);
      writer.wake();
    };
    cluster.startAll();
    cluster.advance(5_000);
    cluster.linked = (from, to) => from !== 1 && to !== 1;
    sleeper.sleep(2_500);
    cluster.advance(400);
    save("old");
    cluster.advance(2_101);
    const linkedMs = cluster.nowMs + linkMs;
    cluster.linked = (from, to) => cluster.nowMs >= linkedMs || (from !== 1 && to !== 1);
    const outcome = sleeper.resolve("s");
    cluster.advance(100);
    save("new");
    cluster.advance(10_000);

    assert.equal(outcome(), "known");
    for (const { replica, now } of cluster.nodes) {
      assert.equal(replica.sessions.get("s", now)?.attributes[0]?.value, "new");
    }
  });
}

test("a login on a waking host does not wait if the backing store is down", () => {
  const backing = new MemoryBacking();
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, backing });
  cluster.startAll();
  cluster.advance(5_000);
  backing.reaches = () => false;
  cluster.node(1).sleep(2_500);
  cluster.advance(2_501);
  const node = cluster.node(1);
  const doubts: unknown[] = [];
  node.replica.reads.resolve(["s"], "create", node.now.monotonicMs, (doubt) => doubts.push(doubt));
  node.wake();
  cluster.advance(900);
  assert.deepEqual(doubts, [undefined]);
});
