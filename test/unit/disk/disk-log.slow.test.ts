/** What is written when, on a disk in memory and in a time of its own. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Store } from "../../../src/core/store/store.ts";
import { DiskLog } from "../../../src/disk/disk-log.ts";
import { inReadingOrder } from "../../../src/disk/file-names.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import { stampTimeOf } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import { deltasIn, scan, scannerOf, sealerOf } from "../../support/replica/disk-blocks.ts";
import { MemoryDisk } from "../../support/replica/memory-disk.ts";
import { storeWith } from "../../support/replica/store-model.ts";

const startMs = 1_800_000_000_000;
const flushMs = 1_000;

/** One start of a node with this disk. */
class Start {
  readonly store: Store = storeWith({ bytesMax: 1 << 28 });
  readonly disk: MemoryDisk;
  readonly log: DiskLog;
  nowMs = 0;
  #writes = 0;
  static #salts = 0;

  constructor(disk = new MemoryDisk(), isBegun = true) {
    this.disk = disk;
    const newSealer = () => sealerOf(++Start.#salts);
    const options = { store: this.store, flushMs, newSealer, wake: () => {}, wakeCore: () => {} };
    this.log = new DiskLog(options);
    this.log.open(disk.list());
    this.store.journal.without(() => {
      for (const delta of this.restored()) this.store.apply(delta, startMs);
    });
    if (isBegun) this.log.begin(true);
  }

  restored(): SessionDelta[] {
    const files = inReadingOrder([...this.disk.files.keys()]);
    return files.flatMap((name) => {
      const { bytes } = this.disk.files.get(name) ?? { bytes: Buffer.alloc(0) };
      return deltasIn(scan(bytes, scannerOf(), limits.diskReadBytes));
    });
  }

  /** `isOwn`: a client makes it, in a turn that does not end. */
  write(id: string, bytes = 10): void {
    this.#writes += 1;
    const stamp = { time: stampTimeOf(startMs + this.nowMs) + this.#writes, tag: 1 };
    const attributes = [{ name: "value", stamp, value: "v".repeat(bytes) }];
    const life = { stamp, alive: true, absoluteDeadlineMs: 0 };
    const delta = { id, life, floor: stamp, attributes, expiry: undefined };
    this.store.apply(delta, startMs);
  }

  end(id: string): void {
    const stamp = { time: stampTimeOf(startMs + this.nowMs + 1), tag: 1 };
    const life = { stamp, alive: false, absoluteDeadlineMs: 0 };
    this.store.apply({ id, life, floor: stamp, attributes: [], expiry: undefined }, startMs);
  }

  /** Does all that is due, as time passes; `meanwhile` runs while the disk is busy. */
  pass(ms: number, meanwhile = () => {}): void {
    const endMs = this.nowMs + ms;
    for (;;) {
      this.#work(meanwhile);
      if (this.log.dueMs > endMs) break;
      this.nowMs = Math.max(this.nowMs, this.log.dueMs);
    }
    this.nowMs = endMs;
    this.#work(meanwhile);
  }

  #work(meanwhile: () => void): void {
    for (;;) {
      const work = this.log.next(this.#now);
      if (work === undefined) return;
      if (work.kind === "append") meanwhile();
      this.log.done(this.#now, 0, this.disk.perform(work));
    }
  }

  get #now() {
    return { monotonicMs: this.nowMs, wallMs: startMs + this.nowMs };
  }

  /** The same node after its power was cut. */
  again(): Start {
    this.disk.losePower(() => 0);
    return new Start(this.disk);
  }
}

test("a change is on disk within the flush interval", () => {
  const node = new Start();
  node.write("a");
  node.pass(flushMs);
  const again = node.again();
  assert.deepEqual(again.store.trie.root, node.store.trie.root);
  assert.equal(again.store.recordCount, 1);
});

test("the files are incomplete until a snapshot has the sessions from before the disk was attached", () => {
  const node = new Start(new MemoryDisk(), false);
  assert.equal(node.log.isComplete, false);
  node.log.begin(false);
  assert.equal(node.log.isComplete, false);
  node.pass(flushMs);
  assert.equal(node.log.isComplete, true);
});

test("snapshots replace earlier files, so disk usage stays small", () => {
  const node = new Start();
  let most = 0;
  for (let round = 0; round < 60; round++) {
    for (let id = 0; id < 40; id++) node.write(`session-${id}`, 20_000);
    node.pass(flushMs);
    most = Math.max(most, node.disk.bytes);
  }
  const stateBytes = node.store.memory.chargedBytes;
  assert(node.disk.files.size <= limits.diskFilesMax, `${node.disk.files.size} files`);
  assert(most <= 2.5 * stateBytes + 2 * limits.diskJournalBytesMin, `${most / stateBytes}`);
  assert.deepEqual(node.again().store.trie.root, node.store.trie.root);
});

test("the files stay small while changes come as fast as the disk takes them", () => {
  const node = new Start();
  const sessions = 3_000;
  let written = 0;
  const write = () => node.write(`session-${written++ % sessions}`, 5_000);
  while (written < sessions) write();
  node.pass(flushMs);
  const stateBytes = node.store.memory.chargedBytes;
  let most = 0;
  while (written < 8 * sessions) {
    write();
    node.pass(flushMs, () => {
      for (let count = 0; count < 150 && written < 8 * sessions; count++) write();
      most = Math.max(most, node.disk.bytes);
    });
  }
  assert(most <= 2.5 * stateBytes, `${most / stateBytes}`);
  assert.deepEqual(node.again().store.trie.root, node.store.trie.root);
});

test("the files shrink when sessions have ended", () => {
  const node = new Start();
  for (let id = 0; id < 1_000; id++) node.write(`session-${id}`, 20_000);
  node.log.renew();
  node.pass(flushMs);
  for (let id = 0; id < 1_000; id++) node.end(`session-${id}`);
  node.pass(flushMs);
  const { chargedBytes } = node.store.memory;
  assert(node.disk.bytes <= 2.5 * chargedBytes + 4 * limits.diskJournalBytesMin);
});

test("unread files are kept until their sessions are in newer files", () => {
  const [one, other] = [new Start(), new Start()];
  for (let id = 0; id < 200; id++) one.write(`one-${id}`);
  for (let id = 0; id < 200; id++) other.write(`other-${id}`);
  one.log.renew();
  one.pass(flushMs);
  for (let times = 0; times < 2; times++) {
    other.log.renew();
    other.pass(flushMs);
  }
  for (const [name, file] of one.disk.files) other.disk.files.set(name, file);
  const ids = ["one", "other"].flatMap((name) =>
    Array.from({ length: 200 }, (_, id) => `${name}-${id}`),
  );
  // The power fails after one write to the disk, after two, and so on.
  let node = other.again();
  for (let writes = 1; writes < 30; writes++) {
    let left = writes;
    const fail = () => {
      left -= 1;
      if (left === 0) throw new Error("power");
    };
    for (let id = 0; id < 30; id++) node.write(`large-${id}`, 50_000);
    try {
      node.pass(60_000, fail);
    } catch (error) {
      assert.match(String(error), /power/);
    }
    node = node.again();
    const lost = ids.filter((id) => !node.store.has(id));
    assert.equal(lost.length, 0, `after ${writes} writes`);
  }
});

test("a full disk leaves no files behind", () => {
  const node = new Start();
  const rewrite = () => {
    for (let id = 0; id < 100; id++) node.write(`session-${id}`, 1_000);
    node.pass(flushMs);
  };
  rewrite();
  node.log.renew();
  node.pass(flushMs);
  const { size } = node.disk.files;
  for (let times = 0; times < 5; times++) {
    node.disk.bytesMax = node.disk.bytes + 100;
    rewrite();
    assert.equal(node.log.fault, "ENOSPC");
    node.disk.bytesMax = Number.POSITIVE_INFINITY;
    node.pass(limits.diskRetryMsMax);
    assert.equal(node.log.fault, undefined);
  }
  assert(node.disk.files.size <= size + 1, `${node.disk.files.size} files`);
  assert.deepEqual(node.again().store.trie.root, node.store.trie.root);
});

test("a full disk is used again once it has room, and older files stay until then", () => {
  const node = new Start();
  node.write("before");
  node.pass(flushMs);
  node.disk.bytesMax = node.disk.bytes;
  node.write("during");
  node.pass(flushMs);
  assert.equal(node.log.fault, "ENOSPC");
  assert.deepEqual(
    node.restored().map(({ id }) => id),
    ["before"],
  );
  node.pass(10 * limits.diskRetryMsMax);
  assert.equal(node.log.fault, "ENOSPC");
  assert.deepEqual(
    node.restored().map(({ id }) => id),
    ["before"],
  );
  node.disk.bytesMax = Number.POSITIVE_INFINITY;
  node.pass(limits.diskRetryMsMax);
  assert.equal(node.log.fault, undefined);
  assert.deepEqual(node.again().store.trie.root, node.store.trie.root);
});

test("a failed snapshot leaves no partial file, and journaling continues", () => {
  const node = new Start();
  node.write("a");
  node.pass(flushMs);
  node.disk.fails = (work) => ("file" in work && /part/.test(work.file) ? "EIO" : undefined);
  node.log.renew();
  node.pass(flushMs);
  assert.equal(node.log.fault, "EIO");
  node.write("b");
  node.pass(flushMs);
  assert.deepEqual(
    [...node.disk.files.keys()].filter((name) => /part/.test(name)),
    [],
  );
  assert.equal(node.again().store.recordCount, 2);
});

test("a slow disk does not let pending changes fill the memory", () => {
  const node = new Start();
  for (let id = 0; id <= limits.diskPendingBytesMax / 1_000_000; id++) {
    node.write(`session-${id}`, 1_000_000);
  }
  assert.equal(node.log.pendingBytes, 0);
  assert.equal(node.log.fault, "SLOW");
  node.pass(limits.diskRetryMs);
  assert.equal(node.log.fault, undefined);
  assert.deepEqual(node.again().store.trie.root, node.store.trie.root);
});

test("many starts do not leave many files", () => {
  let node = new Start();
  for (let start = 0; start < 3 * limits.diskFilesMax; start++) {
    node.write(`session-${start}`);
    node.pass(flushMs);
    node = node.again();
  }
  assert(node.disk.files.size <= limits.diskFilesMax + 2, `${node.disk.files.size} files`);
  assert.equal(node.store.recordCount, 3 * limits.diskFilesMax);
});

test("a graceful stop writes all pending changes at once", () => {
  const node = new Start();
  node.write("a");
  node.write("own", 10);
  node.log.hurry();
  node.pass(0);
  assert.equal(node.again().store.recordCount, 2);
});

test("a snapshot is renamed into place only after the journal has the current turn's writes", () => {
  const node = new Start();
  node.log.renew();
  let isWritten = false;
  node.pass(flushMs, () => {
    // The walk of the first range is over, so only the journal can have those that belong there.
    for (let id = 0; id < 100 && !isWritten; id++) node.write(`own-${id}`, 10);
    isWritten = true;
  });
  assert.equal(node.again().store.recordCount, 100);
});
