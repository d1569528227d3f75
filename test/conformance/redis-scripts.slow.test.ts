/** Lua scripts get the replies that a real Redis gives. Each line of a group is one script. */
import { strict as assert } from "node:assert";
import { type TestContext, test } from "node:test";
import { RedisClient } from "../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../support/redis/redis-process.ts";
import { serveRedis } from "../support/redis/served-redis.ts";

const keys = ["3", "string", "hash", "set"];
const values = ["1767225600123", "86400000", "a\0\xff\r\n", "1.5"];

const groups: Readonly<Record<string, string>> = {
  "values as replies": String.raw`
    return
    return { 1, 2.9, -2.9, "a", true, false, { {}, "b" }, nil, 3 }
    return { KEYS, ARGV, #KEYS }
    return { 2^53, -2^63, 2^62 }
    return { { ok = "fine\r\nso" }, { err = "MINE wrong" }, { ok = 1, "x" }, type }
    return { err = "no code", ok = "ignored" }
    return { redis.status_reply("S"), redis.error_reply("E e"), redis.error_reply("word"), redis.error_reply("-X y") }
    return { redis.status_reply(), redis.error_reply(1) }
    return { { double = 1.5 }, { double = 1/0 }, { map = { a = 1 } }, { set = { a = true } } }
    return { { big_number = "123" }, { verbatim_string = { format = "md", string = "x" } } }
    return setmetatable({}, { __index = function() return 1 end })
    redis.setresp(3) return { true, false }
    return 1, 2`,
  "replies as values": `
    return { redis.call("set", KEYS[1], ARGV[3]), redis.call("get", KEYS[1]), redis.call("get", KEYS[2]) == false }
    redis.call("hset", KEYS[2], "f", 1) return { redis.call("hgetall", KEYS[2]), redis.call("hmget", KEYS[2], "x", "f") }
    redis.setresp(3) return { redis.call("hgetall", KEYS[2]).map.f, redis.call("hget", KEYS[2], "x") == nil }
    redis.setresp(3) redis.call("sadd", KEYS[3], "m") return { redis.call("smembers", KEYS[3]), redis.call("hgetall", KEYS[2]) }
    redis.call("del", KEYS[3]) redis.call("zadd", KEYS[3], 1.5, "m") redis.setresp(3) return redis.call("zscore", KEYS[3], "m").double * 2
    redis.call("set", KEYS[1], ARGV[1] + ARGV[2]) return { redis.call("get", KEYS[1]), redis.call("incr", KEYS[1]) / 2 .. "" }
    redis.call("set", KEYS[1], 1767225600123 * 1000 + 1) return redis.call("get", KEYS[1])
    redis.call("mset", KEYS[1], 10 / 4, KEYS[3], -1 / 0) return redis.call("mget", unpack(KEYS))
    return { type(redis.call("time")[1]), redis.call("ping").ok, redis.sha1hex(ARGV[3]), redis.sha1hex(1) }
    redis.log(redis.LOG_WARNING, "x") redis.set_repl(redis.REPL_ALL) return redis.replicate_commands()`,
  errors: `
    return redis.call("get", KEYS[2])
    return redis.pcall("get", KEYS[2])
    return { pcall(redis.call, "get", KEYS[2]) }
    return { redis.pcall("multi"), redis.pcall("eval", "return 1", 0), redis.pcall("get"), redis.pcall(), redis.pcall("get", {}) }
    error("mine")
    error({ err = "MINE wrong" })
    assert(false, "mine")
    return { pcall(error, { 1 }) }
    local x = missing
    leaked = 1
    redis = nil
    return io
    return { (pcall(function() return io end)), (pcall(function() return debug end)), (pcall(function() return require end)) }
    redis.setresp(4)
    redis.sha1hex()
    redis.log(9, "x")`,
  numbers: `
    return { 10 / 2 .. "", tostring(3), 1e15 .. "", 1000000 * 1000000 * 1000 .. "", 2^53 .. "", 0.1 .. "", 1e100 .. "" }
    return { ARGV[1] + 30 * 24 * 3600 * 1000 .. "", ARGV[1] * 1000 .. "", ARGV[1] * ARGV[1] .. "", -ARGV[4] .. "", "10" % "3" }
    local x = 1 for i = 1, 70 do x = x * 2 end return tostring(x)
    return { tostring(1 / 0), tostring(5 % -3), tostring(-5.5 % 2), 5 % 0 ~= 5 % 0, 0xff .. "", 0xffffffffffffffff > 0 }
    return { tostring(tonumber(ARGV[1]) * tonumber(ARGV[1])), tonumber("0x10"), tonumber(" 1e1 "), tonumber("z", 36), tonumber("0xff", 16), tonumber(11, 2) }
    return { tonumber("inf") > 1, tonumber("-inf") < 1, tonumber("") == nil, tonumber("1 2") == nil, tonumber(false) == nil, tonumber(nil) == nil, tonumber("1.5", 10) * 2 }
    return { math.floor(ARGV[1] / 1000) .. "", math.ceil(1.2) .. "", math.floor(1e15) .. "", math.max("10", 9), math.min(ARGV[1], ARGV[2]), math.huge .. "" }
    return { math.pow(2, 10), math.mod(7, 3), math.log10(1000), math.ldexp(1, 4), math.fmod(-7, 3), math.frexp(48) .. "", select(2, math.frexp(8)), math.modf(3.5) }
    return string.format("%d %5.2f %x %s %s %05d %g %c %i %q", 3.7, 1 / 3, 255, 4 / 2, 1.5, ARGV[2], 1e20, 65, -2.5, "a")
    return string.format("%d|%.0f|%.17g", ARGV[1] * 1000, ARGV[1] * 1000, 0.1)
    return { ("abcdef"):sub(2.9, 9 / 2), ("a"):rep(2.5), select(1.5, "x"), table.concat({ 1, 4 / 2, 2.5 }, 0) }
    local n = math.random(5) return { n >= 1 and n <= 5 and n % 1 == 0, math.random() < 1, math.random(7, 7) .. "" }`,
  source: String.raw`
    local a1, t = 1, { x2 = 2 } return { a1 .. 2, t.x2, "3", '4\'5', [[6 "]], [==[7]]8]==], .5 * 2, 3e0, 1E+1, 2. } -- it's 9
    --[[ " ]] return { "\-\.\x41\z\u", "\65\0651\\1", 1 --[=[ ' ]=] + 1 }
    return loadstring("return 4 / 2 .. '', ...")(1)
    return { _VERSION, select("#", ...), _G.KEYS[1] }`,
  "strings and tables": `
    local t = {} for part in ("a,,b"):gmatch("[^,]*") do t[#t + 1] = part end return t
    local t = {} for k, v in string.gmatch("a=1 ^b=2", "^?(%w)=()") do t[#t + 1] = k .. v end return t
    return { { ("abc d"):gsub("%w*", "<%0%1%%>") }, { ("ab"):gsub("", "-", 2) }, { ("a b "):gsub("%s*$", "") }, { ("a.b"):gsub("%.", "%-") } }
    return { { ("ab c"):gsub("(%w*)", string.upper) }, { ("a b"):gsub("%w?", { a = 1 }) }, { (" a "):gsub("^%s*(.-)%s*$", "%1") } }
    return { ARGV[3]:find("%z"), ARGV[3]:match("%Z+"), ARGV[3]:byte(1, -1) }
    local t = { 3, 1, 2 } table.sort(t) table.insert(t, 1, 0) table.insert(t, 9) table.remove(t, 2) table.remove(t, 20) table.remove({}) return t
    local t = {} table.insert(t, 3, "x") return { t[3], table.getn({ 1, 2 }), table.maxn(t), table.foreach({ 5 }, function(k, v) return k + v end) }
    local t = {} for i = 1, 7000 do t[i] = i end return select("#", unpack(t))
    local next = coroutine.wrap(function() coroutine.yield(redis.call("ping")) return 2 end) return { next(), next() }`,
  cjson: String.raw`
    return cjson.encode({ 1, 2.5, 1767225600123, 1e15, "a/\n\"\1\127\255", true, cjson.null, {}, { a = { [2] = 1 } }, { [1.5] = 1 } })
    local v = cjson.decode(' {"a": [1, -2.5e1, null, false, {}], "b": "\\u00e9\\ud83d\\ude00\\n\\/"} ') return { v.a[1] .. "", v.a[2], v.a[3] == cjson.null, v.a[4], #v.a, v.b }
    return { cjson.decode("0x10"), cjson.decode("-inf") < 0, cjson.decode(5), cjson.decode("1767225600123000") .. "" }
    local t = {} for i, text in ipairs({ "", "{", "[1,]", "[1 2]", '{"a" 1}', "{1:2}", '"a', '"\\q"', '"\\ud800"', "nul", "1 1", "-", '{"a":1,}' }) do t[i] = select(2, pcall(cjson.decode, text)):match("Expected.*") end return t
    local t, loop = {}, {} loop[1] = loop for i, v in ipairs({ 1 / 0, { [20] = 1 }, type, { [true] = 1 }, loop }) do t[i] = select(2, pcall(cjson.encode, v)):match("Cannot.*") end return t
    return select(2, pcall(cjson.decode, ("["):rep(2000))):match("Found.*")`,
  cmsgpack: String.raw`
    return cmsgpack.pack(0, 127, 128, 256, 65536, 2^32, 1767225600123, -1, -32, -33, -128, -129, -32769, -2^31 - 1, 1.5, 0.1, 1 / 0, 2^63, true, false, nil)
    return cmsgpack.pack("", ("a"):rep(32), ("a"):rep(256), {}, { 1, { 2 } }, { a = 1 }, { [2] = 1 }, { ("x"):rep(16):byte(1, -1) })
    local t = {} t[1] = t return cmsgpack.pack(t)
    return { cmsgpack.unpack(cmsgpack.pack(1, 200, -5, -200, 70000, 1767225600123, -2^40, ARGV[3], ("a"):rep(70000):sub(1, 300), { 1, { "b" } }, true)) }
    local t = {} for i = 1, 20 do t["k" .. i] = i / 8 end return cmsgpack.unpack(cmsgpack.pack(t)).k20 .. ""
    local bytes = cmsgpack.pack(1, "ab", 3) return { { cmsgpack.unpack_one(bytes, 1) }, { cmsgpack.unpack_limit(bytes, 2) }, { cmsgpack.unpack_limit(bytes, 9, 4) } }
    return { select(2, pcall(cmsgpack.unpack, "\146\1")):match("Missing.*"), select(2, pcall(cmsgpack.unpack, "\193")):match("Bad.*") }`,
  "struct and bit": `
    local bytes = struct.pack("dLc0", ARGV[1], #ARGV[3], ARGV[3]) return { bytes, struct.unpack("dLc0", bytes) }
    local bytes = struct.pack(">bBhHi3I<lsxc2f", -1, 300, -2, 65535, -3, 2^32 - 1, -2^40, "s", "abc", 0.5) return { bytes, struct.unpack(">bBhHi3I<lsxc2f", bytes) }
    return { struct.pack("!4 b i b d", 1, 2, 3, 4), struct.size("!bd"), struct.size("bi2c3"), struct.unpack("B", "abc", 2) }
    return { struct.unpack("L", struct.pack("L", 2^63 + 2048)) .. "", (pcall(struct.unpack, "i", "a")), (pcall(struct.pack, "q")) }
    return { bit.tobit(2^32 + 5), bit.tobit(2^31), bit.tobit(2.5), bit.bnot(0), bit.band(7, "6", 3), bit.bor(1, 2^31), bit.bxor(5, 1), bit.band(ARGV[1], 0xffff) }
    return { bit.lshift(1, 31), bit.lshift(1, 33), bit.rshift(-1, 28), bit.arshift(-256, 4), bit.rol(0x80000001, 1), bit.ror(1, 1), bit.rol(5, 0), bit.bswap(0x01020384) }
    return { bit.tohex(255), bit.tohex(-1, -4), bit.tohex(0x1234, 2) }`,
};

