/** "Log out everywhere" on node 0 while other nodes are out of reach. Time is virtual. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { ownerName } from "../../../../src/base/stored-names.ts";
import { connect } from "../../../../src/client/connect.ts";
import { isSteady } from "../../../../src/core/peer-view.ts";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { PeerSync } from "../../../../src/core/stream/peer-sync.ts";
import { startServer } from "../../../../src/local/native/server.ts";
import { wholeDelta } from "../../../../src/session/record.ts";
import { socketPathFor } from "../../../support/client/local-server.ts";
import { limits } from "../../../support/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import type { ClusterOptions, VirtualNode } from "../../../support/virtual-cluster.ts";

const forEver = { idleMs: 0, absoluteMs: 0 };
const ofAda = [{ name: ownerName, value: "ada" }];
/** By then every node has declared a silent peer down, even one that hears nobody. */
const downMs = limits.isolatedDownAfterMs + 1_000;

/** Three nodes on which Ada has the session "old". */
function site(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const { cluster, sides } = virtualRedis(t, {}, { nodes: 3, ...options });
  const here = cluster.node(0);
  const isShown = ({ replica, now }: VirtualNode, id: string) =>
    replica.sessions.get(id, now) !== undefined;
  const login = (index: number, id: string) => {
    const node = cluster.node(index);
    assert(node.replica.sessions.create(id, ofAda, forEver, node.now).applied);
    node.wake();
    cluster.advance(5);
  };
  login(0, "old");
  cluster.advance(1_000);
  return {
    cluster,
    here,
    login,
    service: sides[0].service,
    /** Separates these nodes from the others. */
    part(...far: number[]): void {
      cluster.linked = (from, to) => far.includes(from) === far.includes(to);
    },
    heal(): void {
      cluster.linked = () => true;
    },
    logout(): void {
      here.replica.sessions.destroyAll("ada", undefined, here.now);
      here.wake();
      cluster.advance(5);
    },
    rotate(index: number, id: string, newId: string): boolean {
      const node = cluster.node(index);
      const { applied } = node.replica.sessions.rotate(id, newId, node.now);
      node.wake();
      return applied;
    },
    start(node: VirtualNode): void {
      node.start();
      assert(cluster.advanceUntil(() => node.replica.phase === "ready", 60_000));
    },
    leave(node: VirtualNode): void {
      node.leave();
      assert(cluster.advanceUntil(() => !node.running, 60_000));
    },
    /** Lets time pass until the first moment at which this node is in sync with its peers. */
    untilInSync(): void {
      const isInSync = () => {
        const up = [...here.replica.peers.up()];
        const inSync = up.map(streamOf).filter(({ sync }) => !sync.mayKnowMore && !sync.mayLack);
        return inSync.length === cluster.live.length - 1;
      };
      assert(cluster.advanceUntil(isInSync, 20_000));
    },
    /** The ids of Ada that any node holds once all have come to rest. */
    left(): string[] {
      cluster.advance(20_000);
      const ids = cluster.live.flatMap((node) =>
        [...node.replica.store.live.ids("", "", "ada")].filter((id) => isShown(node, id)),
      );
      return [...new Set(ids)].sort();
    },
    /** The session comes from a peer as if this node had evicted it. */
    arrivesAgain(id: string): void {
      const record = here.replica.store.peek(id);
      assert(record !== undefined);
      here.replica.sessions.arrived(record, wholeDelta(record), here.now);
      here.wake();
    },
  };
}

/** Returns a function that makes the call as an app does, and tells whether it was complete. */
async function caller(t: TestContext, { cluster, service }: ReturnType<typeof site>) {
  const path = socketPathFor(t);
  const server = await startServer({ service, path });
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close().then(() => server.close()));
  const destroyAll = t.mock.method(service, "destroyAll").mock;
  return async (ack: "all" | "local"): Promise<boolean> => {
    let isAnswered = false;
    destroyAll.resetCalls();
    const call = client.destroyAll({ owner: "ada", ack }).finally(() => {
      isAnswered = true;
    });
    while (!isAnswered) {
      await turn();
      if (destroyAll.callCount() > 0) cluster.advance(1);
    }
    return (await call).complete;
  };
}

/** While clients write, it may take long until two nodes are found in sync. */
function neverInSync(t: TestContext): void {
  t.mock.getter(PeerSync.prototype, "mayLack", () => true);
}

