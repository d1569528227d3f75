/** Whatever is wrong with the directory: the node serves, says what is wrong, and what helps. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmdirSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { addKey, retireKey, useKey } from "../../../src/keys/key-file-edit.ts";
import { DiskSite, diskOf, withoutMounts } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

async function openSite(context: TestContext): Promise<DiskSite> {
  const site = await DiskSite.open();
  context.after(() => site.close());
  return site;
}

async function warnsOf(node: SidecarProcess, text: RegExp): Promise<void> {
  await eventually(async () => {
    const { warnings } = await node.stats();
    return warnings.some((warning) => text.test(warning));
  }, `${node.node} warns of ${text}`);
}

async function filled(node: SidecarProcess, count: number, text = ""): Promise<void> {
  const client = await node.client();
  for (let index = 0; index < count; index++) await client.set(`s-${index}`, { index, text });
}

/** The power goes once so many sessions are on its disk. */
async function killedWith(site: DiskSite, node: SidecarProcess, count: number): Promise<void> {
  await filled(node, count);
  await site.written(node);
  await node.kill("SIGKILL");
}

test("without a key no session goes to a disk", async (context) => {
  const site = await openSite(context);
  const node = site.add("app-1", { SESSIONCAST_GOSSIP_KEY_FILE: "" });
  await assert.rejects(node.start());
  assert.match(node.log, /E_DISK_KEY|sessions\.directory is .*no key to seal/);
  assert.match(node.log, /sessioncast keygen .*; sessioncast start --key-file/);
});

test("files are private to the sidecar's user, and contain no plaintext", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await (await node.client()).create("an-id-to-look-for", { value: "a-value-to-look-for" });
  await site.written(node);
  const directory = site.directoryOf("app-1");
  assert.equal(statSync(directory).mode & 0o777, 0o700);
  const files = site.filesOf("app-1");
  assert(files.length > 0);
  for (const name of files) {
    assert.equal(statSync(join(directory, name)).mode & 0o777, 0o600);
    assert(!/to-look-for/.test(readFileSync(join(directory, name), "latin1")));
  }
});

test("a full disk that gets room again is used again", {
  skip: withoutMounts(),
}, async (context) => {
  const site = await openSite(context);
  const remount = site.mount("app-1", "400k");
  const node = await site.add("app-1").start();
  await filled(node, 60, "x".repeat(10_000));
  await warnsOf(node, /changes do not reach .* \(ENOSPC\).*free disk space/);
  assert.equal((await (await node.client()).get("s-59"))?.attributes.index, 59);
  remount("size=64m");
  await site.written(node);
  await node.kill("SIGKILL");
  await node.start();
  assert.equal(await (await node.client()).count(), 60);
});

test("sessions are restored from a read-only disk", {
  skip: withoutMounts(),
}, async (context) => {
  const site = await openSite(context);
  const remount = site.mount("app-1", "64m");
  const node = await site.add("app-1").start();
  await killedWith(site, node, 5);
  remount("ro");
  await node.start();
  await warnsOf(node, /not kept on disk.*EROFS/);
  assert.equal(await (await node.client()).count(), 5);
  remount("rw");
  await killedWith(site, node, 7);
  await node.start();
  assert.equal(await (await node.client()).count(), 7);
});

test("a second sidecar on the same directory waits until the first has gone", async (context) => {
  const site = await openSite(context);
  const shared = { SESSIONCAST_SESSIONS_DIRECTORY: site.directoryOf("app-1") };
  const first = await site.add("app-1").start();
  const second = await site
    .add("app-2", { ...shared, SESSIONCAST_GOSSIP_DISCOVERY_MS: "1s" })
    .start();
  await warnsOf(second, /not kept on disk.*another process already serves.*sessions\.directory/);
  await filled(first, 5);
  await site.cluster.converged(5);
  await first.kill("SIGKILL");
  await site.written(second);
  await second.kill("SIGKILL");
  assert.equal(await (await (await second.start()).client()).count(), 5);
});

test("a flipped bit loses only the damaged part, and is reported", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await filled(node, 1);
  await site.written(node);
  await killedWith(site, node, 5);
  const directory = site.directoryOf("app-1");
  const [name = ""] = readdirSync(directory).filter((each) => each.endsWith(".journal"));
  const bytes = readFileSync(join(directory, name));
  bytes[60] = (bytes[60] as number) ^ 1;
  writeFileSync(join(directory, name), bytes);
  await node.start();
  await warnsOf(node, /\.journal had 512 damaged bytes.*look at the device/);
  const client = await node.client();
  for (const index of [1, 2, 3, 4]) assert((await client.get(`s-${index}`)) !== undefined);
});

