import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import type { Survivor } from "../../../src/core/membership/survivors.ts";
import type { Observer } from "../../../src/core/store/change.ts";
import { saltMark } from "../../../src/disk/block-head.ts";
import type { ScannedBlock } from "../../../src/disk/block-scanner.ts";
import { BlockOpener, BlockSealer } from "../../../src/disk/block-seal.ts";
import { DiskLog, type DiskWork } from "../../../src/disk/disk-log.ts";
import { RedisServer } from "../../../src/local/redis/server/redis-server.ts";
import type { SessionService } from "../../../src/local/service.ts";
import { observedBySeveral } from "../../../src/local/shared-observer.ts";
import type { Past } from "../../../src/protocol/frames.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";
import { FakeSocket } from "../../support/client/fake-socket.ts";
import { encodeCommand, type RedisReply, ReplyReader } from "../../support/redis/redis-replies.ts";
import { blocksToRestore } from "../../support/replica/restored-blocks.ts";
import { virtualService } from "../../support/replica/virtual-service.ts";
import type { VirtualCluster, VirtualNode } from "../../support/virtual-cluster.ts";

const identity = Buffer.alloc(keyBytes, 1);
const sealed = clusterIdentity("soak", identity);
const ring = new Keyring({ identity, use: Buffer.alloc(keyBytes, 2), open: [] });

/** One server of the soak test: a virtual node, its Redis socket, and maybe a disk in memory. */
export class SoakHost {
  readonly node: VirtualNode;
  readonly #cluster: VirtualCluster;
  readonly #files: Map<string, Buffer[]> | undefined;
  #observed: SessionService | undefined;
  #server: RedisServer | undefined;
  #socket = new FakeSocket(true, () => {});
  #log: DiskLog | undefined;
  #past: Past | undefined;
  #survivors: Survivor[] = [];
  #salts = 0;
  /** How often the files were set aside. */
  setAside = 0;
  /** Hears what the node tells its clients. */
  observer: Observer | undefined;

  constructor(cluster: VirtualCluster, node: VirtualNode, hasDisk: boolean) {
    this.#cluster = cluster;
    this.node = node;
    this.#files = hasDisk ? new Map() : undefined;
  }

  get diskBytes(): number {
    return this.#listFiles().reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get garbage() {
    return this.#server?.parts.garbage;
  }

