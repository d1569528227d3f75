/**
 * No command ends a sidecar, and each one is answered. The commands come from the table, and their
 * arguments from its fields, so a new command is covered without a change here. Each runs alone, in
 * a transaction and in a script.
 */
import { strict as assert } from "node:assert";
import { connect } from "node:net";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setTimeout } from "node:timers/promises";
import { memoryBudget } from "../../src/daemon/memory/memory-budget.ts";
import { sizing } from "../../src/daemon/memory/sizing.ts";
import { type Command, isWrite } from "../../src/local/redis/call/command.ts";
import { allCommands } from "../../src/local/redis/commands/command-table.ts";
import { limits } from "../support/limits.ts";
import { ProcessCluster } from "../support/processes/sidecar-process.ts";
import { encodeCommand } from "../support/redis/redis-replies.ts";

type Words = readonly string[];
/** Returns the start of the replies. */
type Send = (what: string, commands: readonly Words[]) => Promise<string>;

const mebi = 1_048_576;
/** The first row of the table in sizing.md. */
const totalBytes = sizing({ bytesMax: 32 * mebi }).memoryLimit;
const { indexBytesMax } = memoryBudget(
  { heapBytes: totalBytes, totalBytes, freeBytes: totalBytes },
  { stubsMax: 0 },
);
const heapMebi = indexBytesMax / limits.indexHeapShare / mebi;
const semiSpaceMebi = 4;
/** This only ends a test that hangs. */
const timeout = 1_800_000;

const list = <T>(count: number, make: (at: number) => T) =>
  Array.from({ length: count }, (_, at) => make(at));
const idOf = (at: number) => `00000000-0000-4000-8000-${String(at).padStart(12, "0")}`;
const largeValue = "x".repeat(limits.smallRecordBytesMax - 200);
const script = "return redis.pcall(unpack(ARGV))";

const modes: Record<string, (words: Words, keys: Words, times: number) => Words[]> = {
  alone: (words) => [words],
  "in MULTI": (words, _, times) => [["MULTI"], ...list(times, () => words), ["EXEC"]],
  "in a script": (words, keys) => [["EVAL", script, String(keys.length), ...keys, ...words]],
};

/** Records lie outside the heap, so the store may be larger than that of the container. */
async function started(t: TestContext, bytesMax = "1GiB"): Promise<Send> {
  const cluster = await ProcessCluster.open();
  const path = join(cluster.directory, "redis.sock");
  const node = cluster.add("one", {
    NODE_OPTIONS: `--max-old-space-size=${heapMebi - 3 * semiSpaceMebi} --max-semi-space-size=${semiSpaceMebi}`,
    SESSIONCAST_LOCAL_REDIS_SOCKET: path,
    SESSIONCAST_SESSIONS_BYTES_MAX: bytesMax,
  });
  t.after(() => cluster.close());
  await node.start();
  return async (what, commands) => {
    const socket = connect(path).on("error", () => {});
    const end = "the-end\r\n";
    const startMs = performance.now();
    let [head, tail] = ["", ""];
    socket.on("data", (chunk: Buffer) => {
      if (head.length < 200) head += chunk.toString("latin1", 0, 200);
      tail = (tail + chunk.subarray(-end.length).toString("latin1")).slice(-end.length);
      if (tail === end) socket.destroy();
    });
    for (const words of [...commands, ["RESET"], ["ECHO", end.trim()]])
      socket.write(encodeCommand(words));
    await new Promise((done) => socket.once("close", done));
    const ms = Math.round(performance.now() - startMs);
    if (ms > 2_000) t.diagnostic(`${what}: ${ms} ms`);
    if (tail === end || what.startsWith("quit")) return head;
    await node.stats().catch(() => {});
    assert.fail(`${what} was not answered: ${head}\n${node.log.slice(-3_000)}`);
  };
}

