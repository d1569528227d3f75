import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import {
  closeLocalSockets,
  type LocalSockets,
  openLocalSockets,
} from "../../../src/daemon/local-sockets.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { limits } from "../../../src/local/limits.ts";
import { startRedisServer } from "../../../src/local/redis/server/redis-server.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { StartHold } from "../../../src/local/start-hold.ts";
import { socketPathFor } from "../../support/client/local-server.ts";
import { load } from "../../support/configuration-sources.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { LoneReplica } from "../../support/replica/lone-replica.ts";
import { loneService } from "../../support/replica/lone-service.ts";
import { until } from "../../support/until.ts";

/** Sends the commands to a node that can answer nothing yet, and waits until the last is held. */
async function held(t: TestContext, commands: readonly string[]) {
  const lone = new LoneReplica();
  lone.settle();
  const real = loneService(lone);
  const node = { isReady: false };
  const doubt = () => (node.isReady ? undefined : "joining");
  const service: SessionService = {
    ...real,
    knowsAll: () => node.isReady,
    check: doubt,
    resolve: (_ids, _need, done) => done(doubt()),
    lease: (scopes, done) => (node.isReady ? real.lease(scopes, done) : done(undefined)),
  };
  const hold = new StartHold(service.knowsAll);
  t.after(() => hold.end());
  const later = t.mock.method(hold, "later");
  const path = socketPathFor(t);
  const server = await startRedisServer({ path, service: hold.around(service), hold });
  t.after(() => server.close());
  const client = await RedisClient.connect(path);
  let reply: Promise<unknown> = Promise.resolve();
  for (const command of commands) reply = reply.then(() => client.ask(...command.split(" ")));
  await until(() => later.mock.callCount() > 1);
  return { node, hold, reply };
}

const cases = [
  [["EXISTS k"], ":0"],
  [["SET k v NX"], "+OK"],
  [["DBSIZE"], ":0"],
  [["MULTI", "DBSIZE", "EXEC"], { type: "*", items: [":0"] }],
] as const;
for (const [commands, expected] of cases) {
  test(`a node that starts holds ${commands.join(", ")} until it can answer`, async (t) => {
    const { node, reply } = await held(t, commands);
    node.isReady = true;
    assert.deepEqual(await reply, expected);
  });

  test(`a node that stays unready refuses ${commands.join(", ")} after the hold`, async (t) => {
    const { hold, reply } = await held(t, commands);
    hold.end();
    assert.match(JSON.stringify(await reply), /LOADING/);
  });
}

test("a node that starts holds a Node app's reads, and soon refuses its writes [slow]", async (t) => {
  const lone = new LoneReplica();
  lone.settle();
  let isReady = false;
  const doubt = () => (isReady ? undefined : "joining");
  const service: SessionService = {
    ...loneService(lone),
    knowsAll: () => isReady,
    check: doubt,
    resolve: (_ids, _need, done) => done(doubt()),
    searchOwner: (_query, _visit, done) => done(isReady ? "all" : "unknown"),
    needsOwnerSearch: () => !isReady,
    lease: (_scopes, done) => done(undefined),
  };
  const hold = new StartHold(service.knowsAll);
  t.after(() => hold.end());
  const sockets: LocalSockets = { apps: undefined, stats: undefined, redis: undefined };
  const local = { ...load().configuration.local, socket: socketPathFor(t) };
  const log = createLog({ level: "error", write: () => {}, now: Date.now });
  const socket = await openLocalSockets(sockets, { local, service, hold, log });
  t.after(() => closeLocalSockets(sockets));
  const client = await connect({ socket, timeoutMs: 60_000 });
  t.after(() => client.close());
  const outcomes = (calls: Promise<unknown>[]) =>
    Promise.all(calls.map((call) => call.catch((error) => error.code)));

  const lists = [client.list(), client.list({ owner: "ada" })];
  const sizes = lists.map(async (page) => (await page).sessions.length);
  const reads = outcomes([client.get("a"), client.count(), ...sizes]);
  const writes = await outcomes([
    client.patch("a", { set: { cart: 1 } }),
    client.destroy("a"),
    client.destroyAll({ owner: "ada" }),
    client.increment("n", "count"),
  ]);
  assert.deepEqual(writes, [...Array(3).fill("SESSIONCAST_UNAVAILABLE"), "SESSIONCAST_NOT_DONE"]);
  isReady = true;
  assert.deepEqual(await reads, [undefined, 0, 0, 0]);
});

test("the hold begins again with the search, as after a pause of the process", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const hold = new StartHold(() => false);
  let searchedMs = 0;
  const pass = (ms: number) => {
    searchedMs += ms;
    t.mock.timers.tick(ms);
  };
  hold.endAfter(() => searchedMs);
  pass(limits.startHoldMs - 100);
  searchedMs = 0;
  pass(limits.startHoldMs - 1);
  assert(hold.isOn);
  pass(1);
  assert(!hold.isOn);
});

test("a request does not overtake a held one for the same session", async () => {
  let isReady = false;
  const doubt = () => (isReady ? undefined : "joining");
  const service = new StartHold(() => isReady).around({
    ...loneService(new LoneReplica()),
    check: doubt,
    resolve: (_ids, _need, done) => done(doubt()),
  });
  const ran: string[] = [];
  const request = (id: string, name: string) => {
    if (service.check(id) === undefined) ran.push(name);
    else service.resolve([id], "save", () => ran.push(name));
  };
  request("a", "first");
  isReady = true;
  request("a", "second");
  request("b", "other");
  await until(() => ran.length === 3);
  assert.deepEqual(ran, ["other", "first", "second"]);
  assert.equal(service.check("a"), undefined);
});
