/** No session lock outlives its request because a node has stalled or doubts its memory. */
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { FakeSocket } from "../../../../support/client/fake-socket.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { encodeCommand } from "../../../../support/redis/redis-replies.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../../support/replica/memory-backing.ts";

const session = `PHPREDIS_SESSION:${idOf(1)}`;
const lock = `${session}_LOCK`;
const slowLock = `ci_session:${idOf(2)}:lock`;
const take = ["SET", lock, "token", "NX", "PX", "30000"];

/** The second node has written a lock, and its peer has yet to confirm that. */
async function whileLocking(t: TestContext, command = take) {
  const site = virtualRedis(t, {}, { faults: { delayMs: 2 } });
  const { node, server } = site.sides[1];
  const socket = new FakeSocket(true, () => {});
  server.accept(socket as unknown as Socket);
  const pass = async (ms: number, isOver = () => false) => {
    for (let left = ms; left > 0 && !isOver(); left--) {
      await turn();
      site.cluster.advance(1);
    }
  };
  socket.emit("data", encodeCommand(command));
  await pass(1_000, () => node.replica.store.has(command[1] ?? ""));
  const reply = () => Buffer.concat(socket.taken).toString();
  assert.equal(reply(), "");
  return { ...site, server, node, socket, pass, reply };
}

test("a stall of 1.2 s does not fail the command that takes a lock", async (t) => {
  const { node, pass, reply, one } = await whileLocking(t);
  node.pause(1_200, "both", 1_000);
  await pass(1_500);
  assert.equal(reply(), "+OK\r\n");
  assert.equal(await one("GET", lock), "token");
});

test("a lock whose outcome is unknown after a longer stall is released [slow]", async (t) => {
  const { node, socket, pass, reply, one } = await whileLocking(t);
  node.pause(4_000, "both", 1_000);
  await pass(5_000, () => !socket.writable);
  assert.equal(reply(), "");
  socket.emit("close");
  await pass(500);
  assert.equal(await one("GET", lock), null);
});

const pooledLock = `sess:${idOf(3)}:lock`;

for (const [name, key, ms, left] of [
  ["a pool that disconnects before the reply is released", pooledLock, 0, null],
  ["a pool that disconnects after the reply stays", pooledLock, 100, "app-1|42"],
  ["a PHP worker that dies is released", lock, 100, null],
  ["a worker of CodeIgniter is released", slowLock, 100, null],
] as const) {
  test(`the lock of ${name}`, async (t) => {
    const { socket, pass, one, reply } = await whileLocking(
      t,
      take.with(1, key).with(2, "app-1|42"),
    );
    await pass(ms);
    socket.emit("end");
    await pass(100);
    assert.equal(reply(), ms === 0 ? "" : "+OK\r\n", "a half-closed client still reads");
    socket.emit("close");
    await pass(100);
    assert.equal(await one("GET", key), left);
  });
}

for (const [key, left] of [
  [pooledLock, "token"],
  [lock, null],
] as const) {
  test(`a reset after the reply ${left ? "leaves the lock of a pool" : "releases PHP's lock"}`, async (t) => {
    const { socket, pass, one } = await whileLocking(t, take.with(1, key));
    await pass(100);
    socket.emit(
      "error",
      Object.assign(new Error("reset"), { code: "ECONNRESET", syscall: "read" }),
    );
    socket.emit("close");
    await pass(100);
    assert.equal(await one("GET", key), left);
  });
}

test("a late close does not release the lock that the same worker has taken again", async (t) => {
  const { socket, pass, one, two } = await whileLocking(t);
  await pass(100);
  await two("DEL", lock);
  assert.equal(await two(...take), "+OK");
  socket.emit("end");
  socket.emit("close");
  await pass(100);
  assert.equal(await one("GET", lock), "token");
});

test("a lock that has no TTL gets one from a request that waits for it", async (t) => {
  const { one, two } = virtualRedis(t);
  await two("SET", lock, "dead");
  assert.equal(await one(...take), null);
  assert.equal(await two("TTL", lock), ":600");
});

test("PHP's endless tries for a lock end after an error", async (t) => {
  const { socket, pass } = await whileLocking(t);
  for (const [command, isOpen] of [
    [take, true],
    [take.with(5, "no number"), true],
    [take, false],
  ] as const) {
    socket.emit("data", encodeCommand(command));
    await pass(100);
    assert.equal(socket.writable, isOpen);
  }
});

test("a lock is released by its token, and only by that, while the backing store is down", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, sides, two } = virtualRedis(t, {}, { backing });
  assert.equal(await two(...take), "+OK");
  cluster.advance(1_000);
  backing.reaches = () => false;
  cluster.advance(1_000);
  sides[1].node.replica.backing?.invalidate();
  assert.notEqual(await two("DELIFEQ", lock, "other"), ":1");
  assert.equal(await two("DELIFEQ", lock, "token"), ":1");
  cluster.advance(10);
  for (const { node } of sides) assert.equal(node.replica.sessions.get(lock, node.now), undefined);
});

for (const [name, key, release, isAtOnce] of [
  ["DEL of a client's session lock", lock, ["DEL", lock], true],
  ["DELIFEQ of a client's session lock", lock, ["DELIFEQ", lock, "token"], true],
  ["DELEX of a client's session lock by its token", lock, ["DELEX", lock, "IFEQ", "token"], true],
  ["DELEX of a client's session lock without its token", lock, ["DELEX", lock], false],
  ["DEL of a session with its lock", lock, ["DEL", lock, session], false],
  ["DEL of CodeIgniter's session lock", slowLock, ["DEL", slowLock], false],
  ["DEL of another kind of lock", "job_LOCK", ["DEL", "job_LOCK"], false],
] as const) {
  test(`${name} is answered ${isAtOnce ? "before" : "after"} the peer confirms it [slow]`, async (t) => {
    const { socket, pass, reply, one, cluster } = await whileLocking(t);
    await pass(100);
    if (key !== lock) socket.emit("data", encodeCommand(take.with(1, key)));
    await pass(100);
    const before = reply();
    socket.emit("data", encodeCommand(release));
    await pass(2);
    assert.equal(reply(), isAtOnce ? `${before}:1\r\n` : before);
    cluster.advance(100);
    assert.equal(await one("GET", key), null);
  });
}

test("a release that the peer has lost is sent again before the next heartbeat", async (t) => {
  const { socket, pass, reply, sides, cluster } = await whileLocking(t);
  await pass(100);
  const { node } = sides[0];
  const { faults } = cluster;
  faults.loss = 1;
  socket.emit("data", encodeCommand(["DEL", lock]));
  await pass(2);
  faults.loss = 0;
  assert.equal(reply(), "+OK\r\n:1\r\n");
  assert(node.replica.sessions.get(lock, node.now));
  await pass(30);
  assert.equal(node.replica.sessions.get(lock, node.now), undefined);
});
