/** `why --owner`, `list --owner` and the causes of endings, on real sidecars. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import express from "express";
import session from "express-session";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { listen } from "../../support/frameworks/framework-sites.ts";
import { limits } from "../../support/limits.ts";
import { codeIn, procedure } from "../../support/procedures.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const passport = createRequire(import.meta.url)("passport");
for (const step of ["serializeUser", "deserializeUser"]) {
  passport[step]((user: string, done: (error: null, user: string) => void) => done(null, user));
}

async function open(t: TestContext): Promise<ProcessCluster> {
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  return cluster;
}

async function run({ socket }: SidecarProcess, ...words: string[]): Promise<string> {
  const { stdout, stderr } = await runCommand([...words, "--socket", socket]);
  assert.notEqual(stdout, "", stderr);
  return stdout;
}

const json = async (node: SidecarProcess, ...words: string[]) =>
  JSON.parse(await run(node, ...words, "--json", "--full"));

const idsOf = ({ sessions }: { sessions: { id: string }[] }) => sessions.map(({ id }) => id).sort();

/** The state, host and cause of each ending, the earliest first. */
async function endingsOf(node: SidecarProcess, ...words: string[]): Promise<string[]> {
  const { endings } = await json(node, "why", "--owner", ...words);
  const told: { state: string; ended: { by?: string }; cause?: string }[] = endings;
  return told.map(({ state, ended, cause }) => [state, ended.by, cause].join(" ").trim()).reverse();
}

/** A Passport app beside this sidecar. Returns its origin. */
function serve(
  t: TestContext,
  { socket }: SidecarProcess,
  secret = "of the test",
): Promise<string> {
  const owner = (values: { passport?: { user: string } }) => values.passport?.user;
  const store = new SessioncastStore({ socket, timeoutMs: 60_000, owner, prefix: "shop" });
  t.after(() => store.close());
  const plain = session({ store, secret, resave: false, saveUninitialized: false });
  const app = express().use(store.consistent(plain), passport.session());
  app.use(async (request, response) => {
    const [, action = "", user = ""] = request.path.split("/");
    const call = (...given: string[]) =>
      promisify(Reflect.get(request, action)).call(request, ...given);
    if (action === "login") await call(user);
    if (action === "logout") await call();
    if (action === "everywhere") await store.destroyAll(user);
    response.json(Reflect.get(request, "user") ?? null);
  });
  return listen(t, app);
}

