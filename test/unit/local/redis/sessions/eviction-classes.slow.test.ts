/** What the sockets write is classed by its record alone, and so alike on all nodes. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import type { EvictionClass } from "../../../../../src/core/store/eviction/eviction-class.ts";
import { StoredRecord } from "../../../../../src/core/store/stored-record.ts";
import { lock } from "../../../../../src/local/native/atomic-commands.ts";
import { Verb } from "../../../../../src/local/protocol/messages.ts";
import type { RedisServerOptions } from "../../../../../src/local/redis/server/redis-server.ts";
import { classifier } from "../../../../../src/local/redis/sessions/eviction-classes.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const logoutRules = ["never=shop:*", "off=sess:cache:*"];
const classify = classifier({ logoutRules, evictLast: ["token:*"] });
const uuid = "0b3c5a1e-7d52-4c1f-9a57-3f4f5a6b7c8d";
const members = Array.from({ length: 600 }, (_, at) => `member-${at}`);

function site(t: TestContext, options: Partial<RedisServerOptions> = {}) {
  const { cluster, sides, one } = virtualRedis(t, { logoutRules, ...options });
  const seen = new Set<string>();
  /** The classes of the records that are new, as the peer holds them and as a transfer brings them. */
  function newClasses(): EvictionClass[] {
    cluster.advance(10);
    const classes = new Set<EvictionClass>();
    for (const record of sides[1].node.replica.store.records.all()) {
      const { id, idHash, life, expiry, attributes } = record;
      if (seen.has(id) || !life.alive) continue;
      seen.add(id);
      const whole = Object.assign(new StoredRecord(id, idHash), { life, expiry, attributes });
      classes.add(classify(record)).add(classify(whole));
    }
    return [...classes];
  }
  async function expect(wanted: EvictionClass, ...commands: (string | number)[][]): Promise<void> {
    for (const command of commands) assert.doesNotMatch(String(await one(...command)), /^-/);
    assert.deepEqual(newClasses(), [wanted], commands[0]?.slice(0, 4).join(" "));
  }
  return { one, service: sides[0].service, newClasses, expect };
}

test("sessions, their indexes and configured keys are distinguished from other keys in any database", async (t) => {
  const { one, expect } = site(t);
  for (const database of [0, 3]) {
    await one("SELECT", database);
    await expect("session", ["SET", ":1:django.contrib.sessions.cacheabc", "v", "NX", "EX", 60]);
    await expect("session", ["SET", "shop:1", "v"], ["SET", `sess:${"x".repeat(300)}`, "v"]);
    await expect("session", ["HSET", `app:sessions:${uuid}`, "creationTime", 1]);
    await expect("session", ["SET", `app:sessions:expires:${uuid}`, "", "EX", 60]);
    await expect("kept", ["SADD", "app:index:org.springframework.session.Find:alice", uuid]);
    await expect("kept", ["SADD", "spring:session:expirations:1", ...members]);
    await expect("kept", ["SET", "token:1", "v"], ["SADD", "token:all", ...members]);
    await expect(database, ["SET", "page:1", "v", "EX", 60], ["HSET", "hash", "f", "v"]);
    await expect(database, ["SET", "sess:cache:1", "v"], ["SET", "talks:sessions:list", "v"]);
    await expect(database, ["SADD", "tags", ...members], ["SET", "x".repeat(300), "v"]);
  }
  await expect("kept", ["FLUSHDB"]);
});

test("a key ring is kept, and a list that no cache would write outlasts caches", async (t) => {
  const { expect } = site(t);
  await expect("kept", ["RPUSH", "DataProtection-Keys", "v"]);
  await expect("kept", ["RPUSH", "shop:ring", '<key id="1">'], ["RPUSH", "shop:ring", "v"]);
  await expect("probable", ["EVAL", "redis.call('lpush', KEYS[1], 'v')", 1, "recent"]);
  await expect("probable", ["RPUSH", "user:1:sessions", "v"], ["EXPIRE", "user:1:sessions", 60]);
  await expect(0, ["LPUSH", "hits", "1"], ["EXPIRE", "hits", 60], ["RPUSH", "sess:cache:1", "v"]);
});

