/** Copies that return after the retention: from a partition, from a disk, or with a wrong clock. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { tombstoneWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { classifier } from "../../../../src/local/redis/sessions/eviction-classes.ts";
import { idOf } from "../../../support/generators/session-id.ts";
import { limits, useLimits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { type ClusterOptions, VirtualCluster } from "../../../support/virtual-cluster.ts";
import { SoakHost } from "../../soak/soak-host.ts";

const [retentionMs, hourMs] = [10_000, 3_600_000];
const keyOf = (user: number) => `scs:session:${idOf(user)}`;
const key = keyOf(0);
const ask = async (host: SoakHost, line: string) => (await host.send([line.split(" ")]))[0];
const storeOf = ({ node }: SoakHost) => node.replica.store;

function site(
  t: TestContext,
  own: Partial<ReplicaOptions> = {},
  more: Partial<ClusterOptions> = {},
) {
  useLimits({ repairRingDatagramsMax: 1 });
  const classify = classifier({ logoutRules: [], evictLast: [] });
  const replica = { tombstoneRetentionMs: retentionMs, classify, isOnDisk: () => true, ...own };
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, replica, ...more });
  const hosts = cluster.nodes.map((node) => new SoakHost(cluster, node, true));
  const stopAll = async () => {
    for (const host of hosts) if (host.node.running) await host.stop("kill");
  };
  t.after(() => stopAll().then(() => useLimits({})));
  /** Starts these hosts 3 s apart, and waits until all have merged. */
  const start = (...order: SoakHost[]) => {
    for (const host of order) {
      host.start();
      host.garbage?.stop();
      cluster.advance(3_000);
    }
    const isSettled = () => cluster.ready && (more.backing !== undefined || cluster.converged);
    assert(cluster.advanceUntil(isSettled, 90_000));
    cluster.advance(limits.cautionMs);
  };
  start(...hosts);
  return { cluster, hosts: hosts as [SoakHost, SoakHost, SoakHost], start, stopAll };
}

const set = `SET ${key} ada EX 3600`;
for (const [what, before, after, read] of [
  ["a logout", [set], [`DEL ${key}`], `EXISTS ${key}`],
  ["the logout of a session without a TTL", [`SET ${key} ada`], [`DEL ${key}`], `EXISTS ${key}`],
  ["a logout after a shortened TTL", [set], [`EXPIRE ${key} 5`, `DEL ${key}`], `EXISTS ${key}`],
  ["a deletion", ["SET k v EX 90000"], ["DEL k"], "EXISTS k"],
  ["the deletion of a short-lived key", ["SET k v EX 300"], ["GETDEL k"], "EXISTS k"],
  ["a deletion and a short new life", ["SET k v"], ["DEL k", "SET k w EX 1"], "EXISTS k"],
  ["a new id", [set], [`RENAME ${key} ${keyOf(1)}`], `EXISTS ${key}`],
  ["a shortened TTL", [set], [`EXPIRE ${key} 1`], `EXISTS ${key}`],
  ["a first TTL", ["SET k v"], ["EXPIRE k 1"], "EXISTS k"],
  ["a removed field", ["HSET k a 1 b 2"], ["HDEL k a", "EXPIRE k 1"], "HEXISTS k a"],
  ["a removed member", ["SADD k a b"], ["SREM k a", "DEL k", "SADD k c"], "SISMEMBER k a"],
] as const) {
  for (const isBacked of [false, true]) {
    test(`an old disk does not undo ${what}${isBacked ? " in a backing store" : ""}`, async (t) => {
      const { cluster, hosts, start } = site(
        t,
        {},
        isBacked ? { backing: new MemoryBacking() } : {},
      );
      const [away, ...others] = hosts;
      for (const line of [...before, "SET stays 1 EX 3600"]) await ask(away, line);
      cluster.advance(limits.cautionMs);
      await away.stop("leave");
      for (const line of after) await ask(others[0], line);
      cluster.advance(4 * retentionMs);
      for (const host of others) await host.stop("kill");
      start(away, ...others);
      for (const host of hosts) {
        assert.deepEqual([await ask(host, read), await ask(host, "GET stays")], [":0", "1"]);
        assert.equal(host.setAside, 0);
      }
    });
  }
}

