/** The bridge on real engines that have bad days, or are set up as managed services do it. */
import { strict as assert } from "node:assert";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { type TestContext, test } from "node:test";
import { Redis } from "ioredis";
import { Bridge } from "../../../src/backing/bridge.ts";
import type { BridgeSettings, BridgeStatus } from "../../../src/backing/bridge-messages.ts";
import type { BackingReply, BackingRequest } from "../../../src/core/backing/backing-store.ts";
import { type EngineAddress, readEngineUrl } from "../../../src/redis-connector/engine-url.ts";
import { slotOf } from "../../../src/redis-connector/hash-slot.ts";
import { stampTimeOf } from "../../../src/session/stamp.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { certificateFor, startRedis } from "../../support/redis/engine-server.ts";
import { RedisCluster } from "../../support/redis/redis-cluster.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutRedis();
const keyOf = (seed: number) => Buffer.alloc(32, seed);
const meta = "sc:shop:meta";
const longAgo = Date.now() - 60_000;

function bridgeTo(t: TestContext, url: string, more: Partial<BridgeSettings> = {}, ca?: string) {
  const engine = { ...(readEngineUrl(url) as EngineAddress), ca };
  const keys = { use: keyOf(1), open: [], olderCount: 0 };
  const settings = { engine, cluster: "shop", identity: keyOf(0), keys, writer: "0a one" };
  const bridge = new Bridge({ ...settings, idleMsMax: 3_600_000, ...more });
  t.after(() => bridge.close());
  const run = (request: BackingRequest) => bridge.run(request) as Promise<BackingReply>;
  return {
    bridge,
    until: (what: string, holds: (status: BridgeStatus) => unknown) =>
      eventually(async () => {
        await bridge.look();
        return Boolean(holds(bridge.status));
      }, what),
    /** Returns the ids that have failed. */
    async save(...ids: string[]) {
      const packer = deltaCodec.packer();
      const stamp = { time: stampTimeOf(longAgo), tag: 1 };
      const login = {
        life: { alive: true, stamp, absoluteDeadlineMs: 0 },
        floor: stamp,
        expiry: undefined,
      };
      for (const id of ids) packer.add({ id, ...login, attributes: [] }, Number.POSITIVE_INFINITY);
      const times = { wallMs: Date.now(), tombstoneRetentionMs: 60_000 };
      return (await run({ kind: "save", ticket: 1, block: packer.take(), ...times })).failed;
    },
    async load(...ids: string[]) {
      const { block, failed } = await run({ kind: "load", ticket: 1, ids });
      return { found: (block.length > 0 && deltaCodec.decode(block)?.length) || 0, failed };
    },
    scan: () => run({ kind: "scan", ticket: 1, owner: undefined, cursor: "", count: 100 }),
  };
}

async function connected(...args: Parameters<typeof bridgeTo>) {
  const site = bridgeTo(...args);
  await site.until("it reaches the engine", ({ storeId }) => storeId);
  return site;
}

function scratch(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "sessioncast-bridge-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function saveOf(id: string, value: string) {
  const stamp = { time: stampTimeOf(longAgo), tag: 1 };
  const life = { alive: true, stamp, absoluteDeadlineMs: 0 };
  const packer = deltaCodec.packer();
  const attributes = [{ name: String(value.length), stamp, value }];
  packer.add({ id, life, floor: stamp, expiry: undefined, attributes }, Number.POSITIVE_INFINITY);
  const times = { wallMs: Date.now(), tombstoneRetentionMs: 60_000 };
  return { kind: "save", ticket: 1, block: packer.take(), ...times } as const;
}

test("a save or scan says that it has met a large session before it reads that", {
  skip,
}, async (t) => {
  const { redis, url } = await startRedis(t);
  const { bridge, save, load } = await connected(t, url);
  const meetsLarge = async (request: BackingRequest) => {
    const metLarge = t.mock.fn();
    assert.deepEqual(((await bridge.run(request, metLarge)) as BackingReply).failed, []);
    return metLarge.mock.callCount() > 0;
  };
  const scan = { kind: "scan", ticket: 1, owner: undefined, cursor: "", count: 100 } as const;
  await save("small");
  assert.equal(await meetsLarge(scan), false);
  await meetsLarge({ ...saveOf("large", "v".repeat(2_000_000)), isLarge: true });
  await redis.ask("CONFIG", "RESETSTAT");
  assert.deepEqual(await load("large", "small"), { found: 1, failed: [] });
  const [, sent] = /total_net_output_bytes:(\d+)/.exec(String(await redis.ask("INFO"))) ?? [];
  assert(Number(sent) < 40_000, `a batch moves only the head of a large session: ${sent} bytes`);
  assert.equal(await meetsLarge(saveOf("small", "v")), false);
  assert.equal(await meetsLarge(saveOf("large", "v")), true);
  assert.equal(await meetsLarge(scan), true);
});

