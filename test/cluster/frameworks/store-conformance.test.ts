/** What every store has to do, with its real framework, on two real nodes that have a key. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createRequire } from "node:module";
import { after, before, describe, type TestContext, test } from "node:test";
import { createCookie } from "react-router";
import { type SessioncastStorage, sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import type { SharedOptions } from "../../../src/adapters/engine/shared-engine.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { storeIdName } from "../../../src/base/stored-names.ts";
import type { Client } from "../../../src/client/connect.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { frameworks, onFastify, type Site } from "../../support/frameworks/framework-sites.ts";
import { type Adapters, adaptersOf } from "../../support/frameworks/release-adapters.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import {
  accountOf,
  authOrigin,
  betterAuthApp,
  serveBetterAuth,
  serveUnstorage,
} from "../../support/frameworks/whole-session-sites.ts";
import { releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { previousRelease } from "../../support/releases.ts";

interface Subject {
  readonly name: string;
  /** Whether the store takes the options `merge` and `owner`. */
  readonly merges: boolean;
  serve(t: TestContext, options: SharedOptions, older?: Adapters): Promise<Site>;
}

const subjects: readonly Subject[] = [
  ...[...frameworks, ...webFrameworks].map((framework) => ({
    name: framework.name,
    merges: true,
    serve(t: TestContext, options: SharedOptions, older?: Adapters) {
      const store = framework.openStore(options, older);
      t.after(() => store.close());
      return framework.serve(t, store);
    },
  })),
  { name: "unstorage", merges: false, serve: serveUnstorage },
  { name: "Better Auth", merges: false, serve: serveBetterAuth },
];

const timeoutMs = 30_000;
let cluster: ProcessCluster;
let nodes: readonly [SidecarProcess, SidecarProcess];

before(async () => {
  cluster = await ProcessCluster.sealed();
  nodes = [cluster.add("one"), cluster.add("two")];
  await Promise.all(nodes.map((node) => node.start()));
  await cluster.converged(0);
});
after(() => cluster.close());

function onBoth<T>(open: (options: SharedOptions) => T): [T, T] {
  return nodes.map(({ socket }) => open({ socket, timeoutMs })) as [T, T];
}

async function visit(site: Site, path: string, jar: CookieJar): Promise<unknown> {
  const { status, body } = await jar.visit(site.origin + path);
  assert.equal(status, 200, `${JSON.stringify(body)} ${site.errors.join()}`);
  return body;
}

/** Resolves when a request has loaded the session, with a function that lets it save and end. */
async function holdRequest(site: Site, jar: CookieJar): Promise<() => Promise<unknown>> {
  const arrived = site.gate.arrival();
  const slow = visit(site, "/hold/slow/1", jar);
  await Promise.race([arrived, slow]);
  return () => {
    site.gate.release();
    return slow;
  };
}

/** `open` serves the subject's site twice, each time on another node. */
function testTwoSites(
  { name, merges }: Subject,
  open: (t: TestContext, options?: object) => Promise<[Site, Site]>,
  isOneOlder = false,
): void {
  test(`${name}: each request sees the last one on the other node, also after a new login`, async (t) => {
    const [one, two] = await open(t);
    const jar = new CookieJar();
    for (let round = 0; round < 5; round += 1) {
      await visit(one, "/login/ada", jar);
      assert.deepEqual(await visit(two, "/show", jar), { user: "ada" });
      await visit(two, "/put/cart/book", jar);
      assert.deepEqual(await visit(one, "/show", jar), { user: "ada", cart: "book" });
      const stolen = jar.copy();
      // This browser misses the response, and so comes to its next login with the old cookie.
      await visit(two, "/logout", round % 2 === 0 ? jar.copy() : jar);
      assert.deepEqual(await visit(one, "/show", stolen), {});
    }
  });

  for (const merge of merges ? [false, true] : [false]) {
    const outcome = merge ? "both count with merge" : "leave the later session on both";
    test(`${name}: parallel changes on two nodes ${outcome}`, async (t) => {
      const [one, two] = await open(t, merge ? { merge } : {});
      const jar = new CookieJar();
      await visit(one, "/login/ada", jar);
      const finish = await holdRequest(two, jar.copy());
      await visit(one, "/put/fast/2", jar);
      await finish();
      const expected = { user: "ada", slow: "1", ...(merge && { fast: "2" }) };
      for (const site of [two, one]) assert.deepEqual(await visit(site, "/show", jar), expected);
    });
  }

  if (merges)
    test(`${name}: with owner, a slow request does not undo the removal of the user`, async (t) => {
      const sites = await open(t, { owner: ({ user }: { user?: string }) => user });
      for (const [one, two] of [sites, sites.toReversed()] as [Site, Site][]) {
        const jar = new CookieJar();
        await visit(one, "/login/removed", jar);
        const finish = await holdRequest(one, jar.copy());
        await visit(two, "/remove/user", jar);
        await finish();
        assert.deepEqual(await visit(one, "/show", jar), {});
      }
    });

  test(`${name}: a slow request undoes neither a logout nor the login after it`, async (t) => {
    const [one, two] = await open(t);
    const jar = new CookieJar();
    await visit(one, "/login/ada", jar);
    const old = jar.copy();
    // The frameworks of Node send their cookie with each save, whatever the store does.
    const sendsOldCookie = frameworks.some((each) => each.name === name);
    const finish = await holdRequest(one, sendsOldCookie ? jar.copy() : jar);
    await visit(two, "/logout", jar);
    await visit(two, "/login/bob", jar);
    await finish();
    for (const site of [two, one]) {
      assert.deepEqual(await visit(site, "/show", old.copy()), {});
      const { [storeIdName]: firstId, ...shown } = Object(await visit(site, "/show", jar));
      assert.deepEqual(shown, { user: "bob" });
      // A Fastify store of 0.12.0 takes the first id for a value, and so keeps it through its saves.
      assert.equal(firstId !== undefined, isOneOlder && site === one && name === onFastify.name);
    }
  });
}

