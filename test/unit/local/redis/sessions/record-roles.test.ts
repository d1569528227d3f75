/** What `logout --all` takes a record for, and how its tombstones meet later writes. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { LogoutRules, type Role, roleOf } from "../../../../../src/local/redis/key-facts.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const id = "9f86d081884c7d659a2feaa0c55ad015";
const uuid = "3f2c9a1e-7b5d-4046-af91-8d2e6c0b7a54";
const django = ":1:django.contrib.sessions.cache";
const rules = new LogoutRules(["never=shop:*", "off=etag:*"]);

const keys: readonly (readonly [command: string, Role])[] = [
  [`SET PHPREDIS_SESSION:${id} data`, "session"],
  ["SET shop:7 data", "session"],
  [`SET ${django}a1lockb2c3d4e5f6g7h8i9j0k1l2m3n4 data NX EX 3600`, "session"],
  [`SET visitor:${id} data`, "probable"],
  [`SET visitor:${id}1 {"user":7} NX EX 3600`, "probable"],
  [`SET token:${id} 7 NX EX 3600`, "probable"],
  [`SET a1LoCk${id} {"user":7} NX EX 3600`, "probable"],
  [`SET AuthSessionStore-a1lock${id} {"user":7} NX EX 3600`, "probable"],
  [`SET refresh:${id} 7 NX EX 2592000`, "probable"],
  [`SET ${id} 7 NX EX 86400`, "probable"],
  ["SET user_session:7 data NX EX 86400", "other"],
  [`SET cache:${id} page`, "other"],
  [`SET etag:${id} page`, "other"],
  ["INCR hits", "other"],
  ["RPUSH recent 7", "other"],
  [`SET PHPREDIS_SESSION:${id}_LOCK host|7 NX EX 3600`, "kept"],
  ["SET session:lock:7 holder NX EX 3600", "kept"],
  [`SET job:${id} holder NX EX 3600`, "kept"],
  [`SET order:${id} {"pid":7} NX EX 30`, "kept"],
  [`SET job:a1sid2${id} holder NX EX 30`, "kept"],
  [`SET orderLock:${id} {"pid":7} NX EX 86400`, "kept"],
  [`SET ${id}-lock {"pid":7} NX EX 86400`, "kept"],
  [`SET ${id}Lock {"pid":7} NX EX 86400`, "kept"],
  ["SET token-renewal holder NX EX 3600", "kept"],
  ["SET daily-mail sent NX EX 86400", "kept"],
  ["SETNX nightly holder", "kept"],
  ["RPUSH ring <key/>", "kept"],
  [`SET sessioncast:moved:1a2b3c4d:0:sess:${id} note`, "kept"],
];

test("each key of Redis has its role", async (t) => {
  const { one, sides } = virtualRedis(t);
  for (const [command, role] of keys) {
    const words = command.split(" ");
    await one(...words);
    const record = sides[0].node.replica.store.peek(words[1] ?? "") ?? assert.fail(command);
    assert.equal(roleOf(record, rules), role, command);
  }
});

test("a record of the Node client is a session by its owner, its store or its id", (t) => {
  const [{ service, node }] = virtualRedis(t).sides;
  const roleOfNew = (key: string, name: string, absoluteMs = 0) => {
    service.create(key, [{ name, value: "\x01" }], { idleMs: absoluteMs ? 0 : 60_000, absoluteMs });
    return roleOf(node.replica.store.peek(key) ?? assert.fail(key), rules);
  };
  assert.equal(roleOfNew("a", ""), "session");
  assert.equal(roleOfNew("b", "cookie"), "session");
  assert.equal(roleOfNew("c", "sessioncast.prefix"), "session");
  assert.equal(roleOfNew(id, "user"), "session");
  assert.equal(roleOfNew("qmZxKwvRtyLpbnHd", "user"), "session");
  assert.equal(roleOfNew(`${id}2`, "holder", 60_000), "session");
  assert.equal(roleOfNew(`sess:${id}`, "data"), "session");
  assert.equal(roleOfNew(`visitor:${id}`, "userId"), "session");
  assert.equal(roleOfNew(`app:${uuid}`, "accountId"), "session");
  assert.equal(roleOfNew(`app:${id}`, "passport"), "session");
  assert.equal(roleOfNew(`user:${id}`, "name"), "session");
  assert.equal(roleOfNew(`myapp:${id}`, "data"), "session");
  assert.equal(roleOfNew(uuid, "data"), "session");
  assert.equal(roleOfNew(`product:${uuid}`, "name"), "other");
  assert.equal(roleOfNew(`product-${uuid}`, "name"), "other");
  assert.equal(roleOfNew(`site:page:${id}`, "html"), "other");
  assert.equal(roleOfNew("featureFlagsOfShop", "on"), "other");
  assert.equal(roleOfNew(`cache:${id}`, "page"), "other");
  assert.equal(roleOfNew(`lock:${id}`, "holder", 60_000), "kept");
});

test("a late tombstone of another node spares a key that was created again", async (t) => {
  const { cluster, sides } = virtualRedis(t);
  // The writers' tags decide between equal times, so each node is the late one once.
  for (const [early, late] of [sides, [sides[1], sides[0]] as const]) {
    const [ask, key] = [early.connect(), `code-of-${early === sides[0]}`];
    await ask("SET", key, "old");
    const { time: cutoff } = early.node.replica.sessions.stamp(early.node.now.wallMs);
    const endOn = ({ replica, now }: typeof early.node) => {
      const record = replica.store.peek(key) ?? assert.fail(key);
      replica.sessions.destroyAsOf(record, cutoff, { isMinor: true }, now);
    };
    endOn(early.node);
    assert.equal(await ask("SET", key, "new", "NX"), "+OK");
    endOn(late.node);
    cluster.advance(1_000);
    for (const side of sides) assert.equal(await side.connect()("GET", key), "new");
  }
});

/** The tags of virtual nodes are too close together for the test above to notice a floor with one. */
test("all nodes end a record with the same floor", async (t) => {
  const { sides, one } = virtualRedis(t);
  await one("SET", "code", "old");
  const { time: cutoff } = sides[0].node.replica.sessions.stamp(sides[0].node.now.wallMs);
  const [first, second] = sides.map(({ node: { replica, now } }) => {
    replica.sessions.destroyAsOf(replica.store.peek("code") ?? assert.fail(), cutoff, {}, now);
    return replica.store.peek("code")?.floor;
  });
  assert.equal(first?.time, cutoff);
  assert.deepEqual(first, second);
});