test("a small session is read with one plain command, and one of any size is read whole", {
  skip,
}, async (t) => {
  const { redis, url } = await startRedis(t);
  const { bridge, load } = await connected(t, url);
  for (const bytes of [1_000, 32_600, 32_768, 1_000_000]) {
    const id = `of ${bytes} bytes`;
    await bridge.run(saveOf(id, "v".repeat(bytes)));
    await redis.ask("CONFIG", "RESETSTAT");
    assert.deepEqual(await load(id), { found: 1, failed: [] }, id);
    const commands = String(await redis.ask("INFO", "commandstats"));
    assert.doesNotMatch(commands, /cmdstat_eval/, "a script costs the server twice the CPU");
    if (bytes === 1_000) assert.match(commands, /cmdstat_getrange:calls=1,/);
  }
});

test("a Redis user without INFO can save, and all notice a rollback of one save", {
  skip,
}, async (t) => {
  const { redis, port } = await startRedis(t, { settings: ["--enable-debug-command", "yes"] });
  await redis.ask(..."ACL SETUSER app on >pw ~* +@all -@dangerous".split(" "));
  const url = `redis://app:pw@127.0.0.1:${port}/1`;
  const [one, two] = [await connected(t, url), await connected(t, url, { writer: "0b two" })];
  assert.deepEqual(await one.save("kept"), []);
  await redis.ask("SAVE");
  const savedMs = Date.now();
  assert.deepEqual(await one.save("lost"), []);
  await redis.ask("DEBUG", "RELOAD", "NOSAVE");
  assert.deepEqual(await one.save("next"), ["next"], "no save covers the loss");
  await one.bridge.look();
  assert.equal(one.bridge.status.losses, 1, "the next look finds it");
  for (const { until } of [one, two]) await until("it is noticed", ({ losses }) => losses === 1);
  const { loss } = two.bridge.status;
  assert(
    loss !== undefined && loss.fromMs > 0 && loss.fromMs <= savedMs && loss.untilMs >= savedMs,
  );
  assert.deepEqual([await one.save("lost"), (await one.scan()).failed], [[], []]);
  await one.bridge.look();
  assert.equal(one.bridge.status.losses, 1);
});

test("old content waits for a verdict, and voiding it can be undone", { skip }, async (t) => {
  const { redis, url } = await startRedis(t);
  await (await connected(t, url)).save("revoked", "alive");
  await redis.ask("HSET", "sc:shop:marks:{3560}", "w:0a one", "1");
  const { bridge, until, save, load } = bridgeTo(t, url, { writer: "0b two" });
  await until("it is old", ({ old }) => old);
  assert.equal((await load("revoked")).failed, "all");
  bridge.verdict = { kind: "verdict", voidMs: Date.now() };
  await until("it is used", ({ storeId }) => storeId);
  await save("alive");
  assert.deepEqual([(await load("revoked")).found, (await load("alive")).found], [0, 1]);
  await redis.ask("HDEL", meta, "void");
  await until("it is taken back", ({ voidMs }) => voidMs === 0);
  assert.equal((await load("revoked", "alive")).found, 2);
});

test("content whose marks were evicted is not old", { skip }, async (t) => {
  const { redis, url } = await startRedis(t);
  const running = await connected(t, url);
  await running.save("alive");
  const starting = bridgeTo(t, url, { writer: "0b two" });
  for (const { bridge, until, load } of [running, starting]) {
    await redis.ask("DEL", "sc:shop:marks:{3560}");
    await until("it has looked", ({ storeId, old }) => storeId || old);
    assert.equal(bridge.status.old, undefined);
    assert.equal((await load("alive")).found, 1);
  }
});

for (const [what, ...change] of [
  ["its last use was long ago", "HSET", meta, "used", "1"],
  ["only 0.2.0 has used it", "HDEL", meta, "used"],
] as const) {
  test(`restored content without marks is old if ${what}`, { skip }, async (t) => {
    const { redis, url } = await startRedis(t);
    const { bridge, until } = await connected(t, url);
    await redis.ask("DEL", "sc:shop:marks:{3560}");
    await redis.ask(...change);
    await until("it is old", ({ old }) => old?.isRolledBack);
    await bridge.look();
    assert(bridge.status.old?.isRolledBack, "a look does not make it young");
  });
}

