/** A single server meets one fault, and must keep what one Redis with its log keeps. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { DiskSite, diskOf, withoutMounts } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { RedisClient } from "../../support/redis/redis-client.ts";
import { eventually } from "../../support/until.ts";

const withoutCompiler = spawnSync("cc", ["--version"]).status !== 0 && "there is no C compiler";

async function openSite(context: TestContext): Promise<DiskSite> {
  const site = await DiskSite.open();
  context.after(() => site.close());
  return site;
}

async function logIn(node: SidecarProcess, ...ids: string[]): Promise<void> {
  for (const id of ids) await (await node.client()).create(id, {}, { idleMs: 1_440_000 });
}

async function found(node: SidecarProcess, ...ids: string[]): Promise<string[]> {
  const client = await node.client();
  const sessions = await Promise.all(ids.map((id) => client.get(id)));
  return ids.filter((_, index) => sessions[index] !== undefined);
}

test("a crash undoes no acknowledged deletion, whatever the key's name", async (context) => {
  const site = await openSite(context);
  const socket = join(site.cluster.directory, "redis.sock");
  const node = await site.add("app-1", { SESSIONCAST_LOCAL_REDIS_SOCKET: socket }).start();
  const keys = ["sess:ada", "own-prefix:bob", "code:eve"];
  let redis = await RedisClient.connect(socket);
  for (const key of keys) await redis.ask("SET", key, "value", "EX", "1800");
  await logIn(node, "joe");
  redis.close();
  await node.kill();
  // No regular flush comes within this test.
  const slow = site.add("app-2", {
    SESSIONCAST_SESSIONS_DIRECTORY: site.directoryOf("app-1"),
    SESSIONCAST_SESSIONS_FLUSH_MS: "1h",
    SESSIONCAST_LOCAL_REDIS_SOCKET: socket,
  });
  for (const [index, key] of keys.entries()) {
    await slow.start();
    redis = await RedisClient.connect(socket);
    assert.equal(await redis.ask("EXISTS", ...keys), `:${keys.length - index}`);
    await redis.ask(key.startsWith("code") ? "GETDEL" : "DEL", key);
    redis.close();
    await slow.kill("SIGKILL");
  }
  await (await (await slow.start()).client()).destroy("joe", { ack: "all" });
  await slow.kill("SIGKILL");
  assert.equal((await (await slow.start()).stats()).sessions.count, 0);
});

test("a crash undoes no acknowledged flush", async (context) => {
  const site = await openSite(context);
  const socket = join(site.cluster.directory, "redis.sock");
  const settings = { SESSIONCAST_LOCAL_REDIS_SOCKET: socket, SESSIONCAST_SESSIONS_FLUSH_MS: "1h" };
  const node = site.add("app-1", settings);
  const askAndEnd = async (signal: NodeJS.Signals, ...words: string[]) => {
    await node.start();
    const redis = await RedisClient.connect(socket);
    const reply = await redis.ask(...words);
    redis.close();
    await node.kill(signal);
    return reply;
  };
  await askAndEnd("SIGINT", "SET", "sess:ada", "value", "EX", "1800");
  assert.equal(await askAndEnd("SIGINT", "EXISTS", "sess:ada"), ":1");
  assert.equal(await askAndEnd("SIGKILL", "FLUSHDB"), "+OK");
  assert.equal(await askAndEnd("SIGINT", "EXISTS", "sess:ada"), ":0");
});

/** "ada" and "bob" are on the disk, which then fills up. "ada" logs out, and "eve" logs in. */
async function withFullDisk(site: DiskSite) {
  site.mount("app-1", "1m");
  const node = await site.add("app-1").start();
  await logIn(node, "ada", "bob");
  await site.written(node);
  const filler = join(site.directoryOf("app-1"), "filler");
  assert.throws(() => writeFileSync(filler, Buffer.alloc(1 << 20)), { code: "ENOSPC" });
  const client = await node.client();
  await client.create("large", { text: "x".repeat(20_000) });
  await eventually(async () => diskOf(await node.stats()).fault === "ENOSPC", "the disk fails");
  await client.destroy("ada", { ack: "all" });
  await logIn(node, "eve");
  return { node, free: () => rmSync(filler) };
}

