/** Which commands run after they have waited through a stall, while another node has written. */
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { FakeSocket } from "../../../../support/client/fake-socket.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { limits } from "../../../../support/limits.ts";
import { allReplies, encodeCommand } from "../../../../support/redis/redis-replies.ts";
import { virtualRedis } from "../../../../support/redis/virtual-redis.ts";
import { MemoryBacking } from "../../../../support/replica/memory-backing.ts";
import type { ClusterOptions } from "../../../../support/virtual-cluster.ts";

/** Commands are separated by a comma and a space, and `""` is an empty argument. */
function commandsOf(text: string): string[][] {
  const wordsOf = (command: string) => command.split(" ").map((word) => word.replace(/^""$/, ""));
  return text === "" ? [] : text.split(", ").map(wordsOf);
}

function site(t: TestContext, options: Partial<ClusterOptions> = {}) {
  const { cluster, sides } = virtualRedis(t, {}, options);
  const isCoordinator = sides[0].node.replica.leases.coordinator === sides[0].node.replica.boot;
  const [well, stalled] = isCoordinator ? sides : [sides[1], sides[0]];
  const socket = new FakeSocket(true, () => {});
  stalled.server.accept(socket as unknown as Socket);
  let expected = 0;
  const send = (text: string) => {
    expected += commandsOf(text).length;
    socket.emit("data", Buffer.concat(commandsOf(text).map(encodeCommand)));
  };
  /** The last reply to all that was sent, as one word. */
  const reply = async () => {
    const replies = () => allReplies(Buffer.concat(socket.taken));
    while (replies().length < expected) {
      await turn();
      cluster.advance(1);
    }
    const last = replies().at(-1);
    return typeof last === "string" ? last.split(" ")[0] : (last?.type ?? null);
  };
  const elsewhere = async (text: string) => (await well.pipeline(commandsOf(text))).at(-1);
  /** The node stalls while the other one runs these commands. Input that follows at once has waited. */
  const stall = async (meanwhile: string, ms = 3_000) => {
    const beganMs = cluster.nowMs;
    stalled.node.pause(ms, "both", 10_000);
    await elsewhere(meanwhile);
    cluster.advance(beganMs + ms - cluster.nowMs);
    stalled.server.stalls.paused(beganMs, cluster.nowMs);
  };
  const prepare = async (text: string) => {
    await elsewhere(text);
    cluster.advance(1_000);
  };
  return { cluster, stalled, socket, send, reply, elsewhere, stall, prepare };
}

const refused = "-TRYAGAIN";
const ruled = `sess:${idOf(1)}`;
const cookie = '{"cookie":{"path":"/"}}';
const login = '{"cookie":{"originalMaxAge":null},"user":1}';
const wide = Array.from({ length: 600 }, (_, at) => `f${at} 1`).join(" ");

