/** Files of all sessions, written and merged by the commands. */

import assert from "node:assert/strict";
import { readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { notePrefix } from "../../../src/base/stored-names.ts";
import { backedSite } from "../../support/processes/backed-site.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { startRedis } from "../../support/redis/engine-server.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { withoutRedis } from "../../support/redis/redis-process.ts";
import { eventually } from "../../support/until.ts";

const inMemory = { SESSIONCAST_SESSIONS_DIRECTORY: "" };

test("sessions move between clusters through a file", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const old = await site.add("old-1", inMemory).start();
  const client = await old.client();
  for (let index = 0; index < 200; index++) await client.create(`s-${index}`, { index });
  await client.destroy("s-7");
  for (const id of [`${notePrefix}digest`, "sessioncast:moved:key"]) await client.create(id, {});
  const file = join(site.cluster.directory, "backup.sessions");
  const exported = await runCommand(["export", file, "--socket", old.socket]);
  assert.equal(exported.code, 0, exported.stderr);
  assert.match(exported.stderr, /wrote 200 sessions to .*backup\.sessions/);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert(!readFileSync(file, "latin1").includes("s-8"));
  await old.kill("SIGKILL");

  const young = await site.add("new-1", inMemory).start();
  const other = await site.add("new-2", inMemory).start();
  const [newer, there] = [await young.client(), await other.client()];
  await site.cluster.converged(0);
  await newer.create("later", {});
  const imported = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(imported.code, 0, imported.stderr);
  assert.equal(imported.stdout, "restored 199 sessions, 0 unchanged, 0 ended\n");
  assert.equal(await there.count(), 200, "the other node has them when the command ends");
  assert.deepEqual((await there.get("s-8"))?.attributes, { index: 8 });
  assert.equal(await there.get("s-7"), undefined);
  assert(await there.get(`${notePrefix}digest`), "a note moves as well, but is not counted");

  await newer.destroy("s-9");
  const piped = ["sh", "-c", `"$@" <'${file}'`, "sh"];
  const again = await runCommand(["import", "-", "--socket", young.socket], {}, piped);
  assert.match(again.stdout, /^restored 0 sessions, 198 unchanged, 1 ended\n {2}1 logged out/);
  assert.equal(again.code, 0);
  assert.equal(await newer.get("s-9"), undefined, "a logout since then stays one");

  const importFrom = (name: string, shell: string) =>
    runCommand(["import", name, "--socket", young.socket], {}, ["sh", "-c", shell, "sh"]);
  const [ofPipe, ...ofDevices] = await Promise.all([
    importFrom("/dev/stdin", `cat '${file}' | "$@"`),
    importFrom("/dev/zero", '"$@"'),
    importFrom("-", '"$@" </dev/zero'),
  ]);
  assert.deepEqual([ofPipe.code, ofPipe.stdout], [0, again.stdout]);
  for (const { stderr } of ofDevices) assert.match(stderr, /is a device.*E_IMPORT_FILE/s);

  truncateSync(file, statSync(file).size - 512);
  const torn = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(torn.code, 1);
  assert.match(torn.stderr, /the file is incomplete/);
  writeFileSync(file, "not sessions");
  const wrong = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(wrong.code, 1);
  assert.match(wrong.stderr, /12 damaged bytes/);
});

test("an import says which sessions stay ended, and why", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const socket = join(site.cluster.directory, "redis.sock");
  const node = await site.add("only", { SESSIONCAST_LOCAL_REDIS_SOCKET: socket }).start();
  const [client, redis] = [await node.client(), await RedisClient.connect(socket)];
  context.after(() => redis.close());
  for (const key of ["sess:a", "sess:b", "sess:c"])
    await redis.ask("SET", key, "ada", "EX", "3600");
  await redis.ask("SADD", "large", ...Array.from({ length: 2_000 }, (_, index) => `m-${index}`));
  for (const id of ["stays", "leaves", "expires"]) await client.create(id, {});
  const file = join(site.cluster.directory, "backup.sessions");
  await runCommand(["export", file, "--socket", node.socket]);
  await client.destroy("leaves");
  await client.touch("expires", { idleMs: 1 });
  await eventually(async () => (await client.get("expires")) === undefined, "it has expired");
  await redis.ask("FLUSHALL");

  const { code, stdout, stderr } = await runCommand(["import", file, "--socket", node.socket]);
  assert.match(stdout, /^restored 0 sessions, 1 unchanged, 6 ended\n/);
  assert.match(stdout, / 1 logged out .*\n +4 deleted by FLUSHDB or FLUSHALL .*\n +1 expired/);
  assert.match(`${code} ${stderr}`, /^1 .*nothing was restored.*empty the sidecars/);
});

test("a session with several changes in a journal counts once", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const old = await site.add("old-1").start();
  const client = await old.client();
  await site.written(old);
  for (const id of ["changed", "ended"]) await client.create(id, {});
  await site.written(old);
  await client.patch("changed", { set: { cart: 1 } });
  await client.destroy("ended");
  await site.written(old);
  await old.kill("SIGKILL");
  const young = await site.add("new-1", inMemory).start();
  const { stdout } = await runCommand([
    "import",
    site.directoryOf("old-1"),
    "--socket",
    young.socket,
  ]);
  assert.match(stdout, /^restored 1 session, 0 unchanged, 1 ended\n/);
});

test("an import counts what only the backing store knows", {
  skip: withoutRedis(),
}, async (context) => {
  const site = await backedSite(context, (await startRedis(context)).url);
  const plain = await site.add({ SESSIONCAST_BACKING_URL: "" }).start();
  for (const id of ["stays", "leaves"]) await (await plain.client()).create(id, {});
  const file = join(site.cluster.directory, "backup.sessions");
  await runCommand(["export", file, "--socket", plain.socket]);
  await site.killAll();
  const first = await site.start();
  const importTo = async (socket: string) =>
    (await runCommand(["import", file, "--socket", socket])).stdout;
  assert.match(await importTo(first.socket), /^restored 2 sessions/);
  await (await first.client()).destroy("leaves");
  await site.stored();
  await site.killAll();
  assert.match(
    await importTo((await site.start()).socket),
    /^restored 0 sessions, 1 unchanged, 1 ended/,
  );
});

test("importing a file that does not fit fails with the reason", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const old = await site.add("old-1", inMemory).start();
  const client = await old.client();
  for (let index = 0; index < 120; index++) await client.create(`s-${index}`, { index });
  const file = join(site.cluster.directory, "backup.sessions");
  await runCommand(["export", file, "--socket", old.socket]);
  await old.kill("SIGKILL");
  const few = { ...inMemory, SESSIONCAST_SESSIONS_COUNT_MAX: "100" };
  const small = await site.add("new-1", few).start();
  for (let runs = 0; runs < 2; runs++) {
    const { code, stderr } = await runCommand(["import", file, "--socket", small.socket]);
    const missing = 120 - (await (await small.client()).count());
    assert.match(`${code} ${stderr}`, new RegExp(`^1 .*no room for ${missing} sessions`));
  }
});

test("without a key nothing is exported, and the command suggests a remedy", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const settings = {
    ...inMemory,
    SESSIONCAST_GOSSIP_KEY_FILE: "",
    SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
    XDG_STATE_HOME: "/dev/null",
  };
  const node = await site.add("bare", settings).start();
  const { code, stderr } = await runCommand(["export", "--socket", node.socket]);
  assert.equal(code, 1);
  assert.match(stderr, /no key.*sessioncast keygen/s);
});
