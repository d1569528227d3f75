/**
 * Every family of Redis commands under `redis-benchmark`: two sealed sidecars, and Redis with a replica,
 * in turns. Both are reached through a Unix socket, and only the sidecar's writes wait for the copy.
 *
 * Commands that arrive one by one are limited by the system calls of the socket, which cost Node more
 * than Redis. In pipelines, and for writes, the limit is the sidecars' own work for each record, whose
 * profile is flat. A command under a lease also shares a round of sealed datagrams with only about ten others.
 */
import { execFile } from "node:child_process";
import { join, resolve } from "node:path";
import { promisify } from "node:util";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { chosen, cpuMicrosOf, markdownTable, median, round, withSpread } from "../measure.ts";

export interface CommandsOptions {
  readonly rows: readonly string[] | undefined;
  readonly pairs: number;
  readonly sliceMs: number;
  readonly keys: number;
  /** Another built checkout, whose sidecars run in turns with ours. */
  readonly checkout: string | undefined;
}

interface Row {
  readonly title: string;
  readonly command: readonly string[];
  /** Options of `redis-benchmark`. */
  readonly options?: readonly string[];
  /** This command first runs once for each key. */
  readonly fill?: readonly string[];
}

interface Subject {
  readonly name: string;
  readonly socket: string;
  readonly pids: readonly number[];
}

interface Run {
  readonly rate: number;
  readonly cpuMicros: number;
}

/** `redis-benchmark` replaces this with a random number of 12 digits. */
const any = "__rand_int__";
const session = `sess:8f3a9c1e7b5d2046af91${any}`;
const hash = `spring:session:sessions:3f2c9a1e-7b5d-4046-af91-${any}`;
const content = "0123456789abcdef".repeat(125);
const save = ["SETEX", session, "1800", any + content];
const fields = [
  "creationTime",
  any,
  "sessionAttr:user",
  content.slice(0, 500),
  "sessionAttr:n",
  any,
];
const countScript =
  "local n = redis.call('INCR', KEYS[1]) redis.call('PEXPIRE', KEYS[1], ARGV[1]) return n";
const [addMember, addScored] = [
  ["SADD", "members", any],
  ["ZADD", "scores", any, any],
];
const takeForGood = ["SET", `taken:${any}`, "token", "NX", "EX", "1800"];
const pipelined = ["-P", "16"];

const rows: Readonly<Record<string, Row>> = {
  get: { title: "`GET` of 2 kB", command: ["GET", session], fill: save },
  "get-unknown": { title: "`GET` of an unknown id", command: ["GET", `${session}0`] },
  "get-pipelined": {
    title: "`GET` in pipelines of 16",
    command: ["GET", session],
    options: pipelined,
    fill: save,
  },
  "get-connecting": {
    title: "`GET` on a new connection",
    command: ["GET", session],
    options: ["-k", "0"],
    fill: save,
  },
  expire: { title: "`EXPIRE`", command: ["EXPIRE", session, "1800"], fill: save },
  "expire-pipelined": {
    title: "`EXPIRE` in pipelines of 16",
    command: ["EXPIRE", session, "1800"],
    options: pipelined,
    fill: save,
  },
  setex: { title: "`SETEX` of 2 kB", command: save },
  "set-nx": {
    title: "`SET NX` of a free key",
    command: ["SET", `lock:${any}`, "token", "NX", "PX", "50"],
  },
  "set-nx-denied": { title: "`SET NX` of a taken key", command: takeForGood, fill: takeForGood },
  del: { title: "`DEL` of an unknown key", command: ["DEL", `gone:${any}`] },
  hgetall: { title: "`HGETALL`", command: ["HGETALL", hash], fill: ["HSET", hash, ...fields] },
  hset: {
    title: "`HSET`",
    command: ["HSET", hash, "sessionAttr:n", any],
    fill: ["HSET", hash, ...fields],
  },
  publish: { title: "`PUBLISH`", command: ["PUBLISH", "news", any] },
  incr: { title: "`INCR`", command: ["INCR", `hits:${any}`] },
  script: {
    title: "a script of `INCR` and `PEXPIRE`",
    command: ["EVAL", countScript, "1", `limit:${any}`, "60000"],
  },
  sadd: { title: "`SADD`", command: addMember },
  sismember: { title: "`SISMEMBER`", command: ["SISMEMBER", "members", any], fill: addMember },
  zadd: { title: "`ZADD`", command: addScored },
  zrange: {
    title: "`ZRANGEBYSCORE … LIMIT 0 10`",
    command: ["ZRANGEBYSCORE", "scores", any, "+inf", "LIMIT", "0", "10"],
    fill: addScored,
  },
  lrange: {
    title: "`LRANGE` of a short list",
    command: ["LRANGE", `recent:${any}`, "0", "-1"],
    fill: ["RPUSH", `recent:${any}`, "first", "second", any],
  },
};

