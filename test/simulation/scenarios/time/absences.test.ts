/** Nodes that sleep, stop while they are cut off, or stay away for longer than the retention. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { idOf } from "../../../support/generators/session-id.ts";
import { limits, useLimits } from "../../../support/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { type Ask, virtualRedis } from "../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import type { ClusterOptions, VirtualNode } from "../../../support/virtual-cluster.ts";
import { Absences, drawAbsences } from "../../workloads/absences.ts";

const seeds = Array.from({ length: withoutLongTests ? 6 : 24 }, (_, at) => at + 1);
// In seed 2256 seven of eight nodes sleep, and some first hear one of those that has stepped.
for (const seed of [...seeds, 2_256]) {
  const options = { ...drawAbsences(seed), ...(seed === 2_256 && { story: "pause" as const }) };
  test(`a ${options.story} undoes no logout and loses no save, seed ${seed}`, () =>
    new Absences(options).run());
}

const retentionMs = 20_000;
const keyOf = (user: number) => `sess:${idOf(user)}`;
const logIn = (ask: Ask, user: number) => ask("SET", keyOf(user), "ada", "EX", 86_400);
const eventsOf = ({ events }: VirtualNode, name: string) =>
  events.filter(({ event }) => event === name);

/** Users 0 to 3 are logged in. A split cannot be repaired from the stream afterwards. */
async function site(
  t: TestContext,
  nodes: number,
  replica: Partial<ReplicaOptions> = {},
  more: Partial<ClusterOptions> = {},
) {
  useLimits({ repairRingDatagramsMax: 8, peerForgetMs: 100_000 });
  t.after(() => useLimits({}));
  const options = { ...more, nodes, replica: { tombstoneRetentionMs: retentionMs, ...replica } };
  const { cluster, serve } = virtualRedis(t, {}, options);
  const connect = (index: number) => serve(cluster.node(index)).connect();
  const asks = cluster.nodes.map(({ index }) => connect(index)) as [Ask, Ask, Ask, ...Ask[]];
  for (let user = 0; user < 4; user++) await logIn(asks[0], user);
  cluster.advance(limits.cautionMs);
  let users = 100;
  return {
    cluster,
    asks,
    connect,
    cut(...side: number[]): void {
      cluster.linked = (from, to) => side.includes(from) === side.includes(to);
    },
    /** New users log in on each of these nodes, for twice the retention. */
    async serveForLong(...serving: Ask[]): Promise<void> {
      for (let left = 20; left > 0; left--) {
        for (const ask of serving) await logIn(ask, users++);
        cluster.advance(retentionMs / 10);
      }
    },
    /** Returns which of the first users are logged in once the nodes have merged. */
    async merged(): Promise<number[]> {
      cluster.linked = () => true;
      cluster.advance(25_000);
      assert(cluster.ready && cluster.converged);
      const ask = connect(0);
      const left: number[] = [];
      for (let user = 0; user < 4; user++) if (await ask("GET", keyOf(user))) left.push(user);
      return left;
    },
  };
}

for (const nodes of [2, 3]) {
  test(`a peer whose clocks leap ahead makes none of ${nodes} nodes doubt itself`, async (t) => {
    const { cluster, merged } = await site(t, nodes);
    const node = cluster.node(0);
    const { pauses } = node.replica.counters.consistency;
    cluster.node(1).leap(60_000);
    cluster.advance(1_000);
    assert.equal(node.replica.counters.consistency.pauses, pauses);
    assert.deepEqual(eventsOf(node, "time_followed"), []);
    assert.deepEqual(await merged(), [0, 1, 2, 3]);
  });
}

test("none of 16 nodes follows a short leap whose first heartbeat is lost", async (t) => {
  const { cluster, cut } = await site(t, 16);
  const leaper = cluster.node(1);
  cut(1);
  leaper.leap(10_000);
  cut();
  cluster.advance(5_000);
  const stepped = cluster.nodes.filter((node) => eventsOf(node, "time_followed").length > 0);
  assert.deepEqual(
    stepped.map(({ index }) => index),
    [1],
  );
});

test("two nodes that slept adopt the time of one that has replaced the node that ran", async (t) => {
  const { cluster, asks, connect, serveForLong, merged } = await site(t, 3);
  for (const index of [0, 1]) cluster.node(index).pause(3 * retentionMs, "neither");
  cluster.advance(11_000);
  await asks[2]("DEL", keyOf(0));
  const heir = cluster.add();
  heir.start();
  cluster.advance(8_000);
  cluster.node(2).kill();
  await serveForLong(connect(3));
  assert.deepEqual(await merged(), [1, 2, 3]);
  assert.deepEqual(eventsOf(heir, "time_followed"), []);
});

test("a woken node asks the peers that it knows if it first hears a new one", async (t) => {
  const { cluster, asks } = await site(t, 3);
  const sleeper = cluster.node(0);
  sleeper.pause(10_000, "neither");
  await asks[1]("DEL", keyOf(0));
  cluster.node(2).start();
  cluster.linked = (from, to) => from !== 1 || to !== 0;
  const wokeMs = cluster.nowMs + 9_000;
  assert(cluster.advanceUntil(() => sleeper.arrivalMsFrom(cluster.node(2)) > wokeMs, 20_000));
  cluster.linked = () => true;
  assert.equal(await asks[0]("GET", keyOf(0)), null);
});

test("the logins and logouts of both sides of a long split stay", async (t) => {
  const { cluster, asks, cut, serveForLong, merged } = await site(t, 2);
  cut(0);
  cluster.advance(2_000);
  await asks[0]("DEL", keyOf(0));
  await asks[1]("DEL", keyOf(1));
  await serveForLong(asks[0], asks[1]);
  assert.deepEqual(await merged(), [2, 3]);
  assert.equal(await asks[0]("DBSIZE"), ":42");
});

