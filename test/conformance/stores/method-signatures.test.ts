/** The build is the main check: overloads or typed promises would keep these programs from compiling. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
import { SessioncastStore as KoaStore } from "../../../src/adapters/koa.ts";
import { serveFake } from "../../support/client/local-server.ts";

test("apps can choose a method by name, replace it, and use its result unchecked", async (t) => {
  const options: ConstructorParameters<typeof SessioncastStore>[0] = {
    socket: (await serveFake(t)).path,
    timeoutMs: 60_000,
  };
  const store = new SessioncastStore(options);
  t.after(() => store.close());
  const other = new FastifyStore(options);
  t.after(() => other.close());
  for (const name of ["all", "length", "clear"] as const)
    await new Promise((done) => store[name](done));
  for (const name of ["get", "destroy"] as const)
    await new Promise((done) => other[name]("a", done));
  store.destroy = (id, done) => other.destroy(id, done);
  other.set = (id, session, done) => store.set(id, session, done);
  other.get = (_id, done) => done(null, null);
  await other.set("a", { user: "ada" });
  assert.equal((await store.get<{ user: string }>("a")).user, "ada");
});

test("the type of the app's session checks the options, and programs without it compile", async (t) => {
  type Data = { user: { id: string }; remember: boolean };
  const { path: socket } = await serveFake(t);
  const loose: ConstructorParameters<typeof KoaStore>[0] = { socket, owner: (data) => data.any };
  const stores = [
    new SessioncastStore<Data>({ socket, owner: (data) => data.user?.id }),
    // @ts-expect-error
    new SessioncastStore<Data>({ socket, owner: (data) => data.usr?.id }),
    // @ts-expect-error: a guest has no user
    new FastifyStore<Data>({ socket, owner: (data) => data.user.id }),
    // @ts-expect-error
    new KoaStore<Data>({ socket, absoluteMs: (data) => (data.remembr ? "30d" : "12h") }),
    new SessioncastStore({ socket, owner: (data: Data) => data.user.id }),
    new FastifyStore({ socket, owner: (data) => data.any.thing }),
    new KoaStore(loose),
  ];
  const untyped: SessioncastStore = new SessioncastStore<Data>({ socket });
  await untyped.close();
  await Promise.all(stores.map((store) => store.close()));
});
