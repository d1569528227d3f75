/** What each record is taken for, and how the tombstones of `logout --all` meet later writes. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import {
  kindOf,
  kindOfName,
  LogoutRules,
  treatments,
} from "../../../../../src/local/redis/key-facts.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const id = "9f86d081884c7d659a2feaa0c55ad015";
const uuid = "3f2c9a1e-7b5d-4046-af91-8d2e6c0b7a54";
const django = ":1:django.contrib.sessions.cache";
const rules = new LogoutRules(["never=shop:*", "off=etag:*"]);

const commandsOfKinds = {
  session: [
    `SET PHPREDIS_SESSION:${id} data`,
    "SET shop:7 data",
    `SET ${django}${id} data NX EX 3600`,
    `HSET app:sessions:${id} creationTime 1`,
  ],
  index: ["SADD spring:session:expirations:1 a"],
  companion: ["SET satoken:disable:login:10001 1", "SET better-auth:verification:otp-ada 1"],
  lock: [
    `SET PHPREDIS_SESSION:${id}_LOCK host|7 NX EX 3600`,
    "SET session:lock:7 holder NX EX 3600",
    "SETNX MUTEX_NIGHTLY holder",
    ...["orderLock:%", "orderLock_%", "order_7_lock_%", "%-lock", "%Lock", "locks:%"].map(
      (key) => `SET ${key.replace("%", id)} {"pid":7} NX EX 86400`,
    ),
  ],
  vital: ["RPUSH ring <key/>", "SET sessioncast:moved:sessions:0:sess mark"],
  importNote: [
    `SET sessioncast:moved:1a2b3c4d:0:sess:${id} note`,
    `SET sessioncast:moved:1a2b3c4d:0:${django}${id} note`,
  ],
  unruledSession: [
    `SET ${uuid} {"id":1,"user":7,"expiry":2027} NX EX 3600`,
    `SET satoken:login:token:${uuid} 7`,
    `SET better-auth:verification:${id} 7`,
  ],
  possibleSession: [`SET visitor:${id} data`, `SET unlimited:${id} data`, `SET lock:${id} data`],
  probableIndex: ["RPUSH recent 7", `SADD user:${id}:sessions a`, `SADD devices sess:${id}`],
  token: [
    `SET ${django}a1lockb2c3d4e5f6g7h8i9j0k1l2m3n4 data NX EX 3600`,
    `SET AuthSessionStore-a1lock${id} {"user":7} NX EX 3600`,
    "SET session:writelock:42 holder NX EX 30",
    `SET reset:${id} ada@example.com NX EX 900`,
    `SET unlock:${id} 7 NX EX 900`,
    `SET visitor:${id}1 {"user":7} NX EX 3600`,
    `SET a1LoCk${id} {"user":7} NX EX 3600`,
    "SET magic:x9Kq-lock_7hT2mZ4pLw5 7 NX EX 900",
    `SET ${id} 7 NX EX 86400`,
    `SET job:${id} holder NX EX 3600`,
  ],
  claim: [
    "SET user_session:7 data NX EX 86400",
    "SET daily-mail sent NX EX 86400",
    "SET blocked:7 yes NX EX 60",
    "SETNX nightly holder",
    `SET ci_session:${id}:lock unmarked`,
  ],
  other: [
    `SET cache:${id} page`,
    `SET ratelimit:${id} 7`,
    `SET rl:${id} 7`,
    `SET etag:${id} page`,
    "SET user:sessions:count 7",
    "SET lock:7 flag",
    "INCR hits",
  ],
};

test("each key of Redis has its kind", async (t) => {
  const { one, sides } = virtualRedis(t);
  for (const [kind, commands] of Object.entries(commandsOfKinds)) {
    for (const command of commands) {
      const words = command.split(" ");
      await one(...words);
      const record = sides[0].node.replica.store.peek(words[1] ?? "") ?? assert.fail(command);
      assert.equal(kindOf(record, rules), kind, command);
    }
  }
});

test("a record of the Node client is a session by its owner, its store or its id", (t) => {
  const [{ service, node }] = virtualRedis(t).sides;
  const kindOfNew = (key: string, name: string, absoluteMs = 0) => {
    service.create(key, [{ name, value: "\x01" }], { idleMs: absoluteMs ? 0 : 60_000, absoluteMs });
    return kindOf(node.replica.store.peek(key) ?? assert.fail(key), rules);
  };
  for (const [key, name] of [
    ["a", ""],
    ["b", "cookie"],
    ["c", "sessioncast.prefix"],
    [id, "user"],
    ["qmZxKwvRtyLpbnHd", "user"],
    [`sess:${id}`, "data"],
    [`visitor:${id}`, "userId"],
    [`app:${uuid}`, "accountId"],
    [`app:${id}`, "passport"],
    [`user:${id}`, "name"],
    [`myapp:${id}`, "data"],
    [uuid, "data"],
  ] as const)
    assert.equal(kindOfNew(key, name), "session", key);
  for (const [key, name] of [
    [`product:${uuid}`, "name"],
    [`product-${uuid}`, "name"],
    [`site:page:${id}`, "html"],
    ["featureFlagsOfShop", "on"],
    [`cache:${id}`, "page"],
  ] as const)
    assert.equal(kindOfNew(key, name), "companion", key);
  assert.equal(kindOfNew(`${id}2`, "holder", 60_000), "token");
  assert.equal(kindOfNew(`lock:${id}`, "holder", 60_000), "lock");
});

test("an id at the end of a key counts as random unless it is words", () => {
  const ids = [
    "0123456789abcdef",
    "qwertzuiopasdfghjklyxcvbnm",
    "aZ3,kQ9,xL-2mB,7cD,pR4",
    "7".repeat(24),
  ];
  for (const each of ids) assert.equal(kindOfName(`blog:${each}`, rules), "possibleSession", each);
  const names = ["getUserByIdResult", "monthlyKPIReport", "report_2027-01-09T10", "7".repeat(19)];
  for (const each of [...names, "thumbnails_1080p_home_page", "user_2fa_attempts_of_42"])
    assert.equal(kindOfName(`blog:${each}`, rules), "other", each);
});

test("the manual's table says what each kind gets", () => {
  const page = new URL("../../../../../config/manual/reference/kinds.md", import.meta.url);
  const rows = [...readFileSync(page, "utf8").matchAll(/^\| \*\*(.+?)\*\* \|.*?\|(.*)\|$/gm)];
  const shown = rows.map(([, kind = "", cells = ""]) => [
    kind.replace(/ (\w)/, (_, letter) => letter.toUpperCase()),
    cells.split("|").map((cell) => cell.trim()),
  ]);
  const evictions = { first: "1", session: "2 or 4", probable: "3", kept: "4", lock: "5" };
  const coded = Object.entries(treatments).map(([kind, each]) => {
    const size = each.mayBeLarge ? "large" : "1 MiB";
    return [kind, [evictions[each.evicted], size, each.tombstone, each.atLogoutAll]];
  });
  assert.deepEqual(shown, coded);
});

test("a late tombstone of another node spares a key that was created again", async (t) => {
  const { cluster, sides } = virtualRedis(t);
  // The writers' tags decide between equal times, so each node is the late one once.
  for (const [early, late] of [sides, [sides[1], sides[0]] as const]) {
    const [ask, key] = [early.connect(), `code-of-${early === sides[0]}`];
    await ask("SET", key, "old");
    const { time: cutoff } = early.node.replica.writer.stamp(early.node.now.wallMs);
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
  const { time: cutoff } = sides[0].node.replica.writer.stamp(sides[0].node.now.wallMs);
  const [first, second] = sides.map(({ node: { replica, now } }) => {
    replica.sessions.destroyAsOf(replica.store.peek("code") ?? assert.fail(), cutoff, {}, now);
    return replica.store.peek("code")?.floor;
  });
  assert.equal(first?.time, cutoff);
  assert.deepEqual(first, second);
});
