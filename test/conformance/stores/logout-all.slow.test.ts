/** A running request takes no login past `logout --all`, with real frameworks. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { sessioncastStorage } from "../../../src/adapters/better-auth.ts";
import sessioncastDriver from "../../../src/adapters/unstorage.ts";
import { Participant } from "../../../src/daemon/logout-all/participant.ts";
import { startServer } from "../../../src/local/native/server.ts";
import { LogoutRules } from "../../../src/local/redis/key-facts.ts";
import type { Driver } from "../../../src/net/driver.ts";
import { socketPathFor } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  type Routes,
  unwrappedFastifies,
} from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { LoneReplica, startWallMs } from "../../support/replica/lone-replica.ts";
import { loneService } from "../../support/replica/lone-service.ts";

/** `/keep/before` and `/keep/after` give the user a new id, and wait before or after that. */
const routes: Routes = async (path, session, gate) => {
  if (!path.startsWith("/keep")) return act(path, session, gate);
  const { user } = session.data();
  if (path === "/keep/before") await gate.pass();
  await session.regenerate(true);
  if (path === "/keep/after") await gate.pass();
  session.data().user = user;
  await session.save();
  return {};
};

async function openSidecar(t: TestContext) {
  const lone = new LoneReplica({}, Date.now() - startWallMs);
  lone.settle();
  const host = { replica: lone.replica, now: () => lone.now, wakeForWrites() {} };
  const driver = host as unknown as Driver;
  const participant = new Participant({ driver, disk: undefined, rules: new LogoutRules() });
  const path = socketPathFor(t);
  const server = await startServer({ path, service: participant.guard(loneService(lone)) });
  t.after(() => server.close());
  const cutOff = () => participant.follow({ cutoff: lone.replica.writer.stamp(0).time });
  return { options: { socket: path, timeoutMs: 60_000 }, cutOff };
}

async function openSite(t: TestContext, framework: Framework) {
  const { options, cutOff } = await openSidecar(t);
  const store = framework.openStore(options);
  const { origin, gate } = await framework.serve(t, store, { routes });
  t.after(() => store.close());
  const jar = new CookieJar();
  const visit = async (page: string) => Object((await jar.visit(origin + page)).body);
  return { gate, visit, cutOff };
}

for (const framework of [...frameworks, ...unwrappedFastifies, ...webFrameworks]) {
  test(`${framework.name}: a running request takes no login along to a new id`, async (t) => {
    const { gate, visit, cutOff } = await openSite(t, framework);
    for (const page of ["/keep/before", "/keep/after"]) {
      await visit("/login/ada");
      await visit("/keep");
      assert.equal((await visit("/show")).user, "ada", "later logins and new ids hold");
      const arrival = gate.arrival();
      const running = visit(page);
      await arrival;
      cutOff();
      gate.release();
      await running;
      assert.equal((await visit("/show")).user, undefined, page);
    }
  });
}

test("unstorage: a key that was read before is written again, except with reuseKeys: false", async (t) => {
  const { options, cutOff } = await openSidecar(t);
  for (const reuseKeys of [undefined, false]) {
    const driver = sessioncastDriver({ ...options, prefix: `${reuseKeys}:`, reuseKeys });
    t.after(() => driver.getInstance().close());
    const key = "3f2c9a1e-7b5d-4046-af91-8d2e6c0b7a54";
    await driver.setItem(key, "old");
    await driver.getItem(key);
    cutOff();
    await driver.setItem(key, "new");
    assert.equal(await driver.getItem(key), reuseKeys === false ? null : "new");
  }
});

test("Better Auth: a running request does not save its session back, and other keys are written again", async (t) => {
  const { options, cutOff } = await openSidecar(t);
  const storage = sessioncastStorage(options);
  t.after(() => storage.client.close());
  const session = JSON.stringify({ session: { token: "token-of-ada", userId: "ada" } });
  const entries = Object.entries({ "token-of-ada": session, "verification:ada": "123456" });
  for (const [key, value] of entries) {
    await storage.set(key, value, 600);
    await storage.get(key);
  }
  cutOff();
  for (const [key, value] of entries) await storage.set(key, value, 600);
  assert.deepEqual(await Promise.all(entries.map(([key]) => storage.get(key))), [null, "123456"]);
});
