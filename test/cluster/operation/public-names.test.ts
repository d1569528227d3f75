/**
 * Programs read the fields of `stats --json` and the metrics by name. A new name is added to
 * public-names.json. A documented name is taken out only with a step in the changelog.
 */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { inCheckout } from "../../support/checkout.ts";
import { backedSite } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { freeTcpPort } from "../../support/processes/free-port.ts";
import { RedisProcess, withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const golden = inCheckout("test/cluster/operation/public-names.json");
/** These have a field for each thing that has happened. */
const openGroups = ["datagrams.rejected", "local.redis.refusedCommands"];

/** The paths of all values. The records of a list count as one. */
function pathsOf(value: unknown, path: string): string[] {
  if (typeof value !== "object" || value === null || openGroups.includes(path)) return [path];
  if (Array.isArray(value)) return [path, ...value.flatMap((item) => pathsOf(item, path))];
  return Object.entries(value).flatMap(([key, field]) =>
    pathsOf(field, path === "" ? key : `${path}.${key}`),
  );
}

test("stats and metrics keep their names", { skip: withoutRedis() }, async (t) => {
  const port = await freeTcpPort();
  const engine = await RedisProcess.start({ port });
  t.after(() => engine.close());
  const site = await backedSite(t, `redis://127.0.0.1:${port}`);
  const { directory } = site.cluster;
  const node = site.add({
    SESSIONCAST_SESSIONS_DIRECTORY: join(directory, "sessions"),
    SESSIONCAST_LOCAL_REDIS_SOCKET: join(directory, "redis.sock"),
  });
  await node.start();
  await site.reaches(node);
  await site.start();
  await eventually(async () => {
    const [peer] = (await node.stats()).peers as readonly Record<string, unknown>[];
    return peer?.isBacked === true && peer.multicast === true;
  }, "the peer has told all about itself");
  const output = async (...argv: string[]) =>
    (await runCommand([...argv, "--socket", node.socket])).stdout;
  const stats = [...new Set(pathsOf(JSON.parse(await output("stats", "--json")), ""))].sort();
  const metrics = (await output("metrics")).match(/(?<=^# TYPE ).*/gm)?.sort();
  assert.deepEqual({ stats, metrics }, JSON.parse(readFileSync(golden, "utf8")));
});