for (const [what, lifetime, keptMs] of [
  ["a short idle timeout", { idleMs: 2_000, absoluteMs: 0 }, retentionMs],
  ["a short absolute lifetime", { idleMs: hourMs, absoluteMs: 2_000 }, retentionMs],
  ["a long idle timeout", { idleMs: 60_000, absoluteMs: 0 }, 60_000 + limits.touchMarginMsMax],
  ["a long absolute lifetime", { idleMs: 0, absoluteMs: 60_000 }, 60_000],
  ["no expiry", { idleMs: 0, absoluteMs: 0 }, limits.endlessKeptMs],
] as const) {
  test(`the logout of a session with ${what} is kept for ${keptMs} ms`, (t) => {
    const { replica, now } = site(t).hosts[0].node;
    replica.sessions.create("s", [], lifetime, now);
    replica.sessions.destroy("s", now);
    const isKeptAfter = (ms: number) => {
      replica.store.sweep(now.wallMs + ms);
      return replica.store.has("s");
    };
    assert.deepEqual([isKeptAfter(keptMs - 1), isKeptAfter(keptMs + 3_000)], [true, false]);
  });
}

test("an ended id is refused for the retention, and no longer", async (t) => {
  const { cluster, hosts } = site(t);
  const { node } = hosts[0];
  const save = () =>
    node.replica.sessions.set("s", [], { idleMs: hourMs, absoluteMs: 0 }, node.now);
  const saved = async () => [
    save().applied,
    await ask(hosts[1], set),
    await ask(hosts[2], `GET ${key}`),
  ];
  await saved();
  node.replica.sessions.destroy("s", node.now);
  await ask(hosts[0], `DEL ${key}`);
  assert.deepEqual(await saved(), [false, "+OK", null]);
  cluster.advance(2 * retentionMs);
  assert.deepEqual(await saved(), [true, "+OK", "ada"]);
});

async function logInAndOut(host: SoakHost, from: number, to: number): Promise<void> {
  for (let user = from; user < to; user++) {
    await ask(host, `SET ${keyOf(user)} ada EX 3600`);
    await ask(host, `DEL ${keyOf(user)}`);
  }
}

for (const [when, offMs, isCold] of [
  ["within the retention", 0, false],
  ["after the retention", 3 * retentionMs, false],
  ["before the newer disks", 3 * retentionMs, true],
] as const) {
  test(`a disk that lacks a dropped logout is set aside if it returns ${when}`, async (t) => {
    const { cluster, hosts, start, stopAll } = site(t, { tombstonesMax: 5 });
    const [away, ...others] = hosts;
    for (const line of [set, "SET stays 1"]) await ask(away, line);
    await away.stop("leave");
    await ask(others[0], `DEL ${key}`);
    cluster.advance(2_000);
    await logInAndOut(others[0], 1, 10);
    if (isCold) await stopAll();
    cluster.advance(offMs);
    start(...(isCold ? hosts : [away]));
    assert.deepEqual(
      hosts.map(({ setAside }) => setAside),
      [1, 0, 0],
    );
    assert.deepEqual([await ask(away, `GET ${key}`), await ask(away, "GET stays")], [null, "1"]);
  });
}

test("a disk does not bring back a session without a TTL after its logout is forgotten", async (t) => {
  const { cluster, hosts, start, stopAll } = site(t);
  for (const line of [`SET ${key} ada`, "SET stays 1"]) await ask(hosts[0], line);
  await hosts[0].stop("leave");
  await ask(hosts[1], `DEL ${key}`);
  await stopAll();
  cluster.advance(limits.endlessKeptMs + hourMs);
  start(...hosts);
  assert.deepEqual(
    [await ask(hosts[0], `GET ${key}`), await ask(hosts[0], "GET stays")],
    [null, "1"],
  );
});

