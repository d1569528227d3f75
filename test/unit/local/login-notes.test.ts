/** Stores keep notes of logins, and imports of keys. These are records, but nothing shows or counts them as sessions. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { importNotePrefix } from "../../../src/base/import-marks.ts";
import { notePrefix } from "../../../src/base/stored-names.ts";
import { connect } from "../../../src/client/connect.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { observedBySeveral } from "../../../src/local/shared-observer.ts";
import { socketPathFor } from "../../support/client/local-server.ts";
import { served } from "../../support/client/served-client.ts";
import { limits } from "../../support/limits.ts";
import { sortedItems, virtualRedis } from "../../support/redis/virtual-redis.ts";
import { LoneReplica } from "../../support/replica/lone-replica.ts";
import { MemoryBacking } from "../../support/replica/memory-backing.ts";
import type { ClusterOptions } from "../../support/virtual-cluster.ts";

const note = `${notePrefix}digest`;
const values = [{ name: "a", value: "\x01" }];
const forAMinute = { idleMs: 0, absoluteMs: 60_000 };

function withNote(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const site = virtualRedis(t, {}, options);
  const node = site.cluster.node(0);
  for (const id of [note, "session"])
    node.replica.sessions.create(id, values, forAMinute, node.now);
  node.wake();
  site.cluster.advance(1_000);
  return site;
}

async function clientOf(t: TestContext, { cluster, sides }: ReturnType<typeof withNote>) {
  const path = socketPathFor(t);
  const server = await startServer({ service: observedBySeveral(sides[1].service)(), path });
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  const clock = setInterval(() => cluster.advance(1), 1);
  t.after(() => client.close().then(() => server.close()));
  t.after(() => clearInterval(clock));
  return client;
}

for (const isBacked of [false, true]) {
  const mode = isBacked ? "with a backing store" : "in memory";

  test(`clients of either protocol neither list nor count a note, ${mode}`, async (t) => {
    const site = withNote(t, isBacked ? { backing: new MemoryBacking() } : {});
    const { two } = site;
    assert.deepEqual(sortedItems(await two("KEYS", "*")), []);
    const ofNodeApps = sortedItems(await two("SCAN", 0, "TYPE", "sessioncast.session"));
    assert.deepEqual(ofNodeApps.filter((each) => each !== "0").map(sortedItems), [["session"]]);
    assert.equal(await two("DBSIZE"), ":0");
    assert.equal(await two("EXISTS", note), ":0");

    const client = await clientOf(t, site);
    const { sessions } = await client.list({ limit: 1 });
    assert.deepEqual([sessions[0]?.id, await client.count()], ["session", 1]);
    assert(await client.get(note));
  });

  test(`the records of an import are keys, but no sessions, ${mode}`, async (t) => {
    const site = withNote(t, isBacked ? { backing: new MemoryBacking() } : {});
    const { two, cluster } = site;
    // A long key has a hashed id, and with shared databases the records are in database 0.
    const keys = ["a", "b".repeat(300)].map((key) => importNotePrefix + key);
    for (const database of [0, 15]) {
      await two("SELECT", database);
      for (const key of keys) await two("SET", key, "digest", "PX", 60_000);
      assert.deepEqual([sortedItems(await two("KEYS", "*")), await two("DBSIZE")], [keys, ":2"]);
    }
    const client = await clientOf(t, site);
    const ids = (await client.list()).sessions.map(({ id }) => id);
    assert.deepEqual([ids, await client.count()], [["session"], 1]);
    await two("DEL", ...keys);
    assert.equal(cluster.node(1).replica.store.live.size, 1);
  });
}

test("a Redis key named like a note is an ordinary key", async (t) => {
  const { one, cluster } = withNote(t);
  await one("SET", note, "mine");
  assert.deepEqual(sortedItems(await one("KEYS", "*")), [note]);
  const { replica, now } = cluster.node(0);
  assert.equal(replica.sessions.get(note, now)?.attributes[0]?.name, "a");
});

test("a note is not counted or reported when it starts, expires or is evicted", () => {
  const lone = new LoneReplica({ countMax: 3 });
  const { sessions, store, counters } = lone.replica;
  lone.settle();
  const told = new Set<string>();
  store.observe((_id, change) => told.add(change));
  for (let count = 0; count < 5; count++) {
    sessions.create(note + count, values, forAMinute, lone.now);
    lone.tick();
  }
  sessions.destroy(`${note}4`, lone.now);
  assert.deepEqual(
    [store.live.size, counters.store.evicted, store.eviction.hasEvicted],
    [0, 0, true],
  );
  lone.pass(forAMinute.absoluteMs + 2 * limits.expirySlotMs);
  assert.deepEqual([store.has(`${note}3`), counters.store.expired], [false, 0]);
  assert.deepEqual([...told], ["touched"]);
});

test("a near cache hears of a change to a note, and a watch does not", async (t) => {
  const { client, lone } = await served(t, { nearCache: { maxCount: 10, maxBytes: "1MB" } });
  const watched: string[] = [];
  await client.watch({}, ({ id }) => watched.push(id));
  await client.create(note, { a: 1 });
  assert(await client.get(note));
  lone.replica.sessions.destroy(note, lone.now);
  await client.create("session", {});
  await client.ping();
  assert.deepEqual([await client.get(note), watched], [undefined, ["session"]]);
});