test("a value under a lost key is replaced, but none under a newer key", { skip }, async (t) => {
  const { url } = await startRedis(t);
  const keys = (use: number, ...open: number[]) => ({
    keys: { use: keyOf(use), open: open.map(keyOf), olderCount: open.length },
  });
  await (await connected(t, url, keys(9))).save("early");
  const behind = await connected(t, url, { ...keys(1), writer: "0b two" });
  assert.deepEqual((await behind.load("early")).failed, ["early"]);
  assert.deepEqual([(await behind.scan()).unreadable, await behind.save("early")], [1, []]);
  assert.equal((await behind.load("early")).found, 1);
  await (await connected(t, url, { ...keys(2, 1), writer: "0c three" })).save("late");
  assert.deepEqual(await behind.save("late", "other"), ["late"]);
});

test("a silent primary fails only its own keys, even if it holds the meta hash", {
  skip,
}, async (t) => {
  const engine = await RedisCluster.start();
  t.after(() => engine.close());
  for (const { client } of engine.members) {
    await client.ask("CONFIG", "SET", "cluster-node-timeout", "600000");
    await client.ask("CONFIG", "SET", "cluster-preferred-endpoint-type", "unknown-endpoint");
  }
  const silent = Math.floor((3 * slotOf(meta)) / 16_384);
  const url = `redis://127.0.0.1:${engine.member((silent + 1) % 3).port}`;
  const ids = Array.from({ length: 60 }, (_, at) => `user-${at}`);
  const first = await connected(t, url);
  await first.until("all are saved", ({ shardsDown }) => shardsDown.length === 0);
  assert.deepEqual(await first.save(...ids), []);
  const there = Number(String(await engine.member(silent).client.ask("DBSIZE")).slice(1)) - 2;
  process.kill(engine.member(silent).server.pid, "SIGSTOP");
  const fresh = await connected(t, url, { writer: "0b two" });
  await fresh.until("it is named", ({ shardsDown }) => shardsDown.length === 1);
  assert.equal(fresh.bridge.status.shardsDown[0]?.name, `127.0.0.1:${engine.member(silent).port}`);
  await eventually(
    async () => (await fresh.load(...ids)).found === 60 - there,
    "the others answer",
  );
  assert.equal((await fresh.save(...ids)).length, there);
});