/** Makes a command of `count` words. Where the table has no key, it takes the fillers in turn. */
function wordsOf(
  command: Command,
  count: number,
  keyAt: (at: number) => string,
  fill: (at: number) => string,
) {
  const { name, keys: [first, last, step] = [0, 0, 1], keyCountAt } = command;
  const keys: string[] = [];
  let filled = 0;
  const words = list(count, (at) => {
    if (at === 0) return name;
    if (keyCountAt !== undefined && at <= keyCountAt) {
      return at < keyCountAt ? "return redis.call('mget', unpack(KEYS))" : String(count - at - 1);
    }
    const isInRange = at >= first && at <= (last < 0 ? count + last : last);
    if (keyCountAt === undefined && !(isInRange && (at - first) % step === 0))
      return fill(filled++);
    keys.push(keyAt(keys.length));
    return keys.at(-1) as string;
  });
  return { words, keys };
}

interface Fixture {
  readonly key: string;
  readonly fill: string;
  readonly count: number;
  readonly item: (at: number) => Words;
}

const indexedMax = Math.floor(indexBytesMax / (limits.redisIndexItemBytes + 60));
const kinds = {
  SADD: (at: number) => [idOf(at)],
  ZADD: (at: number) => [String(at), idOf(at)],
  HSET: (at: number) => [idOf(at), "1"],
};
const collections = (size: string, count: number): Fixture[] =>
  Object.entries(kinds).map(([fill, item]) => ({ key: `${size}:${fill}`, fill, count, item }));

/** Ten times the usual size, the largest index on the heap, a packed one, and too large for that. */
const fixtures: readonly Fixture[] = [
  { key: "string", fill: "SET", count: 1, item: () => [largeValue] },
  {
    key: "list",
    fill: "RPUSH",
    count: 1,
    item: () => list(limits.redisListItemsMax, () => largeValue.slice(0, 11)),
  },
  ...collections("tenfold", 10 * limits.attributesPerSessionMax),
  ...collections("indexed", indexedMax),
  ...collections("packed", Math.floor(1.5 * indexedMax)),
  { key: "values", fill: "HSET", count: heapMebi, item: (at) => [idOf(at), largeValue] },
];

async function build(send: Send, { key, fill, count, item }: Fixture): Promise<void> {
  const size = item(0).join().length > 1_000 ? 8 : 50_000;
  await send(`removing ${key}`, [["DEL", key]]);
  for (let from = 0; from < count; from += size) {
    const items = list(Math.min(size, count - from), (at) => item(from + at)).flat();
    assert.match(await send(`filling ${key}`, [[fill, key, ...items]]), /^[+:]/);
  }
}

/** Arguments that select all items, by rank and by score, and that name one. */
const fillers: readonly Words[] = [["0", "-1"], ["-inf", "+inf"], ["4000000000"]];

/** `COMMANDS` may hold a regular expression, to try only some. */
const isChosen = ({ name }: Command) => new RegExp(process.env.COMMANDS ?? "").test(name);
const keyed = allCommands.filter(({ keys, keyCountAt }) => keys ?? keyCountAt);

/** Yields each command on this key. One that reads several keys also gets the others of its kind. */
function* onKey({ key, fill, count }: Fixture) {
  const others = fixtures.filter((each) => each.fill === fill).map((each) => each.key);
  for (const command of keyed.filter(isChosen)) {
    const { name, arity, access, keys } = command;
    const hasMany = access === "read" && keys?.[1] === -1;
    const keyAt = (at: number) => (at === 0 ? key : hasMany ? (others[at - 1] as string) : "other");
    for (const filler of Math.abs(arity) > 2 ? fillers : [[]]) {
      const length = hasMany ? 2 + others.length : Math.abs(arity);
      const made = wordsOf(command, length, keyAt, (at) => filler[at % filler.length] as string);
      const times = count === 1 && access === "read" ? 800 : 2;
      for (const [mode, wrap] of Object.entries(modes)) {
        const commands = [["DEL", "other"], ...wrap(made.words, made.keys, times)];
        yield {
          what: `${name} ${mode} on ${key}`,
          form: `${fill} ${name} ${filler}`,
          command,
          mode,
          commands,
        };
      }
    }
  }
}

