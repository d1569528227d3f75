import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { DiskLog } from "../../../src/disk/disk-log.ts";
import { limits } from "../../support/limits.ts";
import { type Ask, virtualRedis } from "../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../support/replica/memory-backing.ts";
import type { ClusterOptions } from "../../support/virtual-cluster.ts";

const spring = "spring:session:sessions:1";

/** Two nodes with a string and a session of Spring, which were saved ten seconds ago. */
async function withSessions(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const site = virtualRedis(t, {}, options);
  const { cluster, one, sides } = site;
  await one("SET", "key", "value", "EX", 1800);
  const fields = ["creationTime", 1, "maxInactiveInterval", 1800, "lastAccessedTime", 1000];
  await one("HSET", spring, ...fields);
  await one("EXPIRE", spring, 1800);
  cluster.advance(10_000);
  const { counters } = sides[0].node.replica;
  /** Passes the first node's next heartbeat, so that the one after it is far off. */
  const passBeat = () => {
    const { heartbeatsSent } = counters.membership;
    assert(cluster.advanceUntil(() => counters.membership.heartbeatsSent > heartbeatsSent, 1_000));
    cluster.advance(1);
  };
  /** How many datagrams pass between the nodes for these commands, heartbeats aside. */
  const costOf = async (run: () => Promise<unknown>) => {
    const sent = () =>
      sides.reduce((sum, { node }) => sum - node.replica.counters.membership.heartbeatsSent, 0) +
      cluster.datagrams;
    const before = sent();
    await run();
    cluster.advance(1);
    return sent() - before;
  };
  passBeat();
  return { ...site, passBeat, costOf, counters };
}

const endOf = (ask: Ask, key = "key") => ask("PEXPIRETIME", key);

for (const command of [
  ["EXPIRE", "key", 1800],
  ["GETEX", "key", "EX", 3000],
  ["SET", "key", "value", "EX", 1800],
  ["SETEX", "key", 1800, "value"],
]) {
  test(`${command.join(" ")} sends nothing, and reaches the peer within a second [slow]`, async (t) => {
    const { cluster, one, two, costOf } = await withSessions(t);
    const before = await endOf(two);
    assert.equal(await costOf(() => one(...command)), 0);
    const renewed = await endOf(one);
    assert.notEqual(renewed, before);
    assert.equal(await endOf(two), before);
    cluster.advance(990);
    assert.deepEqual([await endOf(one), await endOf(two)], [renewed, renewed]);
    assert(cluster.converged);
  });
}

test("many sessions that are each renewed again and again are sent once, in slices [slow]", async (t) => {
  const { cluster, sides, one, two, counters, passBeat } = await withSessions(t);
  const { replica } = sides[0].node;
  const keys = Array.from({ length: 3 * limits.renewalSliceMax }, (_, at) => `key:${at}`);
  await one("MSET", ...keys.flatMap((key) => [key, "value"]));
  await one(
    "EVAL",
    "for _, key in ipairs(KEYS) do redis.call('expire', key, 1800) end",
    keys.length,
    ...keys,
  );
  cluster.advance(10_000);
  passBeat();
  const before = counters.stream.renewalsSent;
  const sendSlice = replica.renewals.sendSlice.bind(replica.renewals);
  const slices: number[] = [];
  t.mock.method(replica.renewals, "sendSlice", (wallMs: number) => {
    const sent = counters.stream.renewalsSent;
    sendSlice(wallMs);
    slices.push(counters.stream.renewalsSent - sent);
  });
  for (const seconds of [1_801, 1_802, 1_803])
    await Promise.all(keys.map((key) => one("EXPIRE", key, seconds)));
  const last = keys.at(-1);
  const renewed = await endOf(one, last);
  assert(cluster.advanceUntil(() => replica.renewals.size === 0, 1_100));
  // The slices bring no heartbeat forward, which would end the next batch early.
  await Promise.all(keys.slice(0, 100).map((key) => one("EXPIRE", key, 1_804)));
  cluster.advance(100);
  assert.equal(replica.renewals.size, 100);
  assert.equal(counters.stream.renewalsSent - before, keys.length);
  assert.equal(Math.max(...slices), limits.renewalSliceMax);
  assert.equal(await endOf(two, last), renewed);
});

