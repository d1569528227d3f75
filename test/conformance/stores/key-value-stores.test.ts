/** What only the driver for unstorage and the storage for Better Auth do. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createStorage } from "unstorage";
import { sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import sessioncastDriver, {
  type SessioncastDriverOptions,
} from "../../../src/adapters/unstorage.ts";
import { unavailable } from "../../../src/client/errors.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { openFakeClient } from "../../support/client/fake-client.ts";
import { lifeMs } from "../../support/client/scripted-service.ts";
import {
  accountOf,
  authOrigin,
  betterAuthApp,
} from "../../support/frameworks/whole-session-sites.ts";

async function openStorage(t: TestContext, options: SessioncastDriverOptions = {}) {
  const sidecar = await openFakeClient(t);
  const driver = sessioncastDriver({ client: sidecar.client, ...options });
  return { ...sidecar, storage: createStorage({ driver }) };
}

test("unstorage: keys of any length are listed and cleared by their base, and no others", async (t) => {
  const { storage, client } = await openStorage(t);
  await client.create("a:of-another-app", { value: "stays" });
  const other = createStorage({ driver: sessioncastDriver({ client, prefix: "unstorage:a:" }) });
  await other.setItem("of-another-driver", 1);
  const underA = ["a:1", `a:${"ä".repeat(200)}1`, `a:${"ä".repeat(200)}2`];
  const keys = ["#digest", ...underA, "ab"];
  for (const key of keys) await storage.setItem(key, { key });
  for (const key of keys) assert.deepEqual(await storage.getItem(key), { key });
  assert.deepEqual((await storage.getKeys()).sort(), keys);
  assert.deepEqual((await storage.getKeys("a")).sort(), underA);
  await storage.getMount().driver.clear?.("a:", {});
  assert.deepEqual((await storage.getKeys()).sort(), ["#digest", "ab"]);
  await storage.clear();
  assert.deepEqual([await storage.getKeys(), await storage.hasItem("ab")], [[], false]);
  assert.deepEqual(await other.getKeys(), ["of-another-driver"]);
  assert.notEqual(await client.get("a:of-another-app"), undefined);
});

test("unstorage: listing or clearing a base reads no other item, and clears in parallel", async (t) => {
  const { storage, client } = await openStorage(t, { prefix: "p" });
  for (const key of ["a:1", "a:2", "b:1"]) await storage.setItem(key, key);
  const reads = t.mock.method(client, "get");
  const destroy = client.destroy.bind(client);
  let [running, runningMax] = [0, 0];
  t.mock.method(client, "destroy", (id: string) => {
    runningMax = Math.max(runningMax, ++running);
    return destroy(id).finally(() => running--);
  });
  assert.deepEqual(await storage.getKeys("a"), ["a:1", "a:2"]);
  await storage.getMount().driver.clear?.("a:", {});
  const readIds = new Set(reads.mock.calls.map((call) => call.arguments[0]));
  assert.deepEqual([[...readIds], runningMax], [["pa:1", "pa:2"], 2]);
  assert.deepEqual(await storage.getKeys(), ["b:1"]);
});

test("unstorage: a key is used directly as the id, up to the id length limit", async (t) => {
  const { storage, client } = await openStorage(t, { prefix: "p" });
  const longest = "k".repeat(limits.sessionIdBytesMax - 1);
  for (const key of [longest, `${longest}k`]) await storage.setItem(key, key);
  assert.equal((await client.get(`p${longest}`))?.attributes.value, longest);
  assert.equal(await storage.getItem(`${longest}k`), `${longest}k`);
});

test("unstorage: reading prolongs an item, unless it has a ttl", async (t) => {
  const { storage, pass } = await openStorage(t, { idleMs: "100s" });
  await storage.setItem("session", "a");
  await storage.setItem("code", "b", { ttl: 150 });
  const after = async (seconds: number) => {
    pass(seconds * 1000);
    return [await storage.getItem("session"), await storage.getItem("code")];
  };
  assert.deepEqual(await after(90), ["a", "b"]);
  assert.deepEqual(await after(59), ["a", "b"]);
  assert.deepEqual(await after(1), ["a", null]);
  assert.deepEqual(await after(lifeMs(100_000) / 1000), [null, null]);
  await storage.setItem("code", "again");
  assert.deepEqual(await after(0), [null, "again"]);
});

test("unstorage: a dropped write and wrong options are reported", async (t) => {
  const { storage, client } = await openStorage(t, { reuseKeys: false });
  const warn = t.mock.method(process, "emitWarning", () => {});
  await storage.setItem("key", 1);
  await storage.removeItem("key");
  await storage.setItem("key", 2);
  assert.match(String(warn.mock.calls[0]?.arguments[0]), /remove reuseKeys: false/);
  sessioncastDriver({ client, driver: "sessioncast/unstorage", base: "shop" } as object);
  assert.match(String(warn.mock.calls[1]?.arguments[0]), /no option "base": use prefix/);
  assert.throws(() => sessioncastDriver({ client, ttl: -1 }), /ttl is -1/);
  assert.throws(() => sessioncastDriver({ client, reuseKeys: "no" as never }), /true or false/);
});

test("unstorage: a removed key can be written again, unless reuseKeys is false", async (t) => {
  const { storage, client } = await openStorage(t);
  const driver = sessioncastDriver({ client, prefix: "sessions:", reuseKeys: false });
  const sessions = createStorage({ driver });
  t.mock.method(process, "emitWarning", () => {});
  const uuid = "abcdefab-3c1d-4e7a-9b52-0f6d8c2e41a7";
  for (const key of ["user:42", uuid, `session:${uuid}`, `parked:session:${uuid}`]) {
    for (const each of [storage, sessions]) {
      await each.setItem(key, "first");
      await each.removeItem(key);
      await each.setItem(key, "second");
    }
    assert.deepEqual([await storage.getItem(key), await sessions.getItem(key)], ["second", null]);
  }
});

test("unstorage: an item without a ttl does not expire, nor one that had an idle timeout", async (t) => {
  const { storage, client, pass } = await openStorage(t);
  await createStorage({ driver: sessioncastDriver({ client, idleMs: "1d" }) }).setItem("old", 1);
  await storage.getItem("old");
  await storage.setItem("new", 2);
  pass(400 * 86_400_000);
  assert.deepEqual([await storage.getItem("old"), await storage.getItem("new")], [1, 2]);
});

test("unstorage: a driver without a prefix leaves the records of others alone", async (t) => {
  const { storage, client } = await openStorage(t, { prefix: "" });
  await storage.setItem("own", 1);
  await sessioncastStorage({ client }).set("code", "4711");
  await client.create("session", { cookie: {} });
  assert.deepEqual(await storage.getKeys(), ["own"]);
});

test("Better Auth: a value without a ttl stays, and one with a ttl ends on time", async (t) => {
  const { client, pass } = await openFakeClient(t);
  const { get, set } = sessioncastStorage({ client });
  await set("key", "stays");
  await set("code", "ends", 60);
  pass(60_000);
  assert.equal(await get("code"), null);
  pass(400 * 86_400_000);
  assert.equal(await get("key"), "stays");
});

test("Better Auth: a session list is completed, or returned as stored if the sidecar cannot list", async (t) => {
  const { client } = await openFakeClient(t);
  const { get, set } = sessioncastStorage({ client });
  const logIn = (token: string, userId: string) =>
    set(token, JSON.stringify({ session: { token, userId } }), 60);
  await Promise.all([logIn("listed", "ada"), logIn("lost", "ada"), logIn("other", "bob")]);
  const stored = [{ token: "listed", expiresAt: 1 }];
  await set("active-sessions-ada", JSON.stringify(stored), 60);
  const list = async () => JSON.parse((await get("active-sessions-ada")) ?? "");
  const reads = t.mock.method(client, "get");
  assert.deepEqual(await list(), [...stored, { token: "lost", expiresAt: Date.now() + 60_000 }]);
  const readIds = reads.mock.calls.map((call) => call.arguments[0]);
  assert.deepEqual(readIds, ["better-auth:active-sessions-ada", "better-auth:lost"]);
  t.mock.method(client, "list", () => Promise.reject(unavailable("it is joining")));
  assert.deepEqual(await list(), stored);
});

test("Better Auth: in an outage its routes fail, and leave the cookie alone", async (t) => {
  const { client } = await openFakeClient(t);
  const auth = betterAuthApp()(sessioncastStorage({ client }));
  const { headers } = await auth.api.signUpEmail({ body: accountOf("ada"), asResponse: true });
  const init = { headers: { cookie: headers.getSetCookie()[0]?.split(";")[0] ?? "" } };
  t.mock.method(client, "get", () => Promise.reject(unavailable("no sidecar answers")));
  const response = await auth.handler(new Request(`${authOrigin}/api/auth/get-session`, init));
  assert.deepEqual([response.status, response.headers.getSetCookie()], [500, []]);
});