  /** Copies the directory of the stopped node. The returned function puts that copy back. */
  image(): () => void {
    const copy = [...(this.#files ?? [])].map(([name, parts]) => [name, [...parts]] as const);
    const small = [this.#past, this.#survivors] as const;
    return () => {
      this.#files?.clear();
      for (const [name, parts] of copy) this.#files?.set(name, [...parts]);
      [this.#past, this.#survivors] = small;
    };
  }

  start(): void {
    this.node.start();
    const shared = observedBySeveral(virtualService(this.#cluster, this.node));
    this.#observed = shared();
    this.#observed.observe(this.observer);
    if (this.#files !== undefined) this.#openDisk(this.#files);
    this.#server = new RedisServer({ path: "", service: shared() });
    this.#socket = new FakeSocket(true, () => {});
    this.#server.accept(this.#socket as unknown as Socket);
  }

  async stop(how: "kill" | "leave"): Promise<void> {
    this.flushDisk();
    this.#observed?.observe(undefined);
    this.#log = undefined;
    this.#past = this.node.replica.histories.excerpt(this.node.now.wallMs);
    this.#survivors = this.node.replica.evidence.membersToRecall();
    this.#socket.destroy();
    // Without this event, the timer that renews the client's lock keeps the stopped node in memory.
    this.#socket.emit("close");
    await this.#server?.close();
    this.node[how]();
    assert(this.#cluster.advanceUntil(() => !this.node.running, 120_000));
  }

  /** Sends the commands as one pipeline, and lets time pass until all are answered. */
  async send(commands: readonly string[][]): Promise<RedisReply[]> {
    const [reader, replies] = [new ReplyReader(), [] as RedisReply[]];
    if (commands.length > 0) this.#socket.emit("data", Buffer.concat(commands.map(encodeCommand)));
    for (const endMs = this.#cluster.nowMs + 20_000; replies.length < commands.length;) {
      assert(this.#cluster.nowMs < endMs, `no reply to ${commands[replies.length]}`);
      await turn();
      this.#cluster.advance(0.5);
      for (const chunk of this.#socket.taken.splice(0)) reader.feed(chunk);
      for (let reply = reader.next(); reply !== undefined; reply = reader.next())
        replies.push(reply);
    }
    return replies;
  }

  flushDisk(): void {
    const log = this.#log;
    for (let work = log?.next(this.node.now); work !== undefined; work = log?.next(this.node.now)) {
      if (this.#files !== undefined) perform(work, this.#files);
      log?.done(this.node.now, 0, undefined);
    }
  }

  #listFiles(): { name: string; bytes: number }[] {
    return [...(this.#files ?? [])].map(([name, parts]) => ({
      name,
      bytes: parts.reduce((sum, { length }) => sum + length, 0),
    }));
  }

  #openDisk(files: Map<string, Buffer[]>): void {
    const { store, restoration, time, diskCheck } = this.node.replica;
    const newSealer = () => {
      const salt = Buffer.alloc(16);
      saltMark.copy(salt);
      salt.writeUInt32BE(++this.#salts, saltMark.length);
      return new BlockSealer(ring.use, sealed, salt, time);
    };
    const wakeCore = () => this.node.wake();
    const log = new DiskLog({ store, flushMs: 0, newSealer, wake: () => {}, wakeCore });
    log.open(this.#listFiles());
    // The test chooses when the disk is written, except while a reply waits for it.
    const { writeNow } = store.journal;
    store.journal.writeNow = (done) => {
      writeNow(done);
      this.#cluster.at(this.#cluster.nowMs, () => this.flushDisk());
    };
    restoration.begin();
    let last: ScannedBlock | undefined;
    for (const block of blocksOf(files)) if (block.wallMs >= (last?.wallMs ?? 0)) last = block;
    const read = (isOutdated: boolean) => {
      for (let passes = isOutdated ? 2 : 1; passes > 0; passes--)
        for (const { content, wallMs, file } of blocksOf(files))
          restoration.take(
            content,
            wallMs,
            this.node.now,
            isOutdated ? { kind: "outdated" } : file,
          );
      if (isOutdated) files.clear();
      this.setAside += Number(isOutdated);
      restoration.end();
      log.begin(!isOutdated);
      this.#log = log;
      this.node.wake();
    };
    if (last === undefined) return void read(false);
    restoration.resumeTime(last, this.node.now);
    this.node.replica.evidence.recall(this.#survivors, this.#past?.contacts[0]?.atMs ?? 0);
    if (this.#past !== undefined) this.node.replica.histories.recall(this.#past);
    const decided = (isOutdated: boolean) =>
      this.#cluster.at(this.#cluster.nowMs, () => read(isOutdated));
    diskCheck.begin({ ...last, past: this.#past, decided }, this.node.now);
  }
}

function blocksOf(files: Map<string, Buffer[]>) {
  const opener = new BlockOpener(ring, sealed);
  return blocksToRestore([...files.keys()], (name) => files.get(name) ?? [], opener);
}

function perform(work: DiskWork, files: Map<string, Buffer[]>): void {
  if (work.kind === "remove") for (const name of work.files) files.delete(name);
  else if (work.kind === "rename") {
    files.set(work.to, files.get(work.file) ?? []);
    files.delete(work.file);
  } else {
    const parts = files.get(work.file) ?? [];
    parts.push(Buffer.from(work.bytes));
    files.set(work.file, parts);
  }
}