// biome-ignore format: one case on each line
const cases: readonly (readonly [before: string, meanwhile: string, waiting: string, reply: string | null, check: string, shown: string | null])[] = [
  ["SET k a", "SET k new", "SET k old EX 60", refused, "GET k", "new"],
  ["SET k a", "SET k new", "SETEX k 60 old", refused, "GET k", "new"],
  ["SET k a", "SET k new", "PSETEX k 60000 old", refused, "GET k", "new"],
  ["SET k a", "SET k new", "MSET other 1 k old", refused, "GET other", null],
  ["SET k a", "SET k new", "GET k, SET k old", refused, "GET k", "new"],
  ["SELECT 3, SET k a", "SELECT 3, SET k new", "SELECT 3, SET k old", refused, "SELECT 3, GET k", "new"],
  ["", "SET k new", "SET k old", refused, "GET k", "new"],
  ["SET k a", "DEL k", "SET k old", refused, "GET k", null],
  ["SET k a", "MULTI, SET k new, EXEC", "SET k old", refused, "GET k", "new"],
  ["SET k a", "SET k new", "MULTI, SET other 1, SET k old, EXEC", refused, "GET other", null],
  ["HSET k f a", "HSET k f new", "HSET k g 1 f old", refused, "HGET k g", null],
  ["HSET k f a g a", "HDEL k f", "HMSET k f old", refused, "HGET k f", null],
  ["HSET k f a", "HSET k g new", "MULTI, DEL k, HSET k f old, EXEC", refused, "HGET k g", "new"],
  [`HSET k ${wide}`, "HSET k f599 new", "HSET k f599 old", refused, "HGET k f599", "new"],
  ["SET k a", "SET other new", "SET k old", "+OK", "GET k", "old"],
  ["SET k a", "SET other new", "SET k older, SET k old", "+OK", "GET k", "old"],
  ["SET k a", "SET other new", "SET k older XX, SET k b XX, SET k old", "+OK", "GET k", "old"],
  ["SET k a EX 600", "EXPIRE k 30", "SET k old", "+OK", "GET k", "old"],
  ["SET k a", "SET k new", "SET k new EX 60", "+OK", "TTL k", ":60"],
  ["SET k a", "SET k new", "EXPIRE k 60", ":1", "GET k", "new"],
  ["SET k a", "SET k new", "SET k old XX", "+OK", "GET k", "old"],
  ["SET k 1", "SET k 5", "INCR k", ":6", "GET k", "6"],
  ["SET k a", "SET k new", "DEL k", ":1", "GET k", null],
  ["SET k a", "SET k new", 'SET k ""', "+OK", "GET k", ""],
  ["SET k a", "SET k new", "SET k a:0:{}", "+OK", "GET k", "a:0:{}"],
  ["SET k a", "SET k new", `SET k ${cookie}`, "+OK", "GET k", cookie],
  [`SET ${ruled} ${login}`, `DEL ${ruled}`, `SET ${ruled} ${login}`, "+OK", `GET ${ruled}`, null],
  ["SET k a", "SET k new", "MULTI, SET other 1, EXPIRE k 60, EXEC", "*", "GET other", "1"],
  ["HSET k f a", "HSET k f new", "HSET k g old", ":1", "HGET k f", "new"],
  ["HSET k f a lastAccessedTime 1", "HSET k lastAccessedTime 3", "HMSET k f old lastAccessedTime 2", "+OK", "HGET k f", "old"],
  ["SADD k a", "SADD k b", "SADD k c", ":1", "SCARD k", ":3"],
];

for (const [before, meanwhile, waiting, expected, check, shown] of cases) {
  const outcome = expected === refused ? "is refused" : "runs";
  test(`"${waiting}" ${outcome} after a stall with "${meanwhile}" elsewhere [slow]`, async (t) => {
    const { send, reply, elsewhere, stall, prepare, stalled } = site(t);
    await prepare(before);
    await stall(meanwhile);
    send(waiting);
    assert.equal(await reply(), expected);
    assert.equal(await elsewhere(check), shown);
    assert.equal(stalled.server.counters.refusals.writeOvertaken, Number(expected === refused));
  });
}

test("a write runs after a shorter pause", async (t) => {
  const { send, reply, stall } = site(t);
  await stall("SET k new", limits.localStallMsMin - 1);
  send("SET k old");
  assert.equal(await reply(), "+OK");
});

for (const [pauseMs, expected] of [
  [limits.localGivenUpMs / 2, "+OK"],
  [limits.localGivenUpMs, refused],
] as const) {
  test(`after a pause of ${pauseMs} ms, the write of a client that has closed gets ${expected}`, async (t) => {
    const { socket, send, reply, stall } = site(t);
    await stall("SET k new", pauseMs);
    send("SET k old");
    socket.emit("end");
    assert.equal(await reply(), expected);
  });
}

for (const bytes of [3, 5_000, 50_000]) {
  test(`a refused write of ${bytes} bytes runs when its client sends it again`, async (t) => {
    const { send, reply, stall } = site(t);
    const save = `SET k ${"x".repeat(bytes)}`;
    await stall("SET k new");
    send(save);
    assert.equal(await reply(), refused);
    send(save);
    assert.equal(await reply(), "+OK");
  });
}

