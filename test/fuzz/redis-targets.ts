/** What a client of the Redis protocol sends: cut into commands, and served. */
import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { CommandStream } from "../../src/local/redis/resp/command-stream.ts";
import { refusals } from "../../src/local/redis/resp/refusals.ts";
import { redisConnection } from "../support/redis/redis-connection.ts";
import { allReplies, encodeCommand } from "../support/redis/redis-replies.ts";
import { LoneReplica } from "../support/replica/lone-replica.ts";
import { loneService } from "../support/replica/lone-service.ts";
import { piecesOf } from "./server-targets.ts";
import { counted, type Features, type FuzzTarget, sized } from "./target.ts";

const conversations: readonly (readonly (readonly string[])[])[] = [
  [
    ["HELLO", "3"],
    ["SET", "sess:a", "\xff", "EX", "100"],
    ["GET", "sess:a"],
    ["DEL", "sess:a"],
  ],
  [
    ["HSET", "h", "f", "1", "g", "x"],
    ["RPUSH", "l", "a", "b", "a"],
    ["LREM", "l", "-1", "a"],
    ["LRANGE", "l", "0", "-1"],
    ["HINCRBY", "h", "f", "-9"],
    ["HGETALL", "h"],
    ["TTL", "h"],
  ],
  [["MULTI"], ["INCR", "n"], ["EXPIRE", "n", "5"], ["EXEC"], ["GETEX", "n", "PERSIST"]],
  [
    ["SADD", "s", "a", "b"],
    ["ZADD", "z", "1", "m"],
    ["ZRANGE", "z", "0", "-1"],
    ["SMEMBERS", "s"],
  ],
  [
    ["SELECT", "1"],
    ["MSETNX", "\xac\xed", "1.5", "k".repeat(300), ""],
    ["INCRBYFLOAT", "\xac\xed", "1e3"],
    ["RENAMENX", "\xac\xed", "sessioncast.db1:a"],
    ["KEYS", "[^a-c]*"],
    ["FLUSHDB"],
    ["DBSIZE"],
    ["FLUSHALL", "ASYNC"],
  ],
  [
    ["ZADD", "z", "GT", "CH", "1", "a", "-inf", "\xff"],
    ["ZINCRBY", "z", "2", "a"],
    ["ZRANGE", "z", "+", "(a", "BYLEX", "REV", "LIMIT", "0", "1"],
    ["ZCOUNT", "z", "(1", "inf"],
    ["ZSCAN", "z", "0", "COUNT", "5"],
    ["ZREMRANGEBYRANK", "z", "0", "-1"],
  ],
  [
    ["WATCH", "h"],
    ["HINCRBYFLOAT", "h", "", "0.1"],
    ["PEXPIRE", "h", "9000", "XX", "LT"],
    ["PEXPIRETIME", "h"],
    ["SMISMEMBER", "h", "a", "b"],
    ["RENAME", "h", ""],
  ],
  [
    ["SUBSCRIBE", "c"],
    ["PUBLISH", "c", "m"],
    ["PING"],
    ["UNSUBSCRIBE"],
    ["SCAN", "0", "MATCH", "*a[b-"],
  ],
  [
    ["EVAL", "return 1", "1", "k", "v"],
    ["CONFIG", "SET", "notify-keyspace-events", "Egx"],
    ["QUIT"],
  ],
];

function corpus(): Buffer[] {
  const whole = conversations.map((commands) => Buffer.concat(commands.map(encodeCommand)));
  const inline = Buffer.from("PING\r\nSET k \"a\\x00\\n\" EX 10\r\nGET 'k'\n*0\r\n*-1\r\n");
  const wrong = Buffer.from("*2\r\n$3\r\nGET\r\n$99999999\r\nx");
  return [...whole, inline, wrong].flatMap((stream) =>
    [0, 1, 9].map((cut) => Buffer.concat([Buffer.from([cut]), stream])),
  );
}

function commandsOf(pieces: Iterable<Buffer>): string[][] {
  const stream = new CommandStream();
  const commands: string[][] = [];
  for (const piece of pieces) {
    stream.feed(piece);
    for (let args = stream.next(5); args !== undefined; args = stream.next(5)) {
      commands.push(Array.from({ length: args.count }, (_, index) => args.raw(index)));
    }
  }
  if (stream.fault !== undefined) commands.push([stream.fault]);
  return commands;
}