for (const isBacked of [false, true]) {
  const mode = isBacked ? "with a backing store" : "in memory";
  const options = () => (isBacked ? { backing: new MemoryBacking() } : {});

  test(`destroyAll reports incomplete throughout a partition, ${mode} [slow]`, async (t) => {
    const s = site(t, options());
    const isComplete = await caller(t, s);
    assert.equal(await isComplete("all"), true);
    s.login(0, "next");
    s.part(2);
    assert.equal(await isComplete("all"), false, "the peer has not confirmed");
    assert.equal(await isComplete("all"), false, "nor has it when the call is repeated");
    const isSuspected = () => s.here.events.some(({ event }) => event === "peer_suspected");
    assert(s.cluster.advanceUntil(isSuspected, downMs));
    assert.equal(await isComplete("local"), false, "it is suspected");
    s.cluster.advance(downMs);
    assert.equal(await isComplete("all"), false, "it is down");
    s.login(2, "far");
    s.heal();
    assert(s.cluster.advanceUntil(() => s.here.knows(s.cluster.node(2)), downMs));
    assert.equal(await isComplete("local"), false, "it is not in sync");
    s.untilInSync();
    assert.equal(await isComplete("all"), true);
  });

  test(`destroyAll reports complete after a node has left, ${mode} [slow]`, async (t) => {
    const s = site(t, options());
    const isComplete = await caller(t, s);
    s.leave(s.cluster.node(2));
    assert.equal(await isComplete("all"), true);
    s.cluster.advance(downMs);
    assert.equal(await isComplete("all"), true);
  });

  test(`a session id rotated behind a partition is destroyed, whenever destroyAll ran, ${mode} [slow]`, (t) => {
    const [unnoticed, suspected, forgotten] = [0, 2_000, limits.peerForgetMs + downMs];
    for (const [callMs, healMs] of [
      [unnoticed, 2_000],
      [unnoticed, downMs],
      [suspected, downMs],
      [downMs, 1_000],
      [downMs, isBacked || withoutLongTests ? downMs : forgotten],
    ] as const) {
      for (const far of [[2], [1, 2]]) {
        const s = site(t, options());
        s.part(...far);
        s.cluster.advance(callMs);
        s.logout();
        s.cluster.advance(healMs);
        assert(s.rotate(2, "old", "new"));
        s.cluster.advance(100);
        s.heal();
        assert.deepEqual(s.left(), [], `${far} apart, a call at ${callMs} ms, for ${healMs} ms`);
      }
    }
  });

  test(`a session that keeps rotating its id while a partition heals is destroyed, ${mode} [slow]`, (t) => {
    for (let seed = 1; seed <= 12; seed++) {
      const s = site(t, { ...options(), seed });
      s.part(...(seed % 2 === 0 ? [2] : [1, 2]));
      s.cluster.advance(downMs);
      s.logout();
      const everyMs = [5, 100, 700][seed % 3] as number;
      let [id, ms] = ["old", 0];
      for (; ms < 20_000 && s.rotate(2, id, `id-${ms}`); ms += everyMs) {
        id = `id-${ms}`;
        if (ms >= 1_000) s.heal();
        s.cluster.advance(everyMs);
      }
      assert(ms > 1_000, "the far side has served the session");
      assert.deepEqual(s.left(), [], `seed ${seed}`);
    }
  });

  test(`only logins behind the partition are destroyed, and none after it heals, ${mode} [slow]`, (t) => {
    const s = site(t, options());
    s.part(2);
    s.cluster.advance(downMs);
    s.logout();
    for (const [index, id] of ["here", "near", "far"].entries()) s.login(index, id);
    s.heal();
    s.untilInSync();
    s.login(2, "healed");
    const logins = ["healed", "here", "near"];
    assert.deepEqual(s.left(), logins);
    for (const id of logins) s.arrivesAgain(id);
    s.part(2);
    s.cluster.advance(downMs);
    s.login(2, "in the next partition");
    for (const id of logins) s.arrivesAgain(id);
    s.heal();
    assert.deepEqual(s.left(), [...logins, "in the next partition"].sort());
  });
}

test("the sessions of an owner are loaded after a partition, even if that fails at first [slow]", (t) => {
  const backing = new MemoryBacking();
  const s = site(t, { backing });
  s.part(2);
  s.cluster.advance(downMs);
  s.logout();
  for (let count = 0; count <= limits.backingScanCount; count++) s.login(2, `far-${count}`);
  // So many writes follow that repair cannot bring these any more.
  const far = s.cluster.node(2);
  for (let count = 0; count < limits.repairRingDatagramsMax; count++) {
    far.replica.sessions.set("other", [{ name: "n", value: `${count}` }], forEver, far.now);
    far.wake();
    s.cluster.advance(1);
  }
  const run = backing.run.bind(backing);
  let failures = 2;
  backing.run = (request, wallMs) =>
    request.kind === "scan" && failures-- > 0
      ? { ticket: request.ticket, failed: "all", block: new Uint8Array(0) }
      : run(request, wallMs);
  s.heal();
  assert.deepEqual(s.left(), []);
});

test("logins on reachable nodes survive while a dead member is listed [slow]", (t) => {
  const s = site(t);
  neverInSync(t);
  s.cluster.node(2).kill();
  s.cluster.advance(downMs);
  s.logout();
  const late = s.cluster.add();
  s.start(late);
  s.login(late.index, "on a new node");
  s.leave(late);
  s.cluster.node(1).kill();
  s.start(s.cluster.node(1));
  s.login(1, "on a restarted node");
  s.cluster.advance(2 * limits.peerForgetLeftMs);
  s.start(s.cluster.node(2));
  s.login(2, "on the dead member");
  const logins = ["on a new node", "on a restarted node", "on the dead member"];
  assert.deepEqual(s.left(), logins);
  for (const id of logins) s.arrivesAgain(id);
  assert.deepEqual(s.left(), logins);
});

