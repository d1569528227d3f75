import type { Now } from "../../../src/base/now.ts";
import type { Prng } from "../../../src/base/prng.ts";
import type { PendingDestroy } from "../../../src/core/commands/pending-destroys.ts";
import { isPlausible, type Written } from "../../../src/core/time/cluster-time.ts";
import { readHead } from "../../../src/disk/block-head.ts";
import { BlockOpener, BlockSealer } from "../../../src/disk/block-seal.ts";
import { DiskLog, type DiskWork } from "../../../src/disk/disk-log.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";
import { limits } from "../../support/limits.ts";
import { MemoryDisk } from "../../support/replica/memory-disk.ts";
import { isOver, type ModelSession } from "../judges/model.ts";
import { hold } from "../judges/violation.ts";
import type { DiskOptions } from "../options.ts";
import { between } from "./chance.ts";
import type { Life, SimNode } from "./sim-node.ts";

const identity = Buffer.alloc(keyBytes, 1);
export const cluster = clusterIdentity("simulated", identity);
export const ring = new Keyring({ identity, use: Buffer.alloc(keyBytes, 2), open: [] });
/** Reading takes so long at most. */
const readMsMax = 400;

/** What a disk needs of the world around it. */
export interface DiskShell {
  readonly nowMs: number;
  readonly nodes: readonly SimNode[];
  at(atMs: number, run: () => void): void;
}

/** A start that mismeasures the downtime: another host wrote the files, or the clock was set since. */
interface SkewedStart {
  readonly atMs: number;
  /** The cluster time that follows from the two clocks, less the simulation's time. */
  readonly offsetMs: number;
  /** The processes that had joined by then, and so knew the cluster time. */
  readonly joined: readonly Life[];
}

/** The disk of one host, which outlives its processes; the product's own code writes to it. */
export class NodeDisk {
  readonly skewedStarts: SkewedStart[] = [];
  /** When the disk last lost what it had. */
  harmedMs = Number.NEGATIVE_INFINITY;
  #files = new MemoryDisk();
  /** Those of the last planned stop. A crash leaves them, as if none had been written since. */
  #destroys: readonly PendingDestroy[] = [];
  /** The ids of those that a client has asked for, which the next run may therefore end. */
  #toEnd: readonly string[] = [];
  readonly #options: DiskOptions;
  readonly #shell: DiskShell;
  readonly #node: SimNode;
  readonly #prng: Prng;
  readonly #seals = new Set<string>();
  /** The times in the blocks that this host wrote, each with the simulation's time then. */
  readonly #ownTimes = new Map<string, number>();
  #log: DiskLog | undefined;
  /** What the device had of all sessions when nothing was pending; undefined: that is not known. */
  #durable: ReadonlyMap<string, ModelSession> | undefined;
  #expected: ReadonlyMap<string, ModelSession> | undefined;
  #past: MemoryDisk | undefined;

  constructor(shell: DiskShell, node: SimNode, options: DiskOptions, prng: Prng) {
    this.#shell = shell;
    this.#node = node;
    this.#options = options;
    this.#prng = prng;
  }

  /** A process begins: it takes back what is there, and serves meanwhile. */
  start(life: Life): void {
    const { store, restoration, time } = life.replica;
    const newSealer = () => {
      const salt = Buffer.alloc(16);
      for (let at = 0; at < 16; at += 4) salt.writeUInt32BE(this.#prng.uint32(), at);
      return new BlockSealer(ring.use, cluster, salt, time);
    };
    const { flushMs } = this.#options;
    const wake = () => this.#shell.at(this.#shell.nowMs, () => this.#run(log));
    const wakeCore = () => life.driver.wake(true);
    const log = new DiskLog({ store, flushMs, newSealer, wake, wakeCore });
    this.#log = log;
    const found = this.#files.list();
    log.open(found);
    life.stores?.watchCopies(restoration.copier);
    restoration.begin();
    this.#shell.at(this.#shell.nowMs + between(this.#prng, 0, readMsMax), () => {
      if (this.#log !== log) return;
      this.#read(life);
      restoration.end();
      log.begin(true);
      this.#checkRestored();
      this.#node.wake();
    });
  }

  /** Whether the device has all but the changes of the last moments. */
  get isKeeping(): boolean {
    return this.#log?.isComplete === true;
  }

  /** Whether the process stops as planned, and has read the disk. */
  get storesDestroys(): boolean {
    const replica = this.#node.life?.replica;
    return replica?.hasLeft === true && !replica.restoration.isOpen;
  }

  /** A full disk takes no more bytes than it has now, until it is freed. */
  setFull(isFull: boolean): void {
    this.#files.bytesMax = isFull ? this.#files.bytes : Number.POSITIVE_INFINITY;
  }

  /** Its stamps have changed. */
  timeMoved(): void {
    this.#durable = undefined;
    this.#log?.renew();
  }

