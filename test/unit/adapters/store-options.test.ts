/** Options of the frameworks' stores as people type them. */

import assert from "node:assert/strict";
import { EventEmitter } from "node:events";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { SessionEngine } from "../../../src/adapters/engine/session-engine.ts";
import { type StoreOptions, storeOptionNames } from "../../../src/adapters/engine/store-options.ts";
import { limits as ofStores } from "../../../src/adapters/limits.ts";
import { createClient } from "../../../src/client/connect.ts";
import { inCheckout } from "../../support/checkout.ts";
import { warningsOf } from "../../support/client/warnings-of.ts";
import { limits } from "../../support/limits.ts";

/** Whatever a program in JavaScript may give. */
function open(t: TestContext, options: object): SessionEngine {
  const engine = new SessionEngine(options as StoreOptions, new EventEmitter());
  t.after(() => engine.close());
  return engine;
}

test("a duration may be a string, have a unit, or be 0 for no limit", (t) => {
  const read = [undefined, 1_800_000, "1800000", "30m", 0].map(
    (idleMs) => open(t, { idleMs }).idleMs,
  );
  assert.deepEqual(read, [86_400_000, 1_800_000, 1_800_000, 1_800_000, limits.durationMsMax]);
});

test("an invalid option is rejected at once, by name", (t) => {
  const wrong: readonly (readonly [object, RegExp])[] = [
    [{ idleMs: -1 }, /^idleMs is -1, but has to be/],
    [{ idleMs: Number.NaN }, /^idleMs is NaN, but has to be/],
    [
      { client: { get: () => undefined } },
      /^client is an object, but has to be a sessioncast client/,
    ],
    [{ client: Promise.resolve() }, /^client is an object/],
    [{ owner: "user" }, /^owner is "user", but has to be a function/],
  ];
  for (const [options, message] of wrong) {
    assert.throws(() => open(t, options), { code: "SESSIONCAST_INVALID", message });
  }
});

test("an unknown option causes a warning that suggests the right name", async (t) => {
  const client = createClient();
  t.after(() => client.close());
  const warnings = await warningsOf(() => {
    open(t, { ttl: 3_600, socketPath: "/nowhere.sock", colour: undefined });
    open(t, { onUnavailable: "nosession", consistency: "sesion" });
    open(t, { client, timeoutMs: 5 });
  });
  assert.deepEqual(warnings, [
    'new SessioncastStore() has no option "ttl": use idleMs, such as 60000 or "1m"',
    'new SessioncastStore() has no option "socketPath": use socket',
    'onUnavailable is "nosession", which is invalid and ignored: use "error" or "no-session"',
    'consistency is "sesion", which is invalid and ignored: use "all" or "local" or "session"',
    "new SessioncastStore() ignores timeoutMs because it has a client: pass client options to connect()",
  ]);
});

test("a session owner must be a user id", (t) => {
  const ownerOf = (user: unknown) => open(t, { owner: () => user }).owners.of({});
  assert.deepEqual(["ada", 7, 7n].map(ownerOf), ["ada", "7", "7"]);
  assert.deepEqual([undefined, null, "", false].map(ownerOf), [null, null, null, null]);
  assert.throws(
    () => ownerOf({ id: 7 }),
    /^SessioncastError: the result of owner\(\) is an object/,
  );
});

test("the stores know the sidecar's limits", () => {
  const { idBytesMax, attributesPerSessionMax } = ofStores;
  assert.deepEqual(
    [idBytesMax, idBytesMax, attributesPerSessionMax],
    [limits.sessionIdBytesMax, limits.attributeNameBytesMax, limits.attributesPerSessionMax],
  );
});

test("the API reference has every option, and the stores' limits", () => {
  const page = inCheckout("config/manual/reference/node-api.md");
  const text = readFileSync(page, "utf8");
  for (const name of storeOptionNames) assert.match(text, new RegExp(`^  ${name}\\?: `, "m"));
  for (const bytes of [limits.attributeNameBytesMax, limits.ownerBytesMax]) {
    assert(text.includes(`| an id, attribute name or owner | 1 to ${bytes} bytes`));
  }
});