test("spare nodes with a few visitors end no session that has expired only there", async (t) => {
  const { cluster, asks, cut, serveForLong, merged } = await site(t, 3);
  await asks[2]("EXPIRE", keyOf(1), 10);
  cut(2);
  cluster.advance(2_000);
  await asks[2]("DEL", keyOf(0));
  await asks[2]("EXPIRE", keyOf(1), 3_600);
  await serveForLong(asks[0], asks[2]);
  assert.deepEqual(await merged(), [1, 2, 3]);
});

test("a session in use on one side stays, although it has expired on the other", async (t) => {
  const { cluster, asks, cut, serveForLong, merged } = await site(t, 3);
  await asks[0]("EXPIRE", keyOf(0), 15);
  cut(2);
  const renewing: Ask = () => asks[2]("EXPIRE", keyOf(0), 60);
  cluster.advance(2_000);
  await serveForLong(asks[0], renewing);
  assert.equal(await asks[0]("GET", keyOf(0)), null);
  assert.deepEqual(await merged(), [0, 1, 2, 3]);
});

test("caches that have all slept refill a backing store that has lost its content", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, merged } = await site(t, 3, {}, { backing });
  for (const node of cluster.nodes) node.pause(2 * retentionMs, "wall");
  backing.records.clear();
  backing.id += 1;
  cluster.advance(2 * retentionMs);
  assert.deepEqual(await merged(), [0, 1, 2, 3]);
});

test("a larger cluster that never shared these sessions does not end them", async (t) => {
  const { cluster, connect, cut, serveForLong, merged } = await site(t, 2, { discoveryMs: 1_000 });
  const strangers = [cluster.add(), cluster.add(), cluster.add()];
  cut(0, 1);
  for (const node of strangers) node.start();
  cluster.advance(5_000);
  await serveForLong(connect(2));
  assert.deepEqual(await merged(), [0, 1, 2, 3]);
});

test("after stalls in an outage of the backing store, all nodes serve the active users", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, asks } = await site(t, 3, { tombstoneRetentionMs: 86_400_000 }, { backing });
  backing.reaches = () => false;
  for (const ask of asks) await ask("SET", keyOf(0), "before", "EX", 86_400);
  cluster.advance(1_000);
  for (const [index, ms] of [
    [2, 4_000],
    [2, 4_000],
    [1, 12_000],
    [0, 4_000],
  ] as const) {
    cluster.node(index).pause(ms, "both", 1_000);
    await (asks[(index + 1) % 3] as Ask)("SET", keyOf(0), `${index} ${ms}`, "EX", 86_400);
    cluster.advance(ms + 2_000);
    for (const ask of asks) {
      assert.equal(await ask("GET", keyOf(0)), `${index} ${ms}`);
      assert.equal(await ask("GET", keyOf(1)), "ada");
    }
  }
});

/** Returns how long the node takes to stop, or Infinity if that is over a minute. */
function stopMs({ cluster }: Awaited<ReturnType<typeof site>>, index: number): number {
  const [node, beganMs] = [cluster.node(index), cluster.nowMs];
  node.leave();
  return cluster.advanceUntil(() => !node.running, 60_000) ? cluster.nowMs - beganMs : Infinity;
}

test("a cut-off node whose only news is the last logout stops when it has passed that on", async (t) => {
  const own = await site(t, 3, { tombstoneRetentionMs: 86_400_000 });
  own.cut(2);
  for (let user = 0; user < 4; user++) await own.asks[2]("DEL", keyOf(user));
  assert.equal(stopMs(own, 2), Infinity);
  const [waiting] = eventsOf(own.cluster.node(2), "holding_writes");
  assert.deepEqual(waiting && "for" in waiting && [...waiting.for].sort(), ["node-0", "node-1"]);
  assert.deepEqual(await own.merged(), []);
  assert(!own.cluster.node(2).running);
});

test("that wait ends after handoverMs, and the node says what is lost", async (t) => {
  const own = await site(t, 3, { handoverMs: 20_000 });
  own.cut(2);
  await own.asks[2]("DEL", keyOf(0));
  const tookMs = stopMs(own, 2);
  assert(tookMs >= 20_000 && tookMs < 22_000, `${tookMs} ms`);
  assert.equal(eventsOf(own.cluster.node(2), "writes_left_behind").length, 1);
});

for (const [name, isOnDisk, command] of [
  ["has only read and renewed", false, ["EXPIRE", keyOf(0), 90_000]],
  ["has its logout on disk", true, ["DEL", keyOf(0)]],
] as const) {
  test(`a cut-off node that ${name} does not wait for the network`, async (t) => {
    const own = await site(t, 3, { isOnDisk: () => isOnDisk });
    own.cut(2);
    own.cluster.advance(15_000);
    await own.asks[2](...command);
    assert(stopMs(own, 2) < 2_000);
    assert.deepEqual(eventsOf(own.cluster.node(2), "holding_writes"), []);
  });
}

for (const [what, hasLogout, aloneMs, waits] of [
  ["waits with a logout", true, 150_000, true],
  ["does not wait without a change", false, 150_000, false],
  ["does not wait beyond the retention", true, 250_000, false],
] as const) {
  test(`a node that has forgotten its silent peer ${what}`, async (t) => {
    const own = await site(t, 2, { tombstoneRetentionMs: 240_000 });
    own.cut(1);
    own.cluster.advance(aloneMs);
    assert(own.cluster.node(1).replica.peers.isEmpty);
    if (hasLogout) await own.asks[1]("DEL", keyOf(0));
    assert.equal(stopMs(own, 1) === Infinity, waits);
  });
}
