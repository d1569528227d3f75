/** Uses the client and the stores as an app does. It has to end by itself, with clients still open. */
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { once } from "node:events";
import process from "node:process";
import express from "express";
import session from "express-session";
import { Hono } from "hono";
import { createCookie } from "react-router";
import { connect } from "sessioncast";
import { sessioncastStorage } from "sessioncast/better-auth";
import { SessioncastStore } from "sessioncast/express";
import { SessioncastStore as HonoStore } from "sessioncast/hono";
import { SessioncastStorage } from "sessioncast/react-router";
import sessioncastDriver from "sessioncast/unstorage";
import { createStorage } from "unstorage";

const sockets = process.argv.slice(2);
const [a, b] = await Promise.all(sockets.map((socket) => connect({ socket, timeoutMs: 60_000 })));
const all = { ack: "all" };

async function valuesComeBack() {
  const values = {
    text: "grüße 你好 🍪".repeat(20),
    date: new Date(1e12),
    big: 2n ** 70n,
    bytes: Buffer.from([0, 255]),
    large: "x".repeat(900_000),
    nested: { list: [1.5, null, true] },
  };
  await a.create("values", values, { ...all, owner: "ada" });
  assert.deepEqual({ ...(await a.get("values")).attributes }, values);
  const ids = Array.from({ length: 500 }, (_, at) => `many-${at}`);
  await Promise.all(ids.map((id) => a.create(id, { id: id.repeat(200) }, all)));
  const found = await Promise.all(ids.map((id) => b.get(id)));
  assert.deepEqual(
    found.map(({ attributes }) => attributes.id),
    ids.map((id) => id.repeat(200)),
  );
  await b.destroyAll({ owner: "ada", ...all });
  assert.equal(await a.get("values"), undefined);
  await assert.rejects(b.create("many-0", {}), { code: "SESSIONCAST_CONFLICT" });
}

async function atomicCallsAndTokensWork() {
  const counts = await Promise.all([a, b, a].map((client) => client.increment("tries", "count")));
  assert.deepEqual(counts.toSorted(), [1, 2, 3]);
  assert.equal(await a.withLock("job", () => b.lock("job")), undefined);
  const token = await a.issue({ user: "ada" }, "1h");
  assert.equal((await b.verify(token)).attributes.user, "ada");
  await b.revoke(token);
  assert.equal(await a.verify(token), undefined);
}

async function changesAreReported() {
  const nearCache = { maxCount: 10, maxBytes: "1MB" };
  const cached = await connect({ socket: sockets[1], timeoutMs: 60_000, nearCache });
  await a.create("watched", { n: 1 }, all);
  await cached.get("watched");
  let report;
  const reported = new Promise((resolve) => {
    report = resolve;
  });
  const watch = await cached.watch({ prefix: "watched" }, report);
  await a.patch("watched", { set: { n: 2 } });
  assert.equal((await reported).type, "changed");
  assert.equal((await cached.get("watched")).attributes.n, 2);
  await watch.close();
}

async function visitsAreCounted() {
  const servers = [a, b].map((client) => {
    const store = new SessioncastStore({ client });
    const sessions = session({ store, secret: "s", resave: false, saveUninitialized: false });
    const count = (request, response) => {
      request.session.visits = (request.session.visits ?? 0) + 1;
      response.send(`visit ${request.session.visits}`);
    };
    return express().use(store.consistent(sessions), count).listen(0, "127.0.0.1");
  });
  await Promise.all(servers.map((server) => once(server, "listening")));
  let cookie = "";
  for (let visit = 1; visit <= 20; visit++) {
    const url = `http://127.0.0.1:${servers[visit % 2].address().port}/`;
    const response = await fetch(url, { headers: { cookie, connection: "close" } });
    cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
    assert.equal(await response.text(), `visit ${visit}`);
  }
  for (const server of servers) server.close();
}

/** Each store writes on one node, and reads and ends the session on the other. */
async function loginsHold() {
  const onBoth = (make) =>
    sockets.map((socket) => make({ socket, prefix: "shop:", timeoutMs: 60_000 }));
  const apps = onBoth((options) =>
    new Hono()
      .use(new HonoStore(options).middleware)
      .get("/", (c) => c.text(c.var.session.data.user ?? "nobody"))
      .get("/in", (c) => c.var.session.login({ user: "ada" }).then(() => c.text("in")))
      .get("/out", (c) => c.var.session.logout().then(() => c.text("out"))),
  );
  const headers = {
    cookie: (await apps[0].request("/in")).headers.get("set-cookie").split(";")[0],
  };
  assert.equal(await (await apps[1].request("/", { headers })).text(), "ada");
  await apps[1].request("/out", { headers });
  assert.equal(await (await apps[0].request("/", { headers })).text(), "nobody");

  const routers = onBoth(
    (options) => new SessioncastStorage({ ...options, cookie: createCookie("s") }),
  );
  const begun = await routers[0].getSession();
  begun.set("user", "ada");
  const [cookie] = (await routers[0].commitSession(begun)).split(";");
  const found = await routers[1].getSession(cookie);
  assert.equal(found.get("user"), "ada");
  await routers[1].destroySession(found);
  assert.equal((await routers[0].getSession(cookie)).get("user"), undefined);

  const storages = onBoth((options) => createStorage({ driver: sessioncastDriver(options) }));
  await storages[0].setItem("id", { user: "ada" });
  assert.deepEqual(await storages[1].getItem("id"), { user: "ada" });
  await storages[1].removeItem("id");
  assert.equal(await storages[0].getItem("id"), null);

  const secondary = onBoth(sessioncastStorage);
  await secondary[0].set("code", "4711", 600);
  assert.equal(await secondary[1].getAndDelete("code"), "4711");
  assert.equal(await secondary[0].get("code"), null);
}

/** The test restarts the second sidecar when it reads the line. */
async function theClientConnectsAgain() {
  const watch = await b.watch({ prefix: "none" }, () => {});
  const connected = once(b, "connect");
  process.stdout.write("restart\n");
  await connected;
  assert.equal((await b.get("watched")).attributes.n, 2);
  await watch.close();
  await assert.rejects(connect({ socket: `${sockets[0]}.no` }), {
    code: "SESSIONCAST_UNAVAILABLE",
  });
}

await valuesComeBack();
await atomicCallsAndTokensWork();
await changesAreReported();
await visitsAreCounted();
await loginsHold();
await theClientConnectsAgain();
process.stdout.write("done\n");
