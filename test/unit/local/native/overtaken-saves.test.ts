/** Which requests of the Node client run after they have waited through a stall, while another node has written. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { endName } from "../../../../src/base/stored-names.ts";
import { type Client, connect } from "../../../../src/client/connect.ts";
import { replace } from "../../../../src/client/store-calls.ts";
import { asUpdate } from "../../../../src/client/store-switches.ts";
import { virtualSidecars } from "../../../support/replica/virtual-service.ts";

type Call = (client: Client) => Promise<unknown>;

const update = (options = {}): object => ({ ...options, [asUpdate]: {} });
const ada = { owner: "ada" };

async function site(t: TestContext) {
  const { sockets, servers, pass, cluster } = await virtualSidecars(t);
  const [well, stalled] = await Promise.all(
    sockets.map((socket) => connect({ socket, timeoutMs: 60_000 })),
  );
  assert(well !== undefined && stalled !== undefined);
  t.after(() => Promise.all([well.close(), stalled.close()]));
  const passing = setInterval(pass, 1, 5);
  t.after(() => clearInterval(passing));
  await well.create("s", { cart: "a", theme: "a" }, { ...ada, ack: "all" });
  pass(1_000);
  /** Returns "done", or the code of the error. */
  const afterStall = async (meanwhile: Call, waiting: Call, stallMs = 3_000) => {
    const beganMs = cluster.nowMs;
    cluster.node(1).pause(stallMs, "both", 10_000);
    await meanwhile(well);
    pass(beganMs + stallMs - cluster.nowMs);
    servers[1]?.stalls.paused(beganMs, cluster.nowMs);
    return waiting(stalled).then(
      () => "done",
      (error) => error.code,
    );
  };
  const shown = async () => (await stalled.get("s"))?.attributes;
  return { afterStall, shown, stalled, refusals: servers[1]?.counters.refusals };
}

const saveNew: Call = (client) => client.set("s", { cart: "new", theme: "a" });
const patchNew: Call = (client) => client.patch("s", { set: { cart: "new" } });
const unconditional = { needs: "nothing", ifMark: undefined, ifStamp: undefined } as const;
const login: Call = (client) =>
  replace(
    client,
    "next",
    { cart: "old" },
    {},
    { oldId: "s", loadedStamp: undefined, alias: undefined, ...unconditional },
  );
const afterNew = { cart: "new", theme: "a" };

// biome-ignore format: one case on each line
const refused: readonly (readonly [name: string, meanwhile: Call, waiting: Call, shown: object])[] = [
  ["a set", saveNew, (client) => client.set("s", { cart: "old" }), afterNew],
  ["a store's save", saveNew, (client) => client.set("s", { cart: "old" }, update(ada)), afterNew],
  ["a login", patchNew, login, afterNew],
  ["a set of another attribute", patchNew, (client) => client.set("s", { cart: "a", theme: "old" }), afterNew],
  ["a patch", patchNew, (client) => client.patch("s", { set: { cart: "old" } }), afterNew],
  ["a set of what a patch has removed", (client) => client.patch("s", { unset: ["cart"] }), (client) => client.set("s", { cart: "a", theme: "a" }), { theme: "a" }],
  ["a set of what a set has left out", (client) => client.set("s", { theme: "a" }), (client) => client.set("s", { cart: "a", theme: "a" }), { theme: "a" }],
];

for (const [name, meanwhile, waiting, expected] of refused) {
  test(`${name} is refused if it would undo a change [slow]`, async (t) => {
    const { afterStall, shown, refusals } = await site(t);
    assert.equal(await afterStall(meanwhile, waiting), "SESSIONCAST_NOT_DONE");
    assert.deepEqual(await shown(), expected);
    assert.equal(refusals?.writeOvertaken, 1);
  });
}

// biome-ignore format: one case on each line
const running: typeof refused = [
  ["a set of a session that was only renewed", (client) => client.patch("s", { set: { [endName]: 1 } }), (client) => client.set("s", { cart: "old" }), { cart: "old" }],
  ["a set of the same values", saveNew, saveNew, afterNew],
  ["a patch of another attribute", patchNew, (client) => client.patch("s", { set: { theme: "old" } }), { cart: "new", theme: "old" }],
  ["a patch that adds", saveNew, (client) => client.patch("s", { set: { more: 1 } }), { ...afterNew, more: 1 }],
  ["a patch that removes", patchNew, (client) => client.patch("s", { unset: ["cart"] }), { theme: "a" }],
  ["an atomic patch", patchNew, (client) => client.patch("s", { set: { cart: "old" }, atomic: true }), { cart: "old", theme: "a" }],
  ["a patch that removes the owner", patchNew, (client) => client.patch("s", { set: { cart: "old" }, owner: null }), { cart: "old", theme: "a" }],
  ["a store's save that removes the owner", saveNew, (client) => client.set("s", { cart: "old" }, update()), { cart: "old" }],
  ["a save that empties the session", saveNew, (client) => client.set("s", { cookie: {} }), { cookie: {} }],
  ["a touch", saveNew, (client) => client.touch("s"), afterNew],
];

for (const [name, meanwhile, waiting, expected] of running) {
  test(`${name} runs after a stall [slow]`, async (t) => {
    const { afterStall, shown } = await site(t);
    assert.equal(await afterStall(meanwhile, waiting), "done");
    assert.deepEqual(await shown(), expected);
  });
}

test("a login runs after a stall in which no peer has changed its session [slow]", async (t) => {
  const { afterStall, shown, stalled } = await site(t);
  assert.equal(await afterStall((client) => client.create("other", {}), login), "done");
  assert.deepEqual(
    [await shown(), (await stalled.get("next"))?.attributes],
    [undefined, { cart: "old" }],
  );
});

test("a login that its client has given up leaves the old session [slow]", async (t) => {
  const { afterStall, shown } = await site(t);
  const other: Call = (client) => client.create("other", {});
  assert.equal(await afterStall(other, login, 6_000), "SESSIONCAST_NOT_DONE");
  assert.deepEqual(await shown(), { cart: "a", theme: "a" });
});

test("a save runs if it follows the reply to a read, also behind a full socket [slow]", async (t) => {
  const { afterStall, shown } = await site(t);
  const page: Call = async (client) => {
    await client.set("large", { text: "x".repeat(70_000) });
    await assert.rejects(client.set("s", { cart: "old" }), { code: "SESSIONCAST_NOT_DONE" });
    await client.get("s");
    await client.set("s", { cart: "newer" });
  };
  assert.equal(await afterStall(saveNew, page), "done");
  assert.deepEqual(await shown(), { cart: "newer" });
});