test("an indexed Spring Session request that changes nothing sends nothing", async (t) => {
  const { cluster, one, two, costOf, passBeat } = await withSessions(t);
  await one("SADD", "expirations", "1");
  await one("APPEND", "expires", "");
  await one("EXPIRE", "expires", 1800);
  cluster.advance(2_000);
  passBeat();
  const cost = await costOf(async () => {
    await one("HMSET", spring, "lastAccessedTime", 12_000);
    assert.equal(await one("SADD", "expirations", "1"), ":0");
    assert.equal(await one("APPEND", "expires", ""), ":0");
    for (const key of ["expires", spring]) await one("PEXPIRE", key, 1_800_000);
  });
  assert.equal(cost, 0);
  const shown = await one("HGETALL", spring);
  assert.match(JSON.stringify(shown), /12000/);
  cluster.advance(990);
  assert.deepEqual(await two("HGETALL", spring), shown);
});

test("Spring's last access time is parsed from Java serialization", async (t) => {
  const { cluster, one, costOf, passBeat } = await withSessions(t);
  const ofHex = (hex: string) => Buffer.from(hex, "hex").toString("latin1");
  const number = "000576616c7565787200106a6176612e6c616e672e4e756d62657286ac951d0b94e08b0200007870";
  const long = (ms: number) =>
    ofHex(`aced00057372000e6a6176612e6c616e672e4c6f6e673b8be490cc8f23df0200014a${number}`) +
    ofHex(ms.toString(16).padStart(16, "0"));
  const integer = "aced0005737200116a6176612e6c616e672e496e746567657212e2a0a4f781873802000149";
  const interval = ofHex(`${integer}${number}00000708`);
  await one("HSET", spring, "maxInactiveInterval", interval, "lastAccessedTime", long(1.7e12));
  cluster.advance(2_000);
  passBeat();
  assert.equal(await costOf(() => one("HSET", spring, "lastAccessedTime", long(1.7e12 + 5))), 0);
  assert((await costOf(() => one("HSET", spring, "lastAccessedTime", long(1.7e12 + 1e6)))) > 0);
});

for (const [name, ...commands] of [
  ["a shorter TTL", ["EXPIRE", "key", 1700]],
  ["a TTL of more than twice what is left", ["EXPIRE", "key", 3600]],
  ["a key with less than a minute left", ["EXPIRE", "key", 59], ["EXPIRE", "key", 60]],
  ["a TTL that is shorter than a deferred one", ["EXPIRE", "key", 3000], ["EXPIRE", "key", 2000]],
  ["a conditional command", ["EXPIRE", "key", 1800, "GT"]],
  ["a renewal before WAIT", ["EXPIRE", "key", 1800], ["WAIT", 1, 0]],
] as [string, ...(string | number)[][]][]) {
  test(`${name} is sent at once [slow]`, async (t) => {
    const { cluster, one, two } = await withSessions(t);
    for (const command of commands) await one(...command);
    cluster.advance(1);
    assert.equal(await endOf(two), await endOf(one));
  });
}

test("with the setting off, a renewal is sent at once", async (t) => {
  const { one, costOf } = await withSessions(t, { replica: { deferRenewals: false } });
  assert((await costOf(() => one("EXPIRE", "key", 1800))) > 0);
});

for (const savedAgoMs of [50, 5_000]) {
  for (const later of [
    ["EXPIRE", "key", 100],
    ["SET", "key", "other", "EX", 900],
    ["PERSIST", "key"],
    ["DEL", "key"],
  ]) {
    test(`${later[0]} on a clock that is behind beats a renewal ${savedAgoMs} ms after a save [slow]`, async (t) => {
      const { cluster, sides, one, two, passBeat, counters } = await withSessions(t);
      sides[1].node.replica.time.move(-200);
      if (savedAgoMs < 500) passBeat();
      await one("SET", "key", "saved", "EX", 1800);
      cluster.advance(savedAgoMs);
      if (savedAgoMs >= 500) passBeat();
      cluster.advance(20);
      const { renewalsDeferred } = counters.stream;
      await one("EXPIRE", "key", 1800);
      assert.equal(counters.stream.renewalsDeferred, renewalsDeferred + 1);
      await two(...later);
      const expected = await endOf(two);
      cluster.advance(2_000);
      assert.deepEqual([await endOf(one), await endOf(two)], [expected, expected]);
    });
  }

  test(`the later of two renewals wins, ${savedAgoMs} ms after a save [slow]`, async (t) => {
    for (const order of [0, 1]) {
      const { cluster, one, two } = await withSessions(t);
      await one("SET", "key", "saved", "EX", 1800);
      cluster.advance(savedAgoMs);
      const [first, second] = order === 0 ? [one, two] : [two, one];
      await first("EXPIRE", "key", 3000);
      cluster.advance(3);
      await second("EXPIRE", "key", 2000);
      const expected = await endOf(second);
      cluster.advance(2_000);
      assert.deepEqual([await endOf(one), await endOf(two)], [expected, expected]);
    }
  });
}

