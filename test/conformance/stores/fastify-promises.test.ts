/** The promises of @fastify/session's own store, which runs the same tests as the control. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import fastifySession from "@fastify/session";
import { SessioncastStore } from "../../../src/adapters/fastify.ts";
import { serveFake } from "../../support/client/local-server.ts";
import { fastifyServer, type Request } from "../../support/frameworks/fastify-server.ts";

type Server = Awaited<ReturnType<typeof fastifyServer>>;
const [control, ...kinds] = ["the plugin's store", "without the wrapper", "with the wrapper"];
const minuteMs = 60_000;

/** Two servers with the same sessions, and a clock that only the test moves. */
async function open(t: TestContext, kind: string, options: object = {}) {
  t.mock.timers.enable({ apis: ["Date"], now: Date.now() });
  const [{ path, service }, plain] = [await serveFake(t), new fastifySession.MemoryStore()];
  const start = () => {
    if (kind === control) return fastifyServer(plain, false, options);
    const store = new SessioncastStore({ socket: path, timeoutMs: 60_000 });
    t.after(() => store.close());
    return fastifyServer(store, kind === "with the wrapper", options);
  };
  const pass = (ms: number) => {
    t.mock.timers.tick(ms);
    service.nowMs += ms;
  };
  return { one: await start(), other: await start(), path, service, pass };
}

const logIn = (server: Server) =>
  server("", ({ session }) => Object.assign(session, { user: "ada" }).sessionStoreId);
const regenerate = async (server: Server, cookie: string) =>
  (await server(cookie, ({ session }) => session.regenerate(["user"]))).cookie;
const userOf = async (server: Server, cookie: string) =>
  (await server(cookie, ({ session }) => session.user)).result;
const storeIdOf = async (server: Server, cookie: string) =>
  (await server(cookie, ({ session }) => session.sessionStoreId)).result;
const revoke = (server: Server, id: string) =>
  server("", ({ sessionStore }) => promisify(sessionStore.destroy).call(sessionStore, id));
const outcomeOf = (call: Promise<unknown>) =>
  call.then(
    () => "succeeds",
    ({ code }) => code,
  );