async function connectBoth(t: TestContext): Promise<[ours: RedisClient, model: RedisClient]> {
  const redis = await RedisProcess.start();
  t.after(() => redis.close());
  const { server } = await serveRedis(t);
  const ours = await RedisClient.connect(server.path);
  const model = await RedisClient.connect(redis.socket);
  t.after(() => [ours.close(), model.close()]);
  return [ours, model];
}

const linesOf = (text: string): string[] => text.trim().split(/\n\s*/);

for (const protocol of ["2", "3"]) {
  test(`scripts get the same replies as in Redis, in RESP${protocol}`, {
    skip: withoutRedis(),
  }, async (t) => {
    const [ours, model] = await connectBoth(t);
    for (const client of [ours, model]) await client.ask("HELLO", protocol);
    for (const [name, scripts] of Object.entries(groups)) {
      await t.test(name, async () => {
        const differences: unknown[] = [];
        for (const script of linesOf(scripts)) {
          const command = ["EVAL", script, ...keys, ...values];
          const [got, expected] = [await ours.ask(...command), await model.ask(...command)];
          if (JSON.stringify(got) !== JSON.stringify(expected)) {
            differences.push(script, JSON.stringify(got), JSON.stringify(expected));
          }
        }
        assert.deepEqual(differences, []);
      });
    }
  });
}

