/** The commands of an operator whose app is not in the table of libraries. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { ownerMarkOf } from "../../../src/adapters/engine/owner-marks.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { importMarkOf, importMarksDatabase } from "../../../src/base/import-marks.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { problemsOf } from "../../support/processes/host-warnings.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

const hex = (seed: unknown) => createHash("md5").update(String(seed)).digest("hex");
const variable = "SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES";
const punctuated = "q7Lw!x2KpZ9#Vb%41e*8HsYc1R^dm5Ua";

async function site(t: TestContext, rules = "") {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const path = join(cluster.directory, "redis.sock");
  const settings = rules === "" ? {} : { [variable]: rules };
  const one = cluster.add("one", { ...settings, SESSIONCAST_LOCAL_REDIS_SOCKET: path });
  await one.start();
  const redis = await RedisClient.connect(path);
  t.after(() => redis.close());
  const run = (...words: string[]) => runCommand([...words, "--socket", one.socket]);
  return { cluster, settings, one, redis, run };
}

test("doctor names sessions without a rule on any node, until they have one", async (t) => {
  const keys = ["login_tokens:", "shop:"].flatMap((start) =>
    [1, 2, 3].map((at) => start + hex(at)),
  );
  const { cluster, settings, redis } = await site(t, "never=shop:*");
  const { socket } = await cluster.add("two", settings).start();
  const doctor = (...words: string[]) => runCommand(["doctor", ...words, "--socket", socket]);
  let said = "";
  await eventually(async () => {
    for (const key of keys) await redis.ask("SETEX", key, "1800", `ada ${Date.now()}`);
    said = (await doctor()).stdout.replace(/\s+/g, " ");
    return said.includes("no logout rule");
  }, "doctor names the sessions");
  assert.match(said, /Keys like login_tokens:\* behave.*take a new id, or reuse that one\?/);
  assert.doesNotMatch(said, /LOGOUT_RULES|pool|login_tokens:\w/);
  const verdict = await doctor("--json");
  assert.deepEqual(problemsOf(verdict.code, verdict.stdout), []);
});

test("why and doctor name a flush on every node, and only for what it has ended", async (t) => {
  const { cluster, one, redis, run } = await site(t);
  const two = await cluster.add("two").start();
  const says = async (socket: string, ...words: string[]) =>
    (await runCommand([...words, "--socket", socket])).stdout;
  const key = (seed: unknown) => `PHPREDIS_SESSION:${hex(seed)}`;
  await (await one.client()).create("native", { user: "ada" });
  await redis.ask("SETEX", key("elsewhere"), "7200", "ada");
  await redis.ask("SELECT", "1");
  await redis.ask("SETEX", "page", "7200", "text");
  await redis.ask("FLUSHDB");
  assert.match((await run("why", "sessioncast.db1:page")).stdout, /was flushed/);
  assert.doesNotMatch((await run("doctor")).stdout, /FLUSHDB/);
  assert.match((await run("why", hex("elsewhere"))).stdout, /is active/);

  await redis.ask("PSETEX", key("idle"), "1", "ada");
  await eventually(async () => (await redis.ask("GET", key("idle"))) === null, "it expires");
  await redis.ask("SETEX", key(1), "7200", "ada");
  await redis.ask("FLUSHALL");
  await redis.ask("SETEX", key("later"), "7200", "ada");
  await cluster.converged();
  for (const { socket } of [one, two]) {
    const remark = /on one sent FLUSHDB or FLUSHALL, which ended \d sessions/;
    await eventually(
      async () => remark.test((await says(socket, "doctor")).replace(/\s+/g, " ")),
      "doctor remarks",
    );
    assert.match(await says(socket, "why", hex(1)), /was flushed .* on one: .*FLUSHDB/);
    const { state, isFlushed } = JSON.parse(await says(socket, "why", hex(1), "--json"));
    assert.deepEqual([state, isFlushed], ["destroyed", true]);
    for (const id of ["native", hex("later")])
      assert.match(await says(socket, "why", id), /is active/);
  }
  assert.match((await run("why", hex("idle"))).stdout, /expired/);
});

test("get, destroy and why try the configured patterns", async (t) => {
  const { redis, run } = await site(t, "never=a:*,never=b:*:data,pool=*:MWSession:*");
  await redis.ask("SELECT", "2");
  for (const [cookie, key] of [
    [`authelia_session=${punctuated}`, `a:${punctuated}`],
    [hex(1), `b:${hex(1)}:data`],
    [hex(2), `wiki:MWSession:${hex(2)}`],
  ] as const) {
    await redis.ask("SETEX", key, "1800", "ada");
    assert.match((await run("get", cookie)).stdout, /"ada"/, key);
    assert.equal((await run("destroy", cookie)).code, 0, key);
    assert.equal(await redis.ask("GET", key), null);
    assert.match((await run("why", cookie)).stdout, /was destroyed/, key);
  }
});

test("a node that has joined after a logout finds it by the configured pattern", async (t) => {
  const { cluster, settings, redis } = await site(t, "never=a:*");
  await redis.ask("SETEX", `a:${hex(1)}`, "1800", "ada");
  await redis.ask("DEL", `a:${hex(1)}`);
  const { socket } = await cluster.add("two", settings).start();
  assert.match((await runCommand(["why", hex(1), "--socket", socket])).stdout, /was destroyed/);
});

test("without a rule, why tells of an end, and destroy spares a key that is set to off", async (t) => {
  const { redis, run } = await site(t, "off=a:*");
  await redis.ask("SETEX", `a:${punctuated}`, "1800", "ada");
  assert.equal((await run("destroy", punctuated)).code, 1);
  assert.equal(await redis.ask("DEL", `a:${punctuated}`), ":1");
  assert.match((await run("why", punctuated)).stdout, /was destroyed/);
  await redis.ask("PSETEX", `login_tokens:${hex(1)}`, "100", "ada");
  const parts = [{ alg: "HS512" }, { sub: "ada", login_user_key: hex(1) }, "s".repeat(200)];
  const jwt = parts
    .map((each) => Buffer.from(JSON.stringify(each)).toString("base64url"))
    .join(".");
  const isExpired = async () => /expired/.test((await run("why", `Admin-Token=${jwt}`)).stdout);
  await eventually(isExpired, "why tells of the expiry");
});

/** What a store of 0.11.0 without `owner` has left. */
const guessedSession = { cookie: {}, user: "bob", [ownerMarkOf("bob")]: "guess" };

