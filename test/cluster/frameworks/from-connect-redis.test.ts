/** An app moves from connect-redis on a real Redis to the stores, and back by the manual's script. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { RedisStore } from "connect-redis";
import { createClient } from "redis";
import type { SessioncastStore } from "../../../src/adapters/express.ts";
import { importMarkIds } from "../../../src/base/import-marks.ts";
import { ownCheckout } from "../../support/checkout.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  type Framework,
  onExpress,
  onFastify,
  serveExpress,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { examplesOf } from "../../support/manual-examples.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { each, startRedis } from "../../support/redis/migration-site.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";

const skip = withoutRedis();
/** Later versions of the plugin refuse connect-redis. */
const oldFastify = unwrappedFastifies[1] as Framework;
const json = JSON.stringify({ cookie: {}, user: "ada" });

async function open(t: TestContext, nodes: number, settings: Record<string, string> = {}) {
  const { url, redis } = await startRedis(t);
  const site = await RedisSite.sealed(nodes, { settings });
  t.after(() => site.close());
  const runImport = async () => {
    const { code, stderr } = await runCommand(["import", url, "--redis-socket", site.socketOf(0)]);
    assert.equal(code, 0, stderr);
  };
  const storeOn = (at: number, options: object = {}, framework = onExpress) => {
    const socket = site.nodes[at]?.socket;
    const store = framework.openStore({
      socket,
      timeoutMs: 60_000,
      owner: ({ user }) => user,
      ...options,
    });
    t.after(() => store.close());
    return store as SessioncastStore;
  };
  return { url, redis, site, runImport, storeOn };
}

const apps = [
  { framework: onExpress, database: 0, options: {} },
  { framework: onExpress, database: 0, options: { prefix: "shop:" } },
  { framework: oldFastify, database: 2, options: {} },
  { framework: onFastify, database: 0, options: { prefix: "blog:" } },
];

test("logins and logouts survive the move and the way back", { skip }, async (t) => {
  const { url, site, runImport, storeOn } = await open(t, 2);
  for (const { framework, database, options } of apps) {
    const client = await createClient({ url, database })
      .on("error", () => {})
      .connect();
    t.after(() => client.destroy());
    const plain = new RedisStore({ client, ...options });
    const old = await (framework === onExpress
      ? serveExpress(t, plain)
      : oldFastify.serve(t, plain as never));
    const jars = new Map(
      ["idle", "busy", "early", "late", "banned"].map((name) => [name, new CookieJar()]),
    );
    // Each visit has the cookie of the login, even after a logout.
    const visit = async (name: string, at: { origin: string }, path = "/show") =>
      (
        await jars
          .get(name)
          ?.copy()
          .visit(at.origin + path)
      )?.body;
    for (const [name, jar] of jars) await jar.visit(`${old.origin}/login/${name}`);
    await visit("early", old, "/logout");
    await runImport();

    const own = { ...options, importedDatabase: database || undefined };
    const store = storeOn(0, own, framework);
    const [a, b] = [
      await framework.serve(t, store),
      await framework.serve(t, storeOn(1, own, framework)),
    ];
    for (const body of await Promise.all([a, b, a, b].map((at) => visit("busy", at))))
      assert.deepEqual(body, { user: "busy" });
    await visit("busy", a, "/put/cart/tea");
    await Promise.all([visit("late", a, "/logout"), visit("late", b, "/put/cart/tea")]);
    assert.equal((await store.destroyAll("banned")).count, 1);
    const check = async (at: { origin: string }) => {
      assert.deepEqual(await visit("busy", at), { user: "busy", cart: "tea" });
      for (const name of ["early", "late", "banned"])
        assert.deepEqual(await visit(name, at), {}, name);
    };
    await check(b);
    if (options === apps[0]?.options) {
      const cookie = `connect.sid=${jars.get("busy")?.value("connect.sid")}`;
      const shown = await runCommand(["get", cookie, "--socket", site.nodes[0]?.socket ?? ""]);
      assert.match(shown.stdout, /tea/, shown.stderr);
    }

    const script = (examplesOf("migrating-from-redis.md")["back.mjs"] ?? "")
      .replace("Store()", `Store(${JSON.stringify({ ...own, timeoutMs: 60_000 })})`)
      .replace("{ client }", `{ client, ...${JSON.stringify(options)} }`);
    const env = { SESSIONCAST_SOCKET: site.nodes[0]?.socket, REDIS_URL: `${url}/${database}` };
    const back = TestProcess.spawn([process.execPath, "--input-type=module", "-e", script], {
      env,
      cwd: ownCheckout,
    });
    assert.equal(await back.ended, 0, back.output);
    await check(old);
    assert.deepEqual(await visit("idle", old), { user: "idle" });
    await client.flushAll();
  }
});

