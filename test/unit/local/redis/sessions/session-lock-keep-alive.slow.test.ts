/** A session lock lasts as long as its request, and ends within seconds of its holder or its server. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import type { Socket } from "node:net";
import { hostname } from "node:os";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { FakeSocket } from "../../../../support/client/fake-socket.ts";
import { encodeCommand } from "../../../../support/redis/redis-replies.ts";
import { takeOverRenewals, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

const id = "qh5da4tfrtmump8h1tc2bvout8";
const lock = `PHPREDIS_SESSION:${id}_LOCK`;
const codeIgniterLock = `ci_session:${id}:lock`;
const visibleWorker = `${hostname()}|${process.pid}`;
const containedWorker = "container|7";
const randomToken = "a7a72c87aa1b5373c68994b28787cc87";
const take = (key: string, token: string, ttlMs = 30_000) =>
  ["SET", key, token, "NX", ...(ttlMs > 0 ? ["PX", String(ttlMs)] : [])] as const;

/** The holders are clients of the second node, and their rivals those of the first. */
function siteOf(t: TestContext, logoutRules: string[] = []) {
  const site = virtualRedis(t, { logoutRules });
  const { cluster, sides, one } = site;
  const { server } = sides[1];
  const renew = takeOverRenewals(server);
  takeOverRenewals(sides[0].server);
  const settle = async () => {
    for (let left = 20; left > 0; left--) {
      await turn();
      cluster.advance(1);
    }
  };
  const connect = async (...commands: (readonly string[])[]) => {
    const socket = new FakeSocket(true, () => {});
    server.accept(socket as unknown as Socket);
    const send = async (command: readonly string[]) => {
      socket.emit("data", encodeCommand([...command]));
      await settle();
      return Buffer.concat(socket.taken.splice(0)).toString().trim();
    };
    for (const command of commands) await send(command);
    const close = async () => {
      socket.emit("end");
      socket.emit("close");
      await settle();
    };
    return { socket, send, close };
  };
  const pass = (seconds: number) => {
    for (let left = seconds; left > 0; left -= 1.5) {
      renew();
      cluster.advance(1_000 * Math.min(left, 1.5));
    }
  };
  const isFree = async (key = lock) => (await one(...take(key, "rival"))) === "+OK";
  return { ...site, server, node: sides[1].node, renew, connect, pass, isFree };
}

for (const [name, key, ttlMs] of [
  ["phpredis with a time limit of 10 s", lock, 10_000],
  ["phpredis with a time limit of 300 s", lock, 300_000],
  ["phpredis without a time limit", lock, 0],
  ["CodeIgniter", codeIgniterLock, 300_000],
] as const) {
  test(`the lock of ${name} ends 6 s after its server`, async (t) => {
    const { connect, pass, node, cluster, isFree, one } = siteOf(t);
    await connect(take(key, containedWorker, ttlMs));
    pass(1.5);
    node.kill();
    cluster.advance(4_000);
    assert.equal(await isFree(key), false);
    cluster.advance(600);
    // CodeIgniter 3 asks for the TTL, and for the lock only if there is none.
    assert.equal(await one("TTL", key), ":-2");
    assert(await isFree(key));
  });

  test(`the lock of ${name} outlasts a sidecar that stops as planned`, async (t) => {
    const { connect, server, node, cluster, isFree } = siteOf(t);
    await connect(take(key, containedWorker, ttlMs));
    await server.close();
    node.leave();
    cluster.advance(9_000);
    assert.equal(await isFree(key), false);
  });
}

for (const [name, token, ttlMs, seconds] of [
  ["a worker that is seen to run", visibleWorker, 30_000, 600],
  ["a worker with a short time limit", visibleWorker, 10_000, 10],
  ["a worker in a container", containedWorker, 30_000, 600],
  ["a worker with a random token", randomToken, 120_000, 120],
] as const) {
  test(`${name} keeps its lock for ${seconds} s`, async (t) => {
    const { connect, pass, isFree } = siteOf(t);
    await connect(take(lock, token, ttlMs));
    pass(seconds - 0.5);
    assert.equal(await isFree(), false);
    pass(seconds === 600 ? 7 : 2);
    assert(await isFree());
  });
}

