import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoredDestroys } from "../../../src/core/lifecycle/stored-destroys.ts";
import { BlockOpener, BlockSealer, newSalt } from "../../../src/disk/block-seal.ts";
import { DestroysFile } from "../../../src/disk/destroys-file.ts";
import type { Directory } from "../../../src/disk/directory.ts";
import type { DiskWork } from "../../../src/disk/disk-log.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";
import { limits } from "../../support/limits.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";

const key = Buffer.alloc(keyBytes, 1);
const ring = new Keyring({ identity: key, use: key, open: [] });
const identity = clusterIdentity("test", key);

/** A directory in memory that counts what is written. */
class Disk {
  readonly files = new Map<string, Buffer>();
  bytes = 0;
  isFailing = false;

  async perform(work: DiskWork) {
    if (this.isFailing) throw Object.assign(new Error("full"), { code: "ENOSPC" });
    const { files } = this;
    if (work.kind === "remove") for (const file of work.files) files.delete(file);
    else if (work.kind === "rename") {
      files.set(work.to, files.get(work.file) as Buffer);
      files.delete(work.file);
    } else {
      files.set(work.file, Buffer.concat([files.get(work.file) ?? Buffer.alloc(0), work.bytes]));
      this.bytes += work.bytes.length;
    }
  }

  async *read(name: string) {
    yield this.files.get(name) ?? Buffer.alloc(0);
  }
}

/** A node with this many pending destroys, whose file is updated every 2 s. */
function open(count: number) {
  const cluster = new VirtualCluster({ seed: 1, nodes: 1 });
  cluster.startAll();
  const { replica } = cluster.node(0);
  let { now } = cluster.node(0);
  const disk = new Disk();
  const newSealer = () => new BlockSealer(ring.use, identity, newSalt(), replica.time);
  const fileOf = (destroys: unknown) =>
    new DestroysFile(disk as unknown as Directory, newSealer, destroys as StoredDestroys);
  const file = fileOf(replica.storedDestroys);
  let ids = 0;
  const destroy = (isMinor = false) =>
    replica.sessions.destroy(`missing-${ids++}`, now, { isMinor, isConfirmed: true });
  while (ids < count) destroy();
  const run = async (ms: number, each = () => {}) => {
    for (let leftMs = ms; leftMs > 0; leftMs -= 2_000) {
      each();
      now = { monotonicMs: now.monotonicMs + 2_000, wallMs: now.wallMs + 2_000 };
      await file.update(now);
    }
  };
  const held = () => replica.storedDestroys.toStore(now);
  const afterCrash = async () => {
    let recalled: ReturnType<typeof held> = [];
    const recall = (destroys: typeof recalled) => {
      recalled = destroys;
    };
    await fileOf({ recall }).read(new BlockOpener(ring, identity), now);
    return recalled;
  };
  const recall = (destroys = held()) => replica.storedDestroys.recall(destroys, now);
  return { disk, file, destroy, run, held, afterCrash, recall };
}

test("each update stores the new pending destroys of sessions, and only those", async () => {
  const { disk, destroy, run, held, afterCrash } = open(0);
  await run(10_000);
  assert.equal(disk.bytes, 0);
  for (const isMinor of [false, false, true, false]) {
    await run(2_000, () => destroy(isMinor));
    assert.deepEqual(await afterCrash(), held());
  }
  assert.equal(held().length, 3);
  disk.bytes = 0;
  await run(10_000, () => destroy(true));
  assert.equal(disk.bytes, 0);
});

test("a full list of pending destroys is rarely rewritten, and its files stay bounded [slow]", async () => {
  const { disk, destroy, run, held, afterCrash } = open(limits.pendingDestroysMax);
  await run(2_000);
  const wholeBytes = disk.bytes;
  await run(3_600_000, () => destroy());
  assert(disk.bytes < 8 * wholeBytes, `${disk.bytes} bytes were written in an hour`);
  assert(Buffer.concat([...disk.files.values()]).length < 1.6 * wholeBytes);
  assert.deepEqual((await afterCrash()).slice(-limits.pendingDestroysMax), held());
});

test("a stop during the join stores no more pending destroys than memory holds [slow]", () => {
  const { destroy, held, recall } = open(limits.pendingDestroysMax);
  recall();
  const before = held();
  destroy();
  assert.deepEqual(held().slice(0, -1), before.slice(1));
});

test("a failed write of pending destroys is counted, and repeated after a pause", async () => {
  const { disk, file, destroy, run, held, afterCrash } = open(1);
  await run(2_000);
  disk.isFailing = true;
  await run(10_000, () => destroy());
  assert.equal(file.failures, 1);
  disk.isFailing = false;
  await run(limits.diskRetryMsMax);
  assert.deepEqual(await afterCrash(), held());
  assert.equal(file.failures, 1);
});
