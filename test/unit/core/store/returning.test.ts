/** A flood of sessions that nobody comes back for evicts only its own. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { storeWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { virtualRedis } from "../../../support/redis/virtual-redis.ts";

const room = 200;
const lifetime = { idleMs: 600_000, absoluteMs: 0 };
const data = [{ name: "v", value: "\x01" }];
const users = Array.from({ length: 100 }, (_, index) => `user-${index}`);

function smallCluster(t: TestContext) {
  const site = virtualRedis(
    t,
    {},
    { replica: { countMax: room, tombstonesMax: room }, each: [{}, {}, { countMax: 120 }] },
  );
  const { cluster, sides } = site;
  let crawled = 0;
  return {
    ...site,
    crawl(count: number): void {
      for (const end = crawled + count; crawled < end; crawled++) {
        sides[crawled % 2]?.service.create(`crawled-${crawled}`, data, lifetime);
        cluster.advance(1);
      }
    },
    heldBy: (index: number, ids = users) =>
      ids.filter((id) => cluster.node(index).replica.store.has(id)).length,
  };
}

test("users who have only read on one node survive eviction on all nodes, including a joiner [slow]", (t) => {
  const { cluster, sides, crawl, heldBy } = smallCluster(t);
  const { service } = sides[0];
  for (const id of users) service.create(id, data, lifetime);
  cluster.advance(1_500);
  const before = service.get("user-0");
  for (const id of users) service.read(id);
  assert.deepEqual(service.get("user-0"), before);
  assert(cluster.advanceUntil(() => !sides[0].node.replica.pending, 1_000));
  crawl(30 * room);
  assert.deepEqual([heldBy(0), heldBy(1)], [100, 100]);
  const [warning] = storeWarnings(sides[1].node.replica);
  assert.match(
    warning?.text ?? "",
    /evicted, 0 were of returning users and 5900 of a single visit/,
  );

  cluster.add().start();
  assert(cluster.advanceUntil(() => cluster.ready, 30_000));
  assert.equal(heldBy(2), 100);
});

test("a user who logs in during a flood and follows the redirect is kept, though users fill the store [slow]", (t) => {
  const { cluster, sides, crawl, heldBy } = smallCluster(t);
  const { service } = sides[0];
  for (let index = 0; index < room; index++) {
    service.create(`idle-${index}`, data, lifetime);
    service.read(`idle-${index}`);
  }
  crawl(room);
  service.create("new", data, lifetime);
  crawl(10);
  service.read("new");
  crawl(3 * room);
  cluster.advance(1_000);
  assert.equal(heldBy(0, ["new"]), 1);
});

test("a Redis request that reads back its own new session counts as one visit [slow]", async (t) => {
  const { cluster, one, two, heldBy } = smallCluster(t);
  for (const id of users) await (id < "user-5" ? one("SET", id, 1) : one("HSET", id, "f", 1));
  cluster.advance(1_500);
  for (const id of users) await two(id < "user-5" ? "GET" : "HGETALL", id);
  // The other node learns of these reads with the next heartbeat.
  cluster.advance(600);
  for (let index = 0; index < 3 * room; index++) {
    const key = `crawled-${index}`;
    await one("SET", key, 1, "NX");
    await one("GET", key);
    await one("SETEX", key, 600, 2);
  }
  assert.deepEqual([heldBy(0), heldBy(1)], [100, 100]);
});

test("announcing a return visit does not undo a TTL change in flight", async (t) => {
  const { cluster, one, two } = smallCluster(t);
  await one("SET", "k", 1);
  cluster.advance(1_500);
  cluster.faults.delayMs = 5;
  const expiring = one("EXPIRE", "k", 100);
  cluster.advance(2);
  await Promise.all([expiring, two("GET", "k")]);
  cluster.advance(10);
  assert.deepEqual([await one("TTL", "k"), await two("TTL", "k")], [":100", ":100"]);
});

test("released locks and deleted cache keys do not evict logouts [slow]", async (t) => {
  const { sides, one, heldBy } = smallCluster(t);
  const logouts = users.map((id) => `sess:${id}`);
  for (const key of [...logouts, ...Array.from({ length: 2 * room }, (_, at) => `lock:${at}`)]) {
    await one("SET", key, 1);
    await one("DEL", key);
  }
  assert.deepEqual([heldBy(0, logouts), heldBy(1, logouts)], [100, 100]);
  assert.deepEqual(storeWarnings(sides[1].node.replica), []);
});

test("a new session that is evicted at once is not sent with the attributes of its row's next occupant", (t) => {
  const { cluster, sides } = virtualRedis(t);
  const { sessions, store } = sides[0].node.replica;
  // Only the lack of pages shows after a record is put.
  t.mock.getter(store.records.sessions, "isFull", () => store.recordCount > 4);
  const create = (id: string) =>
    sessions.create(id, [{ name: "of", value: id }], lifetime, sides[0].node.now);
  for (const id of users.slice(0, 4)) {
    create(id);
    sides[0].node.replica.store.protect(id);
  }
  const { node } = sides[0];
  node.wake();
  node.sendQueueBytes = Number.POSITIVE_INFINITY;
  for (const id of ["first", "second"]) create(id);
  assert(!node.replica.store.has("first"));
  node.wake();
  node.sendQueueBytes = 0;
  cluster.advance(10);
  const { replica, now } = sides[1].node;
  for (const id of ["first", "second"]) {
    assert.equal(replica.sessions.get(id, now)?.attributes[0]?.value, id);
  }
});
