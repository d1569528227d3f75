/** A session may have more keys, and other keys, than the sidecar has attributes for. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { StoreOptions } from "../../../src/adapters/engine/store-options.ts";
import { openShop } from "../../support/frameworks/framework-shop.ts";
import { type Framework, frameworks, shown } from "../../support/frameworks/framework-sites.ts";
import { webFrameworks } from "../../support/frameworks/web-sites.ts";
import { limits } from "../../support/limits.ts";

type Values = Record<string, unknown>;

const owner = ({ user }: { user?: string }) => user;
const keysOf = (count: number, start = "key"): Values =>
  Object.fromEntries(Array.from({ length: count }, (_, at) => [start + at, { at }]));
const oddKeys = ["", "k".repeat(256), "ä".repeat(128), "half \ud83d", "sessioncast.overflow"];

async function open(t: TestContext, framework: Framework, options: StoreOptions) {
  const changes: Values[] = [];
  const shop = await openShop(t, framework, {
    ...options,
    site: {
      async routes(path, session, gate) {
        const [, action, at] = path.split("/");
        if (action === "slowly") await gate.pass();
        if (action === "renew") await session.regenerate(true);
        for (const [name, value] of Object.entries(changes[Number(at)] ?? {})) {
          if (value === undefined) delete session.data()[name];
          else session.data()[name] = value;
        }
        return shown(session.data());
      },
    },
  });
  const change = (values: Values, action = "change") =>
    shop.visit(`/${action}/${changes.push(values) - 1}`);
  const storedNames = async () => {
    const [{ id = "" } = {}] = (await shop.store.client.list()).sessions;
    return Object.keys((await shop.store.client.get(id))?.attributes ?? {});
  };
  return { ...shop, change, storedNames };
}

for (const framework of [...frameworks, ...webFrameworks]) {
  for (const options of [{}, { owner, merge: true }]) {
    const name = `${framework.name}${options.merge ? " with owner and merge" : ""}`;

    test(`${name}: keys of any number and length are stored, changed and removed`, async (t) => {
      const { change, show } = await open(t, framework, options);
      const expected: Values = {};
      const steps: Values[] = [
        { ...keysOf(300), user: "ada" },
        { key299: "changed", key298: undefined, key0: undefined },
        Object.fromEntries(Object.keys(keysOf(300)).map((key) => [key, undefined])),
        ...oddKeys.flatMap((key) => [{ [key]: '{"user":"eve"}' }, { [key]: 2 }]),
        ...oddKeys.map((key) => ({ [key]: undefined })),
        keysOf(limits.attributesPerSessionMax - 6),
        ...Object.entries(keysOf(8, "last")).map((entry) => Object.fromEntries([entry])),
        { user: undefined },
      ];
      for (const [at, step] of steps.entries()) {
        await change(step);
        assert.deepEqual(await show(), shown(Object.assign(expected, step)), `step ${at}`);
      }
      await change({}, "renew");
      assert.deepEqual(await show(), framework.startsEmpty ? {} : shown(expected));
    });

    test(`${name}: a session that fits has an attribute for each key, and its first keys keep theirs`, async (t) => {
      const { change, storedNames } = await open(t, framework, options);
      await change({ user: "ada" });
      await change(keysOf(limits.attributesPerSessionMax - (await storedNames()).length, ""));
      const fitting = await storedNames();
      assert.equal(fitting.length, limits.attributesPerSessionMax);
      assert(!fitting.includes("sessioncast.overflow"));
      await change({ more: 1 });
      const names = await storedNames();
      assert(names.includes("sessioncast.overflow"));
      for (const kept of fitting.filter((each) => !/^\d/.test(each)))
        assert(names.includes(kept), kept);
    });
  }

  test(`${framework.name}: merged saves that are too many keys together do not fail`, async (t) => {
    const { change, show, site } = await open(t, framework, { merge: true });
    await change({ user: "ada" });
    const [arrival, slow] = [site.gate.arrival(), change(keysOf(200, "slow"), "slowly")];
    await arrival;
    await change(keysOf(200, "quick"));
    site.gate.release();
    await slow;
    assert.deepEqual(await show(), { user: "ada", ...keysOf(200, "slow") });
  });
}
