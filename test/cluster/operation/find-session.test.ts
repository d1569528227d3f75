/** Commands on one node find the sessions and the refusals of an app on another. */
import assert from "node:assert/strict";
import { createHash, randomUUID } from "node:crypto";
import { join } from "node:path";
import { after, test } from "node:test";
import { askSurvey } from "../../../src/cli/operator-requests.ts";
import { shortId } from "../../../src/cli/output/short-id.ts";
import { findSession, findStory } from "../../../src/cli/session-ids/find-session.ts";
import { Connection } from "../../../src/client/connection.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

const hexOf = (name: string) => createHash("md5").update(name).digest("hex");
const signature = "c".repeat(43);

const cluster = await ProcessCluster.open();
after(() => cluster.close());
const path = join(cluster.directory, "redis.sock");
const one = await cluster.add("one", { SESSIONCAST_LOCAL_REDIS_SOCKET: path }).start();
const two = await cluster.add("two").start();
const redis = await RedisClient.connect(path);
after(() => redis.close());
const [client, { socket }] = [await two.client(), two];
const run = (...words: string[]) => runCommand([...words, "--socket", socket]);
const meant = (id: string, prefix?: string) => findSession(client, { id, prefix, socket });
const told = (id: string, prefix?: string) => findStory(client, { id, prefix, socket });
/** Returns the id of the key, once the other node has it. */
const store = async (key: string, database = 0) => {
  await redis.ask("SELECT", String(database));
  await redis.ask("SET", key, "ada");
  const id = database === 0 ? key : `sessioncast.db${database}:${key}`;
  await eventually(async () => (await client.get(id)) !== undefined, id);
  return id;
};

/** Renews a key until the other node takes the keys with its prefix for sessions. */
const use = (key: string, database = 0) =>
  eventually(async () => {
    await redis.ask("SELECT", String(database));
    await redis.ask("SETEX", key, "1800", `ada ${Date.now()}`);
    const { sessionPrefixes } = await askSurvey(socket);
    return sessionPrefixes.some((each) => each.endsWith(key.replace(/\w+$/, "")));
  }, key);

test("why, get and destroy take a cookie, and why tells of its end", async () => {
  const id = await store(`sess:${hexOf("express")}`, 15);
  const cookie = `connect.sid=s%3A${hexOf("express")}.${signature}`;
  assert.match((await run("why", shortId(id))).stdout, /is active/);
  assert.match((await run("get", cookie)).stdout, /"ada"/);
  assert.equal((await run("destroy", cookie)).stdout, `destroyed ${shortId(id)}\n`);
  assert.equal((await told(cookie)).story.state, "destroyed");
});

test("destroy finds what why finds under an app's own prefix", async () => {
  const django = await store(`shop:1:django.contrib.sessions.cache${hexOf("django")}`, 2);
  const short = hexOf("short").slice(0, 16);
  await use(`gitea:${hexOf("other").slice(0, 16)}`, 3);
  for (const [cookie, id] of [
    [`sessionid=${hexOf("django")}`, django],
    [`i_like_gitea=${short}`, await store(`gitea:${short}`, 3)],
  ] as const) {
    const { id: toldId, advice } = await told(cookie);
    assert.deepEqual([toldId, advice], [id, undefined]);
    assert.equal((await run("destroy", cookie)).stdout, `destroyed ${shortId(id)}\n`);
  }
});

test("destroy only names a key whose prefix has had no sessions", async () => {
  // A prefix without a separator is taken for a part of the id, so only a listing finds the last key.
  for (const prefix of ["revoked:", "user:", "blacklist:token:", "login"]) {
    const text = hexOf(prefix);
    const id = await store(prefix + text);
    const { code, stderr } = await run("destroy", text);
    assert.equal(code, 1);
    assert(stderr.includes(`${shortId(id)} (--prefix '${prefix}')`), stderr);
    assert(await client.get(id));
  }
});