for (const subject of subjects) {
  testTwoSites(subject, (t, more) =>
    Promise.all(onBoth((options) => subject.serve(t, { ...options, ...more }))),
  );
}

const { version, commit } = previousRelease;
let mixed: ProcessCluster;
let newer: SidecarProcess;
let older: SidecarProcess;
let adapters: Adapters;

describe(`an app of ${version} on a new sidecar, and a new app on one of ${version}`, {
  skip: withoutCommit(commit),
}, () => {
  before(async () => {
    adapters = await adaptersOf(commit);
    mixed = await ProcessCluster.sealed();
    newer = mixed.add("new");
    older = Object.assign(mixed.add("old"), { bin: releaseBin(commit) });
    await Promise.all([newer.start(), older.start()]);
    await mixed.converged(0);
  });
  after(() => mixed.close());

  for (const subject of subjects) {
    testTwoSites(
      subject,
      (t, more) =>
        Promise.all([
          subject.serve(t, { socket: newer.socket, timeoutMs, ...more }, adapters),
          subject.serve(t, { socket: older.socket, timeoutMs, ...more }),
        ]),
      true,
    );
  }

  testMixedParts();
});

/** A new store with an old sidecar or client, and the reverse. */
function testMixedParts(): void {
  const owner = ({ user }: { user?: string }) => user;

  test("on an old sidecar, saves that the app does not await stay in order", async (t) => {
    const store = new SessioncastStore({ socket: older.socket, timeoutMs, owner });
    t.after(() => store.close());
    await store.set("twice", { cookie: {} });
    const session = await store.get("twice");
    const saves = [{ user: "ada" }, { needsCode: true }].map((values) =>
      store.set("twice", Object.assign(session, values)),
    );
    assert.deepEqual(await store.get("twice"), { cookie: {}, user: "ada", needsCode: true });
    await Promise.all(saves);
  });

  test("a store works with a client of the other release", async (t) => {
    const old = new adapters.express.SessioncastStore({ socket: newer.socket, timeoutMs });
    t.after(() => old.close());
    for (const store of [
      new SessioncastStore({ client: old.client, owner }),
      new adapters.express.SessioncastStore({ client: await newer.client(), owner }),
    ]) {
      await store.set("lent", { cookie: {}, user: "ada" });
      const [slow, logout] = [await store.get("lent"), await store.get("lent")];
      await store.set("lent", Object.assign(logout, { user: undefined }));
      await store.set("lent", Object.assign(slow, { cart: "tea" }));
      assert.deepEqual(await store.get("lent"), { cookie: {} });
    }
  });

  test("a request that has loaded its session before a sidecar's rollback can save", async (t) => {
    const node = await mixed.add("rolled-back").start();
    await mixed.converged();
    const store = new SessioncastStore({ socket: node.socket, timeoutMs });
    t.after(() => store.close());
    await store.set("rollback", { cookie: {} });
    const session = await store.get("rollback");
    // This stretches the jitter of the reconnect, so that the save is what opens the next connection.
    const jitter = t.mock.method(Math, "random", () => 1_000_000);
    await Promise.all([once(store, "disconnect"), node.kill()]);
    jitter.mock.restore();
    await Object.assign(node, { bin: releaseBin(commit) }).start();
    await store.set("rollback", Object.assign(session, { cart: "tea" }));
    assert.equal((await store.get("rollback")).cart, "tea");
  });
}

test("while a sidecar is away its requests fail, and nobody is logged out", async (t) => {
  const shops = [];
  for (const { name, serve } of subjects) {
    const [one, two] = await Promise.all(onBoth((options) => serve(t, options)));
    const jar = new CookieJar();
    await visit(two, "/login/ada", jar);
    shops.push({ name, one, two, jar });
  }
  await nodes[1].kill("SIGKILL");
  for (const { name, one, two, jar } of shops) {
    for (const path of ["/show", "/put/cart/lamp", "/logout"]) {
      const failed = { status: 503, body: { code: "SESSIONCAST_UNAVAILABLE" }, cookies: [] };
      assert.deepEqual(await jar.visit(two.origin + path), failed, `${name} ${path}`);
    }
    await visit(one, "/put/cart/book", jar);
  }
  await nodes[1].start();
  await cluster.converged();
  for (const { name, two, jar } of shops) {
    assert.deepEqual(await visit(two, "/show", jar), { user: "ada", cart: "book" }, name);
  }
});

