/** `listLogins` and `destroyLogin`. Nodes that lack sessions are in simulation/scenarios/membership. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCookie } from "react-router";
import { ownerMarkOf } from "../../../src/adapters/engine/owner-marks.ts";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStorage } from "../../../src/adapters/react-router.ts";
import { importMarkIds } from "../../../src/base/import-marks.ts";
import { guessedMarkText, stringName } from "../../../src/base/stored-names.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import { frameworks } from "../../support/frameworks/framework-sites.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

const owner = ({ user }: { user?: string }) => user;

for (const framework of frameworks) {
  test(`${framework.name}: a user sees her logins on another node, and only she ends one`, async (t) => {
    const { sockets, pass } = await virtualSidecars(t);
    const [store, other] = sockets.map((socket) => {
      const options = { socket, timeoutMs: 60_000, prefix: "shop:", owner, absoluteMs: "1m" };
      const opened = framework.openStore(options);
      t.after(() => opened.close());
      return opened as SessioncastStore;
    });
    assert(store && other);
    const { origin } = await framework.serve(t, store);
    const [phone, laptop, bob] = [new CookieJar(), new CookieJar(), new CookieJar()];
    const firstMs = Date.now();
    await phone.visit(`${origin}/login/ada`);
    const { sessions } = await store.client.list({ owner: "shop::ada" });
    const current = sessions[0]?.id.slice("shop:".length) ?? assert.fail();
    pass(5_000);
    await laptop.visit(`${origin}/login/ada`);
    await bob.visit(`${origin}/login/bob`);
    await phone.visit(`${origin}/put/device/phone`);
    const { logins, complete } = await other.listLogins("ada", { current });
    const seconds = (ms = 0) => Math.round((ms - firstMs) / 1_000);
    const shown = logins.map(({ data, isCurrent, startedAt, expiresAt }) =>
      [data.user, data.device, isCurrent, seconds(startedAt), seconds(expiresAt)].join(),
    );
    assert.deepEqual([shown, complete], [["ada,,false,5,65", "ada,phone,true,0,60"], true]);
    assert.doesNotMatch(JSON.stringify(logins), new RegExp(`${current}|sessioncast`));
    const handle = logins[0]?.handle ?? "";
    assert.deepEqual(await other.destroyLogin("bob", handle), { count: 0, complete: true });
    assert.deepEqual(await other.destroyLogin("ada", current), { count: 0, complete: true });
    assert.deepEqual(await other.destroyLogin("ada", handle), { count: 1, complete: true });
    const users = [phone, laptop, bob].map(async (jar) =>
      owner(Object((await jar.visit(`${origin}/show`)).body)),
    );
    assert.deepEqual(await Promise.all(users), ["ada", undefined, "bob"]);
  });
}

test("imported sessions and tokens are listed and ended, and a handle outlasts the first read", async (t) => {
  const { sockets } = await virtualSidecars(t);
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000, owner });
  t.after(() => store.close());
  const { client } = store;
  const all = { ack: "all" } as const;
  await client.create(importMarkIds(0, "sess:")[0] ?? "", { [stringName]: "1" }, all);
  for (const device of ["read", "unread"]) {
    const text = JSON.stringify({ cookie: {}, user: "ada", device });
    await client.create(`sess:${device}`, { [stringName]: text }, all);
    await client.patch(`sess:${device}`, { owner: "ada" });
  }
  const token = await client.issue({ device: "token" }, "1h", { owner: "ada" });
  const { logins } = await store.listLogins("ada");
  assert.deepEqual(logins.map(({ data }) => data.device).sort(), ["read", "token", "unread"]);
  assert.equal((await store.get("read")).user, "ada");
  for (const { handle } of logins) assert.equal((await store.destroyLogin("ada", handle)).count, 1);
  const left = [await store.get("read"), await store.get("unread"), await client.verify(token)];
  assert.deepEqual(left, [null, null, undefined]);
});

test("the calls need the option owner and a user, and can be destructured in React Router", async (t) => {
  const { sockets } = await virtualSidecars(t);
  const options = { socket: sockets[0], timeoutMs: 60_000, prefix: "", cookie: createCookie("id") };
  const [named, unnamed] = [
    new SessioncastStorage({ ...options, owner }),
    new SessioncastStorage(options),
  ];
  t.after(() => Promise.all([named.client.close(), unnamed.client.close()]));
  const { listLogins, destroyLogin } = named;
  assert.deepEqual(await listLogins(undefined as never), { logins: [], complete: false });
  assert.deepEqual(await destroyLogin("ada", undefined as never), { count: 0, complete: true });
  await assert.rejects(unnamed.listLogins("ada"), /listLogins\(\) cannot find .* no owner option/);
});

test("nobody sees or ends the session of another store's user, or one that 0.11.0 has taken for hers", async (t) => {
  const { sockets } = await virtualSidecars(t);
  const options = { socket: sockets[0], timeoutMs: 60_000, owner };
  const plain = new SessioncastStore(options);
  const shop = new SessioncastStore({ ...options, prefix: "shop" });
  t.after(() => Promise.all([plain.close(), shop.close()]));
  await shop.set("a", { cookie: {}, user: "ada", device: "of the shop" });
  await plain.set("b", { cookie: {}, user: "shop:ada", device: "of the forum" });
  for (const user of ["ada", "bob"]) {
    const values = {
      user,
      device: `guessed of ${user}`,
      [ownerMarkOf("shop:ada")]: guessedMarkText,
    };
    await shop.client.create(`shop${user}`, values, { owner: "shop:ada" });
  }
  const [ada, other] = [await shop.listLogins("ada"), await plain.listLogins("shop:ada")];
  assert.deepEqual(
    [ada, other].map(({ logins }) => logins.map(({ data }) => data.device).sort()),
    [["guessed of ada", "of the shop"], ["of the forum"]],
  );
  for (const { handle } of ada.logins)
    assert.equal((await plain.destroyLogin("shop:ada", handle)).count, 0);
});

test("one call ends many logins, and reads each session only once", async (t) => {
  const { sockets } = await virtualSidecars(t);
  const store = new SessioncastStore({ socket: sockets[0], timeoutMs: 60_000, owner });
  t.after(() => store.close());
  const ids = Array.from({ length: 120 }, (_, at) => `id${at}`);
  await Promise.all(ids.map((id) => store.client.create(id, {}, { owner: "bot", ack: "local" })));
  const [kept, ...others] = (await store.listLogins("bot")).logins.map(({ handle }) => handle);
  const get = t.mock.method(store.client, "get");
  assert.deepEqual(await store.destroyLogin("bot", others), { count: 119, complete: true });
  const reads = get.mock.calls.filter((call) => ids.includes(call.arguments[0]));
  assert.equal(reads.length, ids.length + 1);
  assert.deepEqual(
    (await store.listLogins("bot")).logins.map(({ handle }) => handle),
    [kept],
  );
});