test("the script commands get the same replies as in Redis", {
  skip: withoutRedis(),
}, async (t) => {
  const [ours, model] = await connectBoth(t);
  const read = "return redis.call('get', KEYS[1])";
  const write = "return redis.call('set', KEYS[1], 'v')";
  const sha = String(await model.ask("SCRIPT", "LOAD", read));
  for (const command of [
    ["SCRIPT", "FLUSH"],
    ["EVALSHA", sha, "1", "k"],
    ["SCRIPT", "LOAD", read],
    ["SCRIPT", "EXISTS", sha, "0".repeat(40), sha.toUpperCase()],
    ["EVAL_RO", write, "1", "k"],
    ["EVAL_RO", "return redis.call('object', 'encoding', KEYS[1])", "1", "k"],
    ["EVAL", `#!lua flags=no-writes\n${write}`, "1", "k"],
    ["EVAL", `#!lua flags=allow-oom\n${write}`, "1", "k"],
    ["EVAL", "#!js\nreturn 1", "0"],
    ["EVAL", "#!lua flags=odd\nreturn 1", "0"],
    ["EVALSHA_RO", sha.toUpperCase(), "1", "k"],
    ["EVAL", "local a = 1\n\nerror('third line')", "0"],
    ["EVAL", read, "2", "k"],
    ["EVAL", read, "-1"],
    ["EVAL", read, "x"],
    ["MULTI"],
    ["EVAL", "return redis.call('incr', KEYS[1])", "1", "n"],
    ["EVALSHA", sha, "1", "n"],
    ["EXEC"],
    ["SCRIPT", "KILL"],
    ["SCRIPT", "FLUSH", "NOW"],
    ["SCRIPT", "FLUSH", "ASYNC"],
    ["SCRIPT", "EXISTS", sha],
    ["EVAL", read, "1", "k"],
    ["EVALSHA", sha, "1", "k"],
  ]) {
    assert.deepEqual(await ours.ask(...command), await model.ask(...command), command.join(" "));
  }
});

test("scripts have Valkey's `server` and `os.clock`, and nothing else of `os`", async (t) => {
  const { server } = await serveRedis(t);
  const ours = await RedisClient.connect(server.path);
  t.after(() => ours.close());
  const script = `local start, names = os.clock(), {}
    for name in pairs(os) do names[#names + 1] = name end
    while os.clock() == start do end
    return { server.call("incr", KEYS[1]), server == redis, os.clock() > start, unpack(names) }`;
  const items = [":1", ":1", ":1", "clock"];
  assert.deepEqual(await ours.ask("EVAL", script, "1", "n"), { type: "*", items });
});
