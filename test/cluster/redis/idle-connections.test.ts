/** php-fpm's workers and Java's pools keep many connections open, most of them idle. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

/** The second collection waits until the buffers that the first has found are freed. */
const reporter = `process.on("SIGWINCH", () => {
  gc(); gc();
  console.error("buffers=" + process.memoryUsage().arrayBuffers + ";");
});`;

test("an idle connection keeps less than 16 KiB of the sidecar's buffers", async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const path = join(cluster.directory, "redis.sock");
  const environment = {
    SESSIONCAST_LOCAL_REDIS_SOCKET: path,
    NODE_OPTIONS: `--expose-gc --import data:text/javascript,${encodeURIComponent(reporter)}`,
  };
  const sidecar = await cluster.add("one", environment).start();
  const reports = () => [...sidecar.log.matchAll(/buffers=(\d+);/g)];
  const bufferBytes = async () => {
    const count = reports().length;
    sidecar.signal("SIGWINCH");
    await eventually(() => reports().length > count, "the sidecar reports its buffers");
    return Number(reports().at(-1)?.[1]);
  };
  const connect = async () => {
    const client = await RedisClient.connect(path);
    t.after(() => client.close());
    await client.ask("GET", "absent");
    return client;
  };
  const busy = await connect();
  const before = await bufferBytes();
  const count = 200;
  for (let each = 0; each < count; each++) {
    await connect();
    // With this traffic in between, no two idle connections share a pool of Node's buffers.
    for (let echo = 0; echo < 22; echo++) await busy.ask("ECHO", "x".repeat(3_000));
  }
  const kept = ((await bufferBytes()) - before) / count;
  assert(kept < 16_384, `each keeps ${kept} bytes`);
});
