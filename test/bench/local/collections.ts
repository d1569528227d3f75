import { strict as assert } from "node:assert";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { median, round, withSpread } from "../measure.ts";

export interface CollectionsOptions {
  readonly sizes: readonly [small: number, large: number];
  readonly rounds: number;
  /** How many members each round removes, adds and tests in each set. */
  readonly members: number;
}

interface CollectionsResult {
  readonly subject: string;
  readonly smallMs: number;
  readonly largeMs: number;
  /** The median of the ratios of rounds that followed each other. */
  readonly ratio: number;
}

/** In this order each of them finds something to do, and the set keeps its size. */
const commands = ["SREM", "SADD", "SISMEMBER"] as const;
const fillBatch = 1_000;
/** A prime, so that the members of a round are spread over the whole set. */
const stride = 7_919;

/** As long as the id of a session of Spring. */
const memberOf = (index: number) => String(index).padStart(36, "0");

/** What one member costs in a small and in a large set, on two sealed nodes and on a lone Redis. */
export async function benchCollections(
  options: CollectionsOptions,
  print: (line: string) => void,
): Promise<CollectionsResult[]> {
  print(`${"p50, ms".padEnd(28)}${options.sizes.join(" members | ")} members | ratio`);
  const site = await RedisSite.sealed(2);
  const results: CollectionsResult[] = [];
  try {
    results.push(...(await measure("sessioncast", await site.connect(0), options, print)));
  } finally {
    await site.close();
  }
  const missing = withoutRedis();
  if (missing !== false) {
    print(missing);
    return results;
  }
  const redis = await RedisProcess.start();
  try {
    const client = await RedisClient.connect(redis.socket);
    results.push(...(await measure("Redis", client, options, print)));
    client.close();
  } finally {
    await redis.close();
  }
  return results;
}

async function measure(
  server: string,
  client: RedisClient,
  { sizes, rounds, members }: CollectionsOptions,
  print: (line: string) => void,
): Promise<CollectionsResult[]> {
  for (const size of sizes) await fill(client, size);
  const runs = commands.map((command) => ({ command, pairs: [] as [number, number][] }));
  // The first round is not counted: code is not compiled yet.
  for (let turn = 0; turn <= rounds; turn++) {
    const indexes = Array.from({ length: members }, (_, at) => (turn * members + at) * stride);
    for (const { command, pairs } of runs) {
      const smallMs = await medianMs(client, command, sizes[0], indexes);
      const largeMs = await medianMs(client, command, sizes[1], indexes);
      if (turn > 0) pairs.push([smallMs, largeMs]);
    }
  }
  return runs.map(({ command, pairs }) => {
    const subject = `${server}, ${command}`;
    const smallMs = round(median(pairs.map(([small]) => small)), 3);
    const largeMs = round(median(pairs.map(([, large]) => large)), 3);
    const ratios = pairs.map(([small, large]) => large / small);
    print(`${subject.padEnd(28)}${smallMs} | ${largeMs} | ${withSpread(ratios, 2)}`);
    return { subject, smallMs, largeMs, ratio: round(median(ratios), 2) };
  });
}

async function fill(client: RedisClient, size: number): Promise<void> {
  for (let first = 0; first < size; first += fillBatch) {
    const batch = Array.from({ length: fillBatch }, (_, at) => memberOf(first + at));
    assert.equal(await client.ask("SADD", `set:${size}`, ...batch), `:${fillBatch}`);
  }
}

async function medianMs(
  client: RedisClient,
  command: string,
  size: number,
  indexes: readonly number[],
): Promise<number> {
  const timesMs: number[] = [];
  for (const index of indexes) {
    const beganMs = performance.now();
    const reply = await client.ask(command, `set:${size}`, memberOf(index % size));
    timesMs.push(performance.now() - beganMs);
    assert.equal(reply, ":1");
  }
  return median(timesMs);
}
