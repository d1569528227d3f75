import assert from "node:assert/strict";
import { test } from "node:test";
import { DestroysFile } from "../../../src/disk/destroys-file.ts";
import type { Directory } from "../../../src/disk/directory.ts";
import type { DiskWork } from "../../../src/disk/disk-log.ts";
import { limits } from "../../support/limits.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";

/** A node with this many pending destroys, whose file is updated every 2 s. */
function open(count: number) {
  const cluster = new VirtualCluster({ seed: 1, nodes: 1 });
  cluster.startAll();
  const { replica, now } = cluster.node(0);
  const disk = { writes: 0, bytes: 0, isFailing: false };
  const perform = async (work: DiskWork) => {
    if (disk.isFailing) throw Object.assign(new Error("full"), { code: "ENOSPC" });
    if (work.kind === "append") disk.bytes += work.bytes.length;
    if (work.kind === "rename") disk.writes += 1;
  };
  const file = new DestroysFile({ perform } as Directory, (bytes) => bytes, replica.storedDestroys);
  let [ids, monotonicMs] = [0, now.monotonicMs];
  const destroy = () => replica.sessions.destroy(`missing-${ids++}`, now);
  while (ids < count) destroy();
  const run = async (ms: number, isUrgent: boolean, each = () => {}) => {
    for (const endMs = monotonicMs + ms; monotonicMs < endMs; monotonicMs += 2_000) {
      each();
      await file.update({ ...now, monotonicMs }, isUrgent);
    }
  };
  return { disk, destroy, run };
}

test("pending destroys are written at once while a member is missing, and else rarely", async () => {
  const { disk, destroy, run } = open(0);
  await run(10_000, true);
  assert.equal(disk.writes, 0);
  await run(10_000, true, destroy);
  assert.equal(disk.writes, 5);
  await run(2 * limits.diskKeepAliveMs, false, destroy);
  assert.equal(disk.writes, 7);
});

test("a full list of pending destroys is rewritten at a limited rate [slow]", async () => {
  const { disk, destroy, run } = open(limits.earlyEndsMax);
  await run(2_000, true);
  disk.bytes = 0;
  await run(600_000, true, destroy);
  assert(disk.bytes > 0 && disk.bytes <= 600_000 * limits.diskDestroysBytesPerMs);
});

test("a failed write of pending destroys is repeated, and only until it succeeds", async () => {
  const { disk, run } = open(1);
  disk.isFailing = true;
  await run(4_000, true);
  disk.isFailing = false;
  await run(10_000, true);
  assert.equal(disk.writes, 1);
});
