/** Real sidecars carry sessions of the largest size everywhere. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { sizing } from "../../../src/daemon/memory/sizing.ts";
import { limits } from "../../support/limits.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { backedSite, patiently } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { startRedis as startEngine } from "../../support/redis/engine-server.ts";
import { newPhpKey, saveAndReadBack, startBystanders } from "../../support/redis/large-sessions.ts";
import { startRedis, startSidecar } from "../../support/redis/migration-site.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { RedisSite } from "../../support/redis/redis-site.ts";
import { eventually } from "../../support/until.ts";

const large = randomBytes(limits.sessionBytesMax - 1_000);

async function assertHeldBy(node: SidecarProcess): Promise<void> {
  const client = await node.client();
  const session = await patiently(() => client.get("admin"));
  assert(large.equals(session?.attributes.large as Buffer), `${node.node} has the session`);
}

async function saveOn(node: SidecarProcess): Promise<void> {
  const client = await node.client();
  await patiently(() => client.set("admin", { large }, { ack: "all" }));
}

async function assertRuns(words: string[], node: SidecarProcess): Promise<void> {
  const { code, stderr } = await runCommand([...words, "--socket", node.socket]);
  assert.equal(code, 0, stderr);
}

test("a join, a disk and an export carry a large session", async (t) => {
  const site = await DiskSite.open();
  t.after(() => site.close());
  const first = await site.add("a").start();
  await saveOn(first);
  const joined = await site.add("b").start();
  await site.cluster.converged(1);
  await first.kill("SIGKILL");
  await site.written(joined);
  await assertHeldBy(joined);
  const file = join(site.cluster.directory, "backup.sessions");
  await assertRuns(["export", file], joined);
  await joined.kill("SIGKILL");

  const alone = { SESSIONCAST_GOSSIP_DISCOVERY_MS: "1s" };
  const restarted = await site.add("b", alone).start();
  await assertHeldBy(restarted);
  await restarted.kill("SIGKILL");
  const empty = await site.add("c").start();
  await assertRuns(["import", file], empty);
  await assertHeldBy(empty);
});

test("a backing store carries, lists and ends large sessions", {
  skip: withoutRedis(),
}, async (t) => {
  const site = await backedSite(t, (await startEngine(t)).url);
  const first = await site.start();
  await saveOn(first);
  const ids = Array.from({ length: 24 }, (_, at) => `ada-${at}`);
  const writer = await first.client();
  for (const [at, id] of ids.entries()) {
    const value = large.subarray(0, at % 4 === 0 ? 2_000_000 : 10);
    await patiently(() => writer.create(id, { value }, { owner: "ada" }));
  }
  await site.stored();
  await site.killAll();

  const node = await site.start();
  const client = await node.client();
  assert.equal(await patiently(() => client.count()), ids.length + 1);
  await assertHeldBy(node);
  assert.equal((await patiently(() => client.destroyAll({ owner: "ada" }))).count, ids.length);
  await site.stored();
  await site.killAll();
  const last = await (await site.start()).client();
  assert.equal(await patiently(() => last.count()), 1);
});

test("a large session moves from Redis and back with the advised memory", {
  skip: withoutRedis(),
}, async (t) => {
  const [{ redis, url }, key] = [await startRedis(t), newPhpKey()];
  await redis.ask("SETEX", key, "3600", "x".repeat(large.length));
  const { code, stdout } = await runCommand(["import", "--check", url]);
  assert.equal(code, 0, stdout);
  const [, mebi] = /bytesMax be (\d+) MiB/.exec(stdout) ?? [];
  const { run } = await startSidecar(t, { SESSIONCAST_SESSIONS_BYTES_MAX: `${mebi}MiB` });
  assert.match(await run("import", url), /^0 copied 1 key/);
  const other = await startRedis(t);
  assert.match(await run("export", `${other.url}/0`), /^0 copied 1 key/);
  assert.equal(await other.redis.ask("STRLEN", key), `:${large.length}`);
});

test("doctor names a session that is over the limit, on any node", async (t) => {
  const site = await RedisSite.sealed(2);
  t.after(() => site.close());
  await (await site.connect(1)).ask("SETEX", newPhpKey(), "60", "x".repeat(9_000_000));
  await eventually(async () => {
    const { stdout } = await runCommand(["doctor", "--socket", site.nodes[0]?.socket ?? ""]);
    const text = stdout.replace(/\s+/g, " ");
    return /limit of 8300000 B .*keep less.* on PHPREDIS_SESSION:\* with 9000\d+/.test(text);
  }, "doctor names the session");
});

test("50 users save large sessions at once within the advised memory, and bystanders go on", {
  skip: withoutLongTests || (process.platform !== "linux" && "/proc is a thing of Linux"),
}, async (t) => {
  const bytesMax = 100 * 1_048_576;
  const settings = { SESSIONCAST_SESSIONS_BYTES_MAX: String(bytesMax) };
  const site = await RedisSite.sealed(2, { settings, hasDisks: true });
  t.after(() => site.close());
  const stop = startBystanders(site);
  const { timesMs } = await saveAndReadBack(site, Array.from({ length: 50 }, newPhpKey), large);
  assert.deepEqual((await stop()).faults, []);
  assert.equal(timesMs.length, 50, "each save has succeeded");
  for (const { pid } of site.nodes) {
    const peakKiB = /VmHWM:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    assert(Number(peakKiB) * 1_024 < sizing({ bytesMax }).memoryLimit, `${peakKiB} KiB`);
  }
});
