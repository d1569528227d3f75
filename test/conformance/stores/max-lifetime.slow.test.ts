/** The store option `absoluteMs`, in each framework. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { type Framework, frameworks } from "../../support/frameworks/framework-sites.ts";
import { type Adapters, adaptersOf } from "../../support/frameworks/release-adapters.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { withoutCommit } from "../../support/processes/old-release.ts";
import { previousRelease } from "../../support/releases.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const owner = ({ user }: { user?: string }) => user;
const { options: remembering } = await import(
  `data:text/javascript,${encodeURIComponent(examplesOf("lifetimes.md")["remember-me.js"] ?? "")}`
);

async function open(t: TestContext, framework: Framework, replica = {}) {
  const { sockets, pass } = await virtualSidecars(t, replica);
  async function serve(options: StoreOptions, older?: Adapters) {
    const store = framework.openStore({ socket: sockets[0], timeoutMs: 60_000, ...options }, older);
    t.after(() => store.close());
    const { origin } = await framework.serve(t, store, { rolling: true, maxAge: 60_000 });
    const visit = async (jar: CookieJar, path = "/show") =>
      Object((await jar.visit(origin + path)).body);
    return { visit, client: store.client };
  }
  return { serve, pass };
}

for (const framework of frameworks) {
  for (const merge of [false, true]) {
    test(`${framework.name}, merge ${merge}: no use lifts the limit, and the sidecar lets the session expire`, async (t) => {
      const { serve, pass } = await open(t, framework);
      const absoluteMs = (session: { get(name: string): unknown }) =>
        session.get("remember") ? "20s" : 10_000;
      const { visit, client } = await serve({ absoluteMs, merge, owner });
      const [short, long] = [new CookieJar(), new CookieJar()];
      await visit(short, "/put/cart/tea");
      pass(6_000);
      for (const jar of [short, long]) await visit(jar, "/login/ada");
      await visit(long, "/put/remember/yes");
      pass(4_000);
      await visit(short, "/put/cart/mug");
      pass(4_000);
      assert.deepEqual(await visit(short), { user: "ada", cart: "mug" });
      pass(4_000);
      assert.equal((await client.list({ owner: "ada" })).sessions.length, 1);
      assert.deepEqual([owner(await visit(short)), owner(await visit(long))], [undefined, "ada"]);
      pass(8_000);
      assert.deepEqual(await visit(long), {});
    });
  }

  test(`${framework.name}: an older session counts from its first load, and a new user from the login`, async (t) => {
    const { serve, pass } = await open(t, framework);
    const nearCache = { maxCount: 10, maxBytes: "1MB" };
    const [plain, limited] = [
      await serve({ owner }),
      await serve({ owner, absoluteMs: "10s", nearCache }),
    ];
    const [older, guest] = [new CookieJar(), new CookieJar()];
    await plain.visit(older, "/login/ada");
    pass(12_000);
    assert.deepEqual(await limited.visit(older), { user: "ada" });
    await limited.visit(guest, "/put/cart/tea");
    pass(8_000);
    await limited.visit(guest, "/put/user/bob");
    await plain.visit(older, "/put/cart/mug");
    assert.deepEqual(await limited.visit(older), { user: "ada", cart: "mug" });
    await plain.visit(older, "/put/cart/tea");
    pass(4_000);
    assert.deepEqual([await limited.visit(older), owner(await limited.visit(guest))], [{}, "bob"]);
  });

  test(`${framework.name}: the sidecar's limit caps a remembered login`, async (t) => {
    const { serve, pass } = await open(t, framework, { absoluteMsDefault: 5_000 });
    const [{ visit }, jar] = [await serve(remembering), new CookieJar()];
    await visit(jar, "/put/remember/yes");
    pass(4_000);
    assert.deepEqual(await visit(jar), { remember: "yes" });
    pass(2_000);
    assert.deepEqual(await visit(jar), {});
  });

  const skip = withoutCommit(previousRelease.commit);
  test(`${framework.name}: a store of the last release lifts no limit`, { skip }, async (t) => {
    const adapters = await adaptersOf(previousRelease.commit);
    const { serve, pass } = await open(t, framework);
    const [older, limited] = [await serve({}, adapters), await serve({ absoluteMs: "10s" })];
    const [jar, again] = [new CookieJar(), new CookieJar()];
    for (const each of [jar, again]) await limited.visit(each, "/login/ada");
    pass(6_000);
    await older.visit(again, "/login/ada");
    for (const path of ["/show", "/put/cart/tea", "/show"]) {
      assert.equal(owner(await older.visit(jar, path)), "ada");
      pass(2_000);
    }
    assert.deepEqual([await limited.visit(jar), await older.visit(jar)], [{}, {}]);
    assert.equal(owner(await limited.visit(again)), "ada");
  });
}

test("a save of a copy lifts no limit, and a wrong duration is refused", async (t) => {
  const { sockets, pass } = await virtualSidecars(t);
  const options = { socket: sockets[0], timeoutMs: 60_000 };
  const store = new SessioncastStore({ ...options, absoluteMs: (session) => session.limit });
  t.after(() => store.close());
  await store.set("a", { limit: "10s" });
  await store.set("b", { limit: 0 });
  pass(6_000);
  await store.set("a", { ...(await store.get("a")), cart: "tea" });
  pass(6_000);
  assert.deepEqual([await store.ids(), await store.get("a")], [["b"], null]);
  await assert.rejects(store.set("c", {}), /the result of absoluteMs\(\)/);
  assert.throws(() => new SessioncastStore({ ...options, absoluteMs: "soon" }), /absoluteMs/);
});

test("a stream that began before remember me does not end the session when it closes", async (t) => {
  const { sockets, pass } = await virtualSidecars(t);
  const absoluteMs = ({ remember }: { remember?: boolean }) => (remember ? "20s" : "5s");
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000, absoluteMs });
  t.after(() => store.close());
  await store.set("a", { user: "ada" });
  const ofStream = await store.get("a");
  await store.set("a", Object.assign(await store.get("a"), { remember: true }));
  pass(8_000);
  await store.touch("a", ofStream);
  assert.equal((await store.get("a"))?.user, "ada");
});
