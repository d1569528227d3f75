import { backOffMs } from "../base/back-off.ts";
import type { Now } from "../base/now.ts";
import type { Store } from "../core/store/store.ts";
import type { Block, DeltaCodec } from "../protocol/delta-codec.ts";
import type { SessionDelta } from "../session/record.ts";
import type { BlockSealer } from "./block-seal.ts";
import { journalName } from "./file-names.ts";
import { FileSet } from "./file-set.ts";
import { limits } from "./limits.ts";
import { PendingDeltas } from "./pending-deltas.ts";
import { Snapshot } from "./snapshot.ts";

/** What is to be done next with the files. Only one such thing is under way at a time. */
export type DiskWork =
  /** Appends to a file, which is made if it is not there; `sync`: until the device has it. */
  | {
      readonly kind: "append";
      readonly file: string;
      readonly bytes: Buffer;
      readonly sync: boolean;
    }
  /** Gives a file its final name, for good. */
  | { readonly kind: "rename"; readonly file: string; readonly to: string }
  | { readonly kind: "remove"; readonly files: readonly string[] };

export interface DiskLogOptions {
  readonly store: Store;
  readonly codec: DeltaCodec;
  /** A change is on disk after this time at the latest. */
  readonly flushMs: number;
  /** Seals one file, with a salt of its own. */
  readonly newSealer: () => BlockSealer;
  /** There is something to do, where there was nothing. */
  readonly wake: () => void;
}

/** Why sessions are not kept at present, or no new snapshot can be made. */
export interface DiskFault {
  /** The code of the system; `SLOW`: changes came faster than the disk took them. */
  readonly code: string;
  readonly sinceMs: number;
}

/**
 * Decides what is written to disk, and when. Each change of the store goes to a journal; see
 * core/store/journal.ts. When the journals have grown, a snapshot of one range of the sessions takes
 * the place of the oldest one, and a new journal begins with it. So the newest snapshot of each
 * range and the journals since the oldest of these hold everything, and all other files are
 * removed. As one range is written at a time, the files hold few sessions twice for that.
 *
 * Every failure has the same answer: the disk is tried again with a new journal and new snapshots,
 * and the older files stay until those are complete. If only a snapshot fails, the journal goes on
 * meanwhile.
 *
 * Nothing here waits or touches a file: `next` names the work, and `done` tells how it went. So the
 * simulator runs the same code on disks of its own.
 */
export class DiskLog {
  readonly files = new FileSet();
  readonly #options: DiskLogOptions;
  readonly #pending: PendingDeltas;
  /** Since when the oldest change waits, and the oldest of those that are being written. */
  #pendingSinceMs = Number.POSITIVE_INFINITY;
  #writingSinceMs = Number.POSITIVE_INFINITY;
  /** A snapshot waits for what is pending. */
  #isFlushing = false;
  #journal: { readonly file: string; readonly sealer: BlockSealer } | undefined;
  #snapshot: Snapshot | undefined;
  /**
   * Whether the journal has all changes from before the end of the snapshot. Without them a session
   * that got another id meanwhile could have both.
   */
  #isCovered = false;
  #number = 0;
  #work: DiskWork | undefined;
  #obsolete: readonly string[] = [];
  /** Whether the store has all that was on disk, so that a snapshot may begin. */
  #isBegun = false;
  #isClosing = false;
  #isCollecting = false;
  /** Snapshots with lower numbers lack some of what the store had, or should be written anew. */
  #soundFrom = 0;
  /** How much more was written to journals than to snapshots, since that was last made up for. */
  #journalLead = 0;
  #fault: DiskFault | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #retries = 0;
  #signDueMs = Number.POSITIVE_INFINITY;
  #nowMs = 0;

  constructor(options: DiskLogOptions) {
    this.#options = options;
    this.#pending = new PendingDeltas(options.codec);
  }

  /** Writes all changes from now on to new files, beside these. Snapshots wait for `begin`. */
  open(files: readonly { readonly name: string; readonly bytes: number }[]): void {
    this.files.reset(files);
    this.#obsolete = files.flatMap(({ name }) => (name.endsWith(".part") ? [name] : []));
    this.#snapshot = undefined;
    this.#journal = undefined;
    this.#number = this.files.lastNumber + 1;
    this.#isBegun = false;
    this.#isCollecting = true;
    this.#options.store.journal.attach(this.#note);
  }

  /** What was on disk has been taken back. `isSound`: it need not be written anew. */
  begin(isSound: boolean): void {
    this.#isBegun = true;
    // A file that newer ones seem to replace was not read when these were written: a key or a right
    // was missing, or somebody has put it there. What it had is nowhere else.
    if (!isSound || this.files.replaced().length > 0) this.#distrust();
    this.#options.wake();
  }

