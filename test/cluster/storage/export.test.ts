/** Files of all sessions, written and merged by the commands. */
import assert from "node:assert/strict";
import { readFileSync, statSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { notePrefix } from "../../../src/session/record.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";

const inMemory = { SESSIONCAST_SESSIONS_DIRECTORY: "" };

test("sessions move between clusters through a file", async (context) => {
  const site = await DiskSite.open();
  context.after(() => site.close());
  const old = await site.add("old-1", inMemory).start();
  const client = await old.client();
  for (let index = 0; index < 200; index++) await client.create(`s-${index}`, { index });
  await client.destroy("s-7");
  await client.create(`${notePrefix}digest`, {});
  const file = join(site.cluster.directory, "backup.sessions");
  const exported = await runCommand(["export", file, "--socket", old.socket]);
  assert.equal(exported.code, 0, exported.stderr);
  assert.match(exported.stderr, /wrote 200 sessions to .*backup\.sessions/);
  assert.equal(statSync(file).mode & 0o777, 0o600);
  assert(!readFileSync(file, "latin1").includes("s-8"));
  await old.kill("SIGKILL");

  const young = await site.add("new-1", inMemory).start();
  const other = await site.add("new-2", inMemory).start();
  const newer = await young.client();
  await newer.create("later", {});
  const imported = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(imported.code, 0, imported.stderr);
  assert.match(imported.stdout, /merged 200 sessions/);
  await site.cluster.converged(200);
  const there = await other.client();
  assert.deepEqual((await there.get("s-8"))?.attributes, { index: 8 });
  assert.equal(await there.get("s-7"), undefined);
  assert(await there.get(`${notePrefix}digest`), "a note moves as well, but is not counted");

  await newer.destroy("s-9");
  const piped = ["sh", "-c", `"$@" <'${file}'`, "sh"];
  const again = await runCommand(["import", "-", "--socket", young.socket], {}, piped);
  assert.match(again.stdout, /merged 200 sessions/);
  assert.equal(await newer.get("s-9"), undefined, "a logout since then stays one");

  truncateSync(file, statSync(file).size - 512);
  const torn = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(torn.code, 1);
  assert.match(torn.stderr, /the file is incomplete/);
  writeFileSync(file, "not sessions");
  const wrong = await runCommand(["import", file, "--socket", young.socket]);
  assert.equal(wrong.code, 1);
  assert.match(wrong.stderr, /12 damaged bytes/);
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