test("a restart loses nothing if the full disk has been freed", {
  skip: withoutMounts(),
}, async (context) => {
  const { node, free } = await withFullDisk(await openSite(context));
  free();
  assert.equal(await node.kill(), 0);
  assert.match(node.log, /sessions_on_disk/);
  assert.doesNotMatch(node.log, /sessions_left_behind/);
  assert.deepEqual(await found(await node.start(), "ada", "bob", "eve"), ["bob", "eve"]);
});

for (const isEmpty of [false, true]) {
  test(`a node that cannot write its ${isEmpty ? "last logouts" : "sessions"} exits with 1`, {
    skip: withoutMounts(),
  }, async (context) => {
    const { node } = await withFullDisk(await openSite(context));
    if (isEmpty) for (const id of ["bob", "eve", "large"]) await (await node.client()).destroy(id);
    assert.equal(await node.kill(), 1);
    assert.match(node.log, /could not be written to .*\(ENOSPC\).*free disk space.*E_DISK_WRITE/);
  });
}

test("a full disk fails no stop if a peer has everything", {
  skip: withoutMounts(),
}, async (context) => {
  const site = await openSite(context);
  const { node } = await withFullDisk(site);
  const peer = await site.add("app-2").start();
  await site.cluster.converged(3);
  assert.equal(await node.kill(), 0);
  assert.deepEqual(await found(peer, "ada", "bob", "eve"), ["bob", "eve"]);
});

test("a stopping node tries a directory again that it could not use", {
  skip: withoutMounts(),
}, async (context) => {
  const site = await openSite(context);
  const remount = site.mount("app-1", "1m");
  remount("ro");
  const node = await site.add("app-1").start();
  await logIn(node, "ada");
  assert.equal(await node.kill(), 1);
  assert.match(node.log, /could not be written to .*EROFS.*E_DISK_WRITE/);
  await logIn(await node.start(), "bob");
  remount("rw");
  assert.equal(await node.kill(), 0);
  assert.deepEqual(await found(await node.start(), "bob"), ["bob"]);
});

test("a crash after a correction of the clock ends no session", async (context) => {
  const site = await openSite(context);
  const offset = join(site.cluster.directory, "offset");
  const preload = join(site.cluster.directory, "clock.cjs");
  const read = `Number(require("node:fs").readFileSync(${JSON.stringify(offset)}, "utf8"))`;
  writeFileSync(preload, `const { now } = Date; Date.now = () => now() + ${read};`);
  writeFileSync(offset, "-7200000");
  const node = await site.add("app-1", { NODE_OPTIONS: `--require ${preload}` }).start();
  await logIn(node, "ada");
  await site.written(node);
  const { bytes } = diskOf(await node.stats());
  writeFileSync(offset, "0");
  await eventually(async () => diskOf(await node.stats()).bytes > bytes, "a block is written");
  await node.kill("SIGKILL");
  assert.deepEqual(await found(await node.start(), "ada"), ["ada"]);
});

/** Starts a node for which each sync of a directory fails with this code. */
function withDirectoryError(site: DiskSite, code: string): Promise<SidecarProcess> {
  const library = join(site.cluster.directory, "directory-error.so");
  const headers = ["errno", "sys/stat", "sys/syscall", "unistd"];
  const input = `${headers.map((name) => `#include <${name}.h>\n`).join("")}
    int fsync(int fd) {
      struct stat file;
      if (fstat(fd, &file) != 0 || !S_ISDIR(file.st_mode)) return syscall(SYS_fsync, fd);
      errno = ${code};
      return -1;
    }`;
  spawnSync("cc", ["-shared", "-fPIC", "-x", "c", "-o", library, "-"], { input });
  return site.add("app-1", { LD_PRELOAD: library, UV_USE_IO_URING: "0" }).start();
}

test("a file system that cannot sync directories keeps the sessions", {
  skip: withoutCompiler,
}, async (context) => {
  const site = await openSite(context);
  const node = await withDirectoryError(site, "EINVAL");
  await logIn(node, "ada");
  await site.written(node);
  assert.equal(await node.kill(), 0);
  assert.doesNotMatch(node.log, /disk_failing/);
  assert.deepEqual(await found(await node.start(), "ada"), ["ada"]);
});

test("another error of a directory's sync is a fault of the disk", {
  skip: withoutCompiler,
}, async (context) => {
  const node = await withDirectoryError(await openSite(context), "EIO");
  await logIn(node, "ada");
  await eventually(async () => diskOf(await node.stats()).fault === "EIO", "the disk fails");
});