test("for a bare id, destroy reads only the first pages of ids, and why reads all", async (t) => {
  const pages = 100;
  const list = t.mock.method(client, "list", async ({ cursor = "" }: { cursor?: string }) => ({
    sessions: [],
    ...(cursor.length + 1 < pages && { cursor: `${cursor}.` }),
  }));
  for (const [find, text, count] of [
    [meant, hexOf("gone"), 10],
    [meant, `sess:${hexOf("gone")}`, 10],
    [meant, `sid=${hexOf("gone")}`, pages],
    [told, hexOf("gone"), pages],
  ] as const) {
    list.mock.resetCalls();
    await find(text);
    assert.equal(list.mock.callCount(), count, text);
  }
});

test("under two prefixes of an app, destroy asks which one is meant", async () => {
  const id = hexOf("cart");
  await use(`cart:${hexOf("other")}`, 3);
  await use(`login:${hexOf("other")}`);
  const [cart] = [await store(`cart:${id}`, 3), await store(`login:${id}`)];
  for (const find of [meant, told])
    assert.match((await find(id)).advice ?? "", /--prefix 'sessioncast\.db3:cart:'/);
  assert.equal((await meant(id)).id, id);
  assert.equal((await meant(id, "sessioncast.db3:cart:")).id, cart);
  assert.equal((await meant(id, "cart:")).id, cart);
});

test("for an id that is gone, the sidecar is not asked for a story in each database", async (t) => {
  const request = t.mock.method(Connection.prototype, "request");
  const get = t.mock.method(client, "get");
  await meant(hexOf("gone"));
  assert(get.mock.callCount() > 100);
  const [stories, surveys, pages] = [16, 1, 1];
  assert.equal(request.mock.callCount() - get.mock.callCount(), stories + surveys + pages);
});

test("destroy gets no session that the text only resembles", async () => {
  const random = hexOf("resembled");
  for (const key of ["sess:42", "ada", random]) await store(key);
  await store("cart-1", 1);
  for (const text of ["42", "cart-1", "user=ada", `${random}.thumbnail-of-the-avatar`]) {
    const { id, advice } = await meant(text);
    assert.equal(id, text);
    assert.match(advice ?? "", /^This may mean /);
  }
  assert.equal((await told("42")).id, "sess:42");
});

test("destroy does not choose between two, or go on to the second", async () => {
  const id = hexOf("twice");
  const [first, second] = [await store(`sf_s${id}`), await store(`sf_s${id}`, 1)];
  const { code, stderr } = await run("destroy", id);
  assert.equal(code, 1);
  assert(stderr.includes(shortId(first)) && stderr.includes(shortId(second)), stderr);
  assert.equal((await meant(`PHPSESSID=${id}`, "sf_s")).id, first);
  assert((await client.destroy(first)).applied);
  assert.equal((await meant(`sf_s${id}`)).id, first);
  assert.equal((await meant(id)).id, id);
  assert.equal((await told(id)).id, second);
});

/** Stores both keys of Spring's indexed repository. Its JSON serializer writes numbers as digits. */
async function storeSpring(idleSeconds: string, agoMs = 0, namespace = "spring:session") {
  const id = randomUUID();
  const hash = `${namespace}:sessions:${id}`;
  const marker = await store(`${namespace}:sessions:expires:${id}`);
  const times = ["creationTime", "1", "lastAccessedTime", String(Date.now() - agoMs)];
  await redis.ask("HSET", hash, ...times, "maxInactiveInterval", idleSeconds);
  await eventually(async () => (await client.get(hash)) !== undefined, hash);
  return { cookie: btoa(id), hash, marker };
}

test("both keys of a Spring session name its hash, and destroy ends the marker first", async (t) => {
  const { cookie, hash, marker } = await storeSpring("1800");
  for (const text of [cookie, hash, marker, shortId(marker)])
    assert.deepEqual([(await meant(text)).id, (await told(text)).id], [hash, hash]);
  const ended: string[] = [];
  const watcher = await one.client();
  t.after(() => watcher.close());
  await watcher.watch({ prefix: "spring:" }, ({ id = "" }) => ended.push(id));
  assert.equal((await run("destroy", shortId(marker))).stdout, `destroyed ${shortId(hash)}\n`);
  await eventually(() => ended.length >= 2, "both keys have ended");
  assert.deepEqual(ended.slice(-2), [marker, hash]);
  const own = await storeSpring("1800", 0, "shop");
  const { id, advice } = await told(own.cookie);
  assert.deepEqual([id, advice], [own.hash, undefined]);
});

