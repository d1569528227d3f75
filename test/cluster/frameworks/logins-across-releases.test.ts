/** Logins during an upgrade from 0.12.0, whose sidecar lacks the verb `replace`, and whose stores keep notes. */
import assert from "node:assert/strict";
import { after, before, type TestContext, test } from "node:test";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import type { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as WebStore } from "../../../src/adapters/web.ts";
import { createClient } from "../../../src/client/connect.ts";
import { end, load, plainMiss, replace } from "../../../src/client/store-calls.ts";
import { asLoad } from "../../../src/client/store-switches.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  onFastify,
  type Routes,
  type Site,
} from "../../support/frameworks/framework-sites.ts";
import { type Adapters, adaptersOf } from "../../support/frameworks/release-adapters.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { releaseBin, withoutCommit } from "../../support/processes/old-release.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { releaseOf } from "../../support/releases.ts";

const { commit } = releaseOf("0.12.0");
const skip = withoutCommit(commit);
const timeoutMs = 30_000;
const all = [...frameworks, ...webFrameworks];
const owner = ({ user }: { user?: string }) => user;

/** `/step` waits at the gate, and then takes the user along to a new id. `/id` tells the session's id. */
const routes: Routes = async (path, session, gate) => {
  if (path === "/id") return { id: session.id() };
  if (path !== "/step") return act(path, session, gate);
  const { user } = session.data();
  await gate.pass();
  await session.regenerate(true);
  Object.assign(session.data(), { user, mfa: true });
  return {};
};

let cluster: ProcessCluster;
let newer: SidecarProcess;
let older: SidecarProcess;
let adapters: Adapters;

before(async () => {
  if (skip) return;
  adapters = await adaptersOf(commit);
  cluster = await ProcessCluster.sealed();
  newer = cluster.add("new");
  older = Object.assign(cluster.add("old"), { bin: releaseBin(commit) });
  await Promise.all([newer.start(), older.start()]);
  await cluster.converged(0);
});
after(() => cluster?.close());

async function serve(
  t: TestContext,
  framework: Framework,
  { socket }: SidecarProcess,
  options: StoreOptions<never> = {},
  release?: Adapters,
) {
  const store = framework.openStore({ socket, timeoutMs, ...options } as StoreOptions, release);
  t.after(() => store.close());
  return { ...(await framework.serve(t, store, { routes })), store };
}

const runOnOlder = (...words: string[]) =>
  runCommand([...words, "--socket", older.socket], {}, [], older.bin);

test("a request before the greeting falls back, and doctor does not mind the refused verb", {
  skip,
}, async (t) => {
  const findings = async () => {
    const { code, stdout } = await runOnOlder("doctor");
    return [code, stdout.split("\n").filter((line) => !line.startsWith("ok")).length];
  };
  const refused = async () => Object((await older.stats()).local.refusals).verbUnknown ?? 0;
  const [found, refusedBefore] = [await findings(), await refused()];
  const fresh = () => {
    const client = createClient({ socket: older.socket, timeoutMs });
    t.after(() => client.close());
    return client;
  };
  const client = await older.client();
  const { stamp: loadedStamp } = await client.create("first", {});
  const none = { ifMark: undefined, ifStamp: undefined, alias: undefined };
  const old = { oldId: "first", loadedStamp, needs: "user", ...none } as const;
  assert((await replace(fresh(), "next", {}, { ack: "all" }, old)).applied);
  assert.equal(await load(fresh(), "first", { [asLoad]: { renews: true } } as object), plainMiss);
  assert((await end(fresh(), "next", "logout", { ack: "all" })).applied);
  assert.equal(await refused(), refusedBefore + 3);

  const store = new WebStore({ prefix: "", client: fresh() });
  const session = await store.open(new Request("http://localhost/"), new Headers());
  await session.login({ user: "ada" });
  assert.equal((await client.get(session.id ?? ""))?.attributes.user, "ada");
  assert.deepEqual(await findings(), found);
});

for (const framework of all) {
  test(`${framework.name}: on an old sidecar, a login and a further step end their old ids`, {
    skip,
  }, async (t) => {
    const [site, jar] = [await serve(t, framework, older, { owner }), new CookieJar()];
    await visit(site, "/put/cart/tea", jar);
    const guest = jar.copy();
    await visit(site, "/login/ada/keep", jar);
    assert.deepEqual(await visit(site, "/show", jar), { cart: "tea", user: "ada" });
    const half = jar.copy();
    await (await holdStep(site, jar))();
    assert.partialDeepStrictEqual(await visit(site, "/show", jar), { user: "ada", mfa: true });
    for (const old of [guest, half]) assert.deepEqual(await visit(site, "/show", old), {});
  });
}

