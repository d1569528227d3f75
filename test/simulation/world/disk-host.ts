import type { Now } from "../../../src/base/now.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { PendingDestroy } from "../../../src/core/commands/pending-destroys.ts";
import { ackOfAll } from "../../../src/core/consistency/write-barrier.ts";
import type { KnownMember } from "../../../src/core/membership/known-member.ts";
import type { Replica } from "../../../src/core/replica.ts";
import { BlockOpener, BlockSealer } from "../../../src/disk/block-seal.ts";
import { DiskLog } from "../../../src/disk/disk-log.ts";
import type { Members } from "../../../src/disk/member-file.ts";
import { isOvertaken } from "../../../src/local/native/overtaken-saves.ts";
import type { PatchRequest } from "../../../src/local/protocol/requests.ts";
import type { SessionService } from "../../../src/local/service.ts";
import type { Past } from "../../../src/protocol/frames.ts";
import { limits } from "../../support/limits.ts";
import { MemoryDisk } from "../../support/replica/memory-disk.ts";
import { virtualService } from "../../support/replica/virtual-service.ts";
import type { VirtualCluster, VirtualNode } from "../../support/virtual-cluster.ts";
import { hold } from "../judges/violation.ts";
import { between } from "./chance.ts";
import { cluster as identity, ring } from "./node-disk.ts";
import type { Reply } from "./request.ts";

/** The default of `sessions.flushMs`. */
export const flushMs = 1_000;
const lookMs = 100;

/** One process on the host. */
interface Run {
  readonly replica: Replica;
  readonly service: SessionService;
  readonly log: DiskLog;
  /** The requests that wait for their reply. */
  readonly open: Set<(reply: Reply) => void>;
  /** Nothing is written before the old files are judged. */
  isJudged: boolean;
  isWriting: boolean;
  timerMs: number;
}

/** What the small files beside the sessions hold. */
interface Notes {
  readonly members: Members;
  readonly writtenMs: number;
  readonly past: Past | undefined;
  readonly destroys: readonly PendingDestroy[];
}

/** What the file `network` holds. */
interface Place {
  readonly address: string;
  readonly members: readonly KnownMember[];
}

/**
 * A server with a sidecar and a sound disk, in the order of `daemon/storage/session-disk.ts`. Reads
 * and writes take time, and a crash leaves only what the operating system had by then.
 */
