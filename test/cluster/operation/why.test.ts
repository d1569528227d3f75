import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

test("any node reports what happened to a session, and which nodes hold it", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const [one, two] = [await cluster.add("one").start(), await cluster.add("two").start()];
  const told = async (id: string, words: RegExp, at = two) => {
    const command = ["why", id, "--full", "--socket", at.socket];
    await eventually(async () => words.test((await runCommand(command)).stdout), `${id}: ${words}`);
  };
  const client = await one.client();
  await client.create("first", { user: "ada" });
  await cluster.converged(1);
  await (await two.client()).patch("first", { set: { visits: 1 } });
  await told(
    "first",
    /^first is active\ncreated .*on one\nwritten .*on two\n.*held by +two, one\n/s,
  );
  await client.create("short", {}, { idleMs: 1 });
  await client.create("shortened", {});
  await client.touch("shortened", { idleMs: 1 });
  await client.rotate("first", "second");
  await told("first", /^first got a new id .* on one, as at a login: second\n/);
  await client.destroy("second");
  await told("second", /^second was destroyed .* on one: /);
  await told("short", /^short expired .*\ncreated .*on one\n/);
  await told("shortened", /^shortened expired .*\ncreated .*on one\n/);
  await told("never", /^no node has heard of never since .* two remembers\n/);
  // What is replicated outlives the node that did it.
  await one.kill("SIGKILL");
  await told("second", /^second was destroyed .* on one: /);
  await one.start();
  await (await one.client()).create("third", {});
  await told("third", /^third is active\ncreated .*on one\n/);
});

test("a user's name is not shown as a key under the prefix of a logout rule", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const one = await cluster
    .add("one", {
      SESSIONCAST_LOCAL_REDIS_SOCKET: join(cluster.directory, "redis.sock"),
      SESSIONCAST_LOCAL_REDIS_LOGOUT_RULES: "never=shop:sess:*",
    })
    .start();
  const { stdout, stderr } = await runCommand(["why", "ada", "--full", "--socket", one.socket]);
  assert.match(stdout, /^no node has heard of ada since /);
  assert.match(stderr, /^To look up a user, run sessioncast why --owner USER\nGive the id/);
});

test("a Spring session that a login has renamed is not taken for a logout", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const path = join(cluster.directory, "redis.sock");
  await cluster.add("one", { SESSIONCAST_LOCAL_REDIS_SOCKET: path }).start();
  const two = await cluster.add("two").start();
  const redis = await RedisClient.connect(path);
  t.after(() => redis.close());
  const why = async (...words: string[]) =>
    (await runCommand(["why", ...words, "--socket", two.socket])).stdout;
  const [before, after] = [randomUUID(), randomUUID()];
  const keyOf = (id: string) => `spring:session:sessions:${id}`;
  await redis.ask("HSET", keyOf(before), "creationTime", "1");
  await redis.ask("RENAME", keyOf(before), keyOf(after));
  await cluster.converged(1);
  assert.match(await why(btoa(before)), /got a new id .* on one, as at a login\n/);
  assert.equal(JSON.parse(await why(before, "--json")).isRenamed, true);
  await redis.ask("DEL", keyOf(after));
  await cluster.converged(0);
  assert.match(await why(after), /was destroyed .* on one: /);
});

test("a conditional write is ascribed to its node", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const path = join(cluster.directory, "redis.sock");
  const one = await cluster.add("one", { SESSIONCAST_LOCAL_REDIS_SOCKET: path }).start();
  const redis = await RedisClient.connect(path);
  t.after(() => redis.close());
  await redis.ask("SET", "cart", "empty");
  // A write that closely follows another is stamped in another way than a single one.
  for (const values of [["a", "b"], ["c"]]) {
    for (const value of values) await redis.ask("SET", "cart", value, "XX");
    const { stdout } = await runCommand(["why", "cart", "--socket", one.socket]);
    assert.match(stdout, /^written .*, on one$/m);
  }
});
