/** Logout rules go by what a client was told, whatever the type of the key and the command. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { allCommands } from "../../../../../src/local/redis/commands/command-table.ts";
import { idOf } from "../../../../support/generators/session-id.ts";
import { type Ask, virtualRedis } from "../../../../support/redis/virtual-redis.ts";

/** `#` stands for the key. The last word of `write` is followed by the value. */
const types = {
  string: { write: "SET #", show: "GET #" },
  hash: { write: "HSET # f", show: "HVALS #" },
  set: { write: "SADD #", show: "SMEMBERS #" },
  zset: { write: "ZADD # 1", show: "ZRANGE # 0 -1" },
  list: { write: "RPUSH #", show: "LRANGE # 0 -1" },
};
type Type = keyof typeof types;

const contentReads: Readonly<Record<Type, string>> = {
  string: "GET #,MGET other #,STRLEN #,GETRANGE # 0 1,GETEX # EX 99",
  hash: "HGET # f,HMGET # f g,HGETALL #,HEXISTS # f,HSTRLEN # f,HLEN #,HKEYS #,HVALS #,HSCAN # 0",
  set: "SMEMBERS #,SISMEMBER # a,SMISMEMBER # a,SINTER #,SUNION other #,SDIFF #,SCARD #,SSCAN # 0",
  zset:
    "ZSCORE # a,ZCARD #,ZCOUNT # 0 1,ZRANGE # 0 1,ZREVRANGE # 0 1,ZRANGEBYSCORE # 0 1," +
    "ZREVRANGEBYSCORE # 1 0,ZSCAN # 0",
  list: "LRANGE # 0 1,LINDEX # 0,LLEN #",
};
const existenceReads =
  "EXISTS #,TOUCH #,TYPE #,OBJECT ENCODING #,TTL #,PTTL #,EXPIRETIME #,PEXPIRETIME #".split(",");

/** Each session gets a key of its own, and connections to two nodes. */
function site(t: TestContext, rule: string) {
  const { sides } = virtualRedis(t, { logoutRules: [`${rule}=app:*`] });
  let count = 0;
  return (type: Type = "string", key = `app:${count++}`) => {
    const on = (ask: Ask) => {
      const send = (line: string) => ask(...line.replace("#", key).split(" "));
      return { send, write: (value: string) => send(`${types[type].write} ${value}`) };
    };
    const [slow, other] = [on(sides[0].connect()), on(sides[1].connect())];
    const content = async (line = types[type].show) => {
      const reply = await on(sides[1].connect()).send(line);
      return typeof reply === "string" ? reply : (reply?.items.join() ?? "");
    };
    return { slow, other, content };
  };
}

test("the lists above have every command that reads a key", () => {
  const lines = [...Object.values(contentReads).join().split(","), ...existenceReads];
  const listed = lines.map((line) => line.split(" ")[0]?.toLowerCase());
  const reads = allCommands.filter(({ access, keys }) => access === "read" && keys !== undefined);
  // WATCH tells its client nothing of the key.
  assert.deepEqual(
    reads.map(({ name }) => name).filter((name) => !listed.includes(name)),
    ["watch"],
  );
});

for (const type of Object.keys(types) as Type[]) {
  const reads = [...contentReads[type].split(","), ...existenceReads];

  test(`connection: after any read of a ${type}, a late write changes nothing [slow]`, async (t) => {
    const open = site(t, "connection");
    for (const read of reads) {
      const { slow, other, content } = open(type);
      await other.write("ada");
      await slow.send(read);
      await other.send("DEL #");
      await slow.write("late");
      assert.equal(await content(), "", read);
      await other.write("form");
      await slow.write("late");
      assert.equal(await content(), "form", read);
      // Only the content shows that this is another session.
      await slow.send(read);
      await slow.write("next");
      assert.equal((await content()).includes("next"), !existenceReads.includes(read), read);
    }
  });

  for (const rule of ["connection", "request", "pool"]) {
    if (rule === "pool" && type !== "string" && type !== "hash") continue;
    test(`${rule}: any read that misses a ${type} lets it begin again, until the next logout [slow]`, async (t) => {
      const open = site(t, rule);
      for (const read of reads) {
        const { slow, other, content } = open(type);
        await other.write("ada");
        if (rule !== "request") await slow.send(read);
        await other.send("DEL #");
        await slow.send(read);
        await slow.write("form");
        await slow.write("grace");
        assert.match(await content(), /grace/, read);
        await other.send("DEL #");
        await slow.write("late");
        assert.equal(await content(), "", read);
      }
    });
  }

  test(`request: reading a ${type} again does not let a slow request undo a logout [slow]`, async (t) => {
    const open = site(t, "request");
    for (const read of reads) {
      for (const page of ["", "form"]) {
        const { slow, other, content } = open(type);
        await other.write("ada");
        for (const each of [slow, other]) await each.send(read);
        await other.send("DEL #");
        if (page !== "") await other.write(page);
        await slow.send(read);
        await slow.write("late");
        assert.equal(await content(), page, read);
      }
    }
  });
}

test("an index that has the prefix of sessions gets the next login", async (t) => {
  for (const [rule, key, isRead] of [
    ["never", "app:ada", true],
    ["pool", "app:ada", true],
    ["connection", "app:ada", false],
    ["connection", "app:user_sessions:ada", true],
  ] as const) {
    const { slow, other, content } = site(t, rule)("set", key);
    await slow.write("first");
    if (isRead) await slow.send("SMEMBERS #");
    await other.send("DEL #");
    await slow.write("second");
    assert.equal(await content(), "second", `${rule} ${key}`);
  }
});

test("two nodes that begin a hash at once both go on writing it", async (t) => {
  const { cluster, one, two } = virtualRedis(t, { logoutRules: ["connection=*"], isLocal: true });
  for (const [at, ask] of [one, two].entries()) {
    await ask("HGETALL", "cart");
    await ask("HSET", "cart", `first${at}`, 1);
    await ask("HGETALL", "cart");
  }
  cluster.advance(100);
  for (const [at, ask] of [one, two].entries()) await ask("HSET", "cart", `second${at}`, 1);
  cluster.advance(100);
  assert.equal(await one("HLEN", "cart"), ":4");
});

test("Magento's look at its lock does not let a slow request undo a logout", async (t) => {
  const { slow, other, content } = site(t, "off")("hash", `sess_${idOf(1)}`);
  const start = async ({ send }: typeof slow) => {
    assert.equal(await send("HINCRBY # lock 1"), ":1");
    assert.equal(await content("HGET # lock"), "1");
    for (const line of ["HMGET # data writes", "HMSET # pid 7 lock 1 req /"]) await send(line);
  };
  const save = async ({ send }: typeof slow, data: string) => {
    for (const line of ["HGET # pid", `HMSET # data ${data} lock 0`]) await send(line);
    await send("HINCRBY # writes 1");
  };
  await start(other);
  await save(other, "ada");
  await start(slow);
  await other.send("UNLINK #");
  await save(slow, "late");
  assert.equal(await content("EXISTS #"), ":0");
  // The next request on this persistent connection has the old cookie.
  await start(slow);
  await save(slow, "guest");
  assert.equal(await content("HGET # data"), "guest");
  await start(other);
  await slow.send("UNLINK #");
  await start(slow);
  await save(slow, "cart");
  await save(other, "late");
  assert.equal(await content("HGET # data"), "cart");
});
