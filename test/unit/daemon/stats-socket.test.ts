import assert from "node:assert/strict";
import { existsSync, lstatSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { readStats } from "../../../src/cli/sidecar-client.ts";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { closeLocalSockets, openLocalSockets } from "../../../src/daemon/local-sockets.ts";
import { createLog } from "../../../src/daemon/log/log.ts";
import { statsVerbs, Verb } from "../../../src/local/protocol/messages.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { frameOf, RawClient } from "../../support/client/raw-client.ts";
import { scriptedService } from "../../support/client/scripted-service.ts";
import { limits } from "../../support/limits.ts";

/** A request of each verb that is served on the socket for apps. */
const argumentsOf: Record<keyof typeof Verb, unknown[]> = {
  hello: [2],
  get: ["s-1"],
  create: ["s-1", {}, null, null],
  set: ["s-1", {}, null, null],
  patch: ["s-1", {}, []],
  touch: ["s-1", null],
  destroy: ["s-1"],
  load: ["s-1", true],
  replace: ["s-2", {}, null, null, ["s-1", 0, 0, null, 0, 0, null, 0]],
  end: ["s-1", 1],
  list: ["", 10, ""],
  count: [],
  listLogins: ["", 10, "", "ada"],
  countUnprefixed: [],
  stats: [],
  ping: [],
  rotate: ["s-1", "s-2"],
  destroyAll: ["ada", null],
  increment: ["s", "n", 1, null, null],
  take: ["s"],
  lock: ["s", Buffer.from("me"), 1_000],
  extendLock: ["s", Buffer.from("me"), 0],
  watch: [""],
  unwatch: [1],
  track: [10],
  reloadKeys: [],
  listWithOwners: ["", 1, ""],
  listWithKinds: ["", 1, ""],
  operator: [],
  call: ["survey", ""],
  exportState: [0],
  importState: [0, false, Buffer.from("sealed")],
};
const verbs = Object.keys(argumentsOf) as (keyof typeof Verb)[];
const log = createLog({ level: "error", write: () => {}, now: Date.now });

function localOf(local: Record<string, string>) {
  const flags = Object.fromEntries(Object.entries(local).map(([k, v]) => [`local.${k}`, v]));
  return loadConfiguration({ environment: {}, flags }).configuration.local;
}

test("a socket without a verb filter serves every verb", async (t) => {
  const { path, service } = await serveFake(t);
  service.reloadKeys = () => ({ uses: "1a2b3c4d", opens: [] });
  service.exportState = () => ({
    job: 1,
    records: 2,
    recordsInAll: 3,
    bytes: Buffer.from("sealed"),
  });
  service.importState = (_job, _evenOld, _bytes, done) =>
    done({
      job: 1,
      records: 2,
      withoutRoom: 0,
      damagedBytes: 0,
      isWhole: true,
      restored: 0,
      unchanged: 0,
      destroyed: 0,
      flushed: 0,
      expired: 0,
      endedByFile: 0,
    });
  const client = await RawClient.greet(t, path);
  for (const name of verbs) {
    const reply = (await client.ask([2, Verb[name], ...argumentsOf[name]])) as unknown[];
    assert.equal(reply[1], 0, name);
  }
});

test("the stats socket refuses each verb that is not about stats, and counts it", async (t) => {
  const { path, server, service } = await serveFake(t, { verbs: statsVerbs });
  // If it were asked, it would have to fetch the session first.
  service.unknown.set("s-1", () => {});
  const client = await RawClient.greet(t, path);
  const served: string[] = [];
  for (const name of verbs) {
    const reply = (await client.ask([2, Verb[name], ...argumentsOf[name]])) as unknown[];
    if (reply[1] === 0) served.push(name);
    else assert.deepEqual(reply.slice(0, 3), [2, 1, "SESSIONCAST_FORBIDDEN"], name);
  }
  assert.deepEqual(served, ["hello", "stats", "ping"]);
  assert.equal(server.counters.refusals.verbForbidden, verbs.length - served.length);
  assert.deepEqual(service.calls, []);
  assert.equal(service.isObserved, false);
  assert.deepEqual(await client.ask([3, Verb.ping]), [3, 0, null]);
});

test("a command's client is served on the stats socket, and is refused nothing", async (t) => {
  const { path, server } = await serveFake(t, { verbs: statsVerbs });
  assert.equal(typeof (await readStats(path, 60_000)).node, "string");
  assert.equal(server.counters.refusals.verbForbidden, 0);
});

test("both sockets are opened as configured and closed together", async (t) => {
  const socket = socketPathFor(t);
  const statsSocket = `${socket}.stats`;
  const service = scriptedService();
  const sockets = { apps: undefined, stats: undefined, redis: undefined };
  const local = localOf({ socket, statsSocket, socketMode: "0600", statsSocketMode: "620" });
  const options = { local, service, log };
  const path = await openLocalSockets(sockets, options);
  t.after(() => closeLocalSockets(sockets));
  assert.equal(path, socket);
  assert.equal(lstatSync(socket).mode & 0o777, 0o600);
  assert.equal(lstatSync(statsSocket).mode & 0o777, 0o620);
  const [app, monitor] = [await RawClient.greet(t, socket), await RawClient.greet(t, statsSocket)];
  assert.deepEqual(await app.ask([2, Verb.count]), [2, 0, 0]);
  assert.equal(((await monitor.ask([2, Verb.count])) as unknown[])[1], 1);
  await closeLocalSockets(sockets);
  assert.equal(existsSync(socket) || existsSync(statsSocket), false);
});

test("if the stats socket cannot be opened, the main socket is not opened either", async (t) => {
  const socket = socketPathFor(t);
  const service = scriptedService();
  const open = (statsSocket: string) =>
    openLocalSockets(
      { apps: undefined, stats: undefined, redis: undefined },
      { local: localOf({ socket, statsSocket }), service, log },
    );
  writeFileSync(`${socket}.stats`, "precious");
  await assert.rejects(open(`${socket}.stats`), { code: "E_SOCKET_FILE" });
  assert.equal(existsSync(socket), false);
  await assert.rejects(open(socket), (error: Error) => {
    assert.match(error.message, new RegExp(`pid ${process.pid}\\).*set local\\.statsSocket`));
    return true;
  });
  assert.equal(existsSync(socket), false);
});

test("the stats socket allows few connections, and one request per turn", async (t) => {
  const socket = socketPathFor(t);
  const service = scriptedService();
  const sockets: Parameters<typeof openLocalSockets>[0] = {
    apps: undefined,
    stats: undefined,
    redis: undefined,
  };
  const statsSocket = `${socket}.stats`;
  await openLocalSockets(sockets, { local: localOf({ socket, statsSocket }), service, log });
  t.after(() => closeLocalSockets(sockets));
  const monitor = await RawClient.greet(t, statsSocket);
  const { stats } = service;
  let inTurn = 0;
  t.mock.method(service, "stats", () => {
    inTurn += 1;
    assert.equal(inTurn, limits.localStatsPerTurnMax);
    queueMicrotask(() => {
      inTurn = 0;
    });
    return stats.call(service);
  });
  const count = 2 * limits.localRequestsPerTurnMax;
  const many = Array.from({ length: count }, (_, index) => frameOf([index + 2, Verb.stats]));
  monitor.send(Buffer.concat(many));
  for (let replies = 0; replies < count; replies++) await monitor.reply();

  for (let clients = 1; clients < limits.localStatsClientsMax; clients++) {
    await RawClient.greet(t, statsSocket);
  }
  const tooMany = await RawClient.connect(t, statsSocket);
  const refused = (await tooMany.ask([1, Verb.hello, 2, 2])) as unknown[];
  assert.deepEqual(refused.slice(0, 3), [0, 1, "SESSIONCAST_UNAVAILABLE"]);
  await RawClient.greet(t, socket);
});
