import { setTimeout as delay } from "node:timers/promises";
import { hexWord } from "../../base/hex-word.ts";
import { type Lru, lru } from "../../base/lru.ts";
import type { Backing } from "../../core/backing/backing.ts";
import { Delivery, type Undelivered } from "../../core/reconcile/delivery.ts";
import { BlockScanner, type ScannedBlock } from "../../disk/block-scanner.ts";
import { BlockOpener, BlockSealer, newSalt } from "../../disk/block-seal.ts";
import { walkState } from "../../disk/state-walk.ts";
import type { StatePiece } from "../../local/protocol/reply-codec.ts";
import { flushesId, isOfImport } from "../../local/redis/key-facts.ts";
import type { SessionService } from "../../local/service.ts";
import type { Driver } from "../../net/driver.ts";
import { isNote } from "../../session/record.ts";
import { deltaCodec } from "../../wire/delta-codec.ts";
import { clusterIdentity, Keyring } from "../../wire/keyring.ts";
import { limits } from "../limits.ts";
import type { NodeKeys } from "../node-keys.ts";
import { ImportTally } from "./import-tally.ts";

interface ExportJob {
  readonly sealer: BlockSealer;
  readonly blocks: Iterator<Uint8Array>;
  /** The part of the last block that has not been returned yet. */
  rest: Buffer;
  isOver: boolean;
}

interface ImportJob {
  readonly scanner: BlockScanner;
  readonly tally: ImportTally;
  readonly delivery: Delivery;
  records: number;
  withoutRoom: number;
}

const keyless =
  "this sidecar has no key that lasts, which exports and imports need: make one with sessioncast keygen, " +
  "and start the sidecar with --key-file";
const onlyCached = "this sidecar only caches sessions: back up its backing store instead";
const backlogFull =
  "too many changes wait for the backing store: see sessioncast doctor, and import the file again";
const unknownJob = "this sidecar no longer has this export or import: start it again";

/**
 * Exports all sessions to a file and imports such files, in chunks. The sidecar encrypts and
 * decrypts them, so the command that handles the file needs no key.
 */
export class StateJobs implements Pick<SessionService, "exportState" | "importState"> {
  readonly #driver: Driver;
  readonly #cluster: string;
  readonly #keys: () => NodeKeys | undefined;
  readonly #exports = lru<number, ExportJob>(limits.stateJobsMax);
  readonly #imports = lru<number, ImportJob>(limits.stateJobsMax);
  #lastJob = 0;

  constructor(driver: Driver, cluster: string, keys: () => NodeKeys | undefined) {
    this.#driver = driver;
    this.#cluster = cluster;
    this.#keys = keys;
  }

  readonly exportState = (asked: number): StatePiece | string => {
    const keys = this.#keys();
    if (keys === undefined) return keyless;
    const { store, backing } = this.#driver.replica;
    if (backing !== undefined) return onlyCached;
    const job = asked === 0 ? this.#begin(this.#exports, this.#newExport(keys)) : asked;
    const running = this.#exports.peek(job);
    if (running === undefined) return unknownJob;
    const about = { job, recordsInAll: store.recordCount };
    if (running.rest.length > 0) return { ...about, records: 0, bytes: takePiece(running) };
    if (running.isOver) {
      this.#exports.delete(job);
      return { ...about, records: 0, bytes: nothing };
    }
    const { done, value } = running.blocks.next();
    running.isOver = done === true;
    const content = running.isOver ? nothing : (value as Uint8Array);
    const isSession = (id: string) => !isNote(id) && !isOfImport(id, () => store.peek(id));
    const records = deltaCodec.open(content)?.filter(({ id }) => isSession(id)).length ?? 0;
    running.rest = running.sealer.seal(content, this.#driver.now().wallMs, running.isOver);
    return { ...about, records, bytes: takePiece(running) };
  };

  readonly importState: SessionService["importState"] = (asked, evenOld, bytes, done) => {
    const keys = this.#keys();
    if (keys === undefined) return done(keyless);
    const job = asked === 0 ? this.#begin(this.#imports, this.#newImport(keys)) : asked;
    const running = this.#imports.peek(job);
    if (running === undefined) return done(unknownJob);
    if ((this.#driver.replica.backing?.fullness ?? 0) >= 1) return done(backlogFull);
    // A job takes one piece at a time.
    this.#imports.delete(job);
    void this.#mergePiece(running, evenOld, bytes).then(async (refusal) => {
      if (refusal !== undefined) return done(refusal);
      const { records, withoutRoom, tally, scanner, delivery } = running;
      const undelivered = bytes.length === 0 ? await this.#awaitPeers(delivery) : undefined;
      if (undelivered?.lacking.length !== 0) this.#imports.set(job, running);
      const ofFile = { damagedBytes: scanner.faults.damagedBytes, isWhole: scanner.isWhole };
      done({ job, records, ...tally.outcomes, withoutRoom, ...ofFile, ...undelivered });
    });
  };

  async #awaitPeers(delivery: Delivery): Promise<Undelivered> {
    const untilMs = performance.now() + limits.importWaitMsMax;
    for (;;) {
      const undelivered = delivery.check();
      if (undelivered.lacking.length === 0 || performance.now() > untilMs) return undelivered;
      this.#driver.wake();
      await delay(limits.importCheckMs, undefined, { ref: false });
    }
  }

