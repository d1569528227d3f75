/** Volumes as the kubelet lays them out for a pod. */
import assert from "node:assert/strict";
import { chmodSync, chownSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createKeyFile, readKeyFile } from "../../../src/keys/key-file.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { problemsOf } from "../../support/processes/host-warnings.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

const skip = process.getuid?.() !== 0 && "the files of a secret belong to root";

/** Returns the path of the key in a new secret volume. */
function mountSecret(volume: string): string {
  const version = "..2026_01_01_00_00_00.1";
  const key = join(volume, "key");
  createKeyFile(join(volume, version, "key"));
  symlinkSync(version, join(volume, "..data"));
  symlinkSync("..data/key", key);
  chmodSync(key, 0o440);
  return key;
}

test("a key may be readable for the sidecar's group only in a secret volume", {
  skip,
}, async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  const key = mountSecret(cluster.directory);
  readKeyFile(key);
  for (const mode of [0o644, 0o460]) {
    chmodSync(key, mode);
    assert.throws(() => readKeyFile(key), { code: "E_KEY_MODE", remedy: /defaultMode: 0440/ });
  }
  chmodSync(key, 0o440);

  const ordinary = join(cluster.directory, "beside", "key");
  createKeyFile(ordinary);
  chmodSync(ordinary, 0o440);
  assert.throws(() => readKeyFile(ordinary), { code: "E_KEY_MODE", remedy: /chmod 600/ });

  const foreignGroup = 54_321;
  chownSync(key, 0, foreignGroup);
  assert.throws(() => readKeyFile(key), { code: "E_KEY_MODE" });
});

test("doctor finds nothing wrong with a secret and an emptyDir", { skip }, async (t) => {
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close());
  chmodSync(cluster.directory, 0o2777);
  const pod = cluster.add("pod", {
    SESSIONCAST_GOSSIP_KEY_FILE: mountSecret(join(cluster.directory, "secret")),
    SESSIONCAST_GOSSIP_RECEIVE_BUFFER_BYTES: "212992",
    SESSIONCAST_LOCAL_INSECURE_DIRECTORY: "true",
  });
  await pod.start();
  const { code, stdout } = await runCommand(["doctor", "--json", "--socket", pod.socket]);
  assert.deepEqual(problemsOf(code, stdout), [], stdout);
});