for (const databases of ["separate", "shared"]) {
  test(`a store sees only its own imports, with ${databases} databases`, { skip }, async (t) => {
    const { redis, site, runImport, storeOn } = await open(t, 1, {
      SESSIONCAST_LOCAL_REDIS_DATABASES: databases,
    });
    const [store, shop, keys] = [
      storeOn(0),
      storeOn(0, { prefix: "shop:" }),
      await site.connect(0),
    ];
    const others = [
      "SET revoked 1",
      "SET sess:count 1",
      "SET shop:count 1",
      "SADD set a",
      "RPUSH list a",
      `SET blog:a ${json}`,
    ];
    await each(
      keys,
      ...others,
      "HSET throttle n 1",
      ...(databases === "shared" ? ["EXPIRE throttle 9999"] : []),
    );
    await each(keys, "SELECT 3", "SET elsewhere 1", "SELECT 0", `SET sess:live ${json}`);
    await store.client.create("native", { cookie: {}, user: "eve" });
    assert.deepEqual(
      [await store.ids(), await store.length(), await store.get("live")],
      [["native"], 1, null],
    );
    await store.clear();
    assert.equal(await keys.ask("DEL", "sess:live"), ":1");

    const imported = ["sess:a", "sess:b", "sess:c", "sess:d", "shop:e", "shop:f"];
    await each(redis, ...imported.map((key) => `SET ${key} ${json} EX 5000`));
    await runImport();
    const endMs = (await store.client.get("sess:a"))?.expiresAt;
    const session = await store.get("a");
    assert.equal((await store.client.get("a"))?.expiresAt, endMs, "a read keeps the deadline");
    await store.destroy("b");
    const logout = await runCommand(["logout", "bob", "--socket", site.nodes[0]?.socket ?? ""]);
    assert.match(logout.stderr, /may still be logged in.*store.destroyAll/s);
    assert.deepEqual([(await store.ids()).sort(), await store.length()], [["a", "c", "d"], 3]);
    assert.deepEqual([await shop.ids(), await store.get("blog:a")], [["e", "f"], null]);
    assert.deepEqual(await storeOn(0, { prefix: "" }).ids(), ["a"]);
    assert.equal(await storeOn(0, { prefix: "blog:" }).get("a"), null, "it was not imported");
    for (const id of ["e", "f"]) await shop.get(id);
    for (const id of importMarkIds(0, "shop:")) await store.client.destroy(id);
    const restarted = storeOn(0, { prefix: "shop:" });
    assert.equal((await restarted.get("f")).user, "ada", "a session outlasts the import's mark");
    await store.set("a", session);
    assert(Number((await store.client.get("a"))?.expiresAt) > Number(endMs), "a save renews it");
    await shop.set("e", Object.assign(await shop.get("e"), { cart: 1 }));
    await runImport();
    assert.deepEqual([await store.get("b"), (await shop.get("e")).cart], [null, 1]);
    await shop.destroyAll("eve");
    await shop.clear();
    assert.equal((await store.destroyAll("ada", { except: "c" })).count, 2);
    assert.deepEqual([await store.ids(), await shop.length()], [["c"], 0]);
    await store.clear();
    assert.equal(
      await keys.ask("EXISTS", "c", "throttle", ...others.map((line) => line.split(" ")[1] ?? "")),
      ":7",
    );
    await keys.ask("SELECT", "3");
    assert.equal(await keys.ask("EXISTS", "elsewhere"), ":1");
  });
}

test("length lists no ids, and follows keys that come, change and go", { skip }, async (t) => {
  const { site, storeOn } = await open(t, 1);
  const [store, keys] = [storeOn(0), await site.connect(0)];
  const list = t.mock.method(store.client, "list");
  await store.set("a", { cookie: {} });
  await each(keys, "SET gone 1", "SET gone 2", "SADD set a", `SET shop:b ${json} EX 5000`);
  assert.equal(await store.length(), 1);
  await each(keys, "DEL gone");
  assert.equal(await store.length(), 1);
  const shop = storeOn(0, { prefix: "shop:", importedDatabase: 0 });
  await shop.set("b", Object.assign(await shop.get("b"), { cart: 1 }));
  assert.deepEqual([await store.length(), list.mock.callCount()], [1, 0]);
  assert.equal(await shop.length(), 1);
});