test("a small key created with NX or by a script is a lock until it holds something else", async (t) => {
  const { one, expect } = site(t);
  const script = (text: string, key: string) => ["EVAL", text, 1, key];
  const hashLock = "redis.call('hincrby',KEYS[1],'me',1) redis.call('pexpire',KEYS[1],9000)";
  await expect("lock", ["SET", "a", uuid, "NX", "PX", 9_000], ["SET", "a", uuid, "PX", 9_000]);
  await expect("lock", ["SETNX", "b", uuid], ["EXPIRE", "b", 9]);
  await expect("lock", ["SET", "PHPREDIS_SESSION:c_LOCK", uuid, "NX", "EX", 9]);
  await expect("lock", script("redis.call('set',KEYS[1],'me','PX',9000)", "d"));
  await expect("lock", script(hashLock, "e"));
  await expect(0, ["SET", "f", "v", "NX"], ["SET", "f", "other"]);
  await expect(0, ["SET", "g", "v".repeat(1_000), "NX"], ["INCR", "h"]);
  await expect(0, script("redis.call('incr',KEYS[1])", "i"));
  await expect(0, ["HSETNX", "j", "f", "v"], ["HSET", "j", "g", "v".repeat(1_000)]);
  assert.deepEqual([await one("GET", "a"), await one("HLEN", "e")], [uuid, ":1"]);
});

test("a session that is created with NX under a bare id is a session, and no lock", async (t) => {
  const { expect } = site(t, { logoutRules: [] });
  const session = (bytes: number) => `\x93\xc4\x10${"\xa1v".repeat(bytes / 2)}`;
  const create = (key: string, value: string, seconds = 240) => [
    "SET",
    key,
    value,
    "NX",
    "EX",
    seconds,
  ];
  const [first, second, third] = ["k3Zq-9XbT1_mW7yRc0LpAg", "ab_J4xQ8vN2tY6hK0sD5fw", idOf(3)];
  await expect("session", create(first, session(60)));
  await expect("session", create(second, session(2_000), 1_209_600));
  await expect("session", create(third, session(60)), ["SET", third, session(80), "XX", "EX", 600]);
  await expect("lock", create(idOf(4), session(60), 230), ["SET", idOf(5), session(60), "NX"]);
  for (const prefix of ["jobs:", "nonce_", "Job-", "lock"])
    await expect("lock", create(prefix + uuid, session(60)));
  for (const marker of ["", "1", "used", uuid, "app-1|42"])
    await expect("lock", create(idOf(marker), marker, 3_600));
  await expect(0, ["SET", idOf(6), session(60), "EX", 600]);
});

test("a marker under a bare id stays a lock if its client serializes it", async (t) => {
  const { expect } = site(t, { logoutRules: [] });
  const [json, php, pickle, binary] = [`"${uuid}"`, "b:1;", "\x80\x05\x88.", "\x01\xfe".repeat(10)];
  for (const [at, value] of [json, php, `s:36:${json};`, pickle, binary].entries())
    await expect("lock", ["SET", idOf(at), value, "NX", "EX", 3_600]);
});

test("native sessions and locks are distinguished from keys, even with shared databases", async (t) => {
  const { service, newClasses, expect } = site(t, { isShared: true });
  const data = [{ name: "holder", value: "\xa1a" }];
  service.create("idle", data, { idleMs: 60_000, absoluteMs: 60_000 });
  service.create("endless", data, { idleMs: 0, absoluteMs: 0 });
  assert.deepEqual(newClasses(), ["session"]);
  service.create("token:1", data, { idleMs: 60_000, absoluteMs: 0 });
  assert.deepEqual(newClasses(), ["kept"]);
  lock(service, { verb: Verb.lock, requestId: 1, id: "lock:a", holder: "\xa1a", ttlMs: 9_000 });
  assert.deepEqual(newClasses(), ["lock"]);
  await expect(0, ["SET", "a", "v"], ["SADD", "b", "m"], ["HSET", "c", "f", 1], ["EXPIRE", "c", 9]);
});
