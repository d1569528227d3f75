/** `import` and `export` with the URL of a real Redis. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { createSecureContext, createServer } from "node:tls";
import { inCheckout } from "../../support/checkout.ts";
import { limits } from "../../support/limits.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { Machine } from "../../support/processes/machine.ts";
import { binPath } from "../../support/processes/sidecar-process.ts";
import { each, startRedis, startSidecar } from "../../support/redis/migration-site.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();

/** Makes a user of this name, with the rights that the reference lists for an import and for this job. */
async function grant(redis: RedisClient, job: "import" | "import --check" | "export") {
  const page = inCheckout("config/manual/reference/redis-import.md");
  const rows = readFileSync(page, "utf8").matchAll(/^\| `([a-z -]+)` \| (.*) \|$/gm);
  const listed = [...rows]
    .filter(([, name]) => name === "import" || name === job)
    .map(([, , text]) => text);
  const user = job.replace("import --", "");
  await each(redis, `ACL SETUSER ${user} on >hunter2 ~*`);
  // Each command is granted alone, because a server before Redis 7.4 refuses a rule for HPTTL.
  for (const [, name] of listed.join().matchAll(/`([A-Z]+)`/g))
    await redis.ask("ACL", "SETUSER", user, `+${name}`);
}

test("an off entry lets a list with the name of a job queue move in", { skip }, async (t) => {
  const rules = { SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES: "never=shop:*, off=queue:songs:*" };
  const [{ redis, url }, sidecar] = await Promise.all([startRedis(t), startSidecar(t, rules)]);
  Object.assign(sidecar.env, rules);
  await each(redis, "RPUSH queue:songs:42 a", "RPUSH play_queue:42 a");
  assert.match(await sidecar.run("import", url, "--check"), /^0 /);
  assert.match(await sidecar.run("import", url), /^0 copied 2 keys/);
  assert.equal(await sidecar.ours.ask("LLEN", "queue:songs:42"), ":1");
});