for (const key of [lock, codeIgniterLock]) {
  for (const release of [
    ["DELIFEQ", key, "another token"],
    ["DELEX", key, "IFEQ", "another token"],
    ["DELEX", key, "IFNE", randomToken],
  ]) {
    test(`a lock stays renewed after ${release.join(" ")}, which deletes nothing`, async (t) => {
      const { connect, pass, isFree } = siteOf(t);
      const holder = await connect(take(key, randomToken));
      assert.equal(await holder.send(release), ":0");
      pass(9);
      assert.equal(await isFree(key), false);
    });
  }
}

test("the lock of a killed worker lapses, though its child keeps the connection", async (t) => {
  const { connect, pass, isFree, one } = siteOf(t);
  const worker = spawn("cat");
  t.after(() => worker.kill());
  await connect(take(lock, `${hostname()}|${worker.pid}`));
  assert.equal(await isFree(), false);
  worker.kill();
  await once(worker, "exit");
  pass(6);
  assert.equal(await one("GET", lock), `${hostname()}|${worker.pid}`);
  assert(await isFree());
});

for (const [name, key, release] of [
  ["phpredis", lock, ["EVALSHA", "b70c2384248f88e6b75b9f89241a180f856ad852", "1", lock, "7"]],
  ["CodeIgniter", codeIgniterLock, ["DEL", codeIgniterLock]],
] as const) {
  test(`${name} still finds and releases a lapsed lock that nobody has taken`, async (t) => {
    const { connect, node, cluster, one } = siteOf(t);
    await connect(take(key, "7"));
    node.kill();
    cluster.advance(20_000);
    assert.equal(await one("GET", key), "7");
    assert.equal(await one(...release), ":1");
    assert.equal(await one("GET", key), null);
  });
}

for (const isTaken of [false, true]) {
  test(`after a stall, ${isTaken ? "the next holder keeps the lock" : "the keep-alives go on"}`, async (t) => {
    const { connect, renew, pass, node, cluster, isFree, one } = siteOf(t);
    const holder = await connect(take(lock, visibleWorker));
    const wakesMs = cluster.nowMs + 12_000;
    node.pause(12_000, "both", 1_000);
    cluster.advance(7_000);
    if (isTaken) assert(await isFree());
    cluster.advance(wakesMs - cluster.nowMs - 1);
    // The node wakes, and turns to its timers and clients before it reads its datagrams.
    renew();
    if (isTaken) await holder.close();
    pass(3);
    assert.equal(await one("GET", lock), isTaken ? "rival" : visibleWorker);
    if (!isTaken) assert.equal(await isFree(), false);
  });
}

test("a node that is late with its renewals does not itself give the lock away", async (t) => {
  const { connect, cluster, two } = siteOf(t);
  await connect(take(lock, visibleWorker));
  cluster.advance(7_000);
  assert.equal(await two(...take(lock, "rival")), null);
});

test("a request that has lost its lock and its connection does not undo a logout", async (t) => {
  const { connect, one } = siteOf(t);
  const key = `PHPREDIS_SESSION:${id}`;
  await one("SETEX", key, "1440", "ada");
  await connect(take(lock, "logout"), ["GET", key], ["DEL", key], ["DEL", lock]);
  await connect(take(lock, "form"), ["GET", key], ["DEL", lock]);
  await connect(["SETEX", key, "1440", "ada"]);
  assert.equal(await one("GET", key), null);
  // A login that reconnects still has its lock.
  await connect(take(lock, "login"), ["GET", key]);
  await connect(["SETEX", key, "1440", "bob"]);
  assert.equal(await one("GET", key), "bob");
});

// The waiter is another thread of the holder's process, or the holder itself in session_reset().
for (const [place, token] of [
  ["on the sidecar's host", visibleWorker],
  ["in a container", containedWorker],
] as const) {
  for (const [ttlMs, seconds] of [
    [10_000, 10],
    [30_000, 30],
    [300_000, 300],
    [0, 30],
  ] as const) {
    test(`a process ${place} waits ${seconds} s for its own lock with a TTL of ${ttlMs} ms`, async (t) => {
      const { connect, pass, isFree, one } = siteOf(t);
      const command = take(lock, token, ttlMs);
      const first = await connect(command);
      const second = await connect(command);
      pass(seconds - 0.5);
      assert.equal(await second.send(command), "$-1");
      assert.equal(await isFree(), false);
      pass(2);
      assert.equal(await second.send(command), "+OK");
      await first.close();
      assert.equal(await one("GET", lock), token);
    });
  }
}

