import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

const skip = spawnSync("strace", ["true"]).status !== 0 && "strace is missing or not permitted";

/** The paths that a command syncs after its last rename. */
async function syncedBy(...words: string[]): Promise<string[]> {
  const strace = ["strace", "-fy", "--seccomp-bpf", "-e", "trace=fsync,/^rename"];
  const { code, stderr } = await runCommand(words, { UV_USE_IO_URING: "0" }, strace);
  assert.equal(code, 0, stderr);
  const calls = stderr.split(/rename\w*\(/).at(-1) ?? "";
  return [...calls.matchAll(/fsync\(\d+<(.*?)>/g)].map(([, path = ""]) => path);
}

test("keygen and export sync the directories that they change", { skip }, async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const root = realpathSync(cluster.directory);
  const made = join(root, "keys");
  const key = join(made, "key");
  assert.deepEqual(await syncedBy("keygen", key), [key, made, root]);
  assert.deepEqual(await syncedBy("keygen", key, "--add"), [made]);
  const { socket } = await cluster.add("one", { SESSIONCAST_GOSSIP_KEY_FILE: key }).start();
  assert.deepEqual(await syncedBy("export", join(root, "backup"), "--socket", socket), [root]);
});