test("a certificate may be for the announced host, or for the name in the URL", {
  skip,
}, async (t) => {
  const directory = scratch(t);
  const named = certificateFor(directory, "named", "DNS:localhost");
  const others = ["IP:127.0.0.1", "DNS:localhost", "DNS:elsewhere.invalid"].map((name, at) =>
    certificateFor(directory, `host-${at}`, name),
  );
  const ca = [named, ...others].map(({ file }) => readFileSync(file, "utf8")).join("");
  const tlsPort = async () => ["--tls-port", `${await freeTcpPort()}`];
  const own = await tlsPort();
  const sentinel = await startRedis(t, { isSentinel: true, settings: [...own, ...named.settings] });
  for (const [at, { settings }] of others.entries()) {
    const master = await tlsPort();
    await startRedis(t, { settings: [...master, ...settings] });
    await sentinel.redis.ask("SENTINEL", "MONITOR", `main${at}`, "127.0.0.1", `${master[1]}`, "1");
    const { until } = bridgeTo(t, `rediss+sentinel://localhost:${own[1]}/main${at}`, {}, ca);
    if (at < 2) await until("it connects", ({ storeId }) => storeId);
    else await until("it refuses", ({ error }) => /certificate's altnames/.test(String(error)));
  }
});

test("Sentinels may have other users than the primary", { skip }, async (t) => {
  const primary = await startRedis(t);
  await primary.redis.ask(..."ACL SETUSER shop on >secret ~* +@all -@dangerous".split(" "));
  await primary.redis.ask(..."ACL SETUSER default off".split(" "));
  for (const [users, query, refusal] of [
    [[], ""],
    [["default >secret"], ""],
    [["default off", "shop on >secret +@all"], ""],
    [["default off", "watcher on >secret +@all"], "?sentinelUsername=watcher"],
    [["default off", "watcher on >own +@all"], "?sentinelUsername=watcher&sentinelPassword=own"],
    [["default >own"], "?sentinelPassword=own"],
    [["default >own"], "", /^its Sentinels refuse the login: WRONGPASS/],
  ] as const) {
    const { redis, port } = await startRedis(t, { isSentinel: true });
    await redis.ask("SENTINEL", "MONITOR", "main", "127.0.0.1", `${primary.port}`, "1");
    for (const user of users)
      assert.equal(await redis.ask("ACL", "SETUSER", ...user.split(" ")), "+OK");
    const { bridge, until } = bridgeTo(
      t,
      `redis+sentinel://shop:secret@127.0.0.1:${port}/main${query}`,
    );
    await until("it has tried", ({ storeId, error }) => storeId || error);
    assert.match(bridge.status.error ?? "", refusal ?? /^$/, users.join());
  }
});

for (const [fault, begin, end] of [
  ["pauses writes", "CLIENT PAUSE 600000 WRITE", "CLIENT UNPAUSE"],
  ["has failed to save", "BGSAVE", "CONFIG SET stop-writes-on-bgsave-error no"],
  ["is full", "CONFIG SET maxmemory 1", "CONFIG SET maxmemory 0"],
  ["lacks replicas", "CONFIG SET min-replicas-to-write 1", "CONFIG SET min-replicas-to-write 0"],
] as const) {
  test(`an engine that ${fault} is read, also by a new bridge with a new key`, {
    skip,
  }, async (t) => {
    const { redis, server, url } = await startRedis(t, { settings: ["--save", "3600 1"] });
    const running = await connected(t, url);
    assert.deepEqual(await running.save("kept"), []);
    // A directory in the place of the snapshot makes a save fail.
    mkdirSync(join(dirname(server.socket), "dump.rdb"));
    await redis.ask(...begin.split(" "));
    let tries = 0;
    await eventually(async () => {
      const saving = running.save(`late ${tries++}`);
      assert.deepEqual(await running.load("kept"), { found: 1, failed: [] });
      return (await saving).length > 0;
    }, "writes fail");
    const keys = { use: keyOf(2), open: [keyOf(1)], olderCount: 1 };
    const fresh = await connected(t, url, { writer: "0b two", keys });
    for (const site of [running, fresh]) {
      assert.deepEqual(await site.save("held"), ["held"]);
      assert.deepEqual(await site.load("kept"), { found: 1, failed: [] });
      await site.bridge.look();
      assert.deepEqual(await site.load("kept", "held"), { found: 1, failed: [] });
    }
    await redis.ask(...end.split(" "));
    for (const [at, site] of [running, fresh].entries()) {
      const saves = async () => (await site.save(`after ${at}`)).length === 0;
      await eventually(() => site.bridge.look().then(saves), "writes work again");
      assert.equal(site.bridge.status.losses, 0);
    }
  });
}

test("a proxy may refuse TIME outside scripts", { skip }, async (t) => {
  const { url } = await startRedis(t);
  const refusal = Object.assign(new Error("ERR unknown command 'time'"), { name: "ReplyError" });
  t.mock.method(Redis.prototype, "time", () => Promise.reject(refusal));
  assert.deepEqual(await (await connected(t, url)).save("one"), []);
});

test("a scan with a bound in bytes keeps it, and finds sessions of every size", {
  skip,
}, async (t) => {
  const { redis, url } = await startRedis(t);
  const { bridge, save } = await connected(t, url);
  const ids = Array.from({ length: 300 }, (_, at) => `small ${at}`);
  await save(...ids);
  for (const [at, bytes] of [1_950, 2_048, 100_000, 100_000, 100_000, 3_000_000].entries()) {
    ids.push(`large ${at}`);
    await bridge.run({ ...saveOf(`large ${at}`, "v".repeat(bytes)), isLarge: true });
  }
  const bytesMax = 200_000;
  const scanAll = async (meanwhile: () => Promise<unknown>) => {
    const found: string[] = [];
    for (let cursor = "", steps = 0; steps === 0 || cursor !== ""; steps++) {
      assert(steps < 100, "the scan ends");
      await redis.ask("CONFIG", "RESETSTAT");
      const scan = {
        kind: "scan",
        ticket: 1,
        owner: undefined,
        cursor,
        count: 100,
        bytesMax,
      } as const;
      const reply = (await bridge.run(scan)) as BackingReply;
      const [, sent] = /total_net_output_bytes:(\d+)/.exec(String(await redis.ask("INFO"))) ?? [];
      assert(Number(sent) < 1.1 * bytesMax, `a step has read ${sent} bytes`);
      found.push(
        ...((reply.block.length > 0 && deltaCodec.decode(reply.block)) || []).map(({ id }) => id),
      );
      cursor = reply.cursor ?? assert.fail("the cursor is valid");
      await meanwhile();
    }
    return found.sort();
  };
  assert.deepEqual(await scanAll(async () => {}), ids.sort());
  let changes = 0;
  const change = () => bridge.run({ ...saveOf("large 5", "v".repeat(++changes)), isLarge: true });
  assert.deepEqual(
    await scanAll(change),
    ids.filter((id) => id !== "large 5"),
  );
  assert.deepEqual(bridge.status.unreadable, { foreign: 0, damaged: 0 });
});