test("a lock that has outlasted its TTL lapses once its own process waits for it", async (t) => {
  const { connect, pass } = siteOf(t);
  const command = take(lock, visibleWorker);
  await connect(command);
  pass(60);
  const second = await connect();
  assert.equal(await second.send(command), "$-1");
  pass(6);
  assert.equal(await second.send(command), "+OK");
});

test("a lock outlasts its TTL while another process waits for it", async (t) => {
  const { connect, pass, isFree } = siteOf(t);
  await connect(take(lock, visibleWorker));
  await connect(take(lock, containedWorker));
  pass(60);
  assert.equal(await isFree(), false);
});

test("a lock that another thread waits for outlasts a sidecar that stops as planned", async (t) => {
  const { connect, server, node, cluster, isFree } = siteOf(t);
  await connect(take(lock, containedWorker));
  await connect(take(lock, containedWorker));
  server.parts.sessions.locks.endKeepAlives();
  node.leave();
  cluster.advance(9_000);
  assert.equal(await isFree(), false);
});

test("a lock without a TTL outlasts 30 s if a waiter's equal token names no process", async (t) => {
  const { connect, pass, isFree } = siteOf(t);
  await connect(take(lock, "1", 0));
  await connect(take(lock, "1", 0));
  pass(60);
  assert.equal(await isFree(), false);
});

for (const isRenewed of [true, false]) {
  test(`a request ${isRenewed ? "goes on waiting for a renewed" : "fails at an orphaned"} lock`, async (t) => {
    const { connect, pass, server } = siteOf(t);
    await connect(take(lock, containedWorker, 300_000));
    if (!isRenewed) server.parts.sessions.locks.endKeepAlives();
    const { socket, send } = await connect();
    for (let round = 0; round < 4; round++) {
      await send(take(lock, "rival"));
      pass(16);
    }
    assert.equal(socket.writable, isRenewed);
  });
}

const [own, hash] = [`shop:${id}`, "report:5f4dcc3b5aa765d61d8327deb882cf99"];
const rule = ["connection=shop:*"];

for (const [name, session, token, rules, isRead, isPhps] of [
  ["a session with a rule, with a random token", own, randomToken, rule, true, true],
  ["a session without a rule", own, containedWorker, [], true, true],
  ["a session with a rule and a short id", "shop:1", containedWorker, rule, true, true],
  ["a session with an app's own id", "shop:user42_bcdef0123", containedWorker, [], true, true],
  ["a job with a long name under a rule", `${own}-report`, randomToken, rule, false, false],
  ["a cache entry under a rule", "shop:sitemap_generation", randomToken, rule, true, false],
  ["a job", "nightly", containedWorker, [], true, false],
  ["a job under the prefix of sessions", "shop:nightly", randomToken, rule, true, false],
  ["a job with a hash in its name", hash, containedWorker, [], false, false],
  ["a cache entry", hash, randomToken, [], true, false],
] as const) {
  const key = `${session}_LOCK`;
  const commands = [take(key, token, 3_600_000), isRead ? ["GET", session] : ["PING"]];

  test(`the lock of ${name} ${isPhps ? "ends with" : "outlasts"} its connection`, async (t) => {
    const { connect, one } = siteOf(t, [...rules]);
    await (await connect(...commands)).close();
    assert.equal(await one("TTL", key), isPhps ? ":-2" : ":3600");
  });

  test(`the lock of ${name} ${isPhps ? "ends with" : "outlasts"} its server`, async (t) => {
    const { connect, node, cluster, isFree } = siteOf(t, [...rules]);
    await connect(...commands);
    node.kill();
    cluster.advance(6_000);
    assert.equal(await isFree(key), isPhps);
  });
}

test("the lock of a stored session without a rule needs keep-alives from the start", async (t) => {
  const { connect, node, cluster, isFree } = siteOf(t);
  await connect(["SETEX", own, "1440", "user"], take(`${own}_LOCK`, containedWorker));
  node.kill();
  cluster.advance(6_000);
  assert(await isFree(`${own}_LOCK`));
});

test("a job's key without a TTL gets none from a job that asks for it", async (t) => {
  const { one, two } = siteOf(t);
  assert.equal(await two(...take(`${hash}_LOCK`, "app-2|7", 0)), "+OK");
  assert.equal(await one(...take(`${hash}_LOCK`, "app-1|7", 0)), null);
  assert.equal(await one("TTL", `${hash}_LOCK`), ":-1");
});