for (const side of ["one", "two"] as const) {
  test(`an access time that node ${side} sets back wins against a deferred one`, async (t) => {
    const site = await withSessions(t);
    const { cluster, one, two } = site;
    await one("HSET", spring, "lastAccessedTime", 11_000);
    cluster.advance(2);
    await site[side]("HSET", spring, "lastAccessedTime", 1000);
    assert.equal(await site[side]("HGET", spring, "lastAccessedTime"), "1000");
    cluster.advance(2_000);
    for (const ask of [one, two])
      assert.equal(await ask("HGET", spring, "lastAccessedTime"), "1000");
  });
}

const tomcat = "redisson:tomcat_session:1";
const [thisTime, lastTime] = ["session:thisAccessedTime", "session:lastAccessedTime"];

test("a page view in Tomcat sends nothing, and its times reach the peer within a second", async (t) => {
  const { cluster, one, two, costOf, passBeat } = await withSessions(t);
  await one("HMSET", tomcat, thisTime, 1, lastTime, 1);
  await one("PEXPIRE", tomcat, 1_860_000);
  cluster.advance(10_000);
  passBeat();
  const view = async () => {
    await one("HMSET", tomcat, thisTime, 2, lastTime, 2);
    await one("EVAL", "return redis.call('pexpire', KEYS[1], 1860000)", 1, tomcat);
    await one("HSET", tomcat, thisTime, 3);
  };
  const timesOn = async (ask: Ask) => [
    await ask("HGET", tomcat, thisTime),
    await ask("HGET", tomcat, lastTime),
  ];
  assert.equal(await costOf(view), 0);
  assert.deepEqual(await timesOn(one), ["3", "2"]);
  cluster.advance(990);
  assert.deepEqual(await timesOn(two), ["3", "2"]);
  assert.equal(await endOf(two, tomcat), await endOf(one, tomcat));
});

test("Tomcat's access time is saved at once if a peer might soon take the session for expired", async (t) => {
  const { cluster, one, two } = await withSessions(t);
  await one("HMSET", tomcat, thisTime, 1, lastTime, 1);
  await one("PEXPIRE", tomcat, 125_000);
  cluster.advance(10_000);
  await one("HSET", tomcat, thisTime, 2);
  assert.equal(await two("HGET", tomcat, thisTime), "2");
});

test("a deferred access time is not written into a recreated hash", async (t) => {
  const { cluster, one, two } = await withSessions(t);
  await one("HSET", spring, "lastAccessedTime", 11_000);
  await two("FLUSHDB");
  await two("HSET", spring, "creationTime", 2);
  cluster.advance(2_000);
  assert.deepEqual(await one("HKEYS", spring), { type: "*", items: ["creationTime"] });
});

test("a save is not deferred if a third node lacks the value", async (t) => {
  const { cluster, one, two, serve } = await withSessions(t, { nodes: 3 });
  const three = serve(cluster.node(2)).connect();
  cluster.linked = (from, to) => from !== 0 || to !== 2;
  const underWay = one("SET", "key", "new", "EX", 1800);
  cluster.advance(2);
  assert.equal(await two("GET", "key"), "new");
  await two("SET", "key", "new", "EX", 1800);
  assert.equal(await three("GET", "key"), "new");
  await underWay;
});

test("a peer's value counts as fully replicated after a second [slow]", async (t) => {
  const { cluster, one, two, costOf, passBeat } = await withSessions(t);
  await two("SET", "key", "new", "EX", 1800);
  cluster.advance(600);
  passBeat();
  assert.equal(await costOf(() => one("SET", "key", "new", "EX", 1800)), 0);
});

test("a graceful stop sends deferred renewals", async (t) => {
  const { cluster, sides, one, two } = await withSessions(t);
  await one("EXPIRE", "key", 1800);
  const renewed = await endOf(one);
  sides[0].node.leave();
  cluster.advance(5);
  assert.equal(await endOf(two), renewed);
});

