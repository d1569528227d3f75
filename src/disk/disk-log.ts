import { backOffMs } from "../base/back-off.ts";
import type { Now } from "../base/now.ts";
import { isPast } from "../core/store/expiry/expiry-wheel.ts";
import type { Store } from "../core/store/store.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import type { SessionDelta } from "../session/record.ts";
import type { BlockSealer } from "./block-seal.ts";
import { journalName } from "./file-names.ts";
import { FileSet } from "./file-set.ts";
import { limits } from "./limits.ts";
import { PendingDeltas } from "./pending-deltas.ts";
import { Snapshot } from "./snapshot.ts";

/** The next file operation. Only one is in progress at a time. */
export type DiskWork =
  /** Appends to a file, creating it if needed. With `sync`, it waits until the data is durable. */
  | {
      readonly kind: "append";
      readonly file: string;
      readonly bytes: Buffer;
      readonly sync: boolean;
    }
  /** Renames a file durably. */
  | { readonly kind: "rename"; readonly file: string; readonly to: string }
  | { readonly kind: "remove"; readonly files: readonly string[] };

export interface DiskLogOptions {
  readonly store: Store;
  /** The maximum time until a change is on disk. */
  readonly flushMs: number;
  /** Creates the sealer for one file, with a fresh salt. */
  readonly newSealer: () => BlockSealer;
  /** Called when an idle log gets new work. */
  readonly wake: () => void;
  /** Called after the callbacks of `Journal.writeNow`, so that the core sends the waiting replies. */
  readonly wakeCore: () => void;
}

/**
 * Decides what is written to disk, and when.
 *
 * Each change of the store is appended to a journal; see core/store/journal.ts. When the journals
 * have grown, the range of sessions with the oldest snapshot gets a new one, and a new journal
 * starts. The newest snapshot of each range and the journals since the oldest of those hold
 * everything, so all other files are removed. Writing one range at a time limits the extra disk
 * space that this needs.
 *
 * A change is written and synced within `flushMs`. If a reply waits for the change, it is written
 * early, and synced at the usual time.
 *
 * All failures are handled alike: the log retries with a new journal and new snapshots, and keeps
 * the older files until those are complete. If only a snapshot fails, the journal continues.
 *
 * This class neither waits nor does I/O: `next` returns an operation, and `done` receives its
 * result. So the simulator can run the same code on simulated disks.
 */
export class DiskLog {
  readonly files = new FileSet();
  readonly #options: DiskLogOptions;
  readonly #pending = new PendingDeltas();
  /** The times of the oldest change that awaits its sync, and of the oldest that is being synced. */
  #pendingSinceMs = Number.POSITIVE_INFINITY;
  #writingSinceMs = Number.POSITIVE_INFINITY;
  /** Whether a snapshot or `logout --all` is waiting for the pending changes to be written. */
  #isFlushing = false;
  /** The callbacks of `Journal.writeNow` that wait for pending changes, and for the write in progress. */
  #waiters: (() => void)[] = [];
  #writingWaiters: (() => void)[] | undefined;
  /** Whether the journal has had an early write since its last sync. */
  #isUnsynced = false;
  /** Snapshots go first after an early write, or a stream of logouts would starve them. */
  #isSnapshotsTurn = false;
  /** Whether a fault has kept changes from the files, and no snapshots have made up for it yet. */
  #lacksChanges = false;
  #journal: { readonly file: string; readonly sealer: BlockSealer } | undefined;
  #snapshot: Snapshot | undefined;
  /**
   * Whether the journal was flushed after the snapshot's last block. Otherwise a session whose id
   * was rotated meanwhile could be restored under both ids.
   */
  #isCovered = false;
  #number = 0;
  #work: DiskWork | undefined;
  #obsolete: readonly string[] = [];
  /** Whether the files were restored into the store. No snapshot may begin before that. */
  #isRestored = false;
  #isClosing = false;
  #isJournaling = false;
  /** Snapshots with a lower number are incomplete or outdated, and must be rewritten. */
  #soundFrom = 0;
  /** While snapshots are behind: how many more bytes went to journals than to snapshots. */
  #journalLead = 0;
  #fault: string | undefined;
  #retryAtMs = Number.NEGATIVE_INFINITY;
  #retries = 0;
  #keepAliveDueMs = Number.POSITIVE_INFINITY;
  /** The time in the journal's last block. */
  #journalWallMs = 0;
  /** How far the host's clock was ahead of the cluster's time when a block was last made due for that. */
  #clockAheadMs = 0;
  #nowMs = 0;

  constructor(options: DiskLogOptions) {
    this.#options = options;
  }

