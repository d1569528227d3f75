/** Generated calls, with odd arguments. What returns in connect-redis or in the last release returns now. */
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { RedisStore } from "connect-redis";
import { createClient } from "redis";
import { serveFake } from "../../support/client/local-server.ts";
import { fc, tries } from "../../support/generators/seeded-fast-check.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { buildRelease, withoutCommit } from "../../support/processes/old-release.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { previousRelease } from "../../support/releases.ts";

type Call = readonly [method: string, ...given: unknown[]];

const require = createRequire(import.meta.url);
const row = { toJSON: () => ({ id: 7 }), toString: () => "a row" };
const storable = ["a", "é *", 0, 7, "7", 7n, true, ["a"], {}, Buffer.from("a"), new Date(0), row];
const odd = [
  undefined,
  null,
  false,
  "",
  Number.NaN,
  [],
  "x".repeat(300),
  "\ud800",
  { toString: 1 },
];
const anyId = fc.constantFrom<unknown>(...storable, ...odd);
const cookies = [
  undefined,
  null,
  {},
  { expires: null },
  { expires: new Date(0) },
  { expires: "2200-01-01" },
];
const session = fc.record({
  user: fc.constantFrom("a", 7, null),
  cookie: fc.constantFrom(...cookies),
});
const anySession = fc.oneof(session, fc.constantFrom<unknown>(undefined, null, "text", []));
const call = (methods: string, ...given: fc.Arbitrary<unknown>[]) =>
  fc.tuple(fc.constantFrom(...methods.split(" ")), ...given) as fc.Arbitrary<Call>;

async function open(t: TestContext, module: string, prefix: string): Promise<object> {
  const owner = ({ user }: { user?: string }) => user;
  const socket = (await serveFake(t)).path;
  const store = new (require(module).SessioncastStore)({
    socket,
    timeoutMs: 60_000,
    prefix,
    owner,
  });
  t.after(() => store.close());
  return store;
}

async function run(store: object, [name, ...given]: Call, hasCallback: boolean): Promise<unknown> {
  const method = Reflect.get(store, name);
  // A store remembers the objects that it has saved.
  if (name === "set") given[1] = structuredClone(given[1]);
  return (hasCallback ? promisify(method) : method).apply(store, given);
}

function summaryOf(result: unknown): unknown {
  if (Array.isArray(result)) return result.map(summaryOf).sort();
  return result instanceof Object ? JSON.stringify(result, ["id", "user"]) : (result ?? null);
}

test("the Express store answers as connect-redis does", { skip: withoutRedis() }, async (t) => {
  const client = await createClient({ url: (await startRedis(t)).url })
    .on("error", () => {})
    .connect();
  t.after(() => client.destroy());
  const [theirs, ours] = [
    new RedisStore({ client }),
    await open(t, "sessioncast/express", "sess:"),
  ];
  const calls = fc.oneof(
    call("set", fc.constantFrom<unknown>(...storable), session),
    call("get destroy", anyId),
    call("touch", anyId, anySession),
    call("all ids length"),
  );
  const isSame = fc.property(fc.array(calls), fc.boolean(), async (script, hasCallback) => {
    for (const each of [["clear"] as const, ...script]) {
      const expected = await run(theirs, each, false).catch(() => null);
      const result = await run(ours, each, hasCallback);
      assert.deepEqual(summaryOf(result), summaryOf(expected));
    }
  });
  await fc.assert(isSame, tries(100));
});

const { version, commit } = previousRelease;

test(`a call that returned in ${version} does not fail`, {
  skip: withoutLongTests || withoutCommit(commit),
}, async (t) => {
  const adapters = join(buildRelease(commit), "dist/cjs/adapters");
  const calls = fc.oneof(
    call("set touch", anyId, anySession),
    call("get load destroy", anyId),
    call("destroyAll", anyId, fc.record({ except: anyId })),
    call("all length clear"),
  );
  for (const name of ["express", "fastify", "koa"]) {
    for (const prefix of ["", "shop"]) {
      const old = await open(t, join(adapters, name), prefix);
      const ours = await open(t, `sessioncast/${name}`, prefix);
      let returned = 0;
      const returns = fc.property(calls, async (each) => {
        const hasCallback = name !== "koa" && each[0] !== "destroyAll";
        const [before] = await Promise.allSettled([run(old, each, hasCallback)]);
        if (before.status === "rejected") return;
        returned += 1;
        await run(ours, each, hasCallback);
      });
      await fc.assert(returns, tries(3_000));
      assert(returned > 0);
    }
  }
});