test("files of another cluster are left alone, and reported", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await killedWith(site, node, 3);
  const directory = site.directoryOf("app-1");
  const before = site.filesOf("app-1");
  const settings = { SESSIONCAST_SESSIONS_DIRECTORY: directory, SESSIONCAST_CLUSTER: "other" };
  const other = await site.add("app-2", settings).start();
  await warnsOf(other, /cannot read the sessions in .*belong to another cluster/);
  await filled(other, 4);
  await site.written(other);
  await other.kill();
  for (const name of before) assert(readdirSync(directory).includes(name));
  assert.equal(await (await (await node.start()).client()).count(), 3);
});

test("a directory that was copied to another host is taken over there", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await filled(node, 3);
  await site.written(node);
  await node.kill();
  const files = site.filesOf("app-1");
  for (const name of files) {
    cpSync(join(site.directoryOf("app-1"), name), join(site.directoryOf("app-2"), name));
  }
  const moved = await site.add("app-2").start();
  assert.equal(await (await moved.client()).count(), 3);
});

test("after a change of keys the files no longer need the old one", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await filled(node, 3);
  await site.written(node);
  const client = await node.client();
  const old = site.keys.fingerprint;
  const added = site.keys.edit(addKey);
  site.keys.edit((text, file) => useKey(text, file, added));
  site.keys.copyTo("app-1");
  await client.reloadKeys();
  await eventually(async () => (await node.stats()).keys?.uses === added, "the old key is free");
  site.keys.edit((text, file) => retireKey(text, file, old));
  site.keys.copyTo("app-1");
  await node.kill("SIGKILL");
  await node.start();
  assert.equal(await (await node.client()).count(), 3);
  assert.equal(diskOf(await node.stats()).isKeeping, true);
});

test("a missing key is reported, and its files are kept until it returns", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await killedWith(site, node, 3);
  const old = site.keys.fingerprint;
  const added = site.keys.edit(addKey);
  site.keys.edit((text, file) => useKey(text, file, added));
  site.keys.copyTo("both");
  site.keys.edit((text, file) => retireKey(text, file, old));
  site.keys.copyTo("app-1");
  await node.start();
  await warnsOf(node, new RegExp(`cannot read .*: add the key ${old} to the key file as open`));
  await site.written(node);
  await node.kill();
  cpSync(site.keys.path("both"), site.keys.path("app-1"));
  await node.start();
  assert.equal(await (await node.client()).count(), 3);
});

test("sessions are restored from a directory that is mounted late", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await killedWith(site, node, 5);
  const directory = site.directoryOf("app-1");
  // A file system that is mounted after the start hides the directory that was made without it.
  renameSync(directory, `${directory}-late`);
  const client = await (await node.start()).client();
  await client.create("new", {});
  await client.create("s-1", { index: "new" });
  await site.written(node);
  renameSync(directory, `${directory}-early`);
  renameSync(`${directory}-late`, directory);
  await eventually(async () => (await client.count()) === 6, "all are there");
  assert.equal((await client.get("s-1"))?.attributes.index, "new");
  await site.written(node);
  await node.kill("SIGKILL");
  assert.equal(await (await (await node.start()).client()).count(), 6);
});

test("an unreadable file is left alone, and reported", async (context) => {
  const site = await openSite(context);
  const node = await site.add("app-1").start();
  await killedWith(site, node, 5);
  const directory = site.directoryOf("app-1");
  const [name = ""] = site.filesOf("app-1");
  const [file, aside] = [join(directory, name), join(site.cluster.directory, "aside")];
  renameSync(file, aside);
  mkdirSync(file);
  await node.start();
  await warnsOf(node, /this node cannot read .*or remove the files \(EISDIR\)/);
  await (await node.client()).create("new", {});
  await site.written(node);
  rmdirSync(file);
  const isUnnamed = async () => (await node.stats()).warnings.every((text) => !/EISDIR/.test(text));
  await eventually(isUnnamed, "the warning is over");
  await node.kill("SIGKILL");
  renameSync(aside, file);
  assert.equal(await (await (await node.start()).client()).count(), 6);
});

test("a hung disk is reported", {
  skip: spawnSync("cc", ["--version"]).status !== 0 && "there is no C compiler",
}, async (context) => {
  const site = await openSite(context);
  const [library, hangs] = ["hang.so", "hangs"].map((name) => join(site.cluster.directory, name));
  const input = `#include <sys/syscall.h>\n#include <unistd.h>\nint fdatasync(int fd) {
    while (access("${hangs}", F_OK) == 0) usleep(50000); return syscall(SYS_fdatasync, fd); }`;
  spawnSync("cc", ["-shared", "-fPIC", "-x", "c", "-o", `${library}`, "-"], { input });
  const node = await site.add("app-1", { LD_PRELOAD: `${library}` }).start();
  writeFileSync(`${hangs}`, "");
  await filled(node, 1);
  await warnsOf(node, /changes have waited \d+ s for .* hangs or is slow/);
  assert.equal(diskOf(await node.stats()).isKeeping, false);
  rmSync(`${hangs}`);
  await site.written(node);
});
