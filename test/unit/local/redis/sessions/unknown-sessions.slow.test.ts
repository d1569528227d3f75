/** A full node keeps sessions that no rule knows, and says so where it may have guessed wrong. */

import { strict as assert } from "node:assert";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import type { StoredRecord } from "../../../../../src/core/store/stored-record.ts";
import { storeWarnings } from "../../../../../src/daemon/health/store-warnings.ts";
import { limits } from "../../../../../src/local/limits.ts";
import { Glob } from "../../../../../src/local/redis/keyspace/glob.ts";
import { EvictedKeys } from "../../../../../src/local/redis/sessions/evicted-keys.ts";
import { classifier } from "../../../../../src/local/redis/sessions/eviction-classes.ts";
import { patternOf } from "../../../../../src/local/redis/sessions/key-patterns.ts";
import { randomIdAt } from "../../../../../src/local/redis/sessions/kinds/random-ids.ts";
import { kindOfName } from "../../../../../src/local/redis/sessions/kinds/record-kinds.ts";
import { LogoutRules } from "../../../../../src/local/redis/sessions/logout-rules.ts";
import { briefTermOf, isMinorEnd } from "../../../../../src/session/tombstone.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

type Command = (string | number)[];

const room = 100;
const hex = (seed: unknown) => createHash("md5").update(String(seed)).digest("hex");
const phpId = (seed: unknown) => BigInt(`0x1${hex(seed)}`).toString(32);

function site(t: TestContext, logoutRules: string[] = []) {
  const classify = classifier({ logoutRules, evictLast: [] });
  const evicted = new EvictedKeys(classify);
  const each = [{}, { onReusedKeyEvicted: (record: StoredRecord) => evicted.note(record) }];
  const replica = { countMax: room, classify };
  const { cluster, sides, one } = virtualRedis(t, { logoutRules }, { replica, each });
  let made = 0;
  async function run(...commands: Command[]): Promise<void> {
    for (const command of commands) assert.doesNotMatch(String(await one(...command)), /^-/);
  }
  return {
    ...{ cluster, sides, one, run, evicted },
    /** Lets a visit end, and renewals reach the peer. */
    later: () => cluster.advance(2_000),
    async flood(keyOf: (id: string) => string, isUsed = false): Promise<void> {
      for (const end = made + 2 * room; made < end; made++) {
        const key = keyOf(hex(`flood ${made}`));
        await sides[0].pipeline([["SETEX", key, "3600", "v"]]);
        if (isUsed) await sides[1].pipeline([["SETEX", key, "3600", "w"]]);
      }
    },
    /** The keys that some node has evicted. */
    lost: (keys: string[]) =>
      keys.filter((key) => sides.some(({ node }) => !node.replica.store.has(key))),
    warning: () => storeWarnings(sides[1].node.replica, evicted.patterns)[0]?.text ?? "",
  };
}

const forms = [`sess_${phpId(1)}`, phpId(2), `starsessions.${hex(3)}`];

test("users of Magento, Roundcube and starsessions outlast a cache, though they only read", async (t) => {
  const { run, later, flood, lost } = site(t);
  for (const key of forms) await run(["SETEX", key, 3600, "v"]);
  later();
  for (const key of forms) await run(["GET", key]);
  later();
  await flood((id) => `cache:${id}`, true);
  assert.deepEqual(lost(forms), []);
});

test("of these session formats only the bare id has no logout rule, and they match no other keys", () => {
  const rules = new LogoutRules();
  assert.deepEqual(
    forms.map((key) => rules.ruleOf(key)),
    ["connection", "off", "pool"],
  );
  assert(!rules.isSessionLock(`${phpId(2)}_LOCK`));
  for (const key of forms) {
    assert.equal(kindOfName(key, rules), "session", key);
    assert.equal(kindOfName(key, new LogoutRules(["off=*"])), "other", key);
  }
  for (const key of [hex(1), "sess_count", "starsessions.stats", "1".repeat(26), `a:${phpId(1)}`]) {
    assert.notEqual(kindOfName(key, rules), "session", key);
  }
});

