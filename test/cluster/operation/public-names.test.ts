/**
 * Programs read the metrics, the fields of `peers --json` and the documented fields of `stats --json` by name.
 * The manual lists the latter, and public-names.json the others. A name is taken out only with a step in the changelog.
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

/** The names in the first column of the manual's table. */
function documentedFields(): string[] {
  const page = readFileSync(inCheckout("config/manual/reference/metrics.md"), "utf8");
  const cells = page.split("## Fields of `stats`")[1]?.match(/(?<=^\| )`[^|]+/gm);
  assert(cells, "the manual has the table");
  return cells.flatMap((cell) => cell.replaceAll("`", "").trim().split(", "));
}

function hasField(stats: unknown, path: string): boolean {
  return path.split(".").reduce((group, name) => Object(group)[name], stats) !== undefined;
}

test("stats, peers and metrics keep their names", { skip: withoutRedis() }, async (t) => {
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
  const stats: unknown = JSON.parse(await output("stats", "--json"));
  const missing = documentedFields().filter((path) => !hasField(stats, path));
  assert.deepEqual(missing, []);
  const peers = Object.keys(JSON.parse(await output("peers", "--json"))[0]).sort();
  const metrics = (await output("metrics")).match(/(?<=^# TYPE ).*/gm)?.sort();
  assert.deepEqual({ peers, metrics }, JSON.parse(readFileSync(golden, "utf8")));
});
