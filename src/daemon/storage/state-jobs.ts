import { hexWord } from "../../base/hex-word.ts";
import { type Lru, lru } from "../../base/lru.ts";
import { BlockScanner, type ScannedBlock } from "../../disk/block-scanner.ts";
import { BlockOpener, BlockSealer, newSalt } from "../../disk/block-seal.ts";
import { walkState } from "../../disk/state-walk.ts";
import type { StatePiece } from "../../local/protocol/reply-codec.ts";
import type { SessionService, StateReport } from "../../local/service.ts";
import type { Driver } from "../../net/driver.ts";
import { isNote } from "../../session/record.ts";
import { deltaCodec } from "../../wire/delta-codec.ts";
import { clusterIdentity, Keyring } from "../../wire/keyring.ts";
import { limits } from "../limits.ts";
import type { NodeKeys } from "../node-keys.ts";

interface ExportJob {
  readonly sealer: BlockSealer;
  readonly blocks: Iterator<Uint8Array>;
  /** The part of the last block that has not been returned yet. */
  rest: Buffer;
  isOver: boolean;
}

interface ImportJob {
  readonly scanner: BlockScanner;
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
    const records = deltaCodec.open(content)?.filter(({ id }) => !isNote(id)).length ?? 0;
    running.rest = running.sealer.seal(content, this.#driver.now().wallMs, running.isOver);
    return { ...about, records, bytes: takePiece(running) };
  };

  readonly importState = (asked: number, evenOld: boolean, bytes: Buffer): StateReport | string => {
    const keys = this.#keys();
    if (keys === undefined) return keyless;
    const job = asked === 0 ? this.#begin(this.#imports, this.#newImport(keys)) : asked;
    const running = this.#imports.peek(job);
    if (running === undefined) return unknownJob;
    if ((this.#driver.replica.backing?.fullness ?? 0) >= 1) return backlogFull;
    const { scanner } = running;
    scanner.feed(bytes.length === 0 ? undefined : bytes);
    for (let block = scanner.next(); block !== undefined; block = scanner.next()) {
      const refusal = evenOld ? undefined : this.#tooOld(block);
      if (refusal !== undefined) return refusal;
      const { restoration } = this.#driver.replica;
      const before = this.#withoutRoom();
      running.records += restoration.bring(block.content, block.wallMs, this.#driver.now()) ?? 0;
      running.withoutRoom += this.#withoutRoom() - before;
    }
    this.#driver.wake();
    if (bytes.length === 0) this.#imports.delete(job);
    const { damagedBytes } = scanner.faults;
    const unread = unreadReason(scanner);
    const { records, withoutRoom } = running;
    return unread ?? { job, records, withoutRoom, damagedBytes, isWhole: scanner.isWhole };
  };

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