test("every command ends on keys of each size", { timeout }, async (t) => {
  const send = await started(t);
  for (const fixture of fixtures) await build(send, fixture);
  // A large key takes long to build, so small ones show which commands would end it.
  const ending = new Set<string>();
  const isSmall = ({ key, count }: Fixture) => count === 1 || key.startsWith("tenfold");
  for (const fixture of fixtures) {
    const look = () => send(`looking at ${fixture.key}`, [["TYPE", fixture.key]]);
    const type = await look();
    for (const { what, form, commands } of onKey(fixture)) {
      if (ending.has(form) && !isSmall(fixture)) continue;
      await send(what, commands);
      const isKept = (await look()) === type;
      assert(isKept || isSmall(fixture), `${what} has ended the key`);
      if (!isKept) ending.add(form);
      if (!isKept || fixture.count === 1) await build(send, fixture);
    }
  }
  for (const fixture of fixtures.filter(({ key }) => key.startsWith("packed"))) {
    // Only those that use the index cost more on a large key. One of them runs in each mode.
    const costly = [...onKey(fixture)].filter(
      ({ form, command }) => ending.has(form) && command.index,
    );
    for (const [at, { what, commands }] of [
      ...new Map(costly.map((each) => [each.mode, each])).values(),
    ].entries()) {
      if (at > 0) await build(send, fixture);
      await send(what, commands);
    }
  }
  for (const command of allCommands.filter((each) => !keyed.includes(each))) {
    const { words } = wordsOf(command, Math.abs(command.arity), String, () => "*");
    for (const [mode, wrap] of Object.entries(modes))
      await send(`${command.name} ${mode}`, wrap(words, [], 2));
  }
});

/** Yields the command with each argument at each limit of length, and with the most arguments. */
function* atLimits(command: Command, bytesMax: number, countMax: number) {
  const { name, arity, subcommands = [undefined] } = command;
  const named = (at: number) => `${name}:${at}`;
  const lengths = [
    limits.redisKeyBytesMax,
    limits.redisPatternBytesMax,
    largeValue.length,
    bytesMax,
  ];
  for (const subcommand of subcommands) {
    const least = Math.max(Math.abs(arity), subcommand === undefined ? 1 : 3);
    const make = (count: number, keyAt: (at: number) => string, fill: (at: number) => string) => {
      const made = wordsOf(command, count, keyAt, fill);
      if (subcommand !== undefined) made.words[1] = subcommand;
      return made;
    };
    for (let place = subcommand === undefined ? 1 : 2; place < least; place++) {
      for (const length of lengths) {
        const { words } = make(least, named, () => "1");
        words[place] = "*my_cache_".repeat(length / 10 + 1).slice(0, length);
        yield { what: `${length} bytes at ${place}`, words, keys: [] };
      }
    }
    if (arity > 0) continue;
    // Pairs need an odd or an even count, whichever the least one is.
    const near = (count: number) => count - ((count - least) % 2);
    const long = (length: number) => (at: number) => String(at).padStart(length, "0");
    yield { what: "the most arguments", ...make(near(countMax), named, String) };
    for (const length of [limits.redisKeyBytesMax, largeValue.length]) {
      const count = near(Math.max(least, Math.floor(bytesMax / (length + 20))));
      yield { what: `arguments of ${length} bytes`, ...make(count, long(length), long(length)) };
    }
    yield {
      what: "one large key many times",
      ...make(
        near(5_000),
        () => "string",
        () => "0",
      ),
    };
  }
}

test("a transaction of many short writes ends", { timeout }, async (t) => {
  const send = await started(t);
  const writes = list(2_200, (at) => ["SADD", `set:${at}`, ...list(250, String)]);
  const fitting = Math.floor(indexBytesMax / limits.redisAtOnceItemBytes / 250);
  for (const count of [fitting, writes.length]) {
    await send(`${count} writes`, [["MULTI"], ...writes.slice(0, count), ["EXEC"]]);
  }
});

const atomicMax = Math.floor(indexBytesMax / limits.redisAtOnceItemBytes);

