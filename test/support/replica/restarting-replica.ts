import type { ReplicaOptions } from "../../../src/core/replica.ts";
import type { Observer } from "../../../src/core/store/change.ts";
import { DiskLog } from "../../../src/disk/disk-log.ts";
import { openerOf, sealerOf } from "./disk-blocks.ts";
import { LoneReplica } from "./lone-replica.ts";
import { MemoryDisk } from "./memory-disk.ts";

/** One replica with a disk in memory, which it writes and restores as a sidecar does. */
export class RestartingReplica {
  readonly disk = new MemoryDisk();
  lone!: LoneReplica;
  log!: DiskLog;
  readonly #options: Partial<ReplicaOptions>;
  readonly #observer: Observer;
  #salts = 0;

  constructor(options: Partial<ReplicaOptions>, observer: Observer = () => {}) {
    this.#options = options;
    this.#observer = observer;
    this.#start(0);
  }

  /** Lets the time jump, and sweeps what has expired. */
  pass(ms: number): void {
    this.lone.nowMs += ms;
    do this.lone.tick();
    while (this.lone.replica.deadline() <= this.lone.nowMs);
    this.lone.outbox.takeSent();
  }

  /** Writes the journal, and then takes at most so many steps of snapshots. That takes no time. */
  write(stepsMax = Number.POSITIVE_INFINITY): void {
    for (let left = stepsMax; left > 0;) {
      const work = this.log.next(this.lone.now);
      if (work === undefined) return;
      this.log.done(this.lone.now, 0, this.disk.perform(work));
      if (work.kind !== "remove" && work.file.endsWith(".part")) left -= 1;
    }
  }

  /** Without `isClean` the process is killed, and loses what it has not written. */
  restart(isClean: boolean, downMs: number): void {
    if (isClean) {
      this.lone.replica.renewals.flush(this.lone.now.wallMs);
      this.log.hurry();
      this.write();
    }
    this.#start(this.lone.aheadMs + this.lone.nowMs + downMs);
  }

  #start(aheadMs: number): void {
    const lone = new LoneReplica(this.#options, aheadMs);
    const { store, restoration, announcer } = lone.replica;
    const newSealer = () => sealerOf(++this.#salts);
    this.lone = lone;
    this.log = new DiskLog({ store, flushMs: 0, newSealer, wake: () => {}, wakeCore: () => {} });
    this.log.open(this.disk.list());
    announcer.observe(this.#observer);
    restoration.begin();
    const blocks = this.disk.blocksToRestore(openerOf());
    const wallMs = Math.max(0, ...blocks.map((block) => block.wallMs));
    if (wallMs > 0) restoration.resumeTime({ wallMs, machineMs: wallMs }, lone.now);
    for (const { content, wallMs, file } of blocks) {
      restoration.take(content, wallMs, lone.now, file);
      lone.tick();
    }
    restoration.end();
    this.log.begin(true);
    lone.settle();
  }
}