test("keys that only have the names of Spring's are separate sessions", async () => {
  const id = randomUUID();
  const [key, other] = [`app:sessions:${id}`, await store(`app:sessions:expires:${id}`)];
  await client.create(key, { lastAccessedTime: 1, maxInactiveInterval: 0 });
  assert.deepEqual([(await told(key)).story.state, (await told(other)).id], ["alive", other]);
  assert.equal((await run("destroy", key)).code, 0);
  assert.equal((await run("destroy", other)).code, 0, "it has outlived the other key");
});

test("a Spring session has ended when Spring says so, whatever its marker", async () => {
  const stateOf = async ({ cookie }: { cookie: string }) => (await told(cookie)).story.state;
  const loggedOut = await storeSpring("0");
  assert.match((await run("why", loggedOut.cookie)).stdout, / was destroyed: by the app/);
  assert.equal((await run("get", loggedOut.hash)).code, 1);
  assert.equal(await stateOf(await storeSpring("60", 61_000)), "expired");
  assert.equal(await stateOf(await storeSpring("-1", 61_000)), "alive");
  const [hashless, markerless] = [await storeSpring("1800"), await storeSpring("1800")];
  const unreadable = await storeSpring("of another serializer");
  assert.equal(await stateOf(unreadable), "alive");
  for (const id of [hashless.hash, markerless.marker, unreadable.marker]) await client.destroy(id);
  const states = await Promise.all([hashless, markerless, unreadable].map(stateOf));
  assert.deepEqual(states, ["destroyed", "alive", "destroyed"]);
});

test("an encrypted cookie is answered with the forms that work", async () => {
  const cookie = `laravel_session=${"eyJpdiI6".repeat(40)}`;
  for (const find of [meant, told]) await assert.rejects(find(cookie), /short id.*Laravel/);
});

test("no command takes the session of an encrypted cookie for ended", async () => {
  const payload = (length: number) => `CfDJ8${hexOf("ticket").repeat(length)}%2B`;
  for (const [library, cookie] of [
    ["ASP.NET Core", payload(5)],
    ["ASP.NET Core", `.AspNetCore.Session=${payload(5)}`],
    ["ASP.NET Core", `.AspNetCore.Cookies=${payload(20)}`],
    ["Laravel", `laravel_session=${btoa(JSON.stringify({ iv: hexOf("iv"), value: signature }))}`],
  ] as const) {
    for (const command of ["why", "get", "destroy"]) {
      const { stdout, stderr } = await run(command, cookie);
      assert.match(stderr, new RegExp(`encrypted cookie of ${library}.*may still be active`));
      assert.doesNotMatch(stdout + stderr, /ended|never existed/);
    }
  }
  const id = await store(payload(1));
  assert.match((await run("why", id)).stdout, /is active/);
});

test("doctor names the commands that a peer has refused or dropped", async () => {
  await redis.ask("XADD", "events", "*", "kind", "login");
  // One dropped write is only a remark. This user finds no session, and tries again.
  for (const words of [["SET", "ada"], ["DEL"], ["SET", "late"], ["GET"], ["SET", "again"]]) {
    await redis.ask(...words.toSpliced(1, 0, `scs:session:${hexOf("late")}`));
  }
  // A peer that takes two seconds to answer is left out of the report.
  await eventually(async () => {
    const { code, stdout } = await run("doctor", "--json");
    const texts = JSON.parse(stdout).problems.map((each: { text: string }) => each.text);
    const named = /^on one, commands .* They are XADD \(1\)\non one, writes to/m;
    return code === 1 && named.test(texts.join("\n"));
  }, "doctor names both");
  await eventually(async () => {
    const { stdout } = await runCommand(["doctor", "--socket", one.socket]);
    assert.equal(stdout.match(/commands_refused/g)?.length, 1);
    return !stdout.includes("could not learn");
  }, "the peer answers, and adds nothing");
});
