/** What one crash, full disk or corrected clock leaves of a node's acknowledged writes. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { ownerName } from "../../../src/base/stored-names.ts";
import { ackOfAll } from "../../../src/core/consistency/write-barrier.ts";
import { DiskLog, type DiskWork } from "../../../src/disk/disk-log.ts";
import { announcement } from "../../../src/protocol/features.ts";
import { Tag } from "../../../src/protocol/frames.ts";
import { limits } from "../../support/limits.ts";
import { openerOf, sealerOf } from "../../support/replica/disk-blocks.ts";
import { LoneReplica, withReadyPeer } from "../../support/replica/lone-replica.ts";
import { MemoryDisk } from "../../support/replica/memory-disk.ts";
import { onlyOf } from "../../support/replica/recording-outbox.ts";

const flushMs = 1_000;
const byDefault = { idleMs: undefined, absoluteMs: undefined };

function withoutPeers(): LoneReplica {
  const lone = new LoneReplica();
  lone.settle();
  return lone;
}

/** A node whose disk works only when the test lets it. It starts with "ada" and "bob" on disk. */
class Node {
  readonly disk = new MemoryDisk();
  readonly lone: LoneReplica;
  readonly log: DiskLog;
  #salts = 0;

  constructor(lone = withoutPeers()) {
    this.lone = lone;
    const newSealer = () => sealerOf(++this.#salts);
    const { store } = lone.replica;
    this.log = new DiskLog({ store, flushMs, newSealer, wake: () => {}, wakeCore: () => {} });
    this.log.open([]);
    this.log.begin(true);
    for (const id of ["ada", "bob"]) this.logIn(id);
    this.pass(flushMs);
  }

  logIn(id: string): void {
    this.lone.replica.sessions.create(id, [], byDefault, this.lone.now);
  }

  logOut(id: string): void {
    this.lone.replica.sessions.destroy(id, this.lone.now);
    this.awaitReply();
  }

  awaitReply(): void {
    this.lone.replicate(ackOfAll);
    this.lone.tick();
  }

  get replies(): number {
    return this.lone.holders.length;
  }

  /** Performs what is due, or only so many operations, and returns them. */
  write(countMax = Number.POSITIVE_INFINITY): DiskWork[] {
    const done: DiskWork[] = [];
    while (done.length < countMax) {
      const work = this.log.next(this.lone.now);
      if (work === undefined) break;
      this.log.done(this.lone.now, 0, this.disk.perform(work));
      done.push(work);
    }
    this.lone.tick();
    return done;
  }

  pass(ms: number): DiskWork[] {
    const first = this.write();
    this.lone.pass(ms);
    return [...first, ...this.write()];
  }

  /** The sessions that a start would find now. */
  restored(): string[] {
    const next = new LoneReplica({}, this.lone.nowMs);
    const { restoration, store } = next.replica;
    restoration.begin();
    for (const { content, wallMs, file } of this.disk.blocksToRestore(openerOf()))
      if (content.length > 0) restoration.take(content, wallMs, next.now, file);
    restoration.end();
    return [...store.live.ids("", "", undefined)];
  }
}

function syncsOf(works: readonly DiskWork[]): boolean[] {
  return works.flatMap((work) => (work.kind === "append" ? work.sync : []));
}

test("a node without peers acknowledges a logout once it is written, and syncs it later", () => {
  const node = new Node();
  node.logOut("ada");
  assert.equal(node.replies, 0);
  assert.deepEqual(syncsOf(node.write()), [false]);
  assert.equal(node.replies, 1);
  assert.deepEqual(node.restored(), ["bob"]);
  assert.deepEqual(syncsOf(node.pass(flushMs / 2)), [true]);
  node.disk.losePower(() => 0);
  assert.deepEqual(node.restored(), ["bob"]);
});

test("a new id, a log out everywhere and a repeated logout wait for the disk too", () => {
  const node = new Node();
  const { sessions } = node.lone.replica;
  sessions.rotate("ada", "eve", node.lone.now);
  node.awaitReply();
  assert.equal(node.replies, 0);
  node.write();
  sessions.patch("bob", [{ name: ownerName, value: "bob" }], [], node.lone.now);
  assert.equal(sessions.destroyAll("bob", undefined, node.lone.now).count, 1);
  node.awaitReply();
  node.logOut("bob");
  assert.equal(node.replies, 1);
  node.write();
  assert.equal(node.replies, 3);
  assert.deepEqual(node.restored(), ["eve"]);
});

test("a logout that is in the flush under way waits for that flush", () => {
  const node = new Node();
  node.lone.replica.sessions.destroy("ada", node.lone.now);
  node.write();
  node.lone.pass(flushMs / 2);
  const flush = node.log.next(node.lone.now) as DiskWork;
  node.awaitReply();
  assert.equal(node.replies, 0);
  node.log.done(node.lone.now, 0, node.disk.perform(flush));
  assert.equal(node.lone.replica.deadline(), Number.NEGATIVE_INFINITY);
  node.lone.tick();
  assert.equal(node.replies, 1);
});

test("a save and the release of a lock do not wait for the disk", () => {
  const node = new Node();
  node.logIn("lock");
  node.lone.replica.sessions.destroy("lock", node.lone.now, { isMinor: true, isBackdated: true });
  node.awaitReply();
  assert.equal(node.replies, 1);
  assert.deepEqual(node.write(), []);
});

test("a logout waits for the disk only if no peer confirms it", () => {
  const node = new Node(withReadyPeer());
  const { peers, boot } = node.lone.replica;
  for (const peer of peers.all()) peer.announceFeatures(announcement().index);
  node.lone.outbox.takeSent();
  node.logOut("ada");
  const { last } = onlyOf(node.lone.outbox.framesOf(Tag.confirm));
  node.lone.receive({ tag: Tag.receipt, boot, first: 1, last, nonce: 0, echoMs: 0 });
  node.lone.tick();
  assert.deepEqual([node.lone.holders, node.write()], [[1], []]);
  node.pass(flushMs / 2);
  node.logOut("bob");
  node.lone.pass(limits.barrierMsMax * 1.5);
  assert.equal(node.replies, 1);
  node.write();
  assert.deepEqual([node.lone.holders, node.restored()], [[1, 0], []]);
});

test("a hung disk holds one logout as long as a slow peer, and no later one", () => {
  const node = new Node();
  node.logIn("eve");
  node.logOut("ada");
  node.lone.pass(limits.barrierMsMax - 1);
  assert.equal(node.replies, 0);
  node.lone.pass(1);
  assert.equal(node.replies, 1);
  node.logOut("bob");
  assert.equal(node.replies, 2);
  node.write();
  node.logOut("eve");
  assert.equal(node.replies, 2, "the disk is awaited again");
});

test("a pause of the node does not count against its disk", () => {
  const node = new Node();
  node.logOut("ada");
  node.lone.pause(5_000);
  assert.equal(node.replies, 0);
});

test("a failed disk holds no logout", () => {
  const node = new Node();
  node.disk.bytesMax = node.disk.bytes;
  node.logOut("ada");
  node.write();
  node.logOut("bob");
  assert.deepEqual([node.replies, node.log.fault], [2, "ENOSPC"]);
});

test("a stream of logouts starves no snapshot, and leaves no journal unsynced", () => {
  const node = new Node();
  node.log.renew();
  for (let count = 0; !node.log.isComplete; count++) {
    assert(count < 100, "the snapshots are complete");
    node.logIn(`user-${count}`);
    node.logOut(`user-${count}`);
    node.write(1);
    const journals = [...node.disk.files].filter(([name]) => name.endsWith(".journal"));
    for (const [, file] of journals.slice(0, -1)) assert.equal(file.syncedBytes, file.bytes.length);
  }
});

/** The disk has been full for so long that its next retry is far away. */
function afterFullDisk(): Node {
  const node = new Node();
  node.disk.bytesMax = node.disk.bytes;
  node.logOut("ada");
  for (let times = 0; times < 5; times++) node.pass(limits.diskRetryMsMax);
  node.logIn("eve");
  return node;
}

test("a stopping node writes all to a disk that has room again", () => {
  const node = afterFullDisk();
  node.disk.bytesMax = Number.POSITIVE_INFINITY;
  assert.deepEqual(node.write(), []);
  node.log.hurry();
  node.write();
  node.disk.losePower(() => 0);
  assert.deepEqual([node.log.lacksChanges, node.restored()], [false, ["bob", "eve"]]);
});

test("a stopping node tries a full disk once, and knows whether changes are lost", () => {
  const node = afterFullDisk();
  node.log.hurry();
  assert.notDeepEqual(node.write(), []);
  assert.deepEqual(node.pass(limits.diskRetryMsMax), []);
  assert.deepEqual([node.log.lacksChanges, node.restored()], [true, ["ada", "bob"]]);
  for (const hasChanged of [false, true]) {
    const other = new Node();
    other.disk.bytesMax = other.disk.bytes;
    if (hasChanged) other.logIn("eve");
    other.log.hurry();
    other.write();
    assert.deepEqual([other.log.fault, other.log.lacksChanges], ["ENOSPC", hasChanged]);
  }
});

test("a correction of the clock is written at once, in either direction", () => {
  const node = new Node();
  for (const byMs of [7_200_000, -60_000]) {
    node.lone.aheadMs += byMs;
    node.lone.tick();
    assert.deepEqual(syncsOf(node.write()), [true]);
    assert.deepEqual(node.pass(flushMs), []);
  }
});
