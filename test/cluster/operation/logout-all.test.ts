/** `sessioncast logout --all` on real sidecars. */
import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { cpSync, rmSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { askSurvey, callSidecar } from "../../../src/cli/operator-requests.ts";
import { limits } from "../../../src/local/limits.ts";
import { procedure } from "../../support/procedures.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { binPath, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite, type SealedOptions } from "../../support/redis/redis-site.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";
import { eventually } from "../../support/until.ts";

const newId = () => randomBytes(16).toString("hex");
const logOutAll = ({ socket }: SidecarProcess, ...more: string[]) =>
  runCommand(["logout", "--all", "--yes", "--socket", socket, ...more]);

async function openPair(t: TestContext, options: SealedOptions = {}) {
  const site = await RedisSite.sealed(2, { mode: "unicast", ...options });
  t.after(() => site.close());
  const [first, second] = site.nodes as [SidecarProcess, SidecarProcess];
  return { site, first, second };
}

/** Returns the ids of the new sessions. */
async function logIn(node: SidecarProcess, count: number): Promise<string[]> {
  const client = await node.client();
  const ids = Array.from({ length: count }, newId);
  for (let at = 0; at < count; at += 50) {
    const save = (id: string) => patiently(() => client.set(id, { user: "ada" }, { ack: "all" }));
    await Promise.all(ids.slice(at, at + 50).map(save));
  }
  return ids;
}

async function countAlive(node: SidecarProcess, ids: readonly string[]): Promise<number> {
  const client = await node.client();
  let alive = 0;
  for (const id of ids) if (await patiently(() => client.get(id))) alive += 1;
  return alive;
}

test("the manual's command ends sessions, tokens and caches, and spares locks and key rings", async (t) => {
  const { site, first, second } = await openPair(t);
  const [redis, other, client] = [
    await site.connect(0),
    await site.connect(1),
    await second.client(),
  ];
  const [php, express, native] = [`PHPREDIS_SESSION:${newId()}`, `sess:${newId()}`, newId()];
  const ended = [
    ["SET", php, "user|s:3:ada;", "EX", "3600"],
    ["SET", express, '{"cookie":{"originalMaxAge":null}}'],
    ["HSET", `spring:session:sessions:${newId()}`, "creationTime", "1"],
    ["SET", `unknown:${newId()}`, '{"user":"ada"}', "NX", "EX", "3600"],
    ["SET", `reset:${newId()}`, "ada@example.com", "NX", "EX", "900"],
    ["SET", "nightly-report", newId(), "NX", "EX", "3600"],
    ["SET", "cache:home", "old"],
    ["SADD", "visitors", ...Array.from({ length: 2_000 }, newId)],
  ];
  const kept = [
    ["SET", `${php}_LOCK`, "host|1", "NX", "EX", "3600"],
    ["SET", "nightly-report-lock", newId(), "NX", "EX", "3600"],
    ["SET", `jobMutex:${newId()}`, newId(), "NX", "EX", "3600"],
    ["RPUSH", "DataProtection-Keys", '<key id="1"/>'],
    ["SET", "sessioncast:moved:sessions:0:sess", "1"],
  ];
  for (const command of [...ended, ...kept]) await redis.ask(...command);
  const ofThird = await site.connect(1);
  await ofThird.ask("SELECT", "3");
  await ofThird.ask("SET", php, "user|s:3:bob;");
  const product = "product:3f2c9a1e-7b5d-4046-af91-8d2e6c0b7a54";
  await client.set(native, { user: "ada" }, { ack: "all" });
  await client.set("of-ada", {}, { owner: "ada", ack: "all" });
  await client.set("settings", { theme: "old" }, { ack: "all" });
  await client.set(product, { price: 7 }, { ack: "all" });
  const token = await client.issue({}, 3_600_000);
  const lock = await client.lock("report", { ttlMs: 3_600_000 });
  assert.notEqual(await other.ask("GET", php), null, "a slow request has read its session");

  const { shellBlocks } = procedure("config/manual/operating.md", "Log everybody out", [1, 0]);
  const script = `sessioncast() { "${process.execPath}" "${binPath}" "$@"; }\n${shellBlocks[0]}`;
  const env = { ...process.env, SESSIONCAST_SOCKET: first.socket };
  const printed = execFileSync("sh", ["-ec", script], { env, input: "yes\n", stdio: "pipe" });
  assert.equal(String(printed), "ended 9 sessions and 5 other keys on 2 nodes\n");

  for (const [, key = ""] of ended)
    assert.deepEqual(await site.settled("EXISTS", key), [":0", ":0"], key);
  for (const [, key = ""] of kept)
    assert.deepEqual(await site.settled("EXISTS", key), [":1", ":1"], key);
  assert.equal(await ofThird.ask("EXISTS", php), ":0");
  assert.equal(await client.verify(token), undefined);
  assert.equal(await lock?.extend(), true);

  await other.ask("SET", php, "user|s:3:ada;", "EX", "3600");
  await other.ask("SET", express, '{"cookie":{"originalMaxAge":null}}');
  assert.equal(await other.ask("EXISTS", php, express), ":0", "slow requests undo nothing");
  for (const id of [native, "of-ada"]) assert.equal((await client.set(id, {})).applied, false);

  await other.ask("SET", "cache:home", "new");
  assert.equal(String(await redis.ask("GET", "cache:home")), "new");
  assert.equal((await client.set("settings", { theme: "new" }, { ack: "all" })).applied, true);
  assert.deepEqual((await (await first.client()).get("settings"))?.attributes, { theme: "new" });
  assert.equal((await client.set(product, { price: 8 })).applied, true);
  await client.destroy("settings");
  assert.equal((await client.set("settings", {})).applied, false, "an app's own destroy holds");

  const browser = await site.connect(0);
  assert.equal(await browser.ask("GET", php), null);
  await browser.ask("SET", php, "user|s:3:ada;", "EX", "3600");
  assert.deepEqual(await site.settled("EXISTS", php), [":1", ":1"], "a new login keeps its id");
  const story = await runCommand(["why", native, "--socket", second.socket]);
  assert.match(story.stdout, /logout --all/);
});

test("it ends nothing unless it is told yes", async (t) => {
  const { first } = await openPair(t);
  const ids = await logIn(first, 3);
  for (const answer of ["echo no", "true"]) {
    const piped = ["sh", "-c", `${answer} | "$@"`, "sh"];
    const { code, stderr } = await runCommand(
      ["logout", "--all", "--socket", first.socket],
      {},
      piped,
    );
    assert.equal(code, 1);
    assert.match(stderr, /every user.*holds 3 sessions and keys.*\[y\/N\].*nothing was ended/s);
  }
  for (const words of [["ada"], ["--prefix", "shop"], ["--except", "a"]])
    assert.equal((await logOutAll(first, ...words)).code, 2);
  assert.equal((await runCommand(["logout", "--socket", first.socket])).code, 2);
  assert.equal(await countAlive(first, ids), 3);
});

test("it names the keys that behave like sessions without a rule, and drops no write to them", async (t) => {
  const { site, first } = await openPair(t);
  const redis = await site.connect(0);
  const keys = Array.from({ length: limits.surveyKeysMin }, () => `shop:login:${newId()}`);
  const piped = ["sh", "-c", 'echo no | "$@"', "sh"];
  const ask = () => runCommand(["logout", "--all", "--socket", first.socket], {}, piped);
  for (const key of keys) await redis.ask("SET", key, "user=ada", "EX", "3600");
  assert.doesNotMatch((await ask()).stderr, /logout rule/);
  // Only a renewal after the first visit shows a session.
  await eventually(async () => {
    for (const key of keys) await redis.ask("SET", key, `user=ada;${newId()}`, "EX", "3600");
    return (await askSurvey(first.socket)).forms.length > 0;
  }, "the keys behave like sessions");
  const named = /Keys like shop:login:\S+ .* no logout rule.*save them back.*FLUSHALL.*\[y\/N\]/s;
  assert.match((await ask()).stderr, named);
  assert.equal((await logOutAll(first)).code, 0);
  const other = await site.connect(1);
  for (const key of keys) await other.ask("SET", key, "user=bob", "EX", "3600");
  assert.equal(await redis.ask("EXISTS", ...keys), `:${keys.length}`);
});

test("no session escapes the walk by a new id, and what is written meanwhile stays", async (t) => {
  const { site, first, second } = await openPair(t);
  await logIn(first, 3_000);
  const [client, redis] = [await first.client(), await site.connect(0)];
  // The walk comes to these ids last.
  await client.set("z-session", {}, { owner: "ada", ack: "all" });
  await redis.ask("SADD", "z-index", "old");
  const unruled = `satoken:login:session:${newId()}`;
  await redis.ask("SET", unruled, "user=ada");
  // The walk waits for the peer to confirm its first batch.
  second.signal("SIGSTOP");
  const { sessions } = await first.stats();
  const begun = callSidecar(first.socket, "logoutAll", 0);
  await eventually(async () => (await first.stats()).sessions.count < sessions.count, "it begins");
  const [moved] = await Promise.all([
    client.rotate("z-session", "z-successor"),
    redis.ask("SADD", "z-index", "new"),
    client.set("z-login", {}, { owner: "bob" }),
  ]);
  second.signal("SIGCONT");
  assert.equal(moved.applied, false);
  const job = Number((await begun)?.job);
  await eventually(
    async () => (await callSidecar(first.socket, "logoutAll", job))?.isOver === true,
    "it ends",
  );
  await (await site.connect(1)).ask("SET", unruled, "user=ada");
  assert.equal(await redis.ask("EXISTS", unruled), ":0", "a slow request saves nothing back");
  await site.cluster.converged(2);
  assert.deepEqual(sortedItems(await redis.ask("SMEMBERS", "z-index")), ["new"]);
  assert.equal(await countAlive(second, ["z-login"]), 1);
});

test("a peer ends what the commanding node has evicted, and an old disk brings nothing back", async (t) => {
  const site = await DiskSite.open();
  t.after(() => site.close());
  const small = await site.add("small", { SESSIONCAST_SESSIONS_COUNT_MAX: "50" }).start();
  const large = await site.add("large").start();
  await site.cluster.converged();
  const ids = await logIn(large, 300);
  await site.written(large);
  const [disk, copy] = [site.directoryOf("large"), site.directoryOf("copy")];
  cpSync(disk, copy, { recursive: true, filter: (path) => !path.endsWith("/lock") });
  const { code, stdout, stderr } = await logOutAll(small, "--json");
  assert.equal(code, 0, stderr);
  const { sessions, nodes, complete } = JSON.parse(stdout);
  assert.deepEqual([sessions, nodes, complete], [300, 2, true]);
  await large.kill("SIGKILL");
  rmSync(disk, { recursive: true });
  cpSync(copy, disk, { recursive: true });
  await large.start();
  await site.cluster.converged(0);
  assert.equal(await countAlive(large, ids), 0);
});

test("sessions that the only node has evicted do not return from its disk", async (t) => {
  const site = await DiskSite.open();
  t.after(() => site.close());
  const node = await site.add("only", { SESSIONCAST_SESSIONS_COUNT_MAX: "50" }).start();
  const ids = await logIn(node, 300);
  await site.written(node);
  assert.equal((await logOutAll(node)).code, 0);
  await node.kill("SIGKILL");
  await node.start();
  assert.equal(await countAlive(node, ids), 0);
});

test("a stopped server is named if only its disk may have sessions that the others have evicted", async (t) => {
  const site = await DiskSite.open();
  t.after(() => site.close());
  const settings = { SESSIONCAST_SESSIONS_COUNT_MAX: "100" };
  const running = await site.add("running", settings).start();
  const stopped = await site.add("stopped", settings).start();
  await site.cluster.converged();
  await logIn(running, 20);
  await stopped.kill();
  const whole = await logOutAll(running);
  assert.equal(whole.code, 0, "the tombstones end all that the stopped server has");
  assert.doesNotMatch(whole.stderr, /evicted/);

  await stopped.start();
  await site.cluster.converged(0);
  const ids = await logIn(running, 80);
  await stopped.kill();
  await logIn(running, 100);
  const { code, stderr } = await logOutAll(running);
  assert.equal(code, 1);
  assert.match(stderr, /Unreachable: stopped \(stopped at [\d.:]+\)\. Repeat the command/);
  assert.match(stderr, /Every node has evicted sessions\. If a server is stopped now/);
  await stopped.start();
  await eventually(async () => (await logOutAll(running)).code === 0, "the repeat succeeds");
  assert.equal(await countAlive(stopped, ids), 0);
});

test("while a member is away, it ends what it can and says when to repeat it", async (t) => {
  const { site, first, second } = await openPair(t, { hasDisks: true });
  const ids = await logIn(first, 20);
  second.signal("SIGSTOP");
  const { code, stdout, stderr } = await logOutAll(first);
  assert.equal(code, 1);
  assert.equal(stdout, "ended 20 sessions and 0 other keys on 1 node\n");
  assert.match(stderr, /Unreachable: node-1\. Repeat the command as soon as/);
  second.signal("SIGCONT");
  await site.cluster.converged(0);
  assert.equal(await countAlive(second, ids), 0);
  await eventually(async () => (await logOutAll(first)).code === 0, "the repeat succeeds");
});

test("a peer finishes by itself if the commanding node dies", async (t) => {
  const { first, second } = await openPair(t);
  await logIn(first, 10_000);
  const begun = callSidecar(first.socket, "logoutAll", 0).catch(() => {});
  await eventually(async () => (await second.stats()).sessions.count < 9_000, "the peer follows");
  await first.kill("SIGKILL");
  await begun;
  await eventually(async () => (await second.stats()).sessions.count === 0, "all have ended");
});

test("the sessions in a backing store end too", { skip: withoutRedis() }, async (t) => {
  const { url } = await startRedis(t);
  const site = await backedSite(t, url);
  const [first, second] = [await site.start(), await site.start()];
  const ids = [...(await logIn(first, 600)), ...(await logIn(second, 600))];
  const { code, stdout, stderr } = await logOutAll(first);
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^ended 1,?2\d\d sessions/);
  const later = await logIn(second, 1);
  await site.stored();
  await site.killAll();
  const fresh = await site.start();
  assert.equal(await countAlive(fresh, ids), 0);
  assert.equal(await countAlive(fresh, later), 1);
});

test("without its backing store, it fails and says so", { skip: withoutRedis() }, async (t) => {
  const { url, redis } = await startRedis(t);
  const site = await backedSite(t, url);
  const node = await site.start();
  await logIn(node, 5);
  await redis.ask("CLIENT", "PAUSE", "600000");
  const { code, stderr } = await logOutAll(node);
  assert.equal(code, 1);
  assert.match(stderr, /The backing store could not be read or written/);
});