  /** What is on disk does not fit any more: other keys are in use, or the stamps have changed. */
  renew(): void {
    this.#distrust();
    this.#giveUpSnapshot();
    this.#options.wake();
  }

  /** All that waits is due now, and no snapshot begins any more. */
  hurry(): void {
    this.#options.store.journal.flush();
    this.#isClosing = true;
    this.#giveUpSnapshot();
    this.#signDueMs = Number.NEGATIVE_INFINITY;
  }

  get fault(): DiskFault | undefined {
    return this.#fault;
  }

  /** Whether the disk has all but what is pending. */
  get isComplete(): boolean {
    return this.#isBegun && this.#isCollecting && this.files.oldest.number >= this.#soundFrom;
  }

  get pendingBytes(): number {
    return this.#pending.bytes + this.#options.store.journal.waitingBytes;
  }

  /** Call it when woken, also while a work is under way, which may hang. */
  notePending(nowMs: number): void {
    if (this.#pending.bytes > 0) this.#pendingSinceMs = Math.min(this.#pendingSinceMs, nowMs);
  }

  /** How long the oldest change waits that the device does not have. */
  pendingMs(nowMs: number): number {
    return Math.max(0, nowMs - Math.min(this.#pendingSinceMs, this.#writingSinceMs));
  }

  /** When to call `next` again, if it has named nothing and nobody wakes it. */
  get dueMs(): number {
    if (this.#isClosing) return Number.POSITIVE_INFINITY;
    if (!this.#isCollecting) return this.#retryAtMs;
    const retryMs = this.#fault === undefined ? Number.POSITIVE_INFINITY : this.#retryAtMs;
    const restMs = this.#snapshot?.pauseUntilMs ?? retryMs;
    return Math.min(this.#flushDueMs(), restMs, this.#signDueMs);
  }

  /** The next thing to do; undefined: nothing at present, or `done` has yet to be called. */
  next(now: Now): DiskWork | undefined {
    if (this.#work !== undefined) return undefined;
    this.#nowMs = now.monotonicMs;
    if (this.#obsolete.length > 0) this.#work = { kind: "remove", files: this.#obsolete };
    else if (this.#journalLead > 0 && this.#isBehind()) {
      this.#work = this.#snapshotWork(now) ?? this.#journalWork(now);
    } else this.#work = this.#journalWork(now) ?? this.#snapshotWork(now);
    return this.#work;
  }

  /**
   * The work is done; `code`: it has failed. `busyMs`: how long this process was busy with it,
   * apart from waiting.
   */
  done({ monotonicMs }: Now, busyMs: number, code?: string): void {
    const work = this.#work;
    this.#work = undefined;
    this.#nowMs = monotonicMs;
    this.#writingSinceMs = Number.POSITIVE_INFINITY;
    if (work === undefined) return;
    if (work.kind === "remove") {
      // What cannot be removed is tried again after the next snapshot.
      this.#obsolete = this.#obsolete.filter((file) => !work.files.includes(file));
      if (code === undefined) for (const file of work.files) this.files.remove(file);
    } else if (code !== undefined) this.#failed(work, code);
    else if (work.kind === "rename") this.#completed(work.file, work.to);
    else {
      const { file, bytes } = work;
      const isJournal = file === this.#journal?.file;
      const sealer = isJournal ? this.#journal?.sealer : this.#snapshot?.sealer;
      this.files.grow(file, bytes.length, sealer?.key);
      const isBehind = this.#isBehind();
      const lead = this.#journalLead + (isJournal ? bytes.length : -bytes.length);
      this.#journalLead = isBehind ? Math.max(0, lead) : 0;
      if (!isJournal && !isBehind) this.#snapshot?.rest(monotonicMs, busyMs);
    }
  }

  readonly #note = (change: SessionDelta | Block): void => {
    if (!this.#isCollecting) return;
    const isFirst = this.#pending.bytes === 0;
    this.#pending.add(change);
    if (isFirst) this.#options.wake();
    else if (this.#pending.bytes > limits.diskPendingBytesMax) this.#stop("SLOW");
  };

  /** Half of the time is left for writing. */
  #flushDueMs(): number {
    return this.#pendingSinceMs + (this.#isFlushing ? 0 : this.#options.flushMs / 2);
  }

  /** Journals grow faster than snapshots replace them, so these get half of the disk. */
  #isBehind(): boolean {
    return this.#hasJournals(limits.diskJournalShareMax);
  }

  /** Whether the journals take more than this share of what the snapshots take. */
  #hasJournals(share: number): boolean {
    const { journalBytes, snapshotBytes } = this.files;
    return journalBytes > Math.max(limits.diskJournalBytesMin, snapshotBytes * share);
  }

  #journalWork({ monotonicMs: nowMs, wallMs }: Now): DiskWork | undefined {
    const hasPending = this.#pending.bytes > 0;
    this.notePending(nowMs);
    const isFull = this.#pending.bytes >= limits.diskBlockBytes * limits.diskBlocksPerWrite;
    const isDue = hasPending && (isFull || this.#isClosing || nowMs >= this.#flushDueMs());
    if (!this.#isCollecting || (!isDue && nowMs < this.#signDueMs)) return undefined;
    this.#journal ??= {
      file: journalName(this.#number),
      sealer: this.#options.newSealer(),
    };
    const { file, sealer } = this.#journal;
    const contents = hasPending ? this.#pending.take(limits.diskBlocksPerWrite) : [nothing];
    const bytes = Buffer.concat(contents.map((content) => sealer.seal(content, wallMs)));
    this.#writingSinceMs = this.#pendingSinceMs;
    if (this.#pending.bytes === 0) this.#pendingSinceMs = Number.POSITIVE_INFINITY;
    this.#isFlushing &&= this.#pending.bytes > 0;
    this.#signDueMs = this.#isClosing ? Number.POSITIVE_INFINITY : nowMs + limits.diskSignMs;
    return { kind: "append", file, bytes, sync: true };
  }

  #snapshotWork(now: Now): DiskWork | undefined {
    const { monotonicMs: nowMs, wallMs } = now;
    if (this.#isSnapshotDue(nowMs)) this.#beginSnapshot();
    const snapshot = this.#snapshot;
    if (snapshot === undefined || nowMs < snapshot.pauseUntilMs) return undefined;
    const step = snapshot.next(wallMs, this.#isBehind());
    if (step !== undefined) return { kind: "append", file: snapshot.part, ...step };
    if (this.#isCovered) return { kind: "rename", file: snapshot.part, to: snapshot.name };
    this.#isCovered = true;
    this.#options.store.journal.flush();
    this.#isFlushing = this.#pending.bytes > 0;
    return this.#journalWork({ monotonicMs: nowMs, wallMs }) ?? this.#snapshotWork(now);
  }

  #isSnapshotDue(nowMs: number): boolean {
    if (!this.#isBegun || this.#isClosing || this.#snapshot !== undefined) return false;
    if (this.#fault !== undefined && nowMs < this.#retryAtMs) return false;
    if (!this.isComplete || this.files.count > limits.diskFilesMax) return true;
    return this.#hasJournals(limits.diskJournalShare) || this.#hasShrunk();
  }

  /** Many sessions have ended since the snapshots were written. */
  #hasShrunk(): boolean {
    const stateBytes = this.#options.store.memory.chargedBytes;
    const expectedBytes = Math.max(limits.diskJournalBytesMin, stateBytes);
    return this.files.snapshotBytes > expectedBytes * limits.diskSnapshotShareMax;
  }

  /** Changes that still wait go to the new journal, and are in the snapshot as well. */
  #beginSnapshot(): void {
    const { store, codec, newSealer } = this.#options;
    this.#isCollecting = true;
    this.#number += 1;
    this.#journal = undefined;
    this.#isCovered = false;
    const { range } = this.files.oldest;
    this.#snapshot = new Snapshot(this.#number, range, store, codec, newSealer());
  }

  #giveUpSnapshot(): void {
    if (this.#snapshot !== undefined) this.#obsolete = [...this.#obsolete, this.#snapshot.part];
    this.#snapshot = undefined;
  }

  #completed(part: string, name: string): void {
    this.files.rename(part, name);
    this.#obsolete = this.files.replaced(this.#soundFrom);
    this.#snapshot = undefined;
    if (!this.isComplete) return;
    this.#fault = undefined;
    this.#retries = 0;
  }

  #failed(work: Exclude<DiskWork, { kind: "remove" }>, code: string): void {
    const { file } = work;
    if (file !== this.#journal?.file) {
      this.#pauseAfter(code);
      return;
    }
    // A part of it may have been written, and has to go with the other files.
    if (work.kind === "append") this.files.grow(file, work.bytes.length);
    this.#stop(code);
  }

  /** Changes are lost for the disk, until a new snapshot has them. */
  #stop(code: string): void {
    this.#pending.drop();
    this.#pendingSinceMs = Number.POSITIVE_INFINITY;
    this.#signDueMs = Number.POSITIVE_INFINITY;
    this.#isCollecting = false;
    this.#distrust();
    this.#pauseAfter(code);
  }

  #distrust(): void {
    this.#soundFrom = this.#number + 1;
  }

  #pauseAfter(code: string): void {
    this.#giveUpSnapshot();
    this.#fault = { code, sinceMs: this.#fault?.sinceMs ?? this.#nowMs };
    this.#retryAtMs =
      this.#nowMs + backOffMs(limits.diskRetryMs, this.#retries++, limits.diskRetryMsMax);
  }
}

const nothing = Buffer.alloc(0);
