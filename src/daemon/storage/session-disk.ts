import { existsSync } from "node:fs";
import { join } from "node:path";
import { OperatorError } from "../../base/operator-error.ts";
import { type Configuration, hasKey } from "../../configuration/configuration.ts";
import { limits as membershipLimits } from "../../core/membership/limits.ts";
import type { ScannedBlock } from "../../disk/block-scanner.ts";
import { BlockOpener, BlockSealer, newSalt } from "../../disk/block-seal.ts";
import { DestroysFile } from "../../disk/destroys-file.ts";
import { Directory } from "../../disk/directory.ts";
import { DiskKeeper } from "../../disk/disk-keeper.ts";
import { DiskLog } from "../../disk/disk-log.ts";
import { asideName, lacksRanges, replacedFiles } from "../../disk/file-names.ts";
import { readHistory, writeHistory } from "../../disk/history-file.ts";
import { limits } from "../../disk/limits.ts";
import { MemberFile } from "../../disk/member-file.ts";
import { type FileReport, lastBlocks, readFiles, restoreFiles } from "../../disk/restore.ts";
import { SmallFile } from "../../disk/small-file.ts";
import { defaultKeyFile } from "../../keys/key-file.ts";
import type { SocketAccess } from "../../local/socket/socket-access.ts";
import type { SocketPath } from "../../local/socket/socket-file.ts";
import { holdSocketLock } from "../../local/socket/socket-lock.ts";
import type { Driver } from "../../net/driver.ts";
import type { EndTimes, Past } from "../../protocol/frames.ts";
import {
  type ClusterIdentity,
  clusterIdentity,
  type KeyMaterial,
  Keyring,
} from "../../wire/keyring.ts";
import {
  type DiskTrouble,
  diskLoss,
  diskWarnings,
  isUnread,
  needsRewriting,
} from "../health/disk-warnings.ts";
import type { Warning } from "../health/warnings.ts";
import { limits as daemonLimits } from "../limits.ts";
import type { Log } from "../log/log.ts";
import type { NodeKeys } from "../node-keys.ts";

export interface SessionDiskOptions {
  readonly path: string;
  readonly access: SocketAccess;
  readonly flushMs: number;
  readonly driver: Driver;
  readonly cluster: ClusterIdentity;
  readonly keys: KeyMaterial;
  readonly log: Log;
}

/**
 * Keeps this node's sessions in a directory, and restores them at startup. A problem with the
 * directory is only a warning: the node keeps serving its clients, and retries.
 */
export class SessionDisk {
  readonly #options: SessionDiskOptions;
  readonly #directory: Directory;
  readonly #diskLog: DiskLog;
  readonly #keeper: DiskKeeper;
  readonly #members: MemberFile;
  #aloneDueMs = Number.NEGATIVE_INFINITY;
  readonly #history: SmallFile;
  /** What the file `history` was last written for; see `#writeHistory`. */
  #historyCause: string | undefined;
  #writtenEnds: EndTimes | undefined;
  readonly #destroys: DestroysFile;
  #ring: Keyring;
  #lock: SocketPath | undefined;
  #hasRead = false;
  /** Whether this node has run without the directory, so that the files lack some of its data. */
  #isLate = false;
  #isClosed = false;
  #trouble: DiskTrouble = { refused: undefined, reports: [], isPartial: false };
  /** Outdated files that could not be moved. */
  #stuck: string[] = [];
  /** Nothing is written until the files are judged, since a new block would make them look recent. */
  #isJudged = false;
  #abortCheck = (): void => {};
  #retry: NodeJS.Timeout | undefined;
  #working: Promise<void> = Promise.resolve();

