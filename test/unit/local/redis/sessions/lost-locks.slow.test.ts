/** A request that has lost its session lock does not save over a later holder's save. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { limits } from "../../../../support/limits.ts";
import {
  type Ask,
  takeOverRenewals,
  virtualRedis,
} from "../../../../support/redis/virtual-redis.ts";

const id = "qh5da4tfrtmump8h1tc2bvout8";
const refused = /^-ERR nothing was written: the client has lost its session lock/;
type Fault = "stall" | "crash" | "long crash" | "planned restart";

/** A slow request on the second node has locked and read a session, and then its lock has ended. */
async function afterFault(
  t: TestContext,
  fault: Fault,
  prefix = "PHPREDIS_SESSION:",
  value = "ada",
) {
  const logged: object[] = [];
  const log = (event: string, fields: object) => void logged.push({ event, ...fields });
  const { cluster, sides, serve, one } = virtualRedis(t, { log }, { nodes: 3 });
  const key = prefix + id;
  const lock = key + (prefix === "ci_session:" ? ":lock" : "_LOCK");
  let side = sides[1];
  const { node } = side;
  const start = () => {
    node.start();
    side = serve(node);
    takeOverRenewals(side.server);
  };
  const renew = takeOverRenewals(side.server);
  takeOverRenewals(sides[0].server);
  let worker = 1;
  const begin = async (ask: Ask) => {
    assert.equal(await ask("SET", lock, `container|${++worker}`, "NX", "PX", 30_000), "+OK");
    await ask("GET", key);
    return ask;
  };
  await one("SETEX", key, 1440, value);
  const slow = await begin(side.connect());
  const wakesMs = cluster.nowMs + 12_000;
  if (fault === "stall") node.pause(12_000, "both", 1_000);
  else if (fault === "planned restart") {
    await side.server.close();
    node.leave();
  } else node.kill();
  cluster.advance(2_000);
  if (fault === "crash" || fault === "planned restart") start();
  cluster.advance(fault === "planned restart" ? 35_000 : 6_000);

  /** Runs a whole request on the first node. */
  const request = async (...commands: (string | number)[][]) => {
    const ask = await begin(sides[0].connect());
    for (const command of commands) await ask(...command);
    await ask("DEL", lock);
  };
  /** Returns the connection on which the slow request goes on. phpredis reconnects by itself. */
  const resume = () => {
    if (fault === "long crash") start();
    if (fault !== "stall") return side.connect();
    cluster.advance(Math.max(0, wakesMs - cluster.nowMs));
    renew();
    return slow;
  };
  const refusals = () => side.server.counters.refusals.lockLost;
  return { cluster, key, one, request, resume, begin, logged, refusals, serve, sides };
}

for (const fault of ["stall", "crash", "long crash", "planned restart"] as const) {
  for (const prefix of ["PHPREDIS_SESSION:", "blog:", "ci_session:"]) {
    test(`after a ${fault}, a save under ${prefix} does not undo a later logout`, async (t) => {
      const { key, one, request, resume, logged, refusals } = await afterFault(t, fault, prefix);
      await request();
      await request(["SETEX", key, 1440, "guest"]);
      await request(["EXPIRE", key, 1440]);
      assert.match(String(await resume()("SETEX", key, 1440, "ada, report")), refused);
      assert.equal(await one("GET", key), "guest");
      assert.deepEqual([refusals(), logged], [1, [{ event: "save_refused", keys: `${prefix}*` }]]);
    });
  }

  test(`after a ${fault}, a save does not bring back a deleted session without a rule`, async (t) => {
    const { key, one, request, resume } = await afterFault(t, fault, "blog:");
    await request(["DEL", key]);
    assert.match(String(await resume()("SETEX", key, 1440, "ada, report")), refused);
    assert.equal(await one("GET", key), null);
  });

  test(`after a ${fault}, a save goes through if later requests have only renewed`, async (t) => {
    const { key, one, request, resume } = await afterFault(t, fault);
    // A shorter TTL cannot be deferred, so the same value gets a new stamp.
    await request(["EXPIRE", key, 1440], ["SETEX", key, 600, "ada"]);
    assert.equal(await resume()("SETEX", key, 1440, "ada, report"), "+OK");
    assert.equal(await one("GET", key), "ada, report");
  });

  for (const [how, command, value, left] of [
    ["deletes", "DEL", [], null],
    ["empties", "SETEX", [1440, ""], ""],
  ] as const) {
    test(`after a ${fault}, a slow logout that ${how} the session holds`, async (t) => {
      const { key, one, request, resume } = await afterFault(t, fault);
      await request(["SETEX", key, 1440, "ada, cart"]);
      await resume()(command, key, ...value);
      assert.equal(await one("GET", key), left);
    });
  }
}

test("a slow logout that only removes the user gets an error after a later save", async (t) => {
  const { key, one, request, resume } = await afterFault(t, "stall", undefined, "ada, cart");
  await request(["SETEX", key, 1440, "ada, full cart"]);
  assert.match(String(await resume()("SETEX", key, 1440, "cart")), refused);
  assert.equal(await one("GET", key), "ada, full cart");
});

test("a session that is too large to hash is protected too [slow]", async (t) => {
  const filling = "x".repeat(limits.redisLockHashedBytesMax);
  const { key, request, resume } = await afterFault(t, "stall", undefined, `ada${filling}`);
  await request(["SETEX", key, 1440, `bob${filling}`]);
  assert.match(String(await resume()("SETEX", key, 1440, `eve${filling}`)), refused);
});

test("a request that reads the later save first, or has no lock, may save", async (t) => {
  const { key, request, resume, sides } = await afterFault(t, "stall");
  await request(["SETEX", key, 1440, "guest"]);
  for (const ask of [resume(), sides[0].connect()]) {
    await ask("GET", key);
    for (const value of ["one", "two"]) assert.equal(await ask("SETEX", key, 1440, value), "+OK");
  }
});

test("a later request that keeps its lock through a restart saves", async (t) => {
  const { cluster, key, request, begin, serve, sides } = await afterFault(t, "crash");
  await request(["SETEX", key, 1440, "guest"]);
  const { node, server, connect } = sides[0];
  await begin(connect());
  await server.close();
  node.leave();
  cluster.advance(2_000);
  node.start();
  assert.equal(await serve(node).connect()("SETEX", key, 1440, "bob"), "+OK");
});