  /** Returns why the file is refused, if it is. */
  async #mergePiece(job: ImportJob, evenOld: boolean, bytes: Buffer): Promise<string | undefined> {
    const { scanner, tally, delivery } = job;
    const { restoration, backing, store } = this.#driver.replica;
    scanner.feed(bytes.length === 0 ? undefined : bytes);
    for (let block = scanner.next(); block !== undefined; block = scanner.next()) {
      const refusal = evenOld ? undefined : this.#tooOld(block);
      if (refusal !== undefined) return refusal;
      if (backing?.isReachable) await this.#loadStored(backing, block);
      const [before, now] = [this.#withoutRoom(), this.#driver.now()];
      job.records +=
        restoration.bring(block.content, block.wallMs, now, (delta, merge) => {
          tally.count(delta, now.wallMs, merge);
          delivery.add(store.leafOf(delta.id));
        }) ?? 0;
      job.withoutRoom += this.#withoutRoom() - before;
      this.#driver.wake();
    }
    return unreadReason(scanner);
  }

  /** Only the backing store may know that a session of this block is alive, or has ended. */
  #loadStored(backing: Backing, { content }: ScannedBlock): Promise<unknown> {
    const ids = new Set([flushesId, ...(deltaCodec.open(content) ?? []).map(({ id }) => id)]);
    const loads = [...ids].map((id) => new Promise((resolve) => backing.load(id, false, resolve)));
    this.#driver.wake();
    return Promise.all(loads);
  }

  /** Counts records that did not fit or were evicted. With a backing store, none are lost. */
  #withoutRoom(): number {
    const { backing, counters, restoration } = this.#driver.replica;
    return backing === undefined ? restoration.withoutRoom + counters.store.evicted : 0;
  }

  #begin<T extends object>(jobs: Lru<number, T>, job: T): number {
    jobs.set(++this.#lastJob, job);
    return this.#lastJob;
  }

  #newExport({ material }: NodeKeys): ExportJob {
    const cluster = clusterIdentity(this.#cluster, material.identity);
    const { store, time } = this.#driver.replica;
    const { use } = new Keyring(material);
    const sealer = new BlockSealer(use, cluster, newSalt(), time);
    return { sealer, blocks: walkState(store), rest: nothing, isOver: false };
  }

  #newImport({ material }: NodeKeys): ImportJob {
    const cluster = clusterIdentity(this.#cluster, material.identity);
    return {
      scanner: new BlockScanner(new BlockOpener(new Keyring(material), cluster)),
      tally: new ImportTally(this.#driver.replica.store),
      delivery: new Delivery(this.#driver.replica),
      records: 0,
      withoutRoom: 0,
    };
  }

  #tooOld(block: ScannedBlock): string | undefined {
    const { time, diskCheck } = this.#driver.replica;
    const ageMs = time.since(block, this.#driver.now()) - block.wallMs;
    if (!diskCheck.isOutdated(block, ageMs)) return undefined;
    const days = Math.round(ageMs / 86_400_000);
    return (
      `the file is ${days} days old, and nodes may have forgotten later logouts: ` +
      "those sessions would come back. To import it anyway, add --even-old"
    );
  }
}

const nothing = Buffer.alloc(0);

/** A block with a large session goes in several pieces, so that each reply stays small. */
function takePiece(job: ExportJob): Buffer {
  const piece = job.rest.subarray(0, limits.exportPieceBytesMax);
  job.rest = job.rest.subarray(piece.length);
  return piece;
}

function unreadReason({ faults }: BlockScanner): string | undefined {
  if (faults.keylessBytes > 0) {
    const key = hexWord(faults.missingKey);
    return `the file needs the key ${key}: add it to the key file as open, and reload`;
  }
  if (faults.foreignBytes > 0) {
    return "the file belongs to another cluster: import it where cluster and key file are the same";
  }
  if (faults.newerBytes > 0) return "a later release wrote the file: update this node";
  return undefined;
}
