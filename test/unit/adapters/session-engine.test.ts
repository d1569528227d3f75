import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { type TestContext, test } from "node:test";
import { attributesOf } from "../../../src/adapters/engine/attributes.ts";
import type { Baseline } from "../../../src/adapters/engine/baseline.ts";
import { SessionEngine } from "../../../src/adapters/engine/session-engine.ts";
import { serveFake } from "../../support/client/local-server.ts";

const idleMs = 60_000;

async function openEngine(t: TestContext) {
  const { path, service } = await serveFake(t);
  const engine = new SessionEngine({ socket: path }, new EventEmitter());
  t.after(() => engine.close());
  const begun = () => engine.emptyBaseline("s", "absent");
  const save = (baseline: Baseline, session: object) =>
    engine.save(baseline, { attributes: attributesOf(session, {}), idleMs, owner: undefined });
  const stored = async () => (await engine.client.get("s"))?.attributes;
  return { engine, service, begun, save, stored };
}

test("the last of several concurrent saves wins, even if the id was taken", async (t) => {
  const { engine, begun, save, stored } = await openEngine(t);
  await engine.client.create("s", { of: "somebody else" });
  const mine = begun();
  await Promise.all([save(mine, { a: 1 }), save(mine, { a: 2, b: 1 }), save(mine, { a: 3, b: 1 })]);
  assert.deepEqual(await stored(), { a: 3, b: 1 });
});

test("two requests that create the same id leave the last save", async (t) => {
  const { begun, save, stored } = await openEngine(t);
  const [one, two] = [begun(), begun()];
  await Promise.all([save(one, { a: 1 }), save(two, { b: 1 }), save(one, { a: 2 })]);
  assert.deepEqual(await stored(), { a: 2 });
});

test("a destroy wins over earlier saves that are still pending", async (t) => {
  const { engine, begun, save, stored } = await openEngine(t);
  await Promise.all([save(begun(), { a: 1 }), save(begun(), { a: 2 }), engine.destroy("s")]);
  assert.equal(await stored(), undefined);
});

test("the next save repeats the changes of a failed one", async (t) => {
  const { begun, save, stored } = await openEngine(t);
  const mine = begun();
  const tooLarge = save(mine, { a: "x".repeat(8_400_000) });
  const next = save(mine, { a: 1 });
  await assert.rejects(tooLarge, { code: "SESSIONCAST_TOO_LARGE" });
  await next;
  assert.deepEqual(await stored(), { a: 1 });
});
