/** Where scripts differ from Redis on purpose: their limits, their keys and what they can reach. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { scriptCache } from "../../../../../src/local/redis/call/script-cache.ts";
import { shaOf } from "../../../../../src/local/redis/lua/lua-engine.ts";
import { type Refusal, refusals } from "../../../../../src/local/redis/resp/refusals.ts";
import { limits } from "../../../../support/limits.ts";
import { RedisClient } from "../../../../support/redis/redis-client.ts";
import { redisConnection } from "../../../../support/redis/redis-connection.ts";
import { encodeCommand, type RedisReply } from "../../../../support/redis/redis-replies.ts";
import { serveRedis } from "../../../../support/redis/served-redis.ts";
import { LoneReplica } from "../../../../support/replica/lone-replica.ts";
import { loneService } from "../../../../support/replica/lone-service.ts";

const list = (...items: RedisReply[]): RedisReply => ({ type: "*", items });

async function open(t: TestContext) {
  const { server } = await serveRedis(t);
  const client = await RedisClient.connect(server.path);
  t.after(() => client.close());
  const run = (script: string, ...keys: string[]): Promise<RedisReply> =>
    client.ask("EVAL", script, String(keys.length), ...keys);
  return { client, run, server, counters: server.counters.refusals };
}

// This test comes first, since a process starts Lua once.
test("Lua is started before the first script asks for its lease", (t) => {
  const { WebAssembly } = globalThis as unknown as { WebAssembly: { Module: new () => object } };
  const compilations = t.mock.method(WebAssembly, "Module").mock;
  const lone = new LoneReplica();
  lone.settle();
  let compiledBefore = 0;
  const lease = (): void => {
    compiledBefore = compilations.callCount();
  };
  const { socket } = redisConnection({ ...loneService(lone), lease });
  socket.emit("data", encodeCommand(["EVAL", "return redis.call('incr', KEYS[1])", "1", "k"]));
  socket.emit("close");
  assert(compiledBefore > 0);
});

const endless: readonly (readonly [Refusal, string])[] = [
  ["scriptTooSlow", "while true do pcall(function() while true do end end) end"],
  ["scriptTooSlow", "while true do xpcall(error, function() end) end"],
  ["scriptTooSlow", "coroutine.resume(coroutine.create(function() while true do end end))"],
  ["scriptTooSlow", "pcall(string.find, ('a'):rep(1e5), '.-.-.-b')"],
  ["scriptTooSlow", "pcall(string.rep, '', 2^50)"],
  ["scriptTooSlow", "local s = ('x'):rep(3e6) while true do local copy = s .. 'y' end"],
  ["scriptTooSlow", "local s = ('x'):rep(1e6) while true do redis.sha1hex(s) end"],
  ["scriptTooSlow", "while true do redis.pcall('ping') end"],
  ["scriptTooSlow", "local t = {} for i = 1, 60 do t = { t, t } end return t"],
  ["scriptTooLarge", "pcall(string.rep, 'x', 1e9)"],
  ["scriptTooLarge", "local s = 'x' while true do pcall(function() s = s .. s end) end"],
  ["scriptTooLarge", "local s, t = ('x'):rep(1e6), {} for i = 1, 1e3 do t[i] = s end return t"],
];

test("an endless script is aborted, and the next one runs", async (t) => {
  const { run, counters } = await open(t);
  for (const [reason, script] of endless) {
    const before = counters[reason];
    assert.equal(await run(script), `-${refusals[reason]}`, script);
    assert.equal(counters[reason], before + 1);
    assert.equal(await run("return cjson.encode({ 1 })"), "[1]");
  }
});

test("the writes of an aborted script stay", async (t) => {
  const { client, run } = await open(t);
  const script = "redis.call('set', KEYS[1], 'v') return ('x'):rep(1e9)";
  assert.equal(await run(script, "k"), `-${refusals.scriptTooLarge}`);
  assert.equal(await client.ask("GET", "k"), "v");
});

for (const [name, isOnCpu, reply, value] of [
  ["starts no command after its time limit", true, `-${refusals.scriptTooSlow}`, "a"],
  ["goes on after a stall of its host", false, null, "b"],
] as const) {
  test(`a script ${name}`, async (t) => {
    const { client, run, server } = await open(t);
    // The script's first write takes all of its time.
    const sets = server.parts.activity.callsOf("set");
    const spentMs = () => (sets.count > 0 ? limits.scriptMsMax + 1 : 0);
    const [now, { user, system }] = [performance.now.bind(performance), process.cpuUsage()];
    t.mock.method(performance, "now", () => now() + spentMs());
    t.mock.method(process, "cpuUsage", () => ({
      user: user + (isOnCpu ? 1_000 * spentMs() : 0),
      system,
    }));
    const given = await run("redis.call('set', KEYS[1], 'a') redis.call('set', KEYS[1], 'b')", "k");
    assert.equal(given, reply);
    assert.equal(await client.ask("GET", "k"), value);
  });
}

test("deep nesting is a script error", async (t) => {
  const { run } = await open(t);
  const nested = "local function f() redis.call('ping') return ('a'):gsub('a', f) end return f()";
  assert.match(String(await run(nested)), /^-ERR .*stack overflow/);
  assert.match(String(await run(`return ${"(".repeat(1_000)}`)), /^-ERR Error compiling/);
  assert.match(JSON.stringify(await run("local t = {} t[1] = t return t")), /lua stack limit/);
});

test("a script sees no state left by another script", async (t) => {
  const { run } = await open(t);
  const change = `rawset(_G, 'left', 1) string.upper = nil redis.call = nil redis.setresp(3)
    cjson.encode_number_precision(1) getmetatable('').__add = nil math.randomseed(1)`;
  assert.equal(await run(change), null);
  const look = `return { rawget(_G, 'left') == nil, ('a'):upper(), cjson.encode(125), '1' + 1,
    redis.call('get', KEYS[1]) == false }`;
  assert.deepEqual(await run(look, "k"), list(":1", "A", "125", ":2", ":1"));
  const draw = "return tostring(math.random())";
  assert.notEqual(await run(draw), await run(draw));
});

test("a script has no files, processes, modules or bytecode", async (t) => {
  const { run } = await open(t);
  for (const name of ["io", "debug", "package", "require", "dofile", "loadfile", "load"]) {
    const reply = await run(`return loadstring('return ${name}')()`);
    assert.match(String(reply), new RegExp(`nonexistent global variable '${name}'`));
  }
  assert.deepEqual(await run("return { string.dump == nil, ('').dump == nil }"), list(":1", ":1"));
  assert.match(String(await run("\x1bLuaT")), /^-ERR Error compiling.*binary chunk/);
  assert.match(String(await run("return select(2, loadstring('\\27Lua'))")), /binary chunk/);
});

test("a script that is too long or does not compile is not kept", async (t) => {
  const { client } = await open(t);
  const [long, wrong] = [" ".repeat(limits.scriptBytesMax + 1), "return return"];
  assert.equal(await client.ask("SCRIPT", "LOAD", long), `-${refusals.scriptTooLong}`);
  assert.match(String(await client.ask("SCRIPT", "LOAD", wrong)), /^-ERR Error compiling script/);
  const kept = await client.ask("SCRIPT", "EXISTS", shaOf(long), shaOf(wrong));
  assert.deepEqual(kept, list(":0", ":0"));
});

test("a full cache drops the least recently used script", () => {
  const long = limits.scriptBytesMax;
  for (const [count, bytes] of [
    [limits.scriptsMax, 1],
    [limits.scriptCacheBytesMax / long, long],
  ] as const) {
    const cache = scriptCache();
    const add = (sha: string) =>
      cache.set(sha, {
        sha,
        bytecode: " ".repeat(bytes),
        isReadOnly: false,
        keyArguments: [],
        needsLease: false,
      });
    for (let index = 0; index < count; index++) add(String(index));
    cache.get("0");
    add("new");
    const kept = ["0", "1", "2", "new"].filter((sha) => cache.get(sha) !== undefined);
    assert.deepEqual(kept, ["0", "2", "new"]);
  }
});