/** Each of these may be a write of its own, and Linux takes fewer than 300 writes. */
const fillsSocket = Array(160).fill("GET the-session-of-another-user").join(", ");

for (const [socket, waiting, expected] of [
  ["with room", `INCR counter, ECHO ${"x".repeat(5_000)}`, "+OK"],
  ["full of requests", `INCR counter, ${fillsSocket}`, refused],
  ["full of bytes", `INCR counter, ECHO ${"x".repeat(70_000)}`, refused],
] as const) {
  for (const isAnswered of [true, false]) {
    test(`a write ${isAnswered ? "after" : "before"} the replies to a socket ${socket} gets ${expected}`, async (t) => {
      const { send, reply, stall } = site(t);
      await stall("SET k new");
      send(waiting);
      if (isAnswered) await reply();
      send("SET k mine");
      assert.equal(await reply(), expected);
      // A refusal does not show that the client's buffer is empty.
      send("SET k again");
      assert.equal(await reply(), expected);
    });
  }
}

test("a write that follows a waiting read of another key has not waited", async (t) => {
  const { send, reply, stall } = site(t);
  await stall("SET k new");
  send("GET other, GET another");
  send("SET k newer");
  assert.equal(await reply(), "+OK");
});

test("behind a full socket a write is old, unless it follows the reply to a read", async (t) => {
  const { cluster, send, reply, stall } = site(t);
  await stall("MSET read new renewed new unread new");
  send(`GET read, GETEX renewed EX 60, ${fillsSocket}`);
  await reply();
  for (const key of ["read", "renewed"]) {
    send(`SET ${key} newer`);
    assert.equal(await reply(), "+OK", key);
  }
  send("GET unread, SET unread old");
  assert.equal(await reply(), refused);
  cluster.advance(limits.localBacklogMs);
  send("SET unread newer");
  assert.equal(await reply(), "+OK");
});

test("a write asks the peers again if its node has stalled since their answer", async (t) => {
  const { cluster, stalled, send, reply, elsewhere, stall } = site(t);
  const { resolve } = stalled.service;
  let resume = () => {};
  t.mock
    .method(stalled.service, "resolve", resolve)
    .mock.mockImplementationOnce((ids, need, done) =>
      resolve(ids, need, (failure) => {
        resume = () => done(failure);
      }),
    );
  await stall("", 200);
  send("SET k old");
  cluster.advance(100);
  // The node has lost all that was sent to it during the stall.
  cluster.faults.loss = 1;
  await stall("SET k new");
  cluster.faults.loss = 0;
  resume();
  assert.equal(await reply(), refused);
  assert.equal(await elsewhere("GET k"), "new");
});

for (const [waitMs, expected] of [
  [limits.localOverdueMs - 500, "+OK"],
  [limits.localOverdueMs, refused],
] as const) {
  test(`a write that has waited ${waitMs} ms behind another command gets ${expected}`, async (t) => {
    const { cluster, stalled, send, reply, elsewhere } = site(t);
    const mocked = t.mock.method(stalled.node.replica.leases, "acquire", () => {}, { times: 1 });
    send("INCR counter, SET k old");
    await elsewhere("SET k new");
    cluster.advance(waitMs);
    const [, , leased] = mocked.mock.calls[0]?.arguments ?? [];
    leased?.(undefined);
    assert.equal(await reply(), expected);
  });
}

test("after a stall, a save is refused if only the failed backing store could tell [slow]", async (t) => {
  const backing = new MemoryBacking();
  const { stalled, send, reply, stall, prepare } = site(t, { backing });
  await prepare("SET k a");
  await stall("SET k new");
  backing.reaches = () => false;
  stalled.node.replica.backing?.invalidate();
  send("SET k old");
  assert.equal(await reply(), refused);
  send("SET login new");
  assert.equal(await reply(), "+OK");
});