  constructor(options: SessionDiskOptions) {
    const { path, flushMs, driver, cluster, keys } = options;
    const { store } = driver.replica;
    this.#options = options;
    this.#ring = new Keyring(keys);
    this.#directory = new Directory(path);
    const newSealer = () =>
      new BlockSealer(this.#ring.use, cluster, newSalt(), driver.replica.time);
    const wake = () => this.#isJudged && this.#keeper.wake();
    const wakeCore = () => driver.wakeForWrites();
    this.#diskLog = new DiskLog({ store, flushMs, newSealer, wake, wakeCore });
    this.#keeper = new DiskKeeper(this.#diskLog, this.#directory, () => driver.now());
    const seal = (content: Buffer) => newSealer().seal(content, driver.now().wallMs, true);
    this.#members = new MemberFile(this.#directory, seal);
    this.#history = new SmallFile(this.#directory, "history", seal);
    this.#destroys = new DestroysFile(this.#directory, newSealer, driver.replica.storedDestroys);
  }

  /** Starts restoring the files. The node does not become ready until that is done. */
  open(): void {
    this.#options.driver.replica.restoration.begin();
    this.#working = this.#open();
  }

  /** Whether all sessions are on disk, apart from the most recent changes. */
  get isKeeping(): boolean {
    return this.#lock !== undefined && this.#diskLog.isComplete && this.#lateMs() === 0;
  }

  get holdsLock(): boolean {
    return this.#lock !== undefined;
  }

  /** Syncs all changes so far without delay. The returned function tells how far that has come. */
  sync(): () => "pending" | "done" | "failed" {
    const nowMs = () => this.#options.driver.now().monotonicMs;
    const beganMs = nowMs();
    this.#diskLog.flushSoon(beganMs);
    return () => {
      const [diskLog, thenMs] = [this.#diskLog, nowMs()];
      if (this.isKeeping) return diskLog.pendingMs(thenMs) < thenMs - beganMs ? "done" : "pending";
      return this.#lock === undefined || diskLog.fault !== undefined ? "failed" : "pending";
    };
  }

  /** Returns the oldest pending change's age if overdue, or 0. A hung device gives no error. */
  #lateMs(): number {
    const { driver, flushMs } = this.#options;
    const pendingMs = this.#diskLog.pendingMs(driver.now().monotonicMs);
    return pendingMs > flushMs + daemonLimits.diskLateMs ? pendingMs : 0;
  }

  /** Rewrites all files. Call this when the stamps or the key have changed. */
  renew(): void {
    if (this.#lock !== undefined) this.#diskLog.renew();
    this.#members.invalidate();
    this.#destroys.invalidate();
    // Beside sessions whose stamps have moved back, the old file would end later ones.
    if (!this.#isClosed) void this.#writeDestroys();
    this.#historyCause = undefined;
    this.noteMembers();
  }

  /**
   * The file of an earlier run stays until the join has decided on its sessions. It is written when a
   * member leaves, so that the member can tell this disk from an older copy (`survivors.ts`).
   */
  async #writeHistory(): Promise<void> {
    const { driver } = this.#options;
    const { histories, join, peers, store } = driver.replica;
    const { wallMs } = driver.now();
    if (this.#lock === undefined || !this.#isJudged || join.phase === "joining") return;
    const members = [...peers.up()].map(({ boot, phase }) => boot + phase);
    const cause = [Math.floor(wallMs / membershipLimits.runNotedEveryMs), ...members].join();
    if (cause === this.#historyCause && store.horizon.times === this.#writtenEnds) return;
    this.#historyCause = cause;
    this.#writtenEnds = store.horizon.times;
    await writeHistory(this.#history, histories.excerpt(wallMs));
  }

  async #writeDestroys(): Promise<void> {
    if (this.#lock === undefined || !this.#isJudged) return;
    await this.#destroys.update(this.#options.driver.now());
  }

  /** Call it when the members may have changed. */
  noteMembers(): void {
    if (!this.#isClosed) void Promise.all([this.#writeMembers(), this.#writeHistory()]);
  }

  async #writeMembers(): Promise<void> {
    if (this.#lock === undefined || !this.#hasRead) return;
    const { driver } = this.#options;
    const { evidence, join, successors } = driver.replica;
    const { monotonicMs } = driver.now();
    const isAlone = join.phase === "ready" && this.isKeeping && evidence.isAlone;
    // After a crash, the date of the file tells how long the node has been away.
    if (isAlone && evidence.expectsMembers && monotonicMs >= this.#aloneDueMs) {
      this.#aloneDueMs = monotonicMs + daemonLimits.aloneNoteEveryMs;
      this.#members.invalidate();
    }
    const survivors = evidence.membersToRecall(this.#isClosed);
    await this.#members.write({ survivors, successors: successors.toRecall(), isAlone });
  }

  /** Takes new keys, and rewrites all files if the active key has changed. */
  rekey(material: KeyMaterial): void {
    const { use } = this.#ring;
    this.#ring = new Keyring(material);
    if (this.#ring.use.fingerprint !== use.fingerprint) this.renew();
    this.#options.driver.replica.keys = this.keys;
  }

  /**
   * The fingerprints of this node's keys. An older key that a file still needs comes first, so that
   * peers and `sessioncast keys` treat it as in use.
   */
  get keys(): readonly number[] {
    const { fingerprints, use } = this.#ring;
    const needed = [...this.#diskLog.files.keys].filter((key) => key !== use.fingerprint);
    const held = needed.filter((key) => fingerprints.includes(key));
    return [...new Set([...held, ...fingerprints])];
  }

  /** Checks the directory, and returns its warnings. Call it every few seconds. */
  look(): readonly Warning[] {
    if (this.#lock?.isHeld() === false) this.#reopen();
    this.noteMembers();
    if (!this.#isClosed) void this.#writeDestroys();
    this.#options.driver.replica.keys = this.keys;
    const { path } = this.#options;
    const { reports } = this.#trouble;
    const isThere = (name: string) => existsSync(join(path, name));
    const left = reports.filter((report) => !isUnread(report) || isThere(report.name));
    const aside = isThere(asideName) ? join(path, asideName) : undefined;
    const outdatedIn = this.#stuck.some(isThere) ? path : aside;
    const trouble = { ...this.#trouble, reports: left, outdatedIn };
    return diskWarnings(path, { fault: this.#diskLog.fault, lateMs: this.#lateMs() }, trouble);
  }

  get stats() {
    const { files, fault, pendingBytes } = this.#diskLog;
    const nowMs = this.#options.driver.now().monotonicMs;
    return {
      directory: this.#options.path,
      isKeeping: this.isKeeping,
      ...(fault && { fault }),
      bytes: files.bytes,
      snapshotBytes: files.snapshotBytes,
      journalBytes: files.journalBytes,
      files: files.count,
      pendingBytes,
      /** How long the oldest change has waited to be on disk. */
      pendingMs: Math.ceil(this.#diskLog.pendingMs(nowMs)),
      /** How often pending destroys could not be written. */
      destroysFailures: this.#destroys.failures,
      restoredDeltas: this.#options.driver.replica.restoration.deltas,
    };
  }

  /** The error for a stop after which only this node has what `close` could not write, if it is such. */
  get loss(): OperatorError | undefined {
    const { path, driver } = this.#options;
    const { fault, lacksChanges, isComplete } = this.#diskLog;
    const { refused } = this.#trouble;
    const lacksSessions = this.#isLate && driver.replica.store.recordCount > 0;
    if (refused !== undefined) return lacksSessions ? diskLoss(path, refused) : undefined;
    const isLost = fault !== undefined && !isComplete && (lacksChanges || lacksSessions);
    return isLost ? diskLoss(path, fault) : undefined;
  }

  /** Writes all that the files lack. A directory or disk that has failed is tried once more. */
  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#retry);
    this.#abortCheck();
    await this.#working;
    if (!this.#lock?.isHeld()) this.#reopen();
    await this.#working;
    await this.#writeMembers();
    this.#historyCause = undefined;
    await this.#writeHistory();
    await this.#destroys.settled();
    this.#destroys.invalidate();
    await this.#writeDestroys();
    if (this.#isJudged) await this.#keeper.close();
    // The note that the node serves alone gets the time of the stop, or goes if the disk has failed.
    this.#members.invalidate();
    await this.#writeMembers();
    this.#lock?.release();
  }

  async #open(): Promise<void> {
    const { driver, path, access } = this.#options;
    let lock: SocketPath | undefined;
    let refused: OperatorError | undefined;
    try {
      lock = await holdSocketLock(join(path, "lock"), access);
    } catch (error) {
      if (!(error instanceof OperatorError)) throw error;
      refused = error;
    }
    this.#trouble = { ...this.#trouble, refused };
    const found = await this.#directory.list().catch(() => []);
    this.#lock = lock;
    if (lock !== undefined) this.#diskLog.open(found);
    // If another process holds the lock, the files are its own. Otherwise they can still be read.
    const isTheirs = refused?.code === "E_SOCKET_BUSY";
    if (lock !== undefined || (!this.#hasRead && !isTheirs)) await this.#restore(found);
    driver.replica.restoration.end();
    driver.wake();
    if (this.#lock !== undefined || this.#isClosed) return;
    this.#isLate = true;
    const again = () => {
      this.#working = this.#open();
    };
    this.#retry = setTimeout(again, limits.diskRetryMs).unref();
  }

  async #restore(found: Awaited<ReturnType<Directory["list"]>>): Promise<void> {
    const { driver, cluster } = this.#options;
    const opener = new BlockOpener(this.#ring, cluster);
    const openedMs = Date.now();
    const members = await this.#members.read(opener);
    const past = await readHistory(this.#history, opener);
    if (past !== undefined) driver.replica.histories.recall(past);
    driver.replica.evidence.recall(members.survivors, past?.contacts[0]?.atMs ?? 0);
    driver.replica.successors.recall(members.successors, past?.contacts ?? []);
    this.#members.invalidate();
    this.#historyCause = undefined;
    this.#hasRead = true;
    // The note is good for one start.
    if (members.isAlone) await this.#writeMembers();
    const isPartial = lacksRanges(found.map(({ name }) => name));
    this.#trouble = { ...this.#trouble, isPartial };
    const { time, phase, restoration, diskCheck } = driver.replica;
    if (phase === "joining") restoration.begin();
    const blocks = await lastBlocks(this.#directory, found, opener);
    const [last] = [...blocks.values()].sort((left, right) => right.wallMs - left.wallMs);
    const isOld = (block: ScannedBlock | undefined) =>
      block !== undefined &&
      diskCheck.isOutdated(block, time.since(block, driver.now()) - block.wallMs);
    const isOutdated = last && restoration.isOpen ? await this.#check(last, past) : isOld(last);
    if (isOutdated === undefined) return;
    // A replaced file remains if it was unreadable at the time, so it may be far older than the rest.
    const all = found.map(({ name }) => name);
    const outdated = isOutdated
      ? all
      : replacedFiles(all).filter((name) => isOld(blocks.get(name)));
    if (outdated.length > 0) await this.#setAside(outdated, opener);
    await this.#destroys.read(opener, driver.now());
    this.#isJudged = true;
    this.#keeper.wake();
    const isIntact = await this.#read(
      all.filter((name) => !outdated.includes(name)),
      opener,
      last?.wallMs ?? 0,
    );
    // A node that has lost a file needs its peers.
    if (members.isAlone && last !== undefined && isIntact)
      driver.replica.evidence.servedAlone(openedMs - members.writtenMs);
  }

  /** Returns whether the files could undo a logout, or undefined if the node stops first. */
  #check(last: ScannedBlock, past: Past | undefined): Promise<boolean | undefined> {
    const { driver } = this.#options;
    driver.replica.restoration.resumeTime(last, driver.now());
    return new Promise((decided) => {
      this.#abortCheck = () => decided(undefined);
      driver.replica.diskCheck.begin({ ...last, past, decided }, driver.now());
      if (this.#isClosed) this.#abortCheck();
      driver.wake();
    });
  }

  /** Moves outdated files away. Their deletions are merged, since no other node may have them. */
  async #setAside(names: readonly string[], opener: BlockOpener): Promise<void> {
    const { driver, log, path } = this.#options;
    log.warn("disk_too_old", { directory: path });
    const { restoration } = driver.replica;
    // The second pass finds the lifetimes of the sessions that the first has found deleted.
    for (let pass = 0; pass < 2 && restoration.isOpen; pass++) {
      await readFiles(this.#directory, names, opener, ({ content, wallMs }) => {
        restoration.take(content, wallMs, driver.now(), { kind: "outdated" });
      });
    }
    for (const name of names) {
      this.#diskLog.files.keep(name);
      await this.#directory.setAside(name).catch(() => this.#stuck.push(name));
    }
    this.#isLate = true;
  }

  /** Returns whether the directory is this node's, and no file was missing or damaged. */
  async #read(names: readonly string[], opener: BlockOpener, lastMs: number): Promise<boolean> {
    const { driver, log } = this.#options;
    const { restoration, store } = driver.replica;
    const beganMs = performance.now();
    const reports = restoration.isOpen
      ? await restoreFiles(this.#directory, names, opener, ({ content, wallMs }, file) =>
          restoration.take(content, wallMs, driver.now(), file),
        )
      : await readFiles(this.#directory, names, opener, ({ content, wallMs }) =>
          restoration.takeLate(content, wallMs, lastMs, driver.now()),
        );
    const ms = Math.round(performance.now() - beganMs);
    log.info("disk_read", { files: names.length, sessions: store.live.size, ms });
    this.#report(reports);
    const isSound = !reports.some((report) => needsRewriting(report, this.#ring.use));
    const isWhole = !this.#isLate && !this.#trouble.isPartial;
    if (this.#lock === undefined) return false;
    this.#diskLog.begin(isSound && isWhole);
    return isSound && isWhole;
  }

  #report(reports: readonly FileReport[]): void {
    const { files } = this.#diskLog;
    for (const report of reports) {
      for (const key of report.keys) files.grow(report.name, 0, key);
      if (isUnread(report)) files.keep(report.name);
    }
    this.#trouble = { ...this.#trouble, reports };
  }

  /** Reopens the directory after it was refused, or after it or its content was removed. */
  #reopen(): void {
    this.#lock?.release();
    this.#lock = undefined;
    this.#isLate = true;
    this.#working = this.#open();
  }
}

export function diskAccessOf({ local: { insecureDirectory } }: Configuration): SocketAccess {
  return { mode: 0o600, directoryMode: 0o700, insecureDirectory, key: "sessions.directory" };
}

/** Returns undefined if sessions are not kept on disk. Throws as `guardDisk` does. */
export function makeSessionDisk(
  configuration: Configuration,
  driver: Driver,
  keys: NodeKeys | undefined,
  log: Log,
): SessionDisk | undefined {
  const { cluster, sessions } = configuration;
  if (keys === undefined) guardDisk(configuration);
  if (sessions.directory === "" || keys === undefined) return undefined;
  const { material } = keys;
  return new SessionDisk({
    path: sessions.directory,
    access: diskAccessOf(configuration),
    flushMs: sessions.flushMs,
    driver,
    cluster: clusterIdentity(cluster, material.identity),
    keys: material,
    log,
  });
}

/** Refuses a directory without a key, since sessions are bearer secrets and must be encrypted. */
export function guardDisk(configuration: Configuration): void {
  const { directory } = configuration.sessions;
  if (directory === "" || hasKey(configuration.gossip)) return;
  throw new OperatorError(
    "E_DISK_KEY",
    `sessions.directory is ${directory}, and there is no key to seal its files with`,
    `Make a key, copy it to all nodes and start them with it: sessioncast keygen ` +
      `${defaultKeyFile}; sessioncast start --key-file ${defaultKeyFile}`,
  );
}