  /** Starts writing changes to new files beside the given ones. Snapshots wait for `begin`. */
  open(files: readonly { readonly name: string; readonly bytes: number }[]): void {
    this.files.reset(files);
    this.#obsolete = files.flatMap(({ name }) => (name.endsWith(".part") ? [name] : []));
    this.#snapshot = undefined;
    this.#journal = undefined;
    this.#isUnsynced = false;
    this.#number = this.files.lastNumber + 1;
    this.#isRestored = false;
    this.#isJournaling = true;
    this.#options.store.journal.attach(this.#onChange);
    this.#options.store.journal.backdate = (sinceMs) => {
      this.notePending(sinceMs);
      this.#options.wake();
    };
    this.#options.store.journal.announced = (expiredMs) => {
      const isDue = this.#keepAliveDueMs === Number.NEGATIVE_INFINITY;
      if (!this.#isJournaling || isDue || isPast(expiredMs, this.#journalWallMs)) return;
      this.#keepAliveDueMs = Number.NEGATIVE_INFINITY;
      this.#options.wake();
    };
    this.#options.store.journal.clockRead = this.#onClockRead;
    this.#options.store.journal.writeNow = this.#writeNow;
  }

  /** Call this once the files are restored. Unless `isSound`, all snapshots are rewritten. */
  begin(isSound: boolean): void {
    this.#isRestored = true;
    // A file that newer ones seem to replace was not read when those were written: a key or a
    // permission was missing, or it was copied in later. So its data is in no other file.
    if (!isSound || this.files.replaced().length > 0) this.#invalidateSnapshots();
    this.#options.wake();
  }

  /** Makes the pending changes due now. */
  flushSoon(nowMs: number): void {
    this.notePending(nowMs);
    this.#isFlushing = !this.isSynced;
    this.#options.wake();
  }

  /** Rewrites all snapshots. Call this when the keys or the stamps have changed. */
  renew(): void {
    this.#invalidateSnapshots();
    this.#abortSnapshot();
    this.#options.wake();
  }

  /**
   * Prepares for shutdown: makes all pending changes due now. Snapshots go on only if the files are
   * incomplete, and then at full speed. So a failed disk gets one more try.
   */
  hurry(): void {
    this.#isClosing = true;
    this.#retryAtMs = Number.NEGATIVE_INFINITY;
    if (this.isComplete) this.#abortSnapshot();
    this.#keepAliveDueMs = Number.NEGATIVE_INFINITY;
  }

  /** Why nothing can be written: the system's error code, or `SLOW` if the disk cannot keep up. */
  get fault(): string | undefined {
    return this.#fault;
  }

  /** Whether the files hold everything except the pending changes. */
  get isComplete(): boolean {
    return this.#isRestored && this.#isJournaling && this.files.oldest.number >= this.#soundFrom;
  }

  /** Whether a fault has kept changes from the files. An idle node can fail without that. */
  get lacksChanges(): boolean {
    return this.#lacksChanges;
  }

  /** Whether the journal has all changes, and the device has the journal. */
  get isSynced(): boolean {
    return this.#pending.bytes === 0 && !this.#isUnsynced;
  }

  get pendingBytes(): number {
    return this.#pending.bytes;
  }

  /** Starts the clock for pending changes. Call it also during a file operation, which may hang. */
  notePending(nowMs: number): void {
    if (!this.isSynced) this.#pendingSinceMs = Math.min(this.#pendingSinceMs, nowMs);
  }

  /** Returns the age of the oldest change that is not yet durable. */
  pendingMs(nowMs: number): number {
    return Math.max(0, nowMs - Math.min(this.#pendingSinceMs, this.#writingSinceMs));
  }

  /** When to call `next` again if it returned undefined, unless `wake` is called earlier. */
  get dueMs(): number {
    if (this.#isClosing) return Number.POSITIVE_INFINITY;
    if (!this.#isJournaling) return this.#retryAtMs;
    const retryMs = this.#fault === undefined ? Number.POSITIVE_INFINITY : this.#retryAtMs;
    const restMs = this.#snapshot?.pauseUntilMs ?? retryMs;
    return Math.min(this.#flushDueMs(), restMs, this.#keepAliveDueMs);
  }

  /** Returns the next file operation, or undefined if none is due or one is still in progress. */
  next(now: Now): DiskWork | undefined {
    if (this.#work !== undefined) return undefined;
    this.#nowMs = now.monotonicMs;
    if (this.#obsolete.length > 0) this.#work = { kind: "remove", files: this.#obsolete };
    else if (this.#isSnapshotsTurn || (this.#journalLead > 0 && this.#isBehind())) {
      this.#isSnapshotsTurn = false;
      this.#work = this.#snapshotWork(now) ?? this.#journalWork(now);
    } else this.#work = this.#journalWork(now) ?? this.#snapshotWork(now);
    return this.#work;
  }

  /** Reports an operation's end: its error `code`, if any, and how long it blocked this process. */
  done({ monotonicMs }: Now, busyMs: number, code?: string): void {
    const work = this.#work;
    this.#work = undefined;
    this.#nowMs = monotonicMs;
    this.#lacksChanges ||= code !== undefined && this.#writingSinceMs < Number.POSITIVE_INFINITY;
    this.#writingSinceMs = Number.POSITIVE_INFINITY;
    if (work !== undefined) this.#finished(work, busyMs, code);
    this.#release(this.#writingWaiters ?? []);
    this.#writingWaiters = undefined;
  }

  #finished(work: DiskWork, busyMs: number, code: string | undefined): void {
    if (work.kind === "remove") {
      // A failed removal is retried after the next snapshot.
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
      if (!isJournal && !isBehind) this.#snapshot?.rest(this.#nowMs, busyMs);
    }
  }

  readonly #onChange = (change: SessionDelta): void => {
    this.#lacksChanges ||= !this.#isJournaling;
    if (!this.#isJournaling) return;
    const isFirst = this.#pending.bytes === 0;
    this.#pending.add(change);
    if (isFirst) this.#options.wake();
    else if (this.#pending.bytes > limits.diskPendingBytesMax) this.#stopJournaling("SLOW");
  };

  readonly #writeNow = (done: () => void): void => {
    if (this.#pending.bytes > 0) {
      this.#waiters.push(done);
      this.#options.wake();
    } else if (this.#writingWaiters !== undefined) this.#writingWaiters.push(done);
    else done();
  };

  #release(waiters: (() => void)[]): void {
    if (waiters.length === 0) return;
    for (const done of waiters.splice(0)) done();
    this.#options.wakeCore();
  }

  /** The next start measures the downtime from the last block, and would count a correction as such. */
  readonly #onClockRead = (aheadMs: number): void => {
    if (Math.abs(aheadMs - this.#clockAheadMs) <= protocolLimits.timeApartMs) return;
    if (!this.#isRestored || !this.#isJournaling) return;
    this.#clockAheadMs = aheadMs;
    this.#keepAliveDueMs = Number.NEGATIVE_INFINITY;
    this.#options.wake();
  };

  /** A flush starts after half of `flushMs`, which leaves the other half for the write. */
  #flushDueMs(): number {
    return this.#pendingSinceMs + (this.#isFlushing ? 0 : this.#options.flushMs / 2);
  }

  /** Whether journals outgrow the snapshots. Snapshots then get half of the disk's throughput. */
  #isBehind(): boolean {
    return this.#journalsExceed(limits.diskJournalShareMax);
  }

  /** Whether the journals are larger than `share` times the size of the snapshots. */
  #journalsExceed(share: number): boolean {
    const { journalBytes, snapshotBytes } = this.files;
    return journalBytes > Math.max(limits.diskJournalBytesMin, snapshotBytes * share);
  }

  #journalWork({ monotonicMs: nowMs, wallMs }: Now): DiskWork | undefined {
    this.notePending(nowMs);
    const isFull = this.#pending.bytes >= limits.diskWriteBytes;
    const isFlushDue = !this.isSynced && (isFull || this.#isClosing || nowMs >= this.#flushDueMs());
    const isKeepAliveDue = nowMs >= this.#keepAliveDueMs;
    const sync = isFlushDue || isKeepAliveDue;
    if (!this.#isJournaling || (!sync && this.#waiters.length === 0)) return undefined;
    this.#journal ??= {
      file: journalName(this.#number),
      sealer: this.#options.newSealer(),
    };
    const { file, sealer } = this.#journal;
    const contents = this.#pending.take(limits.diskWriteBytes);
    if (contents.length === 0 && isKeepAliveDue) contents.push(emptyContent);
    if (contents.length > 0) this.#journalWallMs = wallMs;
    this.#writingWaiters = this.#pending.bytes === 0 ? this.#waiters.splice(0) : [];
    this.#noteWrite(sync, nowMs);
    const bytes = Buffer.concat(contents.map((content) => sealer.seal(content, wallMs)));
    return { kind: "append", file, bytes, sync };
  }

  #noteWrite(sync: boolean, nowMs: number): void {
    this.#isUnsynced = !sync;
    this.#isSnapshotsTurn ||= !sync;
    if (sync) this.#writingSinceMs = this.#pendingSinceMs;
    if (this.isSynced) this.#pendingSinceMs = Number.POSITIVE_INFINITY;
    this.#isFlushing &&= !this.isSynced;
    this.#keepAliveDueMs = this.#isClosing
      ? Number.POSITIVE_INFINITY
      : nowMs + limits.diskKeepAliveMs;
  }

  #snapshotWork(now: Now): DiskWork | undefined {
    const { monotonicMs: nowMs, wallMs } = now;
    if (this.#isSnapshotDue(nowMs)) {
      // The snapshot starts a new journal, after which nothing would sync the old one.
      this.#isSnapshotsTurn = this.#isUnsynced;
      if (this.#isUnsynced) return this.#flush(now);
      this.#beginSnapshot();
    }
    const snapshot = this.#snapshot;
    if (snapshot === undefined) return undefined;
    if (nowMs < snapshot.pauseUntilMs && !this.#isClosing) return undefined;
    const step = snapshot.next(wallMs, this.#isBehind() || this.#isClosing);
    if (step !== undefined) return { kind: "append", file: snapshot.part, ...step };
    if (this.#isCovered) return { kind: "rename", file: snapshot.part, to: snapshot.name };
    this.#isCovered = true;
    return this.#flush(now) ?? this.#snapshotWork(now);
  }

  #flush(now: Now): DiskWork | undefined {
    this.#isFlushing = !this.isSynced;
    return this.#journalWork(now);
  }

  #isSnapshotDue(nowMs: number): boolean {
    if (!this.#isRestored || this.#snapshot !== undefined) return false;
    if (this.#fault !== undefined && nowMs < this.#retryAtMs) return false;
    if (this.#isClosing) return !this.isComplete;
    if (!this.isComplete || this.files.count > limits.diskFilesMax) return true;
    return this.#journalsExceed(limits.diskJournalShare) || this.#hasShrunk();
  }

  /** Whether so many sessions have ended that the snapshots are much larger than the store. */
  #hasShrunk(): boolean {
    const stateBytes = this.#options.store.memory.chargedBytes;
    const expectedBytes = Math.max(limits.diskJournalBytesMin, stateBytes);
    return this.files.snapshotBytes > expectedBytes * limits.diskSnapshotShareMax;
  }

  /** Pending changes go to the new journal, and are in the snapshot as well. */
  #beginSnapshot(): void {
    const { store, newSealer } = this.#options;
    this.#isJournaling = true;
    this.#number += 1;
    this.#journal = undefined;
    this.#isCovered = false;
    const { range } = this.files.oldest;
    this.#snapshot = new Snapshot(this.#number, range, store, newSealer());
  }

  #abortSnapshot(): void {
    if (this.#snapshot !== undefined) this.#obsolete = [...this.#obsolete, this.#snapshot.part];
    this.#snapshot = undefined;
  }

  #completed(part: string, name: string): void {
    this.files.rename(part, name);
    this.#obsolete = this.files.replaced(this.#soundFrom);
    this.#snapshot = undefined;
    if (!this.isComplete) return;
    this.#fault = undefined;
    this.#lacksChanges = false;
    this.#retries = 0;
  }

  #failed(work: Exclude<DiskWork, { kind: "remove" }>, code: string): void {
    const { file } = work;
    if (file !== this.#journal?.file) {
      this.#pauseAfter(code);
      return;
    }
    // The write may have partly succeeded, so the file is tracked in order to be removed later.
    if (work.kind === "append") this.files.grow(file, work.bytes.length);
    this.#stopJournaling(code);
  }

  /** Stops journaling. Changes from now on reach the disk only with the next snapshots. */
  #stopJournaling(code: string): void {
    this.#lacksChanges ||= !this.isSynced;
    this.#pending.drop();
    this.#isUnsynced = false;
    this.#release(this.#waiters);
    this.#pendingSinceMs = Number.POSITIVE_INFINITY;
    this.#keepAliveDueMs = Number.POSITIVE_INFINITY;
    this.#isJournaling = false;
    this.#invalidateSnapshots();
    this.#pauseAfter(code);
  }

  #invalidateSnapshots(): void {
    this.#soundFrom = this.#number + 1;
  }

  #pauseAfter(code: string): void {
    this.#abortSnapshot();
    this.#fault = code;
    const pauseMs = backOffMs(limits.diskRetryMs, this.#retries++, limits.diskRetryMsMax);
    this.#retryAtMs = this.#isClosing ? Number.POSITIVE_INFINITY : this.#nowMs + pauseMs;
  }
}

const emptyContent = Buffer.alloc(0);