const cutting: FuzzTarget = {
  name: "redis-commands",
  about: "commands of the Redis protocol are the same, however they are cut",
  bytesMax: 2_048,
  executions: 3_000,
  corpus,
  run(input) {
    const commands = commandsOf(piecesOf(input));
    assert.deepEqual(commands, commandsOf([input.subarray(1)]));
    return [sized("commands", commands.length), commands.at(-1)?.[0]?.slice(0, 8) ?? "none"];
  },
};

async function serve(input: Buffer, password?: string): Promise<Features> {
  const lone = new LoneReplica({ countMax: 50 });
  lone.settle();
  const service = loneService(lone);
  const { socket, counters } = redisConnection(service, password);
  // What is served is changed where it lies.
  for (const piece of piecesOf(Buffer.from(input))) {
    if (!socket.ended) socket.emit("data", piece);
    service.endWaits();
    await turn();
  }
  lone.tick();
  const replies = allReplies(Buffer.concat(socket.taken));
  socket.destroy();
  socket.emit("close");
  if (password !== undefined && !input.includes(password)) {
    const isHarmless = (reply: unknown) => /^(?:-|\+OK$|\+RESET$)/.test(String(reply));
    assert(replies.every(isHarmless), "a client without the password was served");
    assert.equal(service.saves(), 0);
  }
  return [...counted(counters), ...replies.map((reply) => JSON.stringify(reply).slice(0, 12))];
}

const serving: FuzzTarget = {
  name: "redis",
  about: "a client of the Redis protocol that sends anything gets replies, or is told why not",
  bytesMax: 2_048,
  executions: 300,
  corpus,
  run: (input) => serve(input),
};

const portPassword = "sixteen-letters!";

const guarding: FuzzTarget = {
  name: "redis-port",
  about: "a client of the TCP port is not served before it gives the password",
  bytesMax: 2_048,
  executions: 200,
  corpus: () =>
    [
      ["AUTH", portPassword],
      ["HELLO", "3", "AUTH", "default", portPassword],
      ["AUTH", "default", "another"],
    ].flatMap((login) =>
      corpus().map((input) =>
        Buffer.concat([input.subarray(0, 1), encodeCommand(login), input.subarray(1)]),
      ),
    ),
  run: (input) => serve(input, portPassword),
};

const scripting: FuzzTarget = {
  name: "redis-script",
  about: "any script, and any data for its decoders, gets one reply, and Lua itself never fails",
  bytesMax: 512,
  executions: 150,
  corpus: () =>
    [
      "#!lua flags=no-writes\nreturn { 0x1f, 1e3, '\\-', [=[1]=], redis.call('get', KEYS[1]) } -- 2",
      "redis.setresp(3) return { map = { [redis.pcall('hset', KEYS[1], 1, 2)] = { double = 1 } } }",
      '{"a":[1.5e3,null,true,"\\ud83d\\ude00"]}',
      "\x82\xa1a\xdc\x00\x01\xcb\x3f\xf8\0\0\0\0\0\0\x01\xc0",
      ">!4 i3 B c0 s d",
    ].map((text) => Buffer.from(text, "latin1")),
  async run(input) {
    const text = input.toString("latin1");
    const decode = `return { (pcall(cjson.decode, ARGV[1])), (pcall(cmsgpack.unpack, ARGV[1])),
      (pcall(struct.unpack, ARGV[1], ARGV[1])) }`;
    const lone = new LoneReplica();
    lone.settle();
    const { socket } = redisConnection(loneService(lone));
    for (const script of [text, decode]) {
      socket.emit("data", encodeCommand(["EVAL", script, "1", "k", text]));
      await turn();
    }
    const replies = allReplies(Buffer.concat(socket.taken));
    socket.emit("close");
    assert.equal(replies.length, 2);
    assert(!replies.includes(`-${refusals.scriptFailed}`));
    return replies.map((reply) => JSON.stringify(reply).slice(0, 80));
  },
};

export const redisTargets: readonly FuzzTarget[] = [cutting, serving, scripting, guarding];
