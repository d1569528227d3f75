/** Which commands wait for peers or take a lease, and what their client sees meanwhile. */
import { strict as assert } from "node:assert";
import type { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { RedisServer } from "../../../../../src/local/redis/server/redis-server.ts";
import type { SessionService } from "../../../../../src/local/service.ts";
import { FakeSocket } from "../../../../support/client/fake-socket.ts";
import { LoneReplica } from "../../../../support/replica/lone-replica.ts";
import { loneService } from "../../../../support/replica/lone-service.ts";
import { eventually } from "../../../../support/until.ts";

function connected(options: { isLocal?: boolean; unsentBytesMax?: number } = {}) {
  const lone = new LoneReplica();
  lone.settle();
  const barriers: ((peers: number) => void)[] = [];
  const leases = { ids: [] as string[], areGiven: true, areCertain: true };
  const service: SessionService = {
    ...loneService(lone),
    replicate: (_, done) => barriers.push((peers) => done(peers, true)) > 0,
    lease: (ids, done) => {
      leases.ids.push(ids.join());
      if (!leases.areGiven) return done(undefined);
      done({
        isValid: () => true,
        release: (then) => barriers.push(() => then(leases.areCertain, 1)),
      });
    },
  };
  const server = new RedisServer({ path: "", service, ...options });
  const socket = new FakeSocket(true, () => {});
  server.accept(socket as unknown as Socket);
  const send = (...lines: string[]) => socket.emit("data", Buffer.from(`${lines.join("\n")}\n`));
  const replies = () => Buffer.concat(socket.taken).toString().replaceAll("\r\n", " ").trim();
  return { server, service, socket, barriers, leases, send, replies };
}

test("pipelined commands run while their replies are held in order, up to QUIT", () => {
  const { service, socket, barriers, send, replies } = connected();
  send("SET a 1", "EXISTS a");
  send("SET b 2", "DBSIZE", "QUIT");
  assert.equal(service.count(), 2);
  barriers[1]?.(1);
  assert.deepEqual([replies(), socket.ended], ["", false]);
  barriers[0]?.(1);
  assert.deepEqual([replies(), socket.ended], ["+OK :1 +OK :2 +OK", true]);
});

test("held replies cause backpressure until they are sent", async () => {
  const { service, barriers, send, replies } = connected({ unsentBytesMax: 10 });
  send("SET a 0123456789", "GET a", "SET b 1");
  await turn();
  assert.equal(service.count(), 1);
  barriers[0]?.(1);
  await eventually(() => service.count() === 2, "the rest runs");
  assert.equal(replies(), "+OK $10 0123456789");
});

test("a read and a touch do not wait for peers, but a changed TTL does", () => {
  const { barriers, send } = connected();
  send("SET a 1 EX 600", "GET a", "EXPIRE a 600");
  assert.equal(barriers.length, 1);
  send("EXPIRE a 5");
  assert.equal(barriers.length, 2);
});

test("conditional commands lease all keys that they name or watch", () => {
  const { leases, send } = connected();
  for (const line of ["SET plain NX", "SET a 1 EX 5 nx", "INCR b", "RENAMENX b c", "GETDEL d"]) {
    send(line);
  }
  send("WATCH e", "MULTI", "SET f 1", "EXEC");
  assert.deepEqual(leases.ids, ["a", "b", "b,c", "d", "e,f"]);
});

test("without a lease nothing is done, and an uncertain outcome is never answered", () => {
  const { service, socket, barriers, leases, send, replies } = connected();
  leases.areGiven = false;
  send("INCR a");
  assert.equal(service.count(), 0);
  Object.assign(leases, { areGiven: true, areCertain: false });
  send("INCR a");
  barriers[0]?.(1);
  assert.match(replies(), /^-TRYAGAIN \D*$/);
  assert(socket.destroyed);
});

test("with local consistency only WAIT waits, until it has enough peers", async () => {
  const { barriers, send, replies } = connected({ isLocal: true });
  send("SET a 1", "INCR a", "WAIT 2 0", "PING");
  barriers[0]?.(1);
  await eventually(() => barriers.length === 2, "it counts again");
  assert.equal(replies(), "+OK :2");
  barriers[1]?.(2);
  await eventually(() => replies() === "+OK :2 :2 +PONG", "the rest is answered");
});

test("a closing server answers commands that have run, and runs no more", async () => {
  const { server, barriers, send, replies } = connected();
  send("INCR a");
  await server.close();
  send("INCR a");
  for (const confirm of barriers) confirm(1);
  assert.equal(replies(), ":1");
});
