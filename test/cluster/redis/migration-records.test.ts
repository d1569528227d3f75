/** What an import does when the records of earlier runs are old, gone, or of an earlier release. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { limits } from "../../support/limits.ts";
import { each, startRedis, startSidecar } from "../../support/redis/migration-site.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { sortedItems } from "../../support/redis/virtual-redis.ts";

const skip = withoutRedis();
const dayMs = 86_400_000;

async function open(t: TestContext) {
  const [{ redis, url }, { ours, run }] = await Promise.all([startRedis(t), startSidecar(t)]);
  /** Calls `change` for each key in the database of the records. */
  const eachRecord = async (change: (name: string) => Promise<unknown>) => {
    await ours.ask("SELECT", "15");
    for (const name of sortedItems(await ours.ask("KEYS", "*"))) await change(String(name));
    await ours.ask("SELECT", "0");
  };
  /** Makes the records so much older. The imported keys of these tests have no TTL. */
  const passDays = (days: number) =>
    eachRecord(async (name) => {
      const leftMs = Number(String(await ours.ask("PTTL", name)).slice(1)) - days * dayMs;
      const [, version, hour] =
        /^(\S{22} \S+) (\d+)$/.exec(String(await ours.ask("GET", name))) ?? [];
      if (version) await ours.ask("SET", name, `${version} ${Number(hour) - 24 * days}`);
      await ours.ask("PEXPIRE", name, `${leftMs}`);
    });
  const move = (direction: string, ...words: string[]) =>
    run(direction, direction === "export" ? `${url}/0` : url, ...words);
  return { redis, ours, move, eachRecord, passDays };
}

const late = /^1 copied .*records of the last import .* expired.*"Empty the sidecars".*--fresh/s;

test("an import after the records have expired fails until --fresh accepts it", {
  skip,
}, async (t) => {
  const { redis, ours, move, passDays } = await open(t);
  await each(redis, "SET a 1", "SET b 1", "SET c 1");
  await move("import");
  await passDays(7.5);
  await each(redis, "DEL a");
  assert.match(await move("import"), /^0 copied 0 keys, removed 1,[^\n]*\n$/);
  await passDays(9);
  await each(redis, "DEL b", "SET new 1");
  assert.match(await move("import"), late);
  assert.deepEqual(sortedItems(await ours.ask("KEYS", "*")), ["b", "c", "new"]);
  assert.match(await move("import"), late);
  assert.match(await move("import", "--fresh"), /^0 [^\n]*\n$/);
  assert.match(await move("import"), /^0 [^\n]*\n$/);
});

test("an import is late as soon as its oldest record has expired", { skip }, async (t) => {
  const { redis, move, passDays } = await open(t);
  await each(redis, "SET a 1");
  await move("import");
  await passDays(0.75);
  // This run leaves the record as it is.
  await move("import");
  await passDays(7.5);
  assert.match(await move("import"), late);
});

test("an import is late only for the patterns and databases of an expired run", {
  skip,
}, async (t) => {
  const { redis, move, passDays } = await open(t);
  await each(redis, "SET blog:1 1", "SELECT 2", "SET shop:1 1");
  await move("import", "--match", "shop:*");
  await passDays(9);
  assert.match(await move("import", "--match", "blog:*"), /^0 copied 1 key/);
  assert.match(await move("import", "--match", "sh*"), late);
  await each(redis, "FLUSHDB");
  assert.match(await move("import", "--match", "shop:*"), late);
});

test("a late export warns, and its records serve the next import", { skip }, async (t) => {
  const { redis, ours, move, passDays } = await open(t);
  await each(redis, "SET a 1");
  await move("import");
  await passDays(9);
  assert.match(await move("export"), /^0 .*have expired.*export again with --fresh/s);
  await each(redis, "DEL a");
  assert.match(await move("import"), /^0 copied 0 keys, removed 1,[^\n]*\n$/);
  assert.equal(await ours.ask("GET", "a"), null);
});

test("imports that go on for weeks do not undo a logout in the sidecar", { skip }, async (t) => {
  const { redis, ours, move, passDays } = await open(t);
  await each(redis, "SET a 1");
  await move("import");
  await each(ours, "DEL a");
  for (let round = 0; round < 2; round++) {
    await passDays(5);
    assert.match(
      await move("import"),
      /^0 copied 0 keys, .* 1 newer in the target\n.*did not copy 1 key/,
    );
  }
});

test("the records of 0.9.0 are used, and keys without a record are reported", {
  skip,
}, async (t) => {
  const { redis, ours, move, eachRecord } = await open(t);
  await each(redis, "SET gone 1", "SET saved 1", "SET unnoted 1");
  await move("import");
  const hour = Math.floor(Date.now() / 3_600_000);
  await eachRecord((name) =>
    /^sessioncast:moved:\w{8}:0:(?:gone|saved)$/.test(name)
      ? ours.ask(
          "SET",
          name,
          `3Vl7Xnvh9A297O3H6SRBPb Infinity ${hour}`,
          "PX",
          `${limits.migrationNoteMs}`,
        )
      : ours.ask("DEL", name),
  );
  await each(redis, "DEL gone", "SET saved 2", "SET unnoted 2");
  assert.match(
    await move("import"),
    /^0 copied 1 key, removed 1,.*did not overwrite 1 key .*"Empty the sidecars"/s,
  );
});
