/** The commands by owner, on the keys of Spring's indexed repository. `redis-apps/` has the real apps. */
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { join } from "node:path";
import { after, test } from "node:test";
import { endSession } from "../../../src/cli/session-ids/spring-keys.ts";
import { springAppsOf } from "../../../src/cli/session-ids/spring-users.ts";
import { limits } from "../../support/limits.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";

const cluster = await ProcessCluster.open();
after(() => cluster.close());
const path = join(cluster.directory, "redis.sock");
const node = await cluster.add("one", { SESSIONCAST_LOCAL_REDIS_SOCKET: path }).start();
await cluster.converged();
const redis = await RedisClient.connect(path);
after(() => redis.close());
const [client, { socket }] = [await node.client(), node];
const run = (...words: string[]) => runCommand([...words, "--socket", socket]);
const principals =
  "org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME";
const inJava = (id: string) => `\xac\xed\0\x05t\0\x24${id}`;

/** Stores what a login stores, and returns the record's id. */
async function logIn(
  user: string,
  {
    database = 0,
    namespace = "spring:session",
    index = "index",
    member = inJava,
    idle = "1800",
  } = {},
): Promise<string> {
  const id = randomUUID();
  const key = `${namespace}:sessions:${id}`;
  const times = ["creationTime", "1", "lastAccessedTime", String(Date.now())];
  await redis.ask("SELECT", String(database));
  await redis.ask("HSET", key, ...times, "maxInactiveInterval", idle);
  await redis.ask("APPEND", `${namespace}:sessions:expires:${id}`, "");
  await redis.ask(
    "SADD",
    `${namespace}:${index}:${principals}:${Buffer.from(user).toString("latin1")}`,
    member(id),
  );
  return database === 0 ? key : `sessioncast.db${database}:${key}`;
}

async function idsOf(owner: string, prefix?: string): Promise<string[]> {
  const apps = await springAppsOf(owner, { prefix, socket });
  return apps.flatMap(({ sessions }) => sessions.map(({ id }) => id)).sort();
}

test("the index is found in each database and namespace, with each serializer", async () => {
  const ids = [
    await logIn("zoë"),
    await logIn("zoë", { database: 15, member: (id) => `"${id}"` }),
    await logIn("zoë", { database: 2, index: "sessions:index" }),
    await logIn("zoë", { database: 3, namespace: "shop", member: (id) => id }),
  ];
  await logIn("zoë", { idle: "0" });
  await client.destroy(await logIn("zoë"));
  await logIn("zoë2");
  assert.deepEqual(await idsOf("zoë"), ids.toSorted());
  for (const prefix of ["shop", "shop:", "shop:sessions:", "sessioncast.db3:shop:sessions:"])
    assert.deepEqual(await idsOf("zoë", prefix), [ids[3]]);
  assert.deepEqual(await idsOf("zoë", ""), []);
});

test("an index that continues in pages is read whole", async () => {
  const stale = Array.from({ length: limits.attributesPerSessionMax + 100 }, () => randomUUID());
  await redis.ask("SELECT", "0");
  await redis.ask("SADD", `spring:session:index:${principals}:robot`, ...stale);
  const id = await logIn("robot");
  assert.deepEqual(await idsOf("robot"), [id]);
});

test("list and why show a user's sessions, and logout ends all but the kept one", async () => {
  const [ended, kept] = [await logIn("ada", { database: 3 }), await logIn("ada", { database: 3 })];
  const other = await logIn("bob", { database: 3 });
  const [list, why] = await Promise.all([
    run("list", "--owner", "ada"),
    run("why", "--owner", "ada"),
  ]);
  assert.match(
    list.stdout,
    /(?:^sess…\w+ +spring:session:sessions: +3 +in [23]\dm.* ada\n){2}2 shown/m,
  );
  assert.match(why.stdout, /^ada has 2 active sessions/);
  const outcome = await run("logout", "ada", "--except", kept);
  assert.deepEqual(outcome, { code: 0, stdout: "destroyed 1 session\n", stderr: "" });
  assert.equal(await client.get(ended), undefined);
  assert.deepEqual([await idsOf("ada"), await idsOf("bob")], [[kept], [other]]);
});

test("logout ends the user of one app, and does not choose among apps", async () => {
  const [, second] = [await logIn("admin"), await logIn("admin", { database: 1 })];
  await client.create("of-node", {}, { owner: "admin" });
  assert.equal((await run("logout", "admin")).stdout, "destroyed 1 session\n");
  const { code, stderr } = await run("logout", "admin");
  assert.deepEqual([code, (await idsOf("admin")).length], [1, 2]);
  const [, prefix = ""] = /--prefix '(.+?)' or --prefix 'sessioncast\.db1:/.exec(stderr) ?? [];
  assert.equal((await run("logout", "admin", "--prefix", prefix)).code, 0);
  assert.deepEqual(await idsOf("admin"), [second]);
});

test("a session has ended for Spring before its marker does", async (t) => {
  const id = await logIn("eve");
  t.mock.method(client, "destroy", () => Promise.reject(new Error("interrupted")));
  await assert.rejects(endSession(client, id), /interrupted/);
  assert.equal(await redis.ask("HGET", id, "maxInactiveInterval"), "0");
  const integer = `\xac\xed\0\x05sr\0\x11java.lang.Integer`.padEnd(77, "\x80");
  await redis.ask("HSET", id, "maxInactiveInterval", `${integer}\0\0\x07\x08`);
  await assert.rejects(endSession(client, id), /interrupted/);
  assert.equal(await redis.ask("HGET", id, "maxInactiveInterval"), `${integer}\0\0\0\0`);
});