test("the touch and the unchanged save of a native session are deferred, too", async (t) => {
  const { cluster, sides, costOf, passBeat } = await withSessions(t);
  const [{ service }, peer] = sides;
  const [values, lifetime] = [[{ name: "cart", value: "1" }], { idleMs: 600_000, absoluteMs: 0 }];
  service.create("native", values, lifetime);
  for (const use of [
    () => service.touch("native", undefined),
    () => service.set("native", values, lifetime),
  ]) {
    cluster.advance(31_000);
    passBeat();
    assert.equal(await costOf(async () => assert(use().applied)), 0);
    const endMs = service.get("native")?.expiresAtMs ?? 0;
    cluster.advance(990);
    // A node notes its own uses with less precision.
    assert(Math.abs((peer.service.get("native")?.expiresAtMs ?? 0) - endMs) < 100);
  }
});

test("a backing store gets the renewals of a heartbeat as one write", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, one, counters } = await withSessions(t, { backing });
  const { writes } = counters.backing;
  for (let step = 0; step < 8; step++) {
    await one("EXPIRE", "key", 1800);
    cluster.advance(50);
  }
  const renewed = await endOf(one);
  cluster.advance(1_000 + limits.backingRoundMs);
  assert.equal(counters.backing.writes, writes + 1);
  assert.equal(`:${backing.records.get("key")?.expiry.idleDeadlineMs}`, renewed);
});

test("steady renewals on all nodes cost no datagram beside the heartbeats, and start no round", async (t) => {
  const { cluster, sides, one, two, costOf, counters } = await withSessions(t);
  const cost = await costOf(async () => {
    for (let step = 0; step < 200; step++) {
      await one("EXPIRE", "key", 1800);
      await two("EXPIRE", spring, 1800);
      cluster.advance(50);
    }
  });
  assert.equal(cost, 0);
  assert(counters.stream.renewalsSent >= 10);
  for (const { node } of sides) assert.equal(node.replica.counters.reconcile.rounds, 0);
});

test("batches of any size fit a narrow path, with or without their heartbeat [slow]", async (t) => {
  const { cluster, one, two } = await withSessions(t);
  const keys = Array.from({ length: 40 }, (_, index) => `key-${index}`);
  for (const key of keys) await one("SET", key, "value", "EX", 1800);
  cluster.passes = () => limits.datagramBytesMin;
  await one("SET", "large", "v".repeat(2_000), "EX", 1800);
  cluster.advance(20_000);
  const { naks } = cluster.node(1).replica.counters;
  const { sent } = naks;
  for (let count = 1; count <= keys.length; count++) {
    for (const key of keys.slice(0, count)) await one("EXPIRE", key, 1800);
    cluster.advance(990);
    assert.equal(await endOf(two, keys[count - 1]), await endOf(one, keys[count - 1]));
  }
  assert.equal(naks.sent, sent);
});

test("many renewals, or any after an eviction, go with the very next heartbeat", async (t) => {
  for (const [count, countMax] of [
    [limits.renewalsInStepMax + 1, 100],
    [1, 2],
  ] as const) {
    const { cluster, sides, one, passBeat } = await withSessions(t, { replica: { countMax } });
    const { renewals } = sides[0].node.replica;
    for (let key = 0; key < count; key++) await one("SET", key, "value", "EX", 1800);
    cluster.advance(5_000);
    for (let beat = 0; beat < 3; beat++) {
      for (let key = 0; key < count; key++) await one("EXPIRE", key, 1800);
      assert.equal(renewals.size, count);
      passBeat();
      assert.equal(renewals.size, 0);
    }
  }
});

test("a renewal that waits for the second heartbeat is still written within a second", async (t) => {
  const { cluster, sides, one } = await withSessions(t);
  const { node } = sides[0];
  const { store, renewals } = node.replica;
  const log = new DiskLog({
    store,
    flushMs: 1_000,
    wake: () => {},
    wakeCore: () => {},
    newSealer: () => assert.fail(),
  });
  log.open([]);
  await one("EXPIRE", "key", 1800);
  assert(cluster.advanceUntil(() => renewals.size === 0, 1_000));
  assert(log.pendingMs(node.now.monotonicMs) >= limits.heartbeatStepMs);
});