export class DiskHost {
  readonly node: VirtualNode;
  readonly #cluster: VirtualCluster;
  readonly #prng: Prng;
  readonly #readMs: number;
  readonly #files = new MemoryDisk();
  #notes: Notes = {
    members: { survivors: [], successors: [], isAlone: false },
    writtenMs: 0,
    past: undefined,
    destroys: [],
  };
  #place: Place | undefined;
  #run: Run | undefined;
  #stalledMs = 0;
  #awakeMs = 0;

  /** A start takes `readMs` to read the disk. */
  constructor(cluster: VirtualCluster, node: VirtualNode, prng: Prng, readMs: number) {
    this.#cluster = cluster;
    this.node = node;
    this.#prng = prng;
    this.#readMs = readMs;
  }

  get isKeeping(): boolean {
    return this.#run?.log.isComplete === true;
  }

  get isStopped(): boolean {
    return this.#run === undefined;
  }

  /** Whether an app can connect. */
  get isListening(): boolean {
    return this.node.running && this.node.driver.state !== "leaving";
  }

  start(): void {
    const { node } = this;
    node.start();
    const { replica, driver } = node;
    const newSealer = () => {
      const salt = Buffer.alloc(16);
      for (let at = 0; at < 16; at += 4) salt.writeUInt32BE(this.#prng.uint32(), at);
      return new BlockSealer(ring.use, identity, salt, replica.time);
    };
    const wake = () => this.#after(run, 0, () => this.#write(run));
    const wakeCore = () => void driver.wake(true);
    const run: Run = {
      replica,
      service: virtualService(this.#cluster, node),
      log: new DiskLog({ store: replica.store, flushMs, newSealer, wake, wakeCore }),
      open: new Set(),
      isJudged: false,
      isWriting: false,
      timerMs: Number.POSITIVE_INFINITY,
    };
    this.#run = run;
    this.#restore(run);
    this.#recallPlace(run);
    this.#look(run);
  }

  /** Like `NetworkMemory.start`. */
  #recallPlace({ replica }: Run): void {
    const place = this.#place;
    if (place?.address !== this.node.address || this.#cluster.options.names === "changing") return;
    replica.roster.recall(place.members);
    replica.evidence.startsInPlace(!place.members.some(({ isLeftRunning }) => isLeftRunning));
  }

  /** Like SIGKILL. */
  crash(): void {
    this.node.kill();
    this.#end();
  }

  /** Like `systemctl stop`. The process has ended when `isStopped` says so. */
  stop(): void {
    this.node.leave();
  }

  /** Like SIGSTOP: both clocks go on, and `queuedMax` datagrams fit into the socket's buffer. */
  stall(ms: number, queuedMax: number): void {
    this.#stalledMs = this.#cluster.nowMs;
    this.#awakeMs = this.#cluster.nowMs + ms;
    this.node.pause(ms, "both", queuedMax);
  }

  setFull(isFull: boolean): void {
    this.#files.bytesMax = isFull ? this.#files.bytes : Number.POSITIVE_INFINITY;
  }

  /**
   * Runs a command about one session as the local sockets do. A write waits for all peers. `save` is
   * the request that stands for the command, if that is a plain save.
   */
  request(
    id: string,
    need: "read" | "write",
    command: (service: SessionService) => void,
    onReply: (reply: Reply) => void,
    save?: PatchRequest,
  ): void {
    const run = this.#run;
    if (run === undefined || !this.isListening) return void onReply("refused");
    const { service, open } = run;
    const reply = (how: Reply) => void (open.delete(reply) && onReply(how));
    open.add(reply);
    const sentMs = this.node.isPaused ? this.#stalledMs : this.#cluster.nowMs;
    const resolve = () => {
      const beganMs = this.#cluster.nowMs;
      service.resolve([id], "read", (doubt) => {
        if (doubt !== undefined || !this.isListening) return reply("refused");
        if (this.#hasStalledSince(beganMs)) return resolve();
        if (save && this.#hasStalledSince(sentMs) && isOvertaken(service, save, sentMs, false))
          return reply("refused");
        command(service);
        if (need === "read") reply("done");
        else if (!service.replicate(ackOfAll, () => reply("done"))) reply("uncertain");
      });
    };
    this.#after(run, 0, resolve);
  }

  #hasStalledSince(ms: number): boolean {
    return ms < this.#awakeMs && this.#awakeMs - this.#stalledMs >= limits.localStallMsMin;
  }

  /** Runs a step of this process later, and not while it stalls. */
  #after(run: Run, ms: number, step: () => void): void {
    const cluster = this.#cluster;
    cluster.at(cluster.nowMs + ms, () => {
      if (this.#run !== run) return;
      if (this.node.isPaused) this.#after(run, this.#awakeMs - cluster.nowMs + 0.001, step);
      else step();
    });
  }

  #restore(run: Run): void {
    const { restoration, diskCheck, evidence, successors, storedDestroys } = run.replica;
    const { members, writtenMs, past, destroys } = this.#notes;
    restoration.begin();
    run.log.open(this.#files.list());
    evidence.recall(members.survivors, past?.contacts[0]?.atMs ?? 0);
    if (past !== undefined) run.replica.histories.recall(past);
    successors.recall(members.successors, past?.contacts ?? []);
    const agoMs = this.#cluster.nowMs - writtenMs;
    const blocks = this.#files.blocksToRestore(new BlockOpener(ring, identity));
    const stepMs = this.#readMs / (blocks.length + 1);
    const read = (at: number) => {
      const block = blocks[at];
      if (block === undefined) {
        run.log.begin(true);
        if (members.isAlone) evidence.servedAlone(agoMs);
        restoration.end();
      } else {
        restoration.take(block.content, block.wallMs, this.#now(run), block.file);
        this.#after(run, stepMs, () => read(at + 1));
      }
      this.node.wake();
    };
    const decided = (isOutdated: boolean) => {
      hold(!isOutdated, "recent-disks-are-used", () => `node ${this.node.index}`);
      this.#after(run, stepMs, () => {
        storedDestroys.recall(destroys, this.#now(run));
        run.isJudged = true;
        this.#write(run);
        read(0);
      });
    };
    const [last] = [...blocks].sort((left, right) => right.wallMs - left.wallMs);
    if (last === undefined) return void decided(false);
    restoration.resumeTime(last, this.#now(run));
    diskCheck.begin({ ...last, isLegacy: false, past, decided }, this.#now(run));
  }

  #write(run: Run): void {
    if (!run.isJudged) return;
    const { log } = run;
    if (run.isWriting) return void log.notePending(this.#now(run).monotonicMs);
    const work = log.next(this.#now(run));
    if (work === undefined) {
      const { dueMs } = log;
      if (dueMs >= run.timerMs) return;
      run.timerMs = dueMs;
      return void this.#after(run, Math.max(1, dueMs - this.#now(run).monotonicMs), () => {
        if (run.timerMs === dueMs) run.timerMs = Number.POSITIVE_INFINITY;
        this.#write(run);
      });
    }
    run.isWriting = true;
    const syncMs = work.kind === "append" && !work.sync ? 0 : between(this.#prng, 1, 20);
    this.#after(run, between(this.#prng, 0.05, 0.5), () => {
      const code = this.#files.perform(work);
      this.#after(run, syncMs, () => {
        run.isWriting = false;
        log.done(this.#now(run), 0, code);
        this.#write(run);
      });
    });
  }

  #look(run: Run): void {
    this.#writeNotes(run);
    if (this.node.running) this.#after(run, lookMs, () => this.#look(run));
    else this.#close(run);
  }

  #writeNotes(run: Run): void {
    const { replica, isJudged } = run;
    this.#place = { address: this.node.address, members: replica.roster.members() };
    if (!isJudged || this.#files.bytesMax < Number.POSITIVE_INFINITY) return;
    const now = this.#now(run);
    const { evidence, successors, join } = replica;
    const isJoining = join.phase === "joining";
    const isAlone = join.phase === "ready" && this.isKeeping && evidence.isAlone;
    this.#notes = {
      members: {
        survivors: evidence.membersToRecall(!this.node.running),
        successors: successors.toRecall(),
        isAlone,
      },
      writtenMs: this.#cluster.nowMs,
      past: isJoining ? this.#notes.past : replica.histories.excerpt(now.wallMs),
      destroys: replica.storedDestroys.toStore(now),
    };
  }

  /** The node has left its cluster, and the process closes its files. */
  #close(run: Run): void {
    run.log.hurry();
    const exit = () => {
      this.#write(run);
      if (run.isWriting) return this.#after(run, 1, exit);
      this.#writeNotes(run);
      this.#end();
    };
    exit();
  }

  #now({ replica }: Run): Now {
    const { monotonicMs, wallMs } = this.#cluster.now;
    return replica.time.at(monotonicMs, wallMs);
  }

  #end(): void {
    const open = this.#run?.open ?? [];
    this.#run = undefined;
    for (const reply of [...open]) reply("uncertain");
  }
}
