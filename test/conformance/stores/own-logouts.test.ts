/** Which calls of `destroy` are a logout, and so end the session of a parallel login. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { SessioncastStore } from "../../../src/adapters/express.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { CookieJar } from "../../support/frameworks/cookie-jar.ts";
import {
  act,
  type Framework,
  frameworks,
  type Gate,
} from "../../support/frameworks/framework-sites.ts";

const optionsFor = async (t: TestContext) => ({
  socket: (await serveFake(t)).path,
  timeoutMs: 60_000,
});

/** Logs in while a slow request has the old id, and returns what the browser sees after both. */
async function race({ origin, gate }: { origin: string; gate: Gate }, slow: string, login: string) {
  const jar = new CookieJar();
  await jar.visit(`${origin}/put/user/guest`);
  const [arrival, answer] = [gate.arrival(), jar.copy().visit(origin + slow)];
  await arrival;
  await jar.visit(origin + login);
  gate.release();
  await answer;
  return (await jar.visit(`${origin}/show`)).body;
}

async function open(t: TestContext, framework: Framework, prefix = "") {
  const store = framework.openStore(await optionsFor(t)) as SessioncastStore;
  t.after(() => store.close());
  for (const name of ["get", "set", "destroy"] as const) {
    const method = store[name];
    store[name] = (id: string, ...rest: unknown[]) =>
      Reflect.apply(method, store, [prefix + id, ...rest]);
  }
  return framework.serve(t, store, {
    async routes(path, session, gate) {
      const id = session.id() ?? "";
      const body = await act(path, session, gate);
      if (path.endsWith("/destroy")) await store.destroy(id);
      // Fastify ends successors after its callback.
      await Object(store).engine?.unconfirmed(prefix + id);
      return body;
    },
  });
}

for (const framework of frameworks) {
  test(`${framework.name}: a request that destroys its own id beats a parallel login`, async (t) => {
    assert.deepEqual(await race(await open(t, framework), "/wait/destroy", "/login/ada"), {});
  });

  test(`${framework.name}: a login can destroy its old id while a slow request has it`, async (t) => {
    const seen = await race(await open(t, framework), "/wait", "/login/ada/destroy");
    assert.deepEqual(seen, { user: "ada" });
  });
}