test("a transaction adds the most members to a set that was never read", { timeout }, async (t) => {
  const send = await started(t);
  await send("filling", [["SADD", "set", ...list(limits.redisArgumentsMax - 10, String)]]);
  // From this age on, the first use of a page is a write too, which tells peers to keep it.
  await setTimeout(limits.returnToldAfterMs);
  const members = list(atomicMax - 10, (at) => String(2_000_000 + at));
  const replies = await send("adding", [["MULTI"], ["SADD", "set", ...members], ["EXEC"]]);
  assert.equal(replies.split("\r\n")[3], `:${members.length}`);
});

/** Node keeps a string of about a mebibyte outside the heap, so these cost more than the largest. */
const heapValue = "x".repeat(mebi / 2);
const names = list(Math.ceil(2.2 * heapMebi), idOf);

for (const [reply, words] of [
  [`:${names.length}`, ["HDEL", "hash", ...names]],
  [":0", ["HSET", "hash", ...names.flatMap((name) => [name, "1"])]],
] as const) {
  test(`${words[0]} works on a hash that is larger than the heap`, { timeout }, async (t) => {
    const send = await started(t);
    const item = (at: number) => [idOf(at), heapValue];
    await build(send, { key: "hash", fill: "HSET", count: names.length, item });
    assert.equal((await send("the command", [words])).split("\r\n")[0], reply);
  });
}

for (const [group, fill, ...rest] of [
  [/^(?![hlz]|rpush|sadd|srem)/, "SET"],
  [/^(h|rename|del$)/, "HSET", "1"],
  [/^(l|rpush|rename|del$)/, "RPUSH"],
] as const) {
  test(`a transaction ends on more keys of ${fill} than the heap holds`, { timeout }, async (t) => {
    const send = await started(t);
    const fills = names.flatMap((key) => [
      ["DEL", key, `${key}:new`],
      [fill, key, ...rest, heapValue],
    ]);
    for (const command of keyed.filter(isChosen)) {
      const { name, arity, keys } = command;
      if (!isWrite(command) || keys === undefined || !group.test(name)) continue;
      const writes = names.map((key) => {
        const keyAt = (at: number) => (at === 0 ? key : `${key}:new`);
        return wordsOf(command, Math.abs(arity), keyAt, () => "1").words;
      });
      await send("filling", fills);
      await send(name, [["MULTI"], ...writes, ["EXEC"]]);
    }
  });
}

test("scripts that write more than the store and the heap hold end", { timeout }, async (t) => {
  const send = await started(t, "32MiB");
  const text = `local value = string.rep('x', ${heapValue.length})
    for at = 1, 16 do redis.call('set', ARGV[1] .. at, value) end`;
  const scripts = list(heapMebi / 4, (at) => ["EVAL", text, "0", idOf(at)]);
  const move = ["EVAL", "redis.call('del', 'from') redis.call('set', 'to', 1)", "2", "from", "to"];
  await send("the scripts", [["MULTI"], ...scripts, ["SET", "from", "1"], move, ["EXEC"]]);
  assert.match(await send("the refused move", [["EXISTS", "from"]]), /^:1/);
  const later = ["EVAL", script, "1", "key", "SET", "key", "1"];
  assert.match(await send("a later script", [later]), /^\+OK/);
});

test("every command ends with arguments at each limit", { timeout }, async (t) => {
  const send = await started(t);
  for (const command of allCommands.filter(isChosen)) {
    // Only a command that may be split, or has many keys, runs differently in the other modes.
    const modeCount = command.list || (command.keys?.[1] ?? 0) < 0 ? undefined : 1;
    for (const [mode, wrap] of Object.entries(modes).slice(0, modeCount)) {
      const countMax = (mode === "alone" ? limits.redisArgumentsMax : atomicMax) - 10;
      const bytesMax =
        (mode === "in MULTI" ? limits.redisQueueBytesMax : limits.redisCommandBytesMax) - 1_000;
      for (const { what, words, keys } of atLimits(command, bytesMax, countMax)) {
        if (mode !== "alone" && what.includes(" bytes at ")) continue;
        if (what.startsWith("one large key"))
          await send("a large key", [["SET", "string", largeValue]]);
        await send(
          `${command.name} ${mode} with ${what}`,
          wrap(
            words,
            keys.slice(0, 1).filter((key) => key.length < 100),
            1,
          ),
        );
      }
    }
  }
});