test("keys move in, follow changes and logouts, and move back", { skip }, async (t) => {
  const [{ redis, url }, sidecar] = await Promise.all([startRedis(t), startSidecar(t)]);
  const { ours, directory } = sidecar;
  const password = join(directory, "password");
  writeFileSync(password, "p@ss word\r\n");
  const run = (...words: string[]) => sidecar.run(...words, "--password-file", password);
  const spring = "spring:session:sessions:1";
  await redis.ask("CONFIG", "SET", "requirepass", "other");
  assert.match(await run("import", url), /^[12] .*127.0.0.1:\d+ has failed \(WRONGPASS/);
  await redis.ask("CONFIG", "SET", "requirepass", "p@ss word");
  await each(
    redis,
    "SET sess:gone 1 EX 600",
    "SET sess:both 1",
    "SET sess:out 1",
    "SET \xac\xed \xff",
  );
  await each(
    redis,
    `HSET ${spring} creationTime 1 old 1`,
    `EXPIRE ${spring} 600`,
    "RPUSH queue:a 1",
  );
  await each(
    redis,
    "SADD index a b",
    "ZADD ends 0.1 a inf b",
    "SELECT 2",
    "SET cache 1",
    "SELECT 0",
  );

  assert.equal(
    await run("import", url),
    "1 copied 8 keys, removed 0, prolonged 0; 0 unchanged, 0 newer in the target\n" +
      "sessioncast: left out 1 key of a job queue\n",
  );
  assert.deepEqual(
    [await ours.ask("GET", "\xac\xed"), await ours.ask("GET", "cache")],
    ["\xff", null],
  );
  assert.match(String(await ours.ask("TTL", spring)), /^:[1-6]\d\d$/);

  await each(redis, "DEL sess:gone queue:a", "SET sess:both 2", "SET sess:out 2", "SREM index a");
  await each(
    redis,
    `HDEL ${spring} old`,
    `HSET ${spring} new 2`,
    "SELECT 2",
    "FLUSHDB",
    "SELECT 0",
  );
  await each(ours, "SET sess:both 3", "DEL sess:out");
  assert.match(
    await run("import", url),
    /^0 copied 2 keys, removed 2, prolonged 0; 2 unchanged, 2 newer in the target\n.* 1 key that the sidecars have deleted.*\n$/,
  );
  assert.deepEqual(await ours.ask("MGET", "sess:gone", "sess:both", "sess:out"), {
    type: "*",
    items: [null, "3", null],
  });
  assert.deepEqual(sortedItems(await ours.ask("HKEYS", spring)), ["creationTime", "new"]);
  assert.deepEqual(sortedItems(await ours.ask("SMEMBERS", "index")), ["b"]);

  await each(ours, "SET sess:new 1", `DEL ${spring}`, "SET other 1");
  assert.match(await run("export", url), /name the database in the URL/);
  assert.match(await run("export", `${url}/0`, "--match", "s*"), /^0 copied 1 key, removed 1,/);
  assert.deepEqual(sortedItems(await redis.ask("KEYS", "[os]*")), [
    "sess:both",
    "sess:new",
    "sess:out",
  ]);
});

test("lists move in and back in their order, and follow changes", { skip }, async (t) => {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const full = Array.from({ length: limits.redisListItemsMax }, (_, at) => String(at));
  const assertEqual = async () => {
    for (const key of ["grant", "ring", "full"]) {
      const read = ["LRANGE", key, "0", "-1"];
      assert.deepEqual(await ours.ask(...read), await redis.ask(...read), key);
    }
  };
  await each(redis, "RPUSH grant b \xff b a", "EXPIRE grant 600", "RPUSH ring 1 2");
  await redis.ask("RPUSH", "full", ...full);
  await redis.ask("RPUSH", "long", ...full, "");
  await redis.ask("RPUSH", "large", "x".repeat(limits.redisListBytesMax), "x");
  assert.match(await run("import", url), /^1 copied 3 keys.*2 keys with a list that is too long/s);
  await assertEqual();
  await each(redis, "DEL long large", "LREM grant 1 b", "LPUSH grant c", "EXPIRE ring 600");
  assert.match(await run("import", url), /^0 copied 1 key, .* shortened 1; 1 unchanged/);
  await assertEqual();
  await each(ours, "LTRIM grant 1 -1", "RPUSH ring 3", "LREM full 1 7");
  assert.match(await run("export", `${url}/0`), /^0 copied 3 keys/);
  await assertEqual();
  assert.match(String(await redis.ask("TTL", "grant")), /^:[1-6]\d\d$/);
});

// The peer must send its renewals in time, so this is not among the tests that a change must pass.
test("an export sees a peer's last renewal, so a later logout moves back in", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const [{ redis, url }, site] = await Promise.all([startRedis(t), RedisSite.sealed(2)]);
  t.after(() => site.close());
  const [ours, peer] = [await site.connect(0), await site.connect(1)];
  const run = async (direction: string) =>
    (await runCommand([direction, `${url}/0`, "--redis-socket", site.socketOf(0)])).stdout;
  // A round can miss the fault, if the peer happens to send its batch before the export reads.
  for (let round = 0; round < 3; round++) {
    const key = `spring:session:sessions:${round}`;
    let accessMs = Date.now();
    await each(peer, `HSET ${key} lastAccessedTime ${accessMs} maxInactiveInterval 1800`);
    await eventually(async () => {
      await each(peer, `HSET ${key} lastAccessedTime ${++accessMs}`);
      return (await ours.ask("HGET", key, "lastAccessedTime")) !== `${accessMs}`;
    }, "the peer defers a renewal");
    await run("export");
    assert.equal(await redis.ask("HGET", key, "lastAccessedTime"), `${accessMs}`);
    await redis.ask("DEL", key);
    assert.match(await run("import"), /^copied 0 keys, removed 1,/);
  }
});

const keysOf = (count: number) => Array.from({ length: count }, (_, at) => `sess:${at}`);

test("a refused key does not block the rest of its batch", { skip }, async (t) => {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  await each(redis, ...keysOf(300).map((key) => `SET ${key} ${key} EX 600`));
  await each(redis, `SET large ${"x".repeat(1_100_000)}`, `SET ${"k".repeat(17_000)} 1`);
  const [summary, ...reasons] = (await run("import", url)).trim().split("\n");
  assert.match(summary ?? "", /^1 copied 300 keys, removed 0, prolonged 0; 0 unchanged/);
  assert.match(reasons.sort().join(), /^.* 1 key refused: ERR .*,.* 1 key whose name is too long$/);
  assert.deepEqual(await ours.ask("MGET", ...keysOf(300)), { type: "*", items: keysOf(300) });
});

