/** Which sidecar the clients of an app's tests reach while the developer's own is running. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { type TestContext, test } from "node:test";
import { SessioncastStore } from "../../../src/adapters/web.ts";
import { type ClientOptions, connect } from "../../../src/client/connect.ts";
import { inBuild } from "../../support/checkout.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { eventually } from "../../support/until.ts";

/** This is the other build, so it shares no module with the clients here. */
const { startTestSidecar }: typeof import("../../../src/adapters/testing.ts") = createRequire(
  import.meta.url,
)(inBuild("dist/cjs/adapters/testing.js"));
const timeoutMs = 60_000;

async function developersSidecar(t: TestContext) {
  const own = await serveFake(t);
  process.env.SESSIONCAST_SOCKET = own.path;
  return own;
}

async function clientFor(t: TestContext, options: ClientOptions = {}) {
  const client = await connect({ timeoutMs, ...options });
  t.after(() => client.close());
  return client;
}

test("stores and clients that outlive a test use the sidecar of the next one", async (t) => {
  const own = await developersSidecar(t);
  const early = await clientFor(t, { nearCache: { maxCount: 10, maxBytes: "1MB" } });
  const named = await clientFor(t, { socket: own.path });
  const created: string[] = [];
  await early.watch({ prefix: "s" }, (event) => event.type === "created" && created.push(event.id));
  for (let round = 1; round <= 3; round++) {
    const sidecar = await startTestSidecar(t);
    const store = new SessioncastStore({ prefix: "", timeoutMs });
    t.after(() => store.client.close());
    await (await store.open(new Map())).login({ user: "ada" });
    assert.equal(await early.get("s"), undefined);
    await early.create("s", {});
    assert(await early.get("s"));
    await eventually(() => created.length === round, "the watch has moved as well");
    assert.equal(await (await clientFor(t, { socket: sidecar.socket })).count(), 2);
    assert.equal(await named.count(), 0);
    await sidecar.stop();
    assert.equal(process.env.SESSIONCAST_SOCKET, own.path);
    // Between two tests they reconnect to the developer's sidecar.
    await Promise.all([early.ping(), store.client.ping()]);
  }
  assert.equal(own.service.count(), 0);
});

test("while two test sidecars run, a client stays with the one for which it was made", async (t) => {
  const own = await developersSidecar(t);
  const early = await clientFor(t);
  const first = await startTestSidecar(t);
  const ofFirst = await clientFor(t);
  await early.create("s", {});
  const second = await startTestSidecar(t);
  assert.deepEqual([await ofFirst.count(), await early.count()], [1, 0]);
  await first.stop();
  assert.equal(process.env.SESSIONCAST_SOCKET, second.socket);
  await second.stop();
  assert.equal(process.env.SESSIONCAST_SOCKET, own.path);
});