  /** The process is gone, and with it what it had not written; maybe the power as well. */
  stop(): void {
    const { life } = this.#node;
    if (life !== undefined && this.storesDestroys) {
      this.#destroys = life.replica.storedDestroys.toStore(this.#now);
      this.#toEnd = life.stores?.endsAmong(this.#destroys) ?? [];
      this.#close();
    }
    this.#log = undefined;
    this.#expected = this.#durable;
    this.#durable = undefined;
    const { lies, loses, ages, strays } = this.#options;
    if (this.#prng.chance(0.5)) this.#files.losePower((bytes) => this.#prng.below(bytes + 1));
    if (this.#prng.chance(lies)) this.#forget(() => this.#files.forgetEnds(this.#prng));
    if (this.#prng.chance(loses)) {
      this.#forget(() => {
        this.#files = new MemoryDisk();
        this.#destroys = [];
        this.#toEnd = [];
      });
    }
    const past = this.#past;
    this.#past = this.#files.copy();
    if (this.#prng.chance(ages) && past !== undefined) {
      this.#forget(() => {
        this.#files = past;
      });
    }
    const other = this.#shell.nodes[this.#prng.below(this.#shell.nodes.length)]?.disk;
    if (this.#prng.chance(strays) && other !== undefined) this.copyFrom(other);
  }

  /** A planned stop writes what is pending, and tries a failed disk once more. */
  #close(): void {
    this.#log?.hurry();
    if (this.#log !== undefined) this.#run(this.#log);
  }

  /** Replaces the directory with a copy of another host's. */
  copyFrom(other: NodeDisk): void {
    this.#forget(() => {
      this.#files = other.#files.copy();
      this.#destroys = other.#destroys;
      this.#toEnd = other.#toEnd;
    });
  }

  /** Who loses what a disk said to have cannot be expected to have it. */
  #forget(harm: () => void): void {
    this.#expected = undefined;
    this.harmedMs = this.#shell.nowMs;
    harm();
  }

  #read({ replica: { restoration, storedDestroys }, stores }: Life): void {
    const blocks = this.#files.blocksToRestore(new BlockOpener(ring, cluster));
    const [last] = [...blocks].sort((left, right) => right.wallMs - left.wallMs);
    if (last !== undefined) {
      if (!this.#hasSameClock(last)) this.#noteSkewedStart(last);
      restoration.resumeTime(last, this.#node.now);
    }
    storedDestroys.recall(this.#destroys, this.#now);
    for (const id of this.#toEnd) stores?.noteEnd(id);
    for (const { content, wallMs, file } of blocks) {
      const isRead =
        content.length === 0 || restoration.take(content, wallMs, this.#node.now, file);
      hold(isRead, "blocks-are-valid", () => `${this.#node.label} cannot read its disk`);
    }
  }

  #hasSameClock(last: Written): boolean {
    const { nowMs } = this.#shell;
    const writtenMs = this.#ownTimes.get(timesOf(last));
    if (writtenMs === undefined) return false;
    const measuredMs = this.#node.clock.at(nowMs).wallMs - last.machineMs;
    return Math.abs(measuredMs - (nowMs - writtenMs)) <= limits.timeApartMs;
  }

  #noteSkewedStart({ wallMs, machineMs }: Written): void {
    const { nowMs, nodes } = this.#shell;
    const shownMs = this.#node.clock.at(nowMs).wallMs;
    if (!isPlausible(machineMs) || !isPlausible(shownMs)) return;
    const offsetMs = wallMs + Math.max(0, shownMs - machineMs) - nowMs;
    const running = nodes.flatMap(({ life, foreign }) => (foreign ? [] : (life ?? [])));
    const joined = running.filter(({ replica }) => replica.phase !== "joining");
    this.skewedStarts.push({ atMs: nowMs, offsetMs, joined });
  }

  /** All that the device had, unless it has ended since. */
  #checkRestored(): void {
    const expected = this.#expected;
    this.#expected = undefined;
    const { life, label, retentionMs, now } = this.#node;
    if (expected === undefined || life?.stores === undefined || this.#node.tiny) return;
    for (const [id, model] of expected) {
      if (isOver(model.forgetAtMs(retentionMs), now.wallMs, -2)) continue;
      const known = life.stores.known(id);
      const missing = known === undefined ? "all" : model.missingFrom(known);
      const fact = () => `${label} lacks ${missing} of ${id}, which was on its disk`;
      hold(missing === undefined, "what-is-on-disk-comes-back", fact);
    }
  }

  #run(log: DiskLog): void {
    if (this.#log !== log) return;
    for (;;) {
      const work = log.next(this.#now);
      if (work === undefined) break;
      if (work.kind === "append") this.#checkSeals(work);
      log.done(this.#now, 0, this.#files.perform(work));
    }
    this.#noteDurable(log);
    const waitMs = log.dueMs - this.#now.monotonicMs;
    if (waitMs < Number.POSITIVE_INFINITY) {
      this.#shell.at(this.#shell.nowMs + Math.max(1, waitMs), () => this.#run(log));
    }
  }

  #noteDurable(log: DiskLog): void {
    const { life } = this.#node;
    if (life?.stores === undefined || life.replica.restoration.isOpen) return;
    if (!log.isComplete || !log.isSynced) return;
    const all = [...life.stores.all()].map(([id, model]) => [id, model.clone()] as const);
    this.#durable = new Map(all);
  }

  /** One salt with one number is one key with one nonce. */
  #checkSeals({ bytes }: Extract<DiskWork, { kind: "append" }>): void {
    for (let at = 0; at < bytes.length; at += 512) {
      const head = readHead(bytes.subarray(at));
      if (typeof head === "string") continue;
      const seal = `${Buffer.from(head.salt).toString("hex")} ${head.number}`;
      const fact = () => `${this.#node.label} seals two blocks alike`;
      hold(!this.#seals.has(seal), "no-nonce-comes-twice", fact);
      this.#seals.add(seal);
      this.#ownTimes.set(timesOf(head), this.#shell.nowMs);
    }
  }

  get #now(): Now {
    return this.#node.now;
  }
}

function timesOf({ wallMs, machineMs }: Written): string {
  return `${wallMs} ${machineMs}`;
}