function openStorages(t: TestContext): [SessioncastStorage, SessioncastStorage] {
  const storages = onBoth(sessioncastStorage);
  t.after(() => Promise.all(storages.map(({ client }) => client.close())));
  return storages;
}

function cookieOf({ headers }: { readonly headers: Headers }): { cookie: string } {
  return { cookie: headers.getSetCookie()[0]?.split(";")[0] ?? "" };
}

test("Better Auth: the list of sessions has every login, and all of them can be revoked", async (t) => {
  const app = betterAuthApp();
  const [one, two] = openStorages(t).map((storage) => app(storage).api);
  assert(one && two);
  const call = { body: accountOf("ada"), returnHeaders: true } as const;
  await two.signOut({ headers: cookieOf(await one.signUpEmail(call)) });
  const headers = cookieOf(await one.signInEmail(call));
  assert.equal((await two.listSessions({ headers })).length, 1);
  const others = await Promise.all([one, two, one, two].map((api) => api.signInEmail(call)));
  assert.equal((await two.listSessions({ headers })).length, 5);
  await one.revokeOtherSessions({ headers });
  for (const other of others)
    assert.equal(await two.getSession({ headers: cookieOf(other) }), null);
  assert.equal((await two.listSessions({ headers })).length, 1);
  await two.revokeSessions({ headers });
  assert.equal(await one.getSession({ headers }), null);
});

test("Better Auth: its rate limit counts the requests of both nodes", async (t) => {
  const app = betterAuthApp();
  const servers = openStorages(t).map((storage) => app(storage, true));
  const headers = { "content-type": "application/json", "x-forwarded-for": "192.0.2.1" };
  const init = { method: "POST", headers, body: JSON.stringify(accountOf("eve")) };
  const tries = [...servers, ...servers, ...servers, ...servers].map((server) =>
    server.handler(new Request(`${authOrigin}/api/auth/sign-in/email`, init)),
  );
  const statuses = (await Promise.all(tries)).map(({ status }) => status);
  assert.deepEqual(statuses.sort(), [401, 401, 401, 429, 429, 429, 429, 429]);
});

test("Better Auth: only one of two nodes gets a one-time code, whose key can be used again", async (t) => {
  const [one, two] = openStorages(t);
  for (let round = 0; round < 10; round += 1) {
    await one.set("verification:ada", `code ${round}`, 600);
    const taken = [one, two, one, two].map(({ getAndDelete }) => getAndDelete("verification:ada"));
    assert.deepEqual((await Promise.all(taken)).filter(Boolean), [`code ${round}`]);
    await two.delete("verification:ada");
  }
});

test("Better Auth: a counter ends a fixed time after its first call", async (t) => {
  const [{ increment, client }, other] = openStorages(t);
  assert.equal(await increment("tries", 3600), 1);
  const { expiresAt } = (await client.get("better-auth:tries")) ?? {};
  assert.equal(await other.increment("tries", 7200), 2);
  assert.equal(await other.get("tries"), "2");
  assert.equal(Math.round(((expiresAt ?? 0) - Date.now()) / 3_600_000), 1);
  assert.equal((await client.get("better-auth:tries"))?.expiresAt, expiresAt);
});

test("hot reloading of all modules keeps one connection", async (t) => {
  const require = createRequire(import.meta.url);
  const options = { socket: nodes[0].socket, timeoutMs };
  const reload = () => {
    for (const path of Object.keys(require.cache)) {
      if (/[\\/]dist[\\/]cjs[\\/]/.test(path)) delete require.cache[path];
    }
    const { SessioncastStorage: RouterStorage } = require("sessioncast/react-router");
    const clients: Client[] = [
      new (require("sessioncast/web").SessioncastStore)({
        ...options,
        prefix: "",
        owner: () => "ada",
      }).client,
      new (require("sessioncast/express").SessioncastStore)({ ...options, prefix: "" }).client,
      new (require("sessioncast/hono").SessioncastStore)({ ...options, prefix: "" }).client,
      new RouterStorage({ ...options, prefix: "", cookie: createCookie("s") }).client,
      require("sessioncast/unstorage").default(options).getInstance(),
      require("sessioncast/better-auth").sessioncastStorage({ ...options, prefix: "" }).client,
    ];
    return clients;
  };
  const opened = async () => Number((await nodes[0].stats()).local.connections);
  const openedBefore = await opened();
  const clients = [reload(), reload(), reload()].flat();
  await Promise.all(clients.map((client) => client.ping()));
  assert.equal(await opened(), openedBefore + 1);
  t.after(() => Promise.all(clients.map((client) => client.close())));
  // The connection is of the first copy of the modules, and the class of the last.
  await assert.rejects(clients.at(-1)?.get("") as never, require("sessioncast").SessioncastError);
});