test("a large set moves in parts and follows changes, also with a backing store", {
  skip,
}, async (t) => {
  const [{ redis, url }, store] = [await startRedis(t), await startRedis(t)];
  const site = await RedisSite.sealed(1, { settings: { SESSIONCAST_BACKING_URL: store.url } });
  t.after(() => site.close());
  const ours = await site.connect(0);
  await eventually(async () => (await ours.ask("GET", "none")) === null, "it reaches its store");
  const members = keysOf(3 * limits.migrationItemsPerTransactionMax);
  const assertMoved = async () => {
    const { stdout, stderr } = await runCommand([
      "import",
      url,
      "--redis-socket",
      site.socketOf(0),
    ]);
    assert.match(stdout, /^copied 1 key, .* 0 newer/, stderr);
    const [here, there] = [await ours.ask("SMEMBERS", "set"), await redis.ask("SMEMBERS", "set")];
    assert.equal(sortedItems(here).join(), sortedItems(there).join());
  };
  await redis.ask("SADD", "set", ...members.slice(0, members.length / 2));
  await assertMoved();
  assert.match(String(await ours.ask("INFO", "commandstats")), /cmdstat_exec:calls=2,/);
  await redis.ask("SADD", "set", ...members.slice(members.length / 2));
  await redis.ask("SREM", "set", ...members.slice(0, 3_000));
  await assertMoved();
});

test("a repeated import writes only what Redis has changed, and renews old notes", {
  skip,
}, async (t) => {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const sets = async () =>
    Number(/cmdstat_set:calls=(\d+)/.exec(String(await ours.ask("INFO", "commandstats")))?.[1]);
  await each(redis, ...keysOf(2_000).map((key) => `SET ${key} old EX 600`));
  await each(redis, "HSET late field 1");
  assert.match(await run("import", url), /^0 copied 2001 keys/);
  await each(redis, "SET sess:1 new EX 600", "DEL sess:2", "EXPIRE sess:3 6000");
  const before = await sets();
  assert.match(await run("import", url), /^0 copied 1 key, removed 1, prolonged 1; 1998 unchanged/);
  assert.equal((await sets()) - before, 4, "one key, two notes and the sentinel");
  assert.deepEqual(
    [await ours.ask("GET", "sess:1"), await ours.ask("GET", "sess:2")],
    ["new", null],
  );
  assert.match(String(await ours.ask("TTL", "sess:3")), /^:\d{4}$/);

  // A note of 0.8.0 does not say when it was written.
  await ours.ask("SELECT", "15");
  const [note = ""] = sortedItems(await ours.ask("KEYS", "*:0:sess:4")).map(String);
  await ours.ask(
    "SET",
    note,
    String(await ours.ask("GET", note)).replace(/ \d+$/, ""),
    "EX",
    "600",
  );
  assert.match(await run("import", url), /^0 copied 0 keys, .* 2000 unchanged/);
  assert(Number(String(await ours.ask("PTTL", note)).slice(1)) > limits.migrationNoteMs);
});

test("an export leaves out the sessions that a copy would garble", { skip }, async (t) => {
  const [{ redis, url }, { ours, native, run }] = await Promise.all([
    startRedis(t),
    startSidecar(t),
  ]);
  await native.create("typed", { cookie: { path: "/" } });
  await native.create("owned", { name: "ada" }, { owner: "ada" });
  await native.create("texts", { name: "ada" });
  await each(ours, "HSET plain text a bytes \xff");
  const said = await run("export", `${url}/0`);
  assert.match(said, /^1 copied 2 keys,.*left out 2 keys of the native socket; export those/s);
  assert.deepEqual(sortedItems(await redis.ask("KEYS", "*")), ["plain", "texts"]);
  const other = await run("export", `${url}/3`);
  assert.match(other, /^1 copied 0 keys,.*left out 3 keys of the native socket; export those/s);
  assert.match(await run("export", `${url}/3`, "--match", "sess:*"), /^0 copied 0 keys,[^\n]*\n$/);
});