test("a login survives if its node was dropped from an overfull list of nodes [slow]", (t) => {
  const s = site(t);
  s.cluster.node(2).kill();
  s.cluster.advance(downMs);
  s.logout();
  s.login(1, "near");
  s.leave(s.cluster.node(1));
  s.cluster.advance(2 * limits.peerForgetLeftMs);
  const { peers } = s.here.replica;
  for (let count = 1; count <= limits.partitionsMax; count++) {
    const boot = (2 * (count + 1e6)).toString(16).padStart(24, "0");
    const peer = peers.hear(boot, `gone:${count}`, s.cluster.nowMs);
    assert(peer !== undefined);
    Object.assign(peer, { wasUp: true, state: "left" });
    s.here.replica.partitions.tick(s.cluster.nowMs);
  }
  s.arrivesAgain("near");
  assert.deepEqual(s.left(), ["near"]);
});

test("a node that has just joined considers none of its peers partitioned", (t) => {
  const s = site(t, { nodes: 4 });
  neverInSync(t);
  s.cluster.node(2).kill();
  s.cluster.advance(downMs);
  s.here.kill();
  s.cluster.linked = (from, to) => !["0 3", "3 0"].includes(`${from} ${to}`);
  s.here.start();
  // It hears of the dead member before it meets the last one.
  assert(s.cluster.advanceUntil(() => s.here.replica.discovery.hasLostStrangers, downMs));
  s.heal();
  assert(s.cluster.advanceUntil(() => s.cluster.ready, 60_000));
  s.logout();
  s.login(3, "near");
  assert.deepEqual(s.left(), ["near"]);
});

test("an id rotated by a node that started behind the partition is destroyed [slow]", (t) => {
  for (const staysToTheEnd of [true, false]) {
    const s = site(t);
    const stranger = s.cluster.add();
    s.part(2, stranger.index);
    s.logout();
    s.start(stranger);
    assert(s.rotate(stranger.index, "old", "new"));
    if (!staysToTheEnd) s.leave(stranger);
    s.cluster.advance(downMs);
    s.heal();
    assert.deepEqual(s.left(), []);
  }
});

test("a node that started in a partition destroys rotated ids from members it had not met", (t) => {
  const s = site(t);
  s.part(2);
  s.cluster.advance(downMs);
  s.here.kill();
  s.start(s.here);
  s.logout();
  assert(s.rotate(2, "old", "new"));
  s.heal();
  assert.deepEqual(s.left(), []);
});

test("a login on an unknown node survives if all members were reachable at destroyAll [slow]", (t) => {
  const s = site(t);
  s.logout();
  const stranger = s.cluster.add();
  s.cluster.advance(1_000);
  s.part(2, stranger.index);
  s.start(stranger);
  s.login(stranger.index, "far");
  s.cluster.advance(downMs);
  s.heal();
  assert.deepEqual(s.left(), ["far"]);
});

test("a login on a reachable node survives a full save from the far side during healing [slow]", (t) => {
  const s = site(t);
  s.part(2);
  s.cluster.advance(downMs);
  s.logout();
  s.login(0, "here");
  s.heal();
  const far = s.cluster.node(2);
  while (far.replica.sessions.get("here", far.now) === undefined) s.cluster.advance(0.1);
  far.replica.sessions.set("here", [{ name: "a", value: "v" }], forEver, far.now);
  far.wake();
  assert.deepEqual(s.left(), ["here"]);
});

test("one broken link between otherwise reachable nodes does not lock a user out [slow]", (t) => {
  for (const wasDown of [false, true]) {
    const s = site(t);
    if (wasDown) s.part(2);
    s.cluster.advance(downMs);
    s.cluster.linked = (from, to) => from === 1 || to === 1;
    s.cluster.advance(downMs);
    s.logout();
    const hasLearned = () => !wasDown || s.here.replica.discovery.unmet().length > 0;
    assert(s.cluster.advanceUntil(hasLearned, 6 * limits.membersEveryMs));
    s.cluster.advance(limits.partitionGraceMs + 1_000);
    s.login(2, "far");
    assert.deepEqual(s.left(), ["far"], `${wasDown}`);
  }
});

test("a peer that returns but never gets in sync does not lock a user out [slow]", (t) => {
  const s = site(t);
  s.part(2);
  s.cluster.advance(downMs);
  s.logout();
  neverInSync(t);
  s.heal();
  s.cluster.advance(downMs);
  // Otherwise the heartbeat that shows them in sync would lead to no full tick.
  const steady = () => [...s.here.replica.peers.up()].filter(isSteady).length;
  assert.equal(steady(), 1);
  s.cluster.advance(limits.partitionGraceMs);
  assert.equal(steady(), 2);
  s.login(2, "far");
  assert.deepEqual(s.left(), ["far"]);
});