export async function benchCommands(
  options: CommandsOptions,
  print: (line: string) => void,
): Promise<unknown[]> {
  const missing = withoutRedis();
  if (missing !== false) {
    print(`skipped: ${missing}`);
    return [];
  }
  const closers: (() => unknown)[] = [];
  try {
    const subjects = [await startRedis(closers), await startSidecars("sessioncast", [], closers)];
    if (options.checkout !== undefined) {
      const bin = join(resolve(options.checkout), "bin/sessioncast.js");
      subjects.push(await startSidecars("checkout", [bin, bin], closers));
    }
    const results = [];
    const table: string[][] = [];
    for (const [name, row] of chosen(rows, options.rows)) {
      const [redis = [], ...others] = await inTurns(subjects, row, options);
      const ratios = others.map((runs) =>
        runs.map(({ rate }, at) => rate / (redis[at]?.rate ?? 1)),
      );
      const medians = (figure: keyof Run) =>
        [...others, redis].map((runs) => median(runs.map((run) => run[figure])));
      const cells = [
        medians("rate").map(Math.round).join(" : "),
        ratios.map((each) => withSpread(each, 2)).join(" : "),
        medians("cpuMicros")
          .map((micros) => round(micros))
          .join(" : "),
      ];
      print(`${name.padEnd(18)}${cells.join("; ")}`);
      table.push([row.title, ...cells]);
      results.push({ name, ratio: round(median(ratios[0] ?? []), 2) });
    }
    print(markdownTable(["command", "requests/s", "ratio", "CPU, µs"], table));
    return results;
  } finally {
    for (const close of closers.reverse()) await close();
  }
}

async function startRedis(closers: (() => unknown)[]): Promise<Subject> {
  const port = await freeTcpPort();
  const first = await RedisProcess.start({ port, settings: ["--repl-diskless-sync-delay", "0"] });
  closers.push(() => first.close());
  const second = await RedisProcess.start({ replicaOf: port });
  closers.push(() => second.close());
  const admin = await RedisClient.connect(first.socket);
  await admin.ask("SET", "first", "write");
  await admin.ask("WAIT", "1", "0");
  admin.close();
  return { name: "Redis", socket: first.socket, pids: [first.pid, second.pid] };
}

async function startSidecars(
  name: string,
  bins: readonly string[],
  closers: (() => unknown)[],
): Promise<Subject> {
  const site = await RedisSite.sealed(2, { bins });
  closers.push(() => site.close());
  return { name, socket: site.socketOf(0), pids: site.nodes.map(({ pid }) => pid) };
}

/** Returns the runs of each subject. The first runs warm it up, and find how many requests take a slice. */
async function inTurns(
  subjects: readonly Subject[],
  row: Row,
  { pairs, sliceMs, keys }: CommandsOptions,
): Promise<Run[][]> {
  const counts: number[] = [];
  for (const subject of subjects) {
    // Random keys are drawn, so it takes more commands than keys to reach nearly all.
    if (row.fill !== undefined)
      await run(subject, { title: "", command: row.fill, options: pipelined }, 5 * keys, keys);
    await run(subject, row, 2 * keys, keys);
    const { rate } = await run(subject, row, 2 * keys, keys);
    counts.push(Math.ceil((rate * sliceMs) / 1_000));
  }
  const runs = subjects.map((): Run[] => []);
  for (let pair = 0; pair < pairs; pair++) {
    for (const [at, subject] of subjects.entries())
      runs[at]?.push(await run(subject, row, counts[at] ?? 0, keys));
  }
  return runs;
}

async function run(subject: Subject, row: Row, count: number, keys: number): Promise<Run> {
  const spent = () => subject.pids.reduce((sum, pid) => sum + cpuMicrosOf(pid), 0);
  const load = ["-s", subject.socket, "-c", "32", "-n", `${count}`, "-r", `${keys}`, "--csv"];
  const before = spent();
  const argv = [...load, ...(row.options ?? []), ...row.command];
  const { stdout } = await promisify(execFile)("redis-benchmark", argv);
  // The columns after the command are the rate and six latencies.
  const rate = Number(stdout.trim().split('","').at(-7));
  return { rate, cpuMicros: (spent() - before) / count };
}