for (const kind of [control, ...kinds]) {
  test(`${kind}: a logout has ended a parallel regeneration when it returns`, async (t) => {
    const { one, other } = await open(t, kind);
    const { cookie } = await logIn(one);
    const { result } = await other(cookie, async ({ session }) => {
      const renewed = await regenerate(one, cookie);
      const before = await userOf(one, renewed);
      await session.destroy();
      return [before, (await userOf(one, renewed)) ?? "nobody"];
    });
    assert.deepEqual(result, ["ada", "nobody"]);
  });

  test(`${kind}: a save under the first id changes the regenerated session, which that id still ends`, async (t) => {
    const { one, other } = await open(t, kind);
    const { cookie: first, result: storeId } = await logIn(one);
    const cookie = await regenerate(one, first);
    await one("", async ({ sessionStore: store }) => {
      const stored = await promisify(store.get).call(store, storeId);
      await promisify(store.set).call(store, storeId, { ...stored, user: "bob" } as never);
    });
    assert.equal(await userOf(other, cookie), "bob");
    await one(cookie, ({ session, sessionStore: store }) =>
      promisify(store.set).call(store, storeId, Object.assign(session, { user: "eve" })),
    );
    assert.equal(await userOf(other, cookie), "eve");
    await revoke(one, storeId);
    assert.equal(await userOf(other, cookie), undefined);
  });

  test(`${kind}: reload and save fail after a parallel regeneration`, async (t) => {
    const { one, other } = await open(t, kind);
    const { cookie } = await logIn(one);
    let renewed = "";
    const { result } = await one(cookie, async (request) => {
      renewed = await regenerate(other, cookie);
      const reloaded = await outcomeOf(request.session.reload());
      request.session.order = 7;
      return [reloaded, request.session.user, await outcomeOf(request.session.save())];
    });
    assert.deepEqual(result, ["ENOENT", "ada", "ENOENT"]);
    const stored = await other(renewed, ({ session: { user, order } }) => ({ user, order }));
    assert.deepEqual(stored.result, { user: "ada" });
  });

  const saves = {
    awaited: ({ session }: Request) => session.save(),
    "with a callback": ({ session }: Request) => promisify<void>((done) => session.save(done))(),
  };
  for (const [how, save] of Object.entries(saves)) {
    test(`${kind}: a save without changes, ${how}, fails after a parallel logout`, async (t) => {
      const { one, other } = await open(t, kind);
      const { cookie } = await logIn(one);
      const { result } = await one(cookie, async (request) => {
        await other(cookie, ({ session }) => session.destroy());
        return outcomeOf(save(request));
      });
      assert.equal(result, "ENOENT");
    });
  }

  test(`${kind}: the sessionStoreId of a login that regenerates ends the session after a further step`, async (t) => {
    const { one, other } = await open(t, kind);
    const login = await one("", async (request) => {
      await request.session.regenerate();
      return Object.assign(request.session, { user: "ada" }).sessionStoreId;
    });
    const cookie = await regenerate(one, login.cookie);
    assert.equal(await userOf(one, cookie), "ada");
    await revoke(one, login.result);
    assert.equal(await userOf(other, cookie), undefined);
  });

  test(`${kind}: sessionStoreId stays through many regenerations, and ends the session`, async (t) => {
    const { one, other } = await open(t, kind);
    const { cookie: first, result: storeId } = await logIn(one);
    let cookie = first;
    // A logout follows at most 32 successors.
    for (let round = 0; round < 40; round++) {
      const step = await (round % 2 ? one : other)(cookie, async (request) => {
        const before = request.session.sessionStoreId;
        await request.session.regenerate(["user"]);
        const after = request.session.sessionStoreId;
        await request.session.reload();
        return [before, after, request.session.sessionStoreId];
      });
      assert.deepEqual(step.result, [storeId, storeId, storeId], `round ${round}`);
      ({ cookie } = step);
    }
    assert.deepEqual([await userOf(one, first), await userOf(one, cookie)], [undefined, "ada"]);
    await revoke(other, storeId);
    assert.equal(await userOf(one, cookie), undefined);
  });
}

for (const kind of kinds) {
  const uses = {
    reads: [{ rolling: true }, ({ session }: Request) => session.user],
    saves: [
      { rolling: false },
      ({ session }: Request) => session.set("order" as never, Date.now() as never),
    ],
  } as const;
  for (const [name, [options, use]] of Object.entries(uses)) {
    test(`${kind}: sessionStoreId ends a session after six hours of ${name}`, async (t) => {
      const { one, other, service, pass } = await open(t, kind, options);
      const { cookie: first, result: storeId } = await logIn(one);
      const cookie = await regenerate(one, await regenerate(one, first));
      assert.equal(service.keys.lookUp(storeId, false)?.isVisible, false, "it has a tombstone");
      for (let page = 0; page < 45; page++) {
        pass(8 * minuteMs);
        await (page % 2 ? one : other)(cookie, (request) => {
          request.session.touch();
          return use(request);
        });
      }
      assert.equal(service.keys.lookUp(storeId, false), undefined, "the tombstone is gone");
      assert.deepEqual([await userOf(one, cookie), await storeIdOf(one, cookie)], ["ada", storeId]);
      await revoke(other, storeId);
      assert.equal(await userOf(one, cookie), undefined);
    });
  }
}

test("the first request of a process without the wrapper has the sessionStoreId [slow]", async (t) => {
  const { one, path } = await open(t, "with the wrapper");
  const { cookie, result: storeId } = await logIn(one);
  const program = join(import.meta.dirname, "../../support/frameworks/fastify-server.ts");
  const given = [program, path, await regenerate(one, cookie)];
  const { stdout } = await promisify(execFile)(process.execPath, given);
  assert.deepEqual(JSON.parse(stdout), { storeId, keys: ["cookie", "user"] });
});
