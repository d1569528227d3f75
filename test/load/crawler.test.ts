/** A crawler makes a session with each request, far more than real sidecars have room for. */
import { strict as assert } from "node:assert";
import { join } from "node:path";
import { test } from "node:test";
import { ProcessCluster } from "../support/processes/sidecar-process.ts";
import { RedisClient } from "../support/redis/redis-client.ts";
import { eventually } from "../support/until.ts";

const room = 500;
const namesOf = (kind: string, count: number) =>
  Array.from({ length: count }, (_, index) => `${kind}-${index}`);

test("users stay through floods and a restart of all nodes from their disks", async (t) => {
  const cluster = await ProcessCluster.sealed();
  t.after(() => cluster.close());
  const sockets = ["one", "two"].map((name) => join(cluster.directory, `${name}.redis`));
  const nodes = sockets.map((socket, index) =>
    cluster.add(`node-${index}`, {
      SESSIONCAST_SESSIONS_COUNT_MAX: String(room),
      SESSIONCAST_SESSIONS_DIRECTORY: join(cluster.directory, `disk-${index}`),
      SESSIONCAST_LOCAL_REDIS_SOCKET: socket,
    }),
  );
  const start = async () => {
    await Promise.all(nodes.map((node) => node.start()));
    for (const node of nodes) {
      const hasMet = async () => (await node.stats()).peers.some(({ phase }) => phase === "ready");
      await eventually(hasMet, "the nodes meet");
    }
    const clients = await Promise.all(sockets.map((socket) => RedisClient.connect(socket)));
    t.after(() => clients.map((client) => client.close()));
    return clients as [RedisClient, RedisClient];
  };
  const save = async (client: RedisClient, keys: readonly string[]) => {
    for (let at = 0; at < keys.length; at += 50) {
      await Promise.all(keys.slice(at, at + 50).map((key) => client.ask("SETEX", key, "600", key)));
    }
  };
  const users: string[] = [];
  const logIn = async (keys: readonly string[]) => {
    await save(one, keys);
    for (const key of keys) assert.equal(await two.ask("EXPIRE", key, "900"), ":1");
    users.push(...keys);
  };
  const lost = async (client: RedisClient) => {
    const values = await Promise.all(users.map((key) => client.ask("GET", key)));
    return users.filter((key, at) => values[at] !== key);
  };

  let [one, two] = await start();
  await logIn(namesOf("early", 100));
  await save(one, namesOf("crawled", 30 * room));
  await logIn(namesOf("late", 100));
  await save(two, namesOf("crawled-more", 2 * room));
  assert.deepEqual(await lost(one), []);

  await Promise.all([one.close(), two.close()]);
  await Promise.all(nodes.map((node) => node.kill("SIGINT")));
  [one, two] = await start();
  await save(one, namesOf("crawled-again", 3 * room));
  assert.deepEqual([await lost(one), await lost(two)], [[], []]);
});