test("a guessed owner does not hide that logout may miss sessions", async (t) => {
  const { one, run } = await site(t);
  const client = await one.client();
  const logIn = (id: string, user: string, options = {}) =>
    new SessioncastStore({ client, ...options }).set(id, { cookie: {}, user });
  await logIn("without-owner", "ada");
  await client.create("guessed", guessedSession, { owner: "bob" });
  await Promise.all(Array.from({ length: 1_000 }, (_, at) => client.create(`guest-${at}`, {})));
  const missed = await run("logout", "ada", "--json");
  assert.deepEqual([missed.code, JSON.parse(missed.stdout).ownersUnknown], [1, true]);
  assert.match(missed.stderr, /may still be logged in.*option owner/);
  const found = await run("logout", "bob");
  assert.deepEqual([found.code, found.stdout], [1, "destroyed 1 session\n"]);
  assert.match(found.stderr, /may still be logged in.*option owner/);

  await logIn("named", "bob", { owner: (session: { user: string }) => session.user });
  const named = await run("logout", "cy");
  assert.deepEqual([named.code, named.stdout], [0, "destroyed 0 sessions\n"]);
  assert.doesNotMatch(named.stderr, /may still be logged in/);
});

test("an owner that the app sets over a store's guess is a named one", async (t) => {
  const { one, run } = await site(t);
  const client = await one.client();
  await client.create("guessed", guessedSession, { owner: "bob" });
  await client.patch("guessed", { owner: "tenant/bob" });
  assert.equal((await run("logout", "cy")).code, 0);
});

test("an imported session gets an owner only if the app names it", async (t) => {
  const owner = (session: { user: string }) => session.user;
  const cases = [
    [{}, ["get"], 1],
    [{ prefix: "sess:" }, ["get"], 1],
    [{ owner }, ["get"], 0],
    [{ owner, prefix: "sess:" }, ["destroyAll", "get"], 0],
  ] as const;
  for (const [options, calls, code] of cases) {
    const { one, redis, run } = await site(t);
    await redis.ask("SETEX", "sess:abc", "1800", JSON.stringify({ cookie: {}, user: "bob" }));
    await redis.ask("SELECT", String(importMarksDatabase));
    await redis.ask("SET", importMarkOf(0, "sess:abc"), "1");
    const store = new SessioncastStore({ client: await one.client(), ...options });
    for (const call of calls) {
      if (call === "get") assert.equal((await store.get("abc"))?.user, "bob");
      else await store.destroyAll("ada");
    }
    const found = await run("logout", "bob", ...("prefix" in options ? ["--prefix", "sess:"] : []));
    assert.deepEqual(
      [found.code, found.stdout],
      [code, code === 0 ? "destroyed 1 session\n" : "destroyed 0 sessions\n"],
      calls.join(),
    );
  }
});

test("logout fails where it cannot know the owners", async (t) => {
  const { one, redis, run } = await site(t);
  const client = await one.client();
  assert.equal((await run("logout", "ada")).code, 0);
  await client.create("of-a-store-without-owners", { user: "ada" });
  const unowned = await run("logout", "ada");
  assert.equal(unowned.code, 1);
  assert.match(unowned.stderr, /may still be logged in.*option owner/);
  for (const command of ["logout", "list --owner", "why --owner"]) {
    const { stdout, stderr } = await run(...command.split(" "), "ada");
    assert.match(stdout + stderr, /such as owner: \(session\) => session\.userId/, command);
  }

  await client.create("owned", {}, { owner: "ada" });
  await redis.ask("SETEX", `cache:${hex(1)}`, "1800", "page");
  for (const count of [1, 0]) {
    const { code, stdout } = await run("logout", "ada", "--json");
    assert.deepEqual([code, JSON.parse(stdout).count], [0, count]);
  }

  await redis.ask("HSET", `spring:session:sessions:${hex(1)}`, "creationTime", "1");
  const { code, stdout, stderr } = await run("logout", "ada", "--json");
  assert.deepEqual([code, JSON.parse(stdout).ownersUnknown], [1, true]);
  assert.match(stderr, /Redis clients have no owner/);
  await client.create("owned-again", {}, { owner: "ada" });
  const mixed = await run("logout", "ada");
  assert.equal(mixed.code, 0);
  assert.match(mixed.stderr, /Redis clients have no owner/);
});
