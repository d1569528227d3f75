import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { lifeMs, scriptedService } from "../../support/client/scripted-service.ts";
import { limits } from "../../support/limits.ts";

async function connected(t: TestContext) {
  const fake = await serveFake(t);
  const client = await connect({ socket: fake.path, timeoutMs: 60_000 });
  t.after(() => client.close());
  return { ...fake, client };
}

test("a token returns its data until it expires", async (t) => {
  const { client, service } = await connected(t);
  const token = await client.issue({ user: "ada" }, "30d", { owner: "ada" });
  assert.match(token, /^sct_[A-Za-z0-9_-]{43}$/);
  assert.notEqual(await client.issue({}, 0), token);
  const known = await client.verify<{ user: string }>(token);
  assert.equal(known?.attributes.user, "ada");
  assert.equal(known?.owner, "ada");
  assert.equal(known?.expiresAt, service.nowMs + 30 * 86_400_000);
  service.nowMs += 30 * 86_400_000 + 1;
  assert.equal(await client.verify(token), undefined);
});

test("a crawler's sessions push out no unused token of an owner", async (t) => {
  const { path } = await serveFake(t, { service: scriptedService(Date.now(), { countMax: 50 }) });
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  t.after(() => client.close());
  const owned = await client.issue({}, "30d", { owner: "ada" });
  const anonymous = await client.issue({}, "30d");
  for (let page = 0; page < 200; page++) await client.create(`crawler-${page}`, {});
  assert.equal((await client.verify(owned))?.owner, "ada");
  assert.equal(await client.verify(anonymous), undefined);
});

test("the data that a sidecar stores for a token cannot be used as a token", async (t) => {
  const { client } = await connected(t);
  const token = await client.issue({ user: "ada" }, 0);
  const { sessions } = await client.list();
  const [{ id } = { id: "" }] = sessions;
  assert.match(id, /^token:[0-9a-f]{64}$/);
  assert.equal(await client.verify(id), undefined);
  assert.equal(await client.verify(id.slice("token:".length)), undefined);
  assert.equal((await client.verify(token))?.id, id);
});

test("tokens can be revoked singly or by owner", async (t) => {
  const { client } = await connected(t);
  const owner = "ada";
  const [first = "", second = "", third = ""] = await Promise.all(
    [{ owner }, { owner }, {}].map((options) => client.issue({}, "1h", options)),
  );
  assert.equal((await client.revoke(first)).applied, true);
  assert.equal((await client.revoke(first)).applied, false);
  assert.equal(await client.verify(first), undefined);
  assert.notEqual(await client.verify(second), undefined);
  await client.destroyAll({ owner });
  assert.equal(await client.verify(second), undefined);
  assert.notEqual(await client.verify(third), undefined);
});

test("a token that arrives from another node during verification is accepted", async (t) => {
  const { client, service } = await connected(t);
  const token = await client.issue({ user: "ada" }, "1h");
  const { read } = service;
  let looks = 0;
  service.read = (...request) => {
    looks += 1;
    return looks === 1 ? undefined : read(...request);
  };
  assert.equal((await client.verify(token))?.attributes.user, "ada");
  assert.equal(looks, 2);
});

test("a renewed token stays valid only for requests already in flight", async (t) => {
  const { client, service } = await connected(t);
  const old = await client.issue({ user: "ada" }, "1h", { owner: "ada" });
  const renewed = String(await client.renew(old, "2h"));
  assert.notEqual(renewed, old);
  const known = await client.verify(renewed);
  assert.deepEqual([known?.attributes, known?.owner], [{ user: "ada" }, "ada"]);
  assert.equal(known?.expiresAt, service.nowMs + 7_200_000);
  const graceEnd = (await client.verify(old))?.expiresAt ?? 0;
  assert.ok(graceEnd <= service.nowMs + limits.tokenGraceMsDefault);
  // Who renews the old one again does not prolong it.
  assert.notEqual(await client.renew(old, "2h", { graceMs: "1h" }), undefined);
  assert.ok(((await client.verify(old))?.expiresAt ?? 0) <= graceEnd);
  service.nowMs += lifeMs(limits.tokenGraceMsDefault);
  assert.equal(await client.verify(old), undefined);
  assert.equal(await client.renew(old, "2h"), undefined);
  assert.notEqual(await client.verify(renewed), undefined);
  assert.notEqual(await client.renew(renewed, "2h", { graceMs: 0 }), undefined);
  assert.equal(await client.verify(renewed), undefined);
});

test("a token that is revoked while it is renewed has no successor", async (t) => {
  const { client, service } = await connected(t);
  const old = await client.issue({}, "1h", { owner: "ada" });
  const create = service.create.bind(service);
  service.create = (id, attributes, lifetime) => {
    service.destroyAll("ada", undefined);
    return create(id, attributes, lifetime);
  };
  assert.equal(await client.renew(old, "1h"), undefined);
  assert.equal(await client.count(), 0);
});

test("apps with different prefixes do not accept each other's tokens", async (t) => {
  const { client, path } = await connected(t);
  const shop = await connect({ socket: path, timeoutMs: 60_000, tokenPrefix: "shop:token:" });
  t.after(() => shop.close());
  const token = await shop.issue({}, "1h");
  assert.equal(await client.verify(token), undefined);
  assert.notEqual(await shop.verify(token), undefined);
});

test("an unavailable sidecar is not reported as an invalid token", async (t) => {
  const { client, server } = await connected(t);
  const token = await client.issue({}, "1h");
  await server.close();
  await assert.rejects(client.verify(token), { code: "SESSIONCAST_UNAVAILABLE" });
  await assert.rejects(client.renew(token, "1h"), { code: "SESSIONCAST_UNAVAILABLE" });
  const wrong = undefined as never;
  await assert.rejects(client.verify(wrong), /^SessioncastError: the token is of type undef/);
  await assert.rejects(
    client.issue({}, wrong),
    /^SessioncastError: lifetime is undefined, but has/,
  );
});