/** What a first and a later request send for a key, and whether that makes it a probable session. */
const behaviours: [prefix: string, first: string, later: string, isSession: boolean][] = [
  ["touched:", "SETEX % 3600 v", "GET %; EXPIRE % 3600", true],
  ["saved.", "SETEX % 3600 v", "GET %; SETEX % 3600 w", true],
  ["", "HSET % f v; EXPIRE % 3600", "HSET % f w; EXPIRE % 3600", true],
  ["user-id:", "SETEX % 3600 42", "GETEX % EX 3600", true],
  ["cache:_session_id:", "SETEX % 3600 v", "SETEX % 3600 w", true],
  ["read:", "SETEX % 3600 v", "GET %", false],
  ["brief:", "SETEX % 60 v", "EXPIRE % 60", false],
  ["endless:", "SET % v", "SET % w", false],
  ["cache:", "SETEX % 3600 v", "SETEX % 3600 w", false],
  ["hits:", "INCR %; EXPIRE % 3600", "INCR %; EXPIRE % 3600", false],
  ["bucket:", "HSET % left 9.5; EXPIRE % 3600", "HSET % left 8.5; EXPIRE % 3600", false],
  ["window:", "ZADD % 1 a; EXPIRE % 3600", "ZADD % 2 b; EXPIRE % 3600", false],
  ["throttle_", "SETEX % 3600 [1]", "SETEX % 3600 [1,2]", false],
  ["job:", "SET % me NX EX 600", "EXPIRE % 600", false],
  ["off:", "SETEX % 3600 v", "EXPIRE % 3600", false],
];

async function behave({ run, later }: ReturnType<typeof site>): Promise<[string, boolean][]> {
  const keys = behaviours.map(([prefix]) => prefix + hex(prefix));
  for (const step of [1, 2] as const) {
    for (const [at, behaviour] of behaviours.entries()) {
      const texts = behaviour[step].replaceAll("%", keys[at] as string).split("; ");
      await run(...texts.map((text) => text.split(" ")));
    }
    await run(["SETEX", "product:42", 3600, step]);
    later();
  }
  const guesses = keys.map((key, at): [string, boolean] => [key, behaviours[at]?.[3] === true]);
  return [...guesses, ["product:42", false]];
}

test("a key with a random id whose TTL is renewed outlasts a cache", async (t) => {
  const shop = site(t, ["off=off:*"]);
  const keys = await behave(shop);
  await shop.flood((id) => `cache:${id}`, true);
  for (const [key, isSession] of keys) {
    assert.equal(shop.lost([key]).length === 0, isSession || key.startsWith("job:"), key);
  }
});

test("the deletion of a probable session is remembered for a day, but evicts no logout", async (t) => {
  const shop = site(t, ["off=off:*"]);
  for (const [key, isSession] of await behave(shop)) {
    await shop.run(["DEL", key]);
    const { life } = shop.sides[0].node.replica.store.peek(key) ?? assert.fail(key);
    assert(isMinorEnd(life), key);
    if (isSession) assert.equal(briefTermOf(life), 0, key);
    await shop.run(["SET", key, "again"]);
    assert.equal(await shop.one("GET", key), "again", key);
  }
});

test("indexes of sessions outlast a cache, known by their names or their members", async (t) => {
  const { run, one, flood, lost } = site(t);
  const many = Array.from({ length: 600 }, (_, at) => `sess:${hex(at)}`);
  await run(["SADD", "user:1:sessions", hex(1)], ["ZADD", "user_sessions:1", 1, hex(1)]);
  const ofShortId = `user_sessions:${hex(1).slice(0, 16)}`;
  await run(["HSET", ofShortId, hex(1), "phone"]);
  await run(["HSET", `user:${hex(1)}:sessions`, hex(2), "phone"], ["SADD", "devices:1", ...many]);
  const others = ["tags", `sessions:${hex(1)}`, "talks:sessions"] as const;
  await run(["SADD", others[0], phpId(1)], ["HSET", others[1], "f", "v"], ["SET", others[2], "v"]);
  await flood((id) => `page:${id}`);
  assert.deepEqual(lost(["user:1:sessions", "user_sessions:1", `user:${hex(1)}:sessions`]), []);
  assert.deepEqual(lost([ofShortId]), []);
  assert.equal(await one("SCARD", "devices:1"), ":600");
  assert.deepEqual(lost([...others]), others);
});

test("the warning names the patterns of evicted keys that were in use, and no id", async (t) => {
  const { run, later, flood, warning } = site(t);
  const token = `api.token.${hex(1)}`;
  await run(["SELECT", 0], ["SET", token, "v"]);
  later();
  await run(["GET", token]);
  later();
  await flood((id) => `unread:${id}`);
  assert.match(warning(), /harmless for a cache/);
  await flood((id) => `cache:${id}`, true);
  assert.match(warning(), /in use: cache:\* \(\d+\), api\.token\.\* \(1\)\. .*sessions\.evictLast/);
  assert.doesNotMatch(warning(), /unread|harmless|[\da-f]{32}/);
});

