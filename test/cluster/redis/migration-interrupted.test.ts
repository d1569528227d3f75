/** An import or export ends at random points, while the source changes. MOVE_SEEDS=N sets the seeds. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { type TestContext, test } from "node:test";
import { noiseBytes } from "../../support/generators/noise.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { sessioncast } from "../../support/processes/machine.ts";
import { TestProcess } from "../../support/processes/test-process.ts";
import { type Cut, CuttingRelay } from "../../support/redis/cutting-relay.ts";
import { each, startRedis } from "../../support/redis/migration-site.ts";
import type { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";

const skip = withoutRedis();
const seeds = Number(process.env.MOVE_SEEDS ?? (withoutLongTests ? 1 : 10));

async function openMove(t: TestContext, direction: string) {
  const [{ redis, url }, site] = await Promise.all([startRedis(t), RedisSite.start(1)]);
  t.after(() => site.close());
  const [ours, relay] = [await site.connect(0), await CuttingRelay.open(t, site.socketOf(0))];
  const command = [...sessioncast, direction, `${url}/0`, "--redis-socket", relay.path];
  /** Resolves with the exit code and the output, or with undefined if the cut has ended the run. */
  const run = async (cut?: Cut & { readonly signal?: NodeJS.Signals }, ...words: string[]) => {
    const onCut = () => cut?.signal && program.child.kill(cut.signal);
    await relay.plan(cut && { ...cut, onCut });
    const program: TestProcess = TestProcess.spawn([...command, ...words], { env: {} });
    const [ending, { hasCut }] = [await program.ended, relay];
    await relay.plan();
    return hasCut ? undefined : `${ending} ${program.output}`;
  };
  const [source, target] = direction === "import" ? [redis, ours] : [ours, redis];
  return { source, target, run };
}

/** Returns a cut at the nth piece of a request that has this text. */
function cutAt(text: RegExp, nth = 1, share = 1): Cut {
  let left = nth;
  return { share, isAt: (piece) => text.test(piece.toString("latin1")) && --left === 0 };
}

/** Returns a digest of each key's value. */
async function contentOf(client: RedisClient): Promise<Map<string, string>> {
  const content = new Map<string, string>();
  for (const key of sortedItems(await client.ask("KEYS", "*")).map(String)) {
    const read = key.startsWith("hash") ? "HGETALL" : key.startsWith("set") ? "SMEMBERS" : "GET";
    const reply = await client.ask(read, key);
    const text = JSON.stringify(read === "GET" ? reply : sortedItems(reply));
    content.set(key, createHash("sha256").update(text).digest("hex").slice(0, 8));
  }
  return content;
}

/** Users who log in, save and log out on the source, and a few who do so on the target. */
class Users {
  /** The keys that the target has saved or deleted itself, with the value that has to stay. */
  readonly taken = new Map<string, string | null>();
  readonly #noise: Buffer;
  #used = 0;
  #keys: string[] = [];

  constructor(seed: number) {
    this.#noise = noiseBytes(seed, 1_048_576);
  }

  below(count: number): number {
    return this.#noise.readUInt32BE(4 * this.#used++) % count;
  }