test("an export to an emptied Redis skips the keys and suggests --fresh, which copies them", {
  skip,
}, async (t) => {
  const [{ redis, url }, { run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  await each(redis, "SET sess:a 1 EX 600", "SADD index a");
  await run("import", url);
  await redis.ask("FLUSHALL");
  assert.match(await run("export", `${url}/0`), /did not copy 2 keys .* again with --fresh\n$/);
  assert.match(await run("export", `${url}/0`, "--fresh"), /^0 copied 2 keys, [^\n]*\n$/);
  assert.equal(await redis.ask("GET", "sess:a"), "1");
});

async function startRedisCluster(t: test.TestContext) {
  const start = async (...slots: string[]) => {
    const bus = String(await freeTcpPort());
    const node = await startRedis(t, "--cluster-enabled", "yes", "--cluster-port", bus);
    await node.redis.ask("CLUSTER", "ADDSLOTSRANGE", ...slots);
    return { ...node, bus };
  };
  const [a, b] = [await start("0", "8191"), await start("8192", "16383")];
  await a.redis.ask("CLUSTER", "MEET", "127.0.0.1", String(b.port), b.bus);
  for (const { redis } of [a, b]) {
    const isUp = async () => /cluster_state:ok/.test(String(await redis.ask("CLUSTER", "INFO")));
    await eventually(isUp, "Redis Cluster is up");
  }
  return [a, b] as const;
}

test("keys move from and to all nodes of a Redis Cluster", { skip }, async (t) => {
  const [[a, b], { ours, run }] = await Promise.all([startRedisCluster(t), startSidecar(t)]);
  await each(ours, ...keysOf(300).map((key) => `SET ${key} old`));
  assert.match(await run("export", `${a.url}/0`), /^0 copied 300 keys/);
  // Each node refuses the keys of the other.
  for (const { redis } of [a, b]) {
    await each(redis, ...keysOf(300).map((key) => `SET ${key} ${key} XX`), "DEL sess:299");
  }
  assert.match(await run("import", a.url), /^0 copied 299 keys, removed 1,/);
  assert.deepEqual(await ours.ask("MGET", ...keysOf(299)), { type: "*", items: keysOf(299) });
});

test("a user without CLUSTER SLOTS gets the keys of all nodes, or an error", {
  skip,
}, async (t) => {
  const [nodes, { ours, run }] = await Promise.all([startRedisCluster(t), startSidecar(t)]);
  for (const { redis } of nodes) {
    await grant(redis, "import");
    await each(redis, ...keysOf(300).map((key) => `SET ${key} ${key}`));
  }
  const url = `redis://import:hunter2@127.0.0.1:${nodes[0].port}`;
  assert.match(await run("import", url), /^0 copied 300 keys/);
  assert.deepEqual(await ours.ask("MGET", ...keysOf(300)), { type: "*", items: keysOf(300) });
  // The questions that find the nodes are now refused too.
  for (const { redis } of nodes) await each(redis, "ACL SETUSER import resetkeys ~sess:*");
  assert.match(await run("import", url), /^1 .*node of a Redis Cluster.*\+cluster\|slots/s);
  for (const { redis } of nodes) await each(redis, "ACL SETUSER import +cluster|slots");
  assert.match(await run("import", url), /^0 copied 0 keys, .* 300 unchanged/);
});

test("a single Redis without CLUSTER and HELLO is read once, whatever types it mixes", {
  skip,
}, async (t) => {
  const renamed = ["CLUSTER", "HELLO"].flatMap((name) => ["--rename-command", name, ""]);
  const [{ redis, url }, { ours, run }] = await Promise.all([
    startRedis(t, ...renamed),
    startSidecar(t),
  ]);
  await redis.ask("MSET", ...keysOf(4_000).flatMap((key) => [key, "v"]));
  await each(redis, ...Array.from({ length: 8 }, (_, at) => `HSET hash:${at} field ${at}`));
  assert.match(await run("import", url), /^0 copied 4008 keys/);
  const gets = /cmdstat_get:calls=(\d+),.*failed_calls=(\d+)/.exec(
    String(await redis.ask("INFO", "commandstats")),
  );
  assert.equal(Number(gets?.[1]) - Number(gets?.[2]), 4_000);
  for (let at = 0; at < 8; at++)
    assert.equal(await ours.ask("HGET", `hash:${at}`, "field"), `${at}`);
});

test("an import reads each hash once, although it splits its batches", { skip }, async (t) => {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  const fields = Array.from({ length: 50 }, (_, at) => `f${at} v`).join(" ");
  await each(redis, ...keysOf(1_000).map((key) => `HSET ${key} ${fields}`));
  await each(redis, `HSET large field ${"x".repeat(10_000_000)}`);
  assert.match(await run("import", url), /^1 copied 1000 keys.*left out 1 key too large/s);
  assert.match(String(await redis.ask("INFO", "commandstats")), /cmdstat_hgetall:calls=1001,/);
  assert.equal(await ours.ask("DBSIZE"), ":1000");
});

test("rediss:// checks the certificate, and names the expected host", {
  skip: skip || (spawnSync("openssl", ["version"]).status !== 0 && "openssl is not installed"),
}, async (t) => {
  const { ours, directory, env, run } = await startSidecar(t);
  const [key, cert] = [join(directory, "tls.key"), join(directory, "tls.crt")];
  const request = "req -x509 -nodes -newkey rsa:2048 -subj /CN=localhost".split(" ");
  spawnSync("openssl", [...request, "-keyout", key, "-out", cert]);
  const port = await freeTcpPort();
  const files = ["--tls-key-file", key, "--tls-cert-file", cert, "--tls-auth-clients", "no"];
  const { redis, socket } = await startRedis(t, "--tls-port", String(port), ...files);
  await redis.ask("SET", "sess:a", "1");
  assert.match(await run("import", `rediss://localhost:${port}`), /^1 .*--ca-file/);
  assert.match(
    await run("import", `rediss://localhost:${port}`, "--ca-file", cert, "--check"),
    /^0 /,
  );
  env.NODE_EXTRA_CA_CERTS = cert;
  assert.match(await run("import", `rediss://127.0.0.1:${port}`), /^1 .*does not match/);
  assert.match(await run("import", `rediss://localhost:${port}`), /^0 copied 1 key/);
  assert.equal(await ours.ask("GET", "sess:a"), "1");

  // Hosted services pick the certificate, and the customer, by the name that the client sends.
  const context = createSecureContext({ key: readFileSync(key), cert: readFileSync(cert) });
  const proxy = createServer({ SNICallback: (_, use) => use(null, context) }, (client) => {
    client
      .on("error", () => {})
      .pipe(connect(socket).on("error", () => {}))
      .pipe(client);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  t.after(() => proxy.close());
  await ours.ask("SET", "sess:b", "2");
  const url = `rediss://localhost:${(proxy.address() as AddressInfo).port}/0`;
  assert.match(await run("export", url, "--fresh"), /^0 copied 1 key/);
  assert.equal(await redis.ask("GET", "sess:b"), "2");

  await redis.ask("CONFIG", "SET", "tls-ca-cert-file", cert, "tls-auth-clients", "yes");
  for (const version of ["TLSv1.3", "TLSv1.2"]) {
    assert.equal(await redis.ask("CONFIG", "SET", "tls-protocols", version), "+OK");
    const refusal = await run("import", `rediss://localhost:${port}`);
    assert.match(refusal, /^1 .*requires a client certificate.*tls-auth-clients/s);
  }
});

test("a check says what would move and what must stay, and changes nothing", {
  skip,
}, async (t) => {
  const { redis, url } = await startRedis(t);
  const check = (...words: string[]) => {
    const { status, stdout } = spawnSync(process.execPath, [
      binPath,
      "import",
      "--check",
      url,
      ...words,
    ]);
    return `${status} ${stdout}`;
  };
  const id = (at: number) => `sess:q7ZKx-4Tm_9BwE${at}`;
  for (let at = 0; at < 500; at++) await redis.ask("SET", id(at), "v".repeat(2_000));
  assert.match(check(), /^0 .*sess:\* +0 +string +500 +1\.\d MiB.*stay on Redis: none.*: none/s);
  await each(redis, "RPUSH bull:mail:wait 1", "HSET bull:mail:1 a b", "SETBIT seen 1 1", "SAVE");
  const report = check();
  assert.match(report, /^1 .*stay on Redis\n.*bull:mail:\* +0 +hash, list +2 +a job queue/s);
  assert.doesNotMatch(report, /RPUSH/);
  assert.match(report, /SETBIT +1 +bitmaps/);
  assert.doesNotMatch(report, /SAVE|q7Z/);
  assert.match(String(await redis.ask("INFO", "persistence")), /rdb_changes_since_last_save:0\r/);
  assert.doesNotMatch(check("--match", "sess:*"), /bull|evictLast/);
  await each(redis, "SET shop.login.q7ZKx4Tm9BwE2hd81LsPa0 v", "SADD user:1:sessions a");
  await each(redis, "SET page:1 v", "SET page:2 v");
  const unknown = /not known as sessions\n(.*)sessions\.evictLast/s.exec(check())?.[1] ?? "";
  assert.match(unknown, /\n *shop\.login\.\* +1 +random ids.*\n *page:\* +2/);
  assert.doesNotMatch(unknown, /q7Z|sess:|user:/);
  await each(redis, "RPUSH mail:out 1 2", "RPUSH ring:a <key/>", "RPUSH grant:1 a");
  await each(redis, "EXPIRE grant:1 600", "LPOP mail:out");
  const [moving = "", staying = ""] = check().split("Keys that must stay");
  for (const row of [/ring:\* +0 +list/, /grant:\* +0 +list/]) assert.match(moving, row);
  assert.match(staying, /mail:\* .* may be a queue.*LPOP +1 +lists, as in job queues/s);
});

test("an app's user moves keys, with a password file and a pasted URL", { skip }, async (t) => {
  const [{ redis, port }, { ours, run, directory }] = await Promise.all([
    startRedis(t),
    startSidecar(t),
  ]);
  const password = ["--password-file", join(directory, "password")];
  writeFileSync(join(directory, "password"), "\ufeffhunter2\r\n");
  await each(redis, "ACL SETUSER app on >hunter2 ~* +@all -@dangerous", "ACL SETUSER default off");
  await each(redis, "SET zero 0", "SELECT 1", "SET one 1", "SELECT 3", "SET three 3");
  assert.match(
    await run("import", `valkey://app@127.0.0.1:${port}?db=1`, ...password),
    /^0 copied 1 /,
  );
  assert.match(
    await run("import", `redis://app:hunter2@127.0.0.1:${port}`),
    /^0 copied 2 .* 1 unchanged/,
  );
  await ours.ask("SELECT", "1");
  assert.deepEqual(sortedItems(await ours.ask("KEYS", "*")), ["one"]);
  await each(redis, "ACL SETUSER app -scan");
  assert.match(
    await run("import", `redis://app:hunter2@127.0.0.1:${port}`),
    /^1 .*NOPERM.*E_MIGRATION/,
  );
  assert.match(await run("import", "https://app:hunter2@a"), /^2 (?!.*hunter2).*not like redis/);
});

test("users with only the manual's commands check, import and export every type", {
  skip,
}, async (t) => {
  const [{ redis, port }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  for (const job of ["import", "import --check", "export"] as const) await grant(redis, job);
  const urlOf = (user: string) => `redis://${user}:hunter2@127.0.0.1:${port}`;
  await each(redis, "SET a 1 EX 600", "HSET b f 1", "SADD c m", "ZADD d 1 m", "RPUSH e i");
  await each(redis, "SELECT 2", "SET f 1", "SELECT 0");
  assert.match(await run("import", "--check", urlOf("check")), /^0 .*stay on Redis: none/s);
  assert.match(await run("import", urlOf("import")), /^0 copied 6 keys(?!.*only at database 0)/s);
  await each(ours, "SET a 2", "HSET b g 1", "HDEL b f", "EXPIRE b 600", "SADD c n", "SREM c m");
  await each(ours, "ZADD d 2 n", "ZREM d m", "RPUSH e j");
  assert.match(await run("export", `${urlOf("export")}/0`), /^0 copied 5 keys[^\n]*\n$/);
  await each(redis, "ACL SETUSER import -SELECT");
  assert.match(
    await (await startSidecar(t)).run("import", urlOf("import")),
    /^0 copied 5 keys.*only at database 0/s,
  );
  // A check without statistics looks at the first item of each list that has no TTL.
  await each(redis, "ACL SETUSER check -INFO");
  assert.match(await run("import", "--check", urlOf("check")), /^1 .*may be a queue/s);
});

test("a refused command does not keep a process with ioredis 5.8.2 alive", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const [machine, { port }] = [new Machine(t), await startRedis(t)];
  const line = "npm install --no-audit --no-fund ioredis@5.8.2";
  machine.write("package.json", '{ "type": "module" }');
  if ((await machine.sh("", line, process.env).ended) !== 0)
    return t.skip(`this does not work here: ${line}`);
  cpSync(inCheckout("dist/src/redis-connector"), machine.home, { recursive: true });
  machine.write(
    "main.js",
    `import { Connector } from "./connector.js";
    const { seed } = await new Connector({ hosts: [{ host: "127.0.0.1", port: ${port} }] }, 3_600_000).discover();
    seed.disconnect();`,
  );
  const program = machine.spawn("", [process.execPath, "main.js"]);
  await eventually(() => !program.running, "the process ends");
  assert.equal(await program.ended, 0, program.output);
});

test("a hash with a field that expires is reported", { skip }, async (t) => {
  const { redis, url } = await startRedis(t);
  await each(redis, "HSET tokens phone 1 laptop 2", "HSET plain a 1");
  const reply = await redis.ask(..."HEXPIRE tokens 600 FIELDS 1 phone".split(" "));
  if (String(reply).startsWith("-ERR")) return t.skip("this server has no TTLs of fields");
  const { run } = await startSidecar(t);
  assert.match(await run("import", url), /^1 copied 1 .*left out 1 key with fields that expire/s);
});
