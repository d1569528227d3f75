/** The build is the main check: overloads or typed promises would keep these programs from compiling. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { SessioncastStore } from "../../../src/adapters/express.ts";
import { SessioncastStore as FastifyStore } from "../../../src/adapters/fastify.ts";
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