  async useSource(source: RedisClient, logins: number): Promise<void> {
    const leaving = new Set(this.#keys.filter(() => this.below(8) === 0));
    if (leaving.size > 0) await source.ask("DEL", ...leaving);
    this.#keys = this.#keys.filter((key) => !leaving.has(key));
    // These keys have no logout rule, which would hide a wrong copy of a deleted key.
    const added = Array.from(
      { length: logins },
      () => `${this.below(3) ? "text" : "hash"}:${this.#used}`,
    );
    for (const key of [...this.#keys.filter(() => this.below(4) === 0), ...added]) {
      const value = `v${this.below(1e9)}`;
      if (key.startsWith("text")) await source.ask("SET", key, value, "EX", "3600");
      else await each(source, `HSET ${key} f${this.below(3)} ${value}`, `EXPIRE ${key} 3600`);
    }
    this.#keys.push(...added);
    if (this.below(3) > 0) return;
    // The set needs several transactions, and the large session an announcement.
    const first = this.below(3) * 3_000;
    await source.ask("DEL", "set");
    await source.ask("SADD", "set", ...Array.from({ length: 5_000 }, (_, at) => `${first + at}`));
    await source.ask(
      "SET",
      `sess:${"q7ZKx4Tm9BwE".repeat(2)}`,
      `${this.below(10)}`.repeat(1_100_000),
    );
  }

  async useTarget(target: RedisClient): Promise<void> {
    for (const key of this.#keys.filter(
      (each) => each.startsWith("text") && this.below(40) === 0,
    )) {
      if (this.taken.has(key) || (await target.ask("GET", key)) === null) continue;
      const value = this.below(2) === 0 ? "own" : null;
      await (value === null ? target.ask("DEL", key) : target.ask("SET", key, value));
      this.taken.set(key, value);
    }
  }
}

for (const [direction, rounds] of [
  ["import", 10],
  ["export", 3],
] as const) {
  for (let seed = 1; seed <= seeds; seed++) {
    // Each export first waits for two seconds.
    const options = { skip: skip || (direction === "export" && withoutLongTests) };
    test(`an interrupted ${direction} loses nothing, seed ${seed}`, options, async (t) => {
      const [{ source, target, run }, users] = [await openMove(t, direction), new Users(seed)];
      await users.useSource(source, 500);
      // The relay is in front of the sidecar, to which an export writes only the records.
      const write = direction === "import" ? /EXEC|\nSET\r/ : /\nSET\r/;
      let cuts = 0;
      for (let round = 0; round < rounds; round++) {
        const signal = (["SIGINT", "SIGKILL", undefined] as const)[users.below(3)];
        const text = [/./, write, write][users.below(3)] as RegExp;
        const nth = 1 + users.below(text.source === "." ? 80 : 6);
        const cut = cutAt(text, nth, [0, 0.5, 1, 1][users.below(4)]);
        if ((await run({ ...cut, ...(signal && { signal }) })) === undefined) cuts += 1;
        await users.useSource(source, 40);
        // After an interrupted export, no app may use Redis before the next export.
        if (direction === "import") await users.useTarget(target);
      }
      assert(cuts > 0, "a run was interrupted");
      assert.match(String(await run()), /^0 /);
      const [wanted, found] = [await contentOf(source), await contentOf(target)];
      for (const [key, value] of users.taken) {
        assert.equal(await target.ask("GET", key), value, `the target's own change of ${key}`);
        for (const content of [wanted, found]) content.delete(key);
      }
      assert.deepEqual(found, wanted);
    });
  }
}

test("an export that ends between a key and its record goes on", { skip }, async (t) => {
  const { source, target, run } = await openMove(t, "export");
  await each(source, "SET gone 1", "SET saved 1");
  assert.equal(await run(cutAt(/ Infinity \d+\r/, 1, 0)), undefined);
  assert.equal(await target.ask("DBSIZE"), ":2");
  await each(source, "DEL gone", "SET saved 2");
  assert.match(String(await run()), /^0 copied 1 key, removed 1,/);
});

test("a key that the sidecar refuses keeps its record, wherever the import ends", {
  skip,
}, async (t) => {
  const { source, target, run } = await openMove(t, "import");
  await each(source, "SET old 1");
  await run();
  await each(source, `SET old ${"x".repeat(1_100_000)}`, `SET new ${"x".repeat(1_100_000)}`);
  assert.equal(await run(cutAt(/EXEC/)), undefined);
  await each(source, "DEL old", "SET new 2");
  assert.match(String(await run()), /^0 copied 1 key, removed 1,/);
  assert.deepEqual(await target.ask("MGET", "old", "new"), { type: "*", items: [null, "2"] });
});

test("the last batch of an interrupted import has its mark for the Node stores", {
  skip,
}, async (t) => {
  const { source, target, run } = await openMove(t, "import");
  await each(source, 'SET sess:a {"cookie":{}} EX 600');
  assert.equal(await run(cutAt(/EXEC/)), undefined);
  assert.match(String(await run()), /^0 /);
  await target.ask("SELECT", "15");
  assert.equal(await target.ask("EXISTS", "sessioncast:moved:sessions:0:sess"), ":1");
});

for (const words of [[], ["--fresh"]]) {
  test(`${["import", ...words].join(" ")} goes on after an interrupted import --fresh`, {
    skip: skip || withoutLongTests,
  }, async (t) => {
    const { source, target, run } = await openMove(t, "import");
    const keys = Array.from({ length: 600 }, (_, at) => `text:${at}`);
    await each(source, ...keys.map((key) => `SET ${key} old`));
    await run();
    for (const [round, text] of [/\nDEL\r/, /EXEC/].entries()) {
      await target.ask("FLUSHDB");
      assert.equal(await run(cutAt(text, 1, round === 0 ? 0.5 : 1), "--fresh"), undefined);
      await each(
        source,
        ...keys.map((key, at) => (at % 4 === round ? `DEL ${key}` : `SET ${key} v${round} XX`)),
      );
      assert.match(String(await run(undefined, ...words)), /^0 /);
      assert.deepEqual(await contentOf(target), await contentOf(source));
    }
  });
}