test("on an old sidecar, no running request takes its user past logout --all", {
  skip,
}, async (t) => {
  const held = [];
  for (const framework of all) {
    const [site, jar] = [await serve(t, framework, older), new CookieJar()];
    await visit(site, "/login/ada", jar);
    held.push({ framework, site, jar, finish: await holdStep(site, jar) });
  }
  assert.equal((await runOnOlder("logout", "--all", "--yes")).code, 0);
  for (const { framework, site, jar, finish } of held) {
    await finish();
    assert.deepEqual(await visit(site, "/show", jar), {}, framework.name);
    await visit(site, "/login/bob", jar);
    assert.deepEqual(await visit(site, "/show", jar), { user: "bob" }, framework.name);
  }
});

for (const framework of [...webFrameworks, onFastify]) {
  test(`${framework.name}: on an old sidecar, a further step after a logout stores nothing`, {
    skip,
  }, async (t) => {
    for (const options of [{}, { owner }]) {
      const [site, jar] = [await serve(t, framework, older, options), new CookieJar()];
      await visit(site, "/login/ada", jar);
      const finish = await holdStep(site, jar);
      await visit(site, "/logout", jar.copy());
      const count = await site.store.client.count();
      await finish();
      assert.deepEqual(await visit(site, "/show", jar), {});
      assert.equal(await site.store.client.count(), count);
    }
  });
}

test("Fastify's first id ends the session on either sidecar, also after a save by an old store", {
  skip,
}, async (t) => {
  const oldSite = await serve(t, onFastify, newer, {}, adapters);
  for (const [one, two] of [
    [older, newer],
    [newer, older],
  ] as const) {
    const [site, other] = [await serve(t, onFastify, one), await serve(t, onFastify, two)];
    const jar = new CookieJar();
    await visit(site, "/put/cart/tea", jar);
    const { id } = Object(await visit(site, "/id", jar));
    await visit(other, "/login/ada", jar);
    await visit(oldSite, "/put/cart/lamp", jar);
    await visit(site, "/login/ada", jar);
    await (other.store as FastifyStore).destroy(id);
    assert.deepEqual(await visit(site, "/show", jar), {});
  }
});

for (const framework of all) {
  test(`${framework.name}: an old store's notes work on a new sidecar, beside a new store`, {
    skip,
  }, async (t) => {
    const oldSite = await serve(t, framework, newer, { loginGraceMs: 30_000 }, adapters);
    const [site, jar] = [await serve(t, framework, newer), new CookieJar()];
    await visit(site, "/put/cart/tea", jar);
    const [guest, count] = [jar.copy(), await site.store.client.count()];
    await visit(oldSite, "/login/ada", jar);
    assert.equal(await site.store.client.count(), count);
    // Only the note tells the old store that this request must not set a cookie.
    const { cookies } = await guest.visit(`${oldSite.origin}/put/late/1`);
    assert.equal(cookies.join(""), "");
    assert.deepEqual(await visit(site, "/show", guest), {});
    await visit(site, "/login/bob", guest);
    assert.partialDeepStrictEqual(await visit(site, "/show", jar), { user: "ada" });
    assert.partialDeepStrictEqual(await visit(oldSite, "/show", guest), { user: "bob" });
  });
}

test("an old sidecar passes the marks of a replaced id on to a new one", { skip }, async () => {
  const client = await newer.client();
  const { stamp: loadedStamp } = await client.create("marked", {});
  const none = { ifMark: undefined, ifStamp: undefined, alias: undefined };
  const old = { oldId: "marked", loadedStamp, needs: "user", ...none } as const;
  await replace(client, "successor", {}, { ack: "all" }, old);
  await newer.kill("SIGKILL");
  await newer.start();
  await cluster.converged();
  await end(await newer.client(), "marked", "logout", { ack: "all" });
  assert.equal(await (await older.client()).get("successor"), undefined);
});

async function visit(site: Site, path: string, jar: CookieJar): Promise<unknown> {
  const { status, body } = await jar.visit(site.origin + path);
  assert.equal(status, 200, `${JSON.stringify(body)} ${site.errors.join()}`);
  return body;
}

/** Resolves when the step has loaded its session, with a function that lets it end in any way. */
async function holdStep(site: Site, jar: CookieJar): Promise<() => Promise<unknown>> {
  const arrived = site.gate.arrival();
  const step = jar.visit(`${site.origin}/step`);
  await Promise.race([arrived, step]);
  return () => {
    site.gate.release();
    return step;
  };
}