test("an empty node that starts first and has a visitor costs no disk", async (t) => {
  const { cluster, hosts, start, stopAll } = site(t);
  await ask(hosts[0], set);
  await stopAll();
  cluster.advance(10 * retentionMs);
  const empty = new SoakHost(cluster, cluster.add(), true);
  hosts.push(empty);
  start(empty);
  await logInAndOut(empty, 1, 2);
  start(...hosts.slice(0, 3));
  assert.equal(await ask(empty, `GET ${key}`), "ada");
});

test("a node without room for old logouts keeps the recent ones, and its peers keep all", async (t) => {
  const { cluster, hosts, start } = site(t, {}, { each: [{ tombstonesMax: 5 }] });
  const [small, large, cutOff] = hosts;
  await ask(large, set);
  cluster.linked = (from, to) => from !== 2 && to !== 2;
  await logInAndOut(large, 0, 5);
  cluster.advance(3 * retentionMs);
  await logInAndOut(large, 5, 10);
  for (let user = 5; user < 10; user++) assert(storeOf(small).has(keyOf(user)));
  assert.equal(tombstoneWarnings(small.node.replica, small.node.now.wallMs)[0]?.isRemark, true);
  cluster.advance(3 * retentionMs);
  cluster.linked = () => true;
  start();
  for (const host of [small, large, cutOff]) assert.equal(await ask(host, `GET ${key}`), null);
  assert.equal(storeOf(large).tombstoneCount, 10);
  const rounds = () => hosts.map(({ node }) => node.replica.counters.reconcile.rounds);
  const before = rounds();
  cluster.advance(120_000);
  assert.deepEqual(rounds(), before);
});

for (const [nodes, started] of [
  [2, 2],
  [3, 2],
  [3, 3],
] as const) {
  for (let wrong = 0; wrong < started; wrong++) {
    test(`a clock that is ahead ends no session: number ${wrong} of ${started} of ${nodes}`, async (t) => {
      const { cluster, hosts, start, stopAll } = site(
        t,
        { tombstoneRetentionMs: 24 * hourMs },
        { nodes },
      );
      await ask(hosts[0], set);
      // Only the disk of the host with the wrong clock gets the second session.
      cluster.linked = () => false;
      await ask(hosts[wrong] as SoakHost, `SET ${keyOf(1)} bob EX 3600`);
      await stopAll();
      cluster.advance(60_000);
      cluster.linked = () => true;
      cluster.node(wrong).machineAheadMs = 2 * hourMs;
      start(...hosts.slice(0, started));
      assert.deepEqual(await ask(hosts[0], `EXISTS ${key} ${keyOf(1)}`), ":2");
    });
  }
}

test("an old disk under a clock that is behind revives nothing", async (t) => {
  const { cluster, hosts, start, stopAll } = site(t, {}, { nodes: 2 });
  const [old, last] = hosts;
  await ask(old, set);
  for (let user = 1; user < 20; user++) await ask(old, `SET ${keyOf(user)} ada EX 100`);
  await old.stop("leave");
  cluster.advance(200_000);
  await ask(last, `DEL ${key}`);
  await ask(last, "SET stays 1 EX 3600");
  await stopAll();
  old.node.machineAheadMs = -190_000;
  start(old, last);
  assert.deepEqual(await ask(old, "KEYS *"), { type: "*", items: ["stays"] });
});

test("the logout of an evicted session holds against the disk that has it", async (t) => {
  const { cluster, hosts, start } = site(t, {}, { nodes: 2, each: [{}, { countMax: 2 }] });
  const [large, small] = hosts;
  for (let user = 0; user < 5; user++) await ask(large, `SET ${keyOf(user)} ada EX 3600`);
  await large.stop("leave");
  cluster.advance(limits.cautionMs);
  assert(storeOf(small).hasStub(key));
  await ask(small, `DEL ${key}`);
  cluster.advance(3 * retentionMs);
  await small.stop("kill");
  start(small, large);
  assert.equal(await ask(large, "DBSIZE"), ":4");
  assert.equal(await ask(large, `GET ${key}`), null);
});