test("the warning names probable sessions first, however many patterns there are", async (t) => {
  const { cluster, run, later, flood, warning, evicted } = site(t);
  for (let at = 0; at < room; at++) {
    await run(["SETEX", `login:${hex(at)}`, 3600, "v"]);
    cluster.advance(300);
    await run(["EXPIRE", `login:${hex(at)}`, 3600]);
  }
  later();
  await flood((id) => `cache_${id.slice(0, 6)}:${id}`, true);
  assert.match(warning(), /in use: login:\* \((\d+), \1 probably of sessions\), cache_/);
  assert.equal(evicted.patterns.length, limits.evictedPatternsMax);
});

test("a pattern matches its key, and reveals nothing of the id", () => {
  const uuid = "0b3c5a1e-7d52-4c1f-9a57-3f4f5a6b7c8d";
  for (const [key, pattern] of [
    [`my_app-${uuid}`, "my_app-*"],
    [`login:42:${hex(1)}`, "login:*:*"],
    [`login:ada@example.com:${hex(1)}`, "login:*"],
    [`ShopSession-${hex(1)}`, "ShopSession-*"],
    [hex(1), "?".repeat(32)],
    ["page:/shoes/red-sneakers-size-42", "page:*"],
  ] as const) {
    assert.equal(patternOf(key), pattern);
    assert(new Glob(pattern).matches(key));
  }
  assert.equal(patternOf("42"), "");
  for (const key of ["activeProductsPage2ForUser", "shopping_cart_of_user_42", "rl:203.0.113.7"]) {
    assert.equal(randomIdAt(key), -1, key);
  }
});

const newIds: Record<string, (old: string, next: string) => Command[]> = {
  RENAME: (old, next) => [["RENAME", old, next]],
  "DEL, then SET": (old, next) => [
    ["DEL", old],
    ["SET", "page:1", "v"],
    ["SETEX", next, 3600, "w"],
  ],
  "SET, then DEL": (old, next) => [
    ["SETEX", next, 3600, "w"],
    ["DEL", old],
    ["SETEX", next, 3600, "x"],
  ],
  "DEL, then HSET": (old, next) => [
    ["DEL", old],
    ["HSET", next, "f", "v"],
    ["EXPIRE", next, 3600],
  ],
};

for (const [name, commandsOf] of Object.entries(newIds)) {
  for (const prefix of ["sess:", "unknown:"]) {
    test(`${name} passes on the standing of ${prefix}*, and no other session gains one`, async (t) => {
      const { cluster, run, later, flood, lost } = site(t);
      const keyOf = (seed: string) => prefix + hex(seed);
      const [old, next, bot, nextBot] = [keyOf("a"), keyOf("b"), keyOf("c"), keyOf("d")];
      const [before, after] = [keyOf("e"), keyOf("f")];
      await run(["SETEX", old, 3600, "v"]);
      later();
      await run(["EXPIRE", old, 3600]);
      later();
      await run(["SETEX", before, 3600, "v"], ["GET", old], ...commandsOf(old, next));
      await run(["SETEX", after, 3600, "v"]);
      await run(["SETEX", bot, 3600, "v"], ["GET", bot], ...commandsOf(bot, nextBot));
      await flood((id) => prefix + id);
      assert.deepEqual(lost([next, nextBot, before, after]), [nextBot, before, after]);
      cluster.add().start();
      assert(cluster.advanceUntil(() => cluster.ready, 30_000));
      assert(cluster.node(2).replica.store.peek(next)?.hasReturned);
    });
  }
}

test("a logout passes no standing to a session created much later", async (t) => {
  const { cluster, run, later, flood, lost } = site(t);
  const [old, next] = [`sess:${hex(1)}`, `sess:${hex(2)}`];
  await run(["SETEX", old, 3600, "v"]);
  later();
  await run(["GET", old], ["DEL", old]);
  cluster.advance(10_000);
  await run(["SETEX", next, 3600, "v"]);
  await flood((id) => `sess:${id}`);
  assert.deepEqual(lost([next]), [next]);
});

test("rotate keeps the standing of a returning user, and gives none to a crawler", async (t) => {
  const { sides, later, flood, lost } = site(t);
  const { service } = sides[0];
  const create = (id: string) =>
    service.create(id, [{ name: "v", value: "\x01" }], { idleMs: 600_000, absoluteMs: 0 });
  create("user");
  later();
  create("bot");
  for (const id of ["user", "bot"]) service.rotate(id, `${id}-2`);
  service.rotate("user-2", "user-3");
  await flood((id) => `sess:${id}`);
  assert.deepEqual(lost(["user-3", "bot-2"]), ["bot-2"]);
});
