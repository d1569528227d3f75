/** Real sidecars with a real Redis as their backing store: one server, with TLS, and with Sentinel. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import { askPage } from "../../../src/cli/operator-requests.ts";
import { addKey, retireKey, useKey } from "../../../src/keys/key-file-edit.ts";
import { limits } from "../../support/limits.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { writeKeys, writePrivate } from "../../support/processes/key-files.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { certificateFor, startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();

async function save(node: SidecarProcess, id: string, owner?: string): Promise<void> {
  const client = await node.client();
  await patiently(() =>
    client.set(id, { secret: `of ${id}` }, { ack: "all", ...(owner && { owner }) }),
  );
}

async function has(node: SidecarProcess, id: string): Promise<boolean> {
  const client = await node.client();
  return (await patiently(() => client.get(id))) !== undefined;
}

test("new sidecars serve everything that earlier ones stored", { skip }, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  const first = await site.start();
  for (let index = 0; index < 300; index++)
    await save(first, `user-${index}`, `owner-${index % 2}`);
  await (await first.client()).set("brief", {}, { absoluteMs: 1 });
  await site.stored();
  await site.killAll();
  const names = sortedItems(await redis.ask("KEYS", "*")).map((key) => String(key));
  const values = sortedItems(await redis.ask("MGET", ...names));
  assert.doesNotMatch([...names, ...values].join(), /user-|owner-|secret/);

  const [node, other] = [await site.start(), await site.start()];
  const client = await node.client();
  assert.equal(await patiently(() => client.count()), 300);
  const listed: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await client.list({ prefix: "user-1", limit: 7, cursor });
    assert(page.sessions.length <= 7);
    listed.push(...page.sessions.map(({ id }) => id));
    cursor = page.cursor;
  } while (cursor !== undefined);
  assert.equal(new Set(listed).size, 111);
  await assert.rejects(client.list({ cursor: "x" }), { code: "SESSIONCAST_INVALID" });
  assert.equal((await node.stats()).sessions.count, 0);

  const why = await runCommand(["why", "user-2", "--socket", node.socket]);
  assert.match(why.stdout, /is active[\s\S]*backing store +has it/);
  assert.equal(
    (await patiently(() => client.rotate("user-4", "moved", { ack: "all" }))).applied,
    true,
  );
  await assert.rejects(
    patiently(() => client.create("user-6", {}, { atomic: true })),
    /already exists/,
  );
  const ended = await client.destroyAll({ owner: "owner-1", except: "user-1", ack: "all" });
  // Only a peer that was left out or suspected, as on a busy machine, makes the call incomplete.
  const { consistency, membership } = await node.stats();
  const wasPeerLate = Number(consistency.unconfirmed) + Number(membership.suspicions) > 0;
  assert.deepEqual([ended.count, ended.complete || wasPeerLate], [149, true]);
  const owned = await client.list({ owner: "owner-1" });
  assert.deepEqual(
    owned.sessions.map(({ id }) => id),
    ["user-1"],
  );
  const withOwner = await askPage(node.socket, { owner: "owner-1" });
  assert.equal(withOwner.sessions[0]?.owner, "owner-1");
  const ids = ["user-0", "user-1", "user-3", "user-4", "moved"];
  assert.deepEqual(await Promise.all(ids.map((id) => has(other, id))), [
    true,
    true,
    false,
    false,
    true,
  ]);
  const doctor = await runCommand(["doctor", "--socket", node.socket]);
  assert.match(
    doctor.stdout,
    /backing store is up, lag \d+ ms, backlog \d+ \(\d+ %\), hit rate \d+ %/,
  );
  const metrics = await runCommand(["metrics", "--socket", node.socket]);
  assert.match(metrics.stdout, /^sessioncast_backing_up 1$/m);
});

test("in an outage, a node knows of many users that nothing revoked them, and guesses for no other", {
  skip,
}, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  const node = await site.start();
  const storage = sessioncastStorage({ socket: node.socket, timeoutMs: 60_000 });
  t.after(() => storage.client.close());
  const revocationOf = (user: number) => storage.get(`revoked-sessions-before-${user}`);
  let users = 0;
  for (; users <= 1.1 * limits.backingMissesMin; users += 512)
    await patiently(() =>
      Promise.all(Array.from({ length: 512 }, (_, at) => revocationOf(users + at))),
    );
  await redis.ask("CLIENT", "PAUSE", "600000", "ALL");
  await assert.rejects(revocationOf(users), { code: "SESSIONCAST_UNAVAILABLE" });
  assert.equal(await revocationOf(0), null);
});

test("an outage is reported, and neither a stop nor a new bridge loses data", {
  skip,
}, async (t) => {
  const { url, redis, server } = await startRedis(t);
  const site = await backedSite(t, url);
  const node = await site.start();
  const client = await node.client();
  await save(node, "warm");
  process.kill(server.pid, "SIGSTOP");
  await site.warns(node, "backing_down");
  await assert.rejects(client.create("claim", {}), { code: "SESSIONCAST_UNAVAILABLE" });
  await client.create("login", {}, { ack: "all" });
  assert.deepEqual([await has(node, "warm"), await has(node, "login")], [true, true]);
  await assert.rejects(client.get("other"), {
    code: "SESSIONCAST_UNAVAILABLE",
    message: /backing store/,
  });
  assert.equal((await client.destroyAll({ owner: "ada" })).complete, false);
  const bridge = Number(readFileSync(`/proc/${node.pid}/task/${node.pid}/children`, "utf8"));
  process.kill(bridge, "SIGKILL");
  const stopped = node.kill();
  await eventually(() => /handing_over.*the backing store/.test(node.log), "it waits");
  process.kill(server.pid, "SIGCONT");
  assert.equal(await stopped, 0);

  const next = await site.start();
  assert(await has(next, "login"));
  await redis.ask("CONFIG", "SET", "maxmemory", "1gb", "maxmemory-policy", "volatile-lru");
  await site.warns(next, "backing_evicts");
  await redis.ask("FLUSHALL");
  await site.warns(next, "backing_emptied");
  await site.stored();
  await site.killAll();
  assert(await has(await site.start(), "login"));
});

test("deploys with a full engine hand over only the unsaved records", {
  skip: skip || withoutLongTests,
}, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  let node = await site.start();
  // The last 500 are not read: a second visit to a session in memory is a write, which would wait, too.
  for (let index = 0; index < 2_000; index++) await save(node, `user-${index}`);
  await site.stored();
  await redis.ask("CONFIG", "SET", "maxmemory", "1");
  await save(node, "unsaved");
  for (let deploy = 0; deploy < 3; deploy++) {
    const next = await site.start();
    await node.kill("SIGKILL");
    node = next;
    for (let at = 0; at < 500; at++) assert(await has(node, `user-${500 * deploy + at}`));
    await eventually(async () => (await next.stats()).backing?.backlog === 1, "one record waits");
  }
  await redis.ask("CONFIG", "SET", "maxmemory", "0");
  await site.stored();
  await site.killAll();
  assert(await has(await site.start(), "unsaved"));
});

test("keys are rotated without touching a record, and another identity is refused", {
  skip,
}, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  const node = await site.start();
  await save(node, "old");
  const step = async (edit: Parameters<typeof site.keys.edit>[0]) => {
    const fingerprint = site.keys.edit(edit);
    site.keys.copyTo(node.node);
    await (await node.client()).reloadKeys();
    return fingerprint;
  };
  await site.stored();
  const next = await step(addKey);
  await step((text, file) => useKey(text, file, next));
  await step((text, file) => retireKey(text, file, site.keys.fingerprint));
  await save(node, "new");
  const field = `key:${site.keys.fingerprint}:${next}`;
  const meta = `sc:${site.cluster.name}:meta`;
  await eventually(
    async () => (await redis.ask("HEXISTS", meta, field)) === ":1",
    "the old key is kept",
  );
  await site.stored();
  await site.killAll();
  const fresh = await site.start();
  assert.deepEqual([await has(fresh, "old"), await has(fresh, "new")], [true, true]);
  await site.killAll();

  const keyFile = join(site.cluster.directory, "other.key");
  writeKeys(keyFile, ["identity", 1], ["use", 2]);
  const stranger = await site.add({ SESSIONCAST_GOSSIP_KEY_FILE: keyFile }).start();
  await eventually(
    async () => /a different key file/.test((await stranger.stats()).warnings.join()),
    "it says so",
  );
});

test("TLS works with a private CA and a password file", { skip }, async (t) => {
  const port = await freeTcpPort();
  const site = await backedSite(t, `rediss://localhost:${port}/2`);
  const password = join(site.cluster.directory, "password");
  const { file: certificate, settings } = certificateFor(
    site.cluster.directory,
    "engine",
    "DNS:localhost",
  );
  const { redis } = await startRedis(t, { settings: ["--tls-port", `${port}`, ...settings] });
  await redis.ask("CONFIG", "SET", "requirepass", "right");
  writePrivate(password, "wrong\n");
  const says = (node: SidecarProcess, text: RegExp) =>
    eventually(async () => text.test((await node.stats()).warnings.join()), String(text));
  await says(await site.add().start(), /self.signed certificate/);
  await site.killAll();
  // Some editors begin a file in UTF-8 with a byte order mark.
  const authorities = join(site.cluster.directory, "authorities");
  writePrivate(authorities, `\ufeff${readFileSync(certificate, "utf8")}`);
  const files = {
    SESSIONCAST_BACKING_CA_FILE: authorities,
    SESSIONCAST_BACKING_PASSWORD_FILE: password,
  };
  const node = await site.add(files).start();
  await says(node, /WRONGPASS/);
  writePrivate(password, "right\r\n");
  node.signal("SIGHUP");
  await site.reaches(node);
  await save(node, "s");
  await site.stored();
  await redis.ask("SELECT", "2");
  assert.equal(await redis.ask("DBSIZE"), ":3");
});

test("the bridge follows a Sentinel failover", { skip }, async (t) => {
  const master = await startRedis(t, { settings: ["--repl-diskless-sync-delay", "0"] });
  const replica = await startRedis(t, { replicaOf: master.port });
  const sentinel = await startRedis(t, { isSentinel: true });
  const isLinked = async () => /link_status:up/.test(String(await replica.redis.ask("INFO")));
  await eventually(isLinked, "the replica follows");
  await sentinel.redis.ask("SENTINEL", "MONITOR", "main", "127.0.0.1", `${master.port}`, "1");
  const site = await backedSite(t, `redis+sentinel://127.0.0.1:${sentinel.port}/main`);
  const node = await site.start();
  await save(node, "before");
  await site.stored();
  await eventually(async () => (await replica.redis.ask("DBSIZE")) === ":3", "the replica has it");
  await eventually(
    async () => (await sentinel.redis.ask("SENTINEL", "FAILOVER", "main")) === "+OK",
    "a failover",
  );
  // A failover ends the connections to both servers, so the Sentinel is asked.
  const named = () => sentinel.redis.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main");
  await eventually(
    async () => sortedItems(await named()).includes(`${replica.port}`),
    "it is the master",
  );
  await master.server.close();
  await save(node, "after");
  await site.stored();
  await site.killAll();
  const fresh = await site.start();
  assert.deepEqual([await has(fresh, "before"), await has(fresh, "after")], [true, true]);
});

test("preload refuses data that does not fit, and lets the store be turned off", {
  skip,
}, async (t) => {
  const { url } = await startRedis(t);
  const site = await backedSite(t, url);
  const small = await site.start();
  const ids = Array.from({ length: 600 }, (_, index) => `user-${index}`);
  for (const id of ids) await save(small, id);
  await (await small.client()).destroy("user-0");
  await site.stored();
  const refused = await runCommand(["preload", "--socket", small.socket]);
  assert.match(
    refused.stderr,
    /nothing was loaded.*countMax of 666, and node-0 has 400.*E_PRELOAD/,
  );
  await site.killAll();
  const roomy = { SESSIONCAST_SESSIONS_COUNT_MAX: "1000" };
  const [one, two] = [await site.add(roomy).start(), await site.add(roomy).start()];
  const { code, stdout } = await runCommand(["preload", "--socket", one.socket]);
  assert.match(`${code} ${stdout}`, /^0 599 sessions .* verified in the memory of 2 nodes/);
  await one.kill("SIGKILL");
  const plain = await site.add({ ...roomy, SESSIONCAST_BACKING_URL: "" }).start();
  await two.kill("SIGKILL");
  const { count, tombstones } = (await plain.stats()).sessions;
  assert.deepEqual([count, tombstones], [599, 1]);
});

test("a start without a key, or with a password in the URL, says what to do", async () => {
  const keyless = await runCommand(["start"], {
    SESSIONCAST_BACKING_URL: "redis://engine.invalid",
  });
  assert.match(keyless.stderr, /needs a key to encrypt.*keygen/s);
  const open = await runCommand(["config"], {
    SESSIONCAST_BACKING_URL: "redis://:hunter2@engine.invalid",
  });
  assert.match(open.stderr, /without a password/);
  assert.doesNotMatch(open.stderr, /hunter2/);
});