test("why --owner shows each way in which a Passport user was logged out, once", async (t) => {
  const cluster = await open(t);
  const [one, two] = [await cluster.add("one").start(), await cluster.add("two").start()];
  const [atOne, atTwo] = [await serve(t, one), await serve(t, two)];
  const [ada, bob] = [new CookieJar(), new CookieJar()];
  await bob.visit(`${atOne}/login/bob`);
  await ada.visit(`${atOne}/login/ada`);
  await ada.visit(`${atTwo}/logout`);
  await ada.visit(`${atTwo}/login/ada`);
  await bob.visit(`${atOne}/everywhere/ada`);
  await ada.visit(`${atOne}/login/ada`);
  await run(two, "logout", "ada", "--prefix", "shop");
  assert.equal((await ada.visit(atOne)).body, null);
  await ada.visit(`${atTwo}/login/ada`);

  // A node that has seen none of this asks the others.
  const three = await cluster.add("three").start();
  for (const node of [one, two, three]) {
    assert.deepEqual(await endingsOf(node, "ada", "--prefix", "shop"), [
      "disowned two app",
      "destroyed one logout_everywhere",
      "destroyed two operator",
    ]);
  }
  const text = await run(three, "why", "--owner", "ada", "--prefix", "shop");
  assert.match(text, /^ada has 1 active session and 3 recent endings\n/);
  assert.match(text, /^a session created \S+ was destroyed .* on two: by an operator's command$/m);
  assert.match(
    text,
    /^a session created \S+ was destroyed .* on one: by the app's "log out every/m,
  );
  assert.match(text, /^a session created \S+ lost its user .* on two: by the app, at a logout/m);
  assert.match(text, /^shop…\w{6} is active\ncreated .* on two\n/m);
  assert.match(text, /^The nodes remember the endings since .* as far back as one does\.$/m);
  assert.match(text, /^Sessions of Redis clients have no owner/m);
  assert.deepEqual(await endingsOf(one, "bob", "--prefix", "shop"), []);
  assert.match(await run(one, "why", "--owner", "ada"), /^ada has 0 active .*pass --prefix/s);
  const ofName = ["Ada Lovelace", "--prefix", "shop"];
  assert.match(await run(one, "why", "--owner", ...ofName), /^Give the user's id exactly as/m);
  const { stderr } = await runCommand(["logout", ...ofName, "--socket", one.socket]);
  assert.match(stderr, /^Give the user's id exactly as/);

  await run(three, "logout", "--all", "--yes");
  const ofBob = await endingsOf(three, "bob", "--prefix", "shop");
  assert.match(ofBob.join(), /^destroyed \w+ operator_all$/);

  await one.kill("SIGKILL");
  assert.match(await run(two, "why", "--owner", "ada", "--prefix", "shop"), /^No reply from one,/m);
});

test("after a leak of the cookie secret, the manual's steps end the old sessions", async (t) => {
  const { text } = procedure("config/manual/operating.md", "Log everybody out", [1, 0]);
  const node = await (await open(t)).add("one").start();
  const active = async () => idsOf(await json(node, "why", "--owner", "ada", "--prefix", "shop"));
  const [leaked, renewed] = [await serve(t, node, "leaked"), await serve(t, node, "new")];
  const ada = new CookieJar();
  await ada.visit(`${leaked}/login/ada`);
  assert.equal((await ada.visit(renewed)).body, null);
  assert.equal((await active()).length, 1, "a new secret ends no session");
  await run(node, ...codeIn(text, "logout --all").split(" ").slice(1), "--yes");
  assert.deepEqual(await active(), []);
  await ada.visit(`${renewed}/login/ada`);
  assert.equal((await ada.visit(renewed)).body, "ada");
});

test("why --owner shows expiries, new ids, and evictions that no node has made up for", async (t) => {
  const cluster = await open(t);
  const full = await cluster.add("full", { SESSIONCAST_SESSIONS_COUNT_MAX: "100" }).start();
  const client = await full.client();
  const crowd = (name: string) =>
    Promise.all(
      Array.from({ length: 300 }, (_, at) => client.create(`${name}-${at}`, {}, { ack: "all" })),
    );
  await client.create("brief", {}, { owner: "zoë", idleMs: 1 });
  await eventually(async () => (await endingsOf(full, "zoë")).join() === "expired", "the expiry");
  await client.create("old", {}, { owner: "bob" });
  await client.rotate("old", "new");
  assert.match(await run(full, "why", "--owner", "bob"), / got a new id .* on full, as at a login/);
  await client.create("lost", {}, { owner: "eve" });
  await crowd("first");
  assert.deepEqual(await endingsOf(full, "eve"), ["evicted full"]);

  await cluster.add("roomy").start();
  await client.create("kept", {}, { owner: "ada" });
  await crowd("second");
  const told = await json(full, "why", "--owner", "ada");
  assert.deepEqual([idsOf(told), told.endings], [["kept"], []]);

  // The peer holds them all, but names only the first of so many sessions.
  const ids = Array.from({ length: 2 * limits.liveLoginsToldMax }, (_, at) => `kim-${1_000 + at}`);
  await Promise.all(ids.map((id) => client.create(id, {}, { owner: "kim", ack: "all" })));
  const many = await json(full, "why", "--owner", "kim");
  assert.deepEqual([many.endings, many.moreEndings, many.hidesLapses], [[], false, true]);
});

test("list and why find all that logout ends with the same words", async (t) => {
  const cluster = await open(t);
  await cluster.add("roomy").start();
  const full = await cluster.add("full", { SESSIONCAST_SESSIONS_COUNT_MAX: "100" }).start();
  const client = await full.client();
  const owners = {
    plain: "ada",
    "shop-1": "shop:ada",
    "without-prefix": "shop:ada",
    "shop-named": "ada",
    "better-auth:1": "better-auth::u1",
  };
  for (const [id, owner] of Object.entries(owners)) await client.create(id, {}, { owner });
  const crowd = (name: string) =>
    Promise.all(
      Array.from({ length: 300 }, (_, at) => client.create(`${name}-${at}`, {}, { ack: "all" })),
    );
  const cases = [
    // The last id is only listed: it has the prefix, and the very name as its owner.
    [["ada", "--prefix", "shop"], 2, ["shop-1", "shop-named", "without-prefix"]],
    [["u1"], 1, ["better-auth:1"]],
    [["ada"], 2, ["plain", "shop-named"]],
  ] as const;
  for (const [words, ended, ids] of cases) {
    for (const command of ["list", "why"]) {
      await crowd(`${command} ${words}`);
      const held = await client.list({ owner: owners[ids[0]] });
      assert.deepEqual(held.sessions, [], "the node has evicted them");
      assert.deepEqual(idsOf(await json(full, command, "--owner", ...words)), ids, command);
    }
    assert.equal(JSON.parse(await run(full, "logout", ...words, "--json")).count, ended);
    assert.deepEqual(await endingsOf(full, ...words), Array(ended).fill("destroyed full operator"));
  }
});

test("list --owner pages through more sessions than the node can hold", async (t) => {
  const cluster = await open(t);
  const roomy = await cluster.add("roomy").start();
  const full = await cluster.add("full", { SESSIONCAST_SESSIONS_COUNT_MAX: "100" }).start();
  const client = await roomy.client();
  const ids = Array.from({ length: 1_100 }, (_, at) => `s-${at}`).sort();
  await Promise.all(ids.map((id) => client.create(id, {}, { owner: "ada", ack: "all" })));
  const few = await json(full, "list", "--owner", "ada", "--limit", "3");
  assert.deepEqual([idsOf(few), few.more], [ids.slice(0, 3), true]);
  const all = await json(full, "list", "--owner", "ada", "--limit", "2000");
  assert.deepEqual([idsOf(all), all.more], [ids, false]);
});

test("why tells the causes apart, and names the host after a rolling restart", async (t) => {
  const cluster = await open(t);
  const nodes = ["one", "two"].map((name) =>
    cluster.add(name, { SESSIONCAST_SESSIONS_DIRECTORY: join(cluster.directory, name) }),
  );
  for (const node of nodes) await node.start();
  const [one, two] = nodes as [SidecarProcess, SidecarProcess];
  const client = await one.client();
  const ids = ["ada", "bob", "eve", "kim"];
  for (const id of ids) await client.create(id, {}, { owner: id });
  await client.destroy("ada");
  await client.destroyAll({ owner: "bob" });
  await run(one, "logout", "eve");
  await run(one, "destroy", "kim");
  const told = async (node: SidecarProcess) => {
    const stories = await Promise.all(ids.map((id) => json(node, "why", id)));
    return stories.map(({ ended, cause }) => `${ended.by} ${cause}`);
  };
  for (const node of nodes)
    assert.deepEqual(await told(node), [
      "one app",
      "one logout_everywhere",
      "one operator",
      "one operator",
    ]);

  for (const node of [one, two, one, two]) {
    await node.kill();
    await node.start();
  }
  for (const node of nodes) assert.deepEqual(await told(node), Array(4).fill("one unknown"));
  assert.match(await run(two, "why", "bob"), / on one: the cause is no longer known/);
});

test("why --owner finds what only a backing store holds", { skip: withoutRedis() }, async (t) => {
  const site = await backedSite(t, (await startRedis(t)).url);
  const first = await (await site.start()).client();
  for (const id of ["phone", "laptop"]) await patiently(() => first.set(id, {}, { owner: "ada" }));
  await site.stored();
  await site.killAll();
  const node = await site.start();
  await run(node, "logout", "ada", "--except", "laptop");
  assert.deepEqual(idsOf(await json(node, "why", "--owner", "ada")), ["laptop"]);
  assert.deepEqual(await endingsOf(node, "ada"), [`destroyed ${node.node} operator`]);
  assert.match(await run(node, "why", "--owner", "ada"), /only the backing store held them/);
});