test("a restart beside a full peer keeps the sessions that only its disk has", async (t) => {
  const each = [{}, { countMax: 2, tombstonesMax: 1 }];
  const { cluster, hosts, start } = site(t, { tombstoneRetentionMs: hourMs }, { nodes: 2, each });
  for (let user = 0; user < 5; user++) await ask(hosts[0], `SET ${keyOf(user)} ada EX 3600`);
  await hosts[0].stop("kill");
  cluster.advance(limits.cautionMs);
  await logInAndOut(hosts[1], 10, 13);
  start(hosts[0]);
  assert.equal(await ask(hosts[0], `GET ${key}`), "ada");
});

test("a lock without a TTL is forgotten with the retention, unless a node left while it was held", async (t) => {
  const { cluster, hosts, start } = site(t);
  for (const line of ["SETNX lock:a 1", "DEL lock:a"]) await ask(hosts[1], line);
  cluster.advance(2 * retentionMs);
  assert.deepEqual(
    hosts.map((host) => storeOf(host).tombstoneCount),
    [0, 0, 0],
  );
  await ask(hosts[1], "SETNX lock:b 1");
  await hosts[2].stop("leave");
  cluster.advance(1_000);
  await ask(hosts[1], "DEL lock:b");
  cluster.advance(4 * retentionMs);
  start(hosts[2]);
  assert.equal(await ask(hosts[2], "GET lock:b"), null);
});

test("after the retention, expired sessions neither displace new ones nor block their ids", async (t) => {
  const { cluster, hosts } = site(t, { bytesMax: 100_000 }, { nodes: 1 });
  const logIn = (user: number) => ask(hosts[0], `SET ${keyOf(user)} ${"v".repeat(1_000)} EX 3600`);
  for (let user = 0; user < 40; user++) {
    await logIn(user);
    await ask(hosts[0], `EXPIRE ${keyOf(user)} 1`);
  }
  cluster.advance(2 * retentionMs);
  for (let user = 69; user >= 0; user--) await logIn(user === 0 ? 0 : 100 + user);
  assert.equal(await ask(hosts[0], "DBSIZE"), ":70");
});

/** Starts a host just after a periodic sweep was due, so that none falls into its join. */
function startBetweenSweeps(cluster: VirtualCluster, host: SoakHost, { node }: SoakHost): void {
  cluster.advance(limits.expirySlotMs - (node.now.wallMs % limits.expirySlotMs));
  host.start();
}

test("records that expired before a stop do not make digests differ after it", async (t) => {
  const { cluster, hosts } = site(t);
  const [restarted, peer] = hosts;
  const save = (_: unknown, at: number) => ["SETEX", keyOf(at), at % 2 ? "2" : "3600", "ada"];
  await peer.send(Array.from({ length: 4 * limits.sweptPerTurnMax }, save));
  restarted.flushDisk();
  cluster.advance(10 * retentionMs);
  await ask(peer, "SET last 1 EX 3600");
  await restarted.stop("leave");
  startBetweenSweeps(cluster, restarted, peer);
  assert(cluster.advanceUntil(() => cluster.ready, 10_000));
  const { digestsReceived } = restarted.node.replica.counters.reconcile;
  assert(digestsReceived <= 1, `${digestsReceived} digests, though the root's should do`);
});

test("a session that peers renewed during a stop does not expire at the start", async (t) => {
  const { cluster, hosts } = site(t);
  const [restarted, peer] = hosts;
  await ask(peer, `SET ${key} ada EX 5`);
  await restarted.stop("kill");
  await ask(peer, `EXPIRE ${key} 3600`);
  cluster.advance(retentionMs);
  startBetweenSweeps(cluster, restarted, peer);
  assert(cluster.advanceUntil(() => cluster.ready, 10_000));
  assert.equal(restarted.node.replica.counters.store.expired, 0);
});
