import type { Now } from "../../base/now.ts";
import type { DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import { joinDeltas } from "../../session/join-deltas.ts";
import { isNote, latestTime, type SessionDelta } from "../../session/record.ts";
import { restampDelta } from "../../session/restamp.ts";
import type { Sessions } from "../commands/sessions.ts";
import { RecordCopier } from "../store/record-copier.ts";
import type { Store } from "../store/store.ts";
import { type ClusterTime, isAdoptable, type Written } from "../time/cluster-time.ts";
import { limits } from "./limits.ts";
import { ReplayRoom } from "./replay-room.ts";

/** The file that a block comes from. Of an `outdated` one, only the deletions count. */
export interface DiskFile {
  readonly kind: "journal" | "snapshot" | "outdated";
  /** Selects the deltas to merge, by their leaf in the digest trie. By default all are. */
  readonly takes?: (leaf: number) => boolean;
}

const wholeJournal: DiskFile = { kind: "journal" };

/** Lets a caller look at the store around each merge. `merge` returns whether a record has changed. */
type AroundMerge = (delta: SessionDelta, merge: () => boolean) => void;

const justMerge: AroundMerge = (_delta, merge) => merge();

interface Parts {
  readonly store: Store;
  readonly codec: DeltaCodec;
  readonly clock: HybridClock;
  readonly time: ClusterTime;
  readonly sessions: Pick<Sessions, "arrived" | "pendingDestroys">;
  /** Adopts the time of the restored sessions, which is `aheadMs` ahead of this node's. */
  followTime(aheadMs: number, now: Now): void;
}

type Stage = "reading" | "sweeping" | "done";

/**
 * Restores the state that this node had before its restart. The deltas are merged like a peer's, in
 * any order, but each as of the time when it was written. The restore races with expiry:
 *
 * 1. The last run creates a session for 30 minutes at 9:00, and renews the session at 9:20.
 * 2. The node restarts at 9:40, and reads the create. The session seems to have expired at 9:30.
 * 3. Suppose that a sweep ran now. It would remove the session, and tell clients that it has expired.
 * 4. The node reads the renewal. A renewal has only the new expiry, so it cannot bring the session back.
 *
 * So the node sweeps only after the last block. A restore has these stages:
 *
 * - "reading", from `begin` to `end`. `take` merges the blocks. The node does not become ready, and
 *   `Sweep` waits. No record expires, unless `ReplayRoom` needs its memory.
 * - "sweeping", until `restoreSweeps` sweeps are complete and everything fits. `Sweep` goes on waiting
 *   while the cluster time is in doubt. The disk has brought back records that the last run had
 *   swept, and `sweptUntilMs` keeps `Announcer` from announcing their expiries a second time.
 * - "done", which is also the stage of a node without a disk.
 *
 * A disk that becomes readable only after the join is merged by `takeLate`, and leads straight to
 * "sweeping". The node serves clients by then, so what does not fit becomes a stub.
 *
 * Peers may have destroyed or changed the restored sessions in the meantime. So while this node is
 * joining, it asks a peer before it answers for any of them.
 */
export class Restoration {
  readonly copier: RecordCopier;
  readonly #parts: Parts;
  readonly #room: ReplayRoom;
  /** The number of restored deltas. */
  deltas = 0;
  /** The number of live sessions that were dropped because the store was full. */
  withoutRoom = 0;
  /** The latest write time of the blocks read so far, or 0 if there were none. */
  untilMs = 0;
  /** The last run has swept the records that expired by this time. It is 0 once the restore is done. */
  sweptUntilMs = 0;
  /**
   * Whether the store's present change comes from this node's disk. This is set only within one call
   * of `#replay`. Clients and peers write between the blocks.
   */
  isReplaying = false;
  #stage: Stage = "done";
  /** The complete sweeps that count towards `restoreSweeps`. */
  #sweeps = 0;
  /** The write time of the disk's last block, which is known before that block is merged. */
  #lastBlockMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.copier = new RecordCopier(parts.store, parts.codec);
    this.#room = new ReplayRoom(parts.store);
  }

  /** Keeps the node from becoming ready until `end`. This call does not change the cluster time. */
  begin(): void {
    this.#stage = "reading";
  }

  /**
   * Resumes the time that these sessions followed when they were last written. Writes of clients
   * since the start are shifted with it, so call it before `take`.
   */
  resumeTime(last: Written, now: Now): void {
    this.#lastBlockMs = last.wallMs;
    // The errors of a host's clock add up over restarts, and could lead to a time that no stamp can hold.
    const resumedMs = this.#parts.time.since(last, now);
    this.#parts.followTime((isAdoptable(resumedMs) ? resumedMs : last.wallMs) - now.wallMs, now);
  }

  end(): void {
    if (this.#stage === "reading") this.#stage = "sweeping";
  }

  /** Whether the node is reading its disk, so that more blocks may follow. */
  get isOpen(): boolean {
    return this.#stage === "reading";
  }

  /** Like `untilMs`, but including the blocks that are yet to be read. */
  get lastWrittenMs(): number {
    return Math.max(this.#lastBlockMs, this.untilMs);
  }

  /** Merges a block that was written at this time. Returns false if it is invalid. */
  take(block: Uint8Array, writtenMs: number, now: Now, file = wholeJournal): boolean {
    // The end of a file may have been damaged, so that `resumeTime` was told of an earlier time.
    const at = { monotonicMs: now.monotonicMs, wallMs: Math.max(now.wallMs, writtenMs) };
    // An outdated file counts as a snapshot: it brings no live sessions, so no sweeps need repeating.
    this.#room.beforeBlock(writtenMs, file.kind === "journal" ? "journal" : "snapshot");
    const changes = this.#replay(() =>
      this.#deltasToMerge(block, file, writtenMs, at.wallMs)?.filter((delta) =>
        this.#merge(delta, writtenMs, at.wallMs, true),
      ),
    );
    if (changes === undefined) return false;
    if (now.wallMs < writtenMs) this.#parts.time.move(writtenMs - now.wallMs);
    this.untilMs = Math.max(this.untilMs, writtenMs);
    this.sweptUntilMs = this.lastWrittenMs;
    // A client may have destroyed one of these sessions since the start.
    for (const delta of changes) this.#parts.sessions.arrived(delta, delta, at);
    this.makeRoom(at.wallMs);
    return true;
  }

  /** Decodes a block. Most records of a snapshot are copied into the store instead, and left out. */
  #deltasToMerge(
    block: Uint8Array,
    { kind, takes }: DiskFile,
    writtenMs: number,
    wallMs: number,
  ): SessionDelta[] | undefined {
    const { codec, store } = this.#parts;
    const needsMerge = (reader: RecordReader): boolean => {
      if (kind === "snapshot") return !this.#copy(reader, writtenMs, wallMs);
      const idHash = store.records.hashOfPacked(reader);
      return idHash === undefined || takes?.(idHash.high >>> 16) === true;
    };
    const filter = (reader: RecordReader): boolean => {
      const isKept = needsMerge(reader);
      if (!isKept) this.deltas += 1;
      return isKept;
    };
    const all = codec.open(block, kind === "snapshot" || takes ? filter : undefined);
    const deltas =
      kind === "outdated" ? all?.filter((delta) => this.#isNeededByTombstone(delta)) : all;
    this.deltas += deltas?.length ?? 0;
    return kind === "journal" ? deltas && joinDeltas(deltas) : deltas;
  }

  /** Copies a packed record into the store, which is faster than a merge. Returns false if it may not. */
  #copy(reader: RecordReader, writtenMs: number, wallMs: number): boolean {
    const { clock, sessions } = this.#parts;
    // Only a merged record is checked against the pending destroys.
    if (!sessions.pendingDestroys.isEmpty) return false;
    // The record is stamped too far ahead, and the merge will refuse it.
    if (!clock.observe(reader.latestTime, wallMs)) return false;
    return this.copier.copy(reader, writtenMs);
  }

  /** Merges a block of a disk that has become readable after the start, and whose last block is of `lastMs`. */
  takeLate(block: Uint8Array, writtenMs: number, lastMs: number, now: Now): void {
    this.#lastBlockMs = this.sweptUntilMs = Math.min(lastMs, now.wallMs);
    this.#sweeps = 0;
    this.#replay(() => this.bring(block, writtenMs, now));
  }

  /** Enforces the store's limits. Call it in each tick in which the store may not be swept. */
  makeRoom(wallMs: number): void {
    if (this.#stage === "reading") this.#room.makeWhileReading(this.untilMs, wallMs);
    else this.#room.makeAfterReading(this.untilMs, wallMs);
  }

  /** Call it after each batch of a sweep. */
  swept(wallMs: number): void {
    this.#room.swept(wallMs);
    if (this.#stage !== "sweeping") return;
    const { isSweeping, memory } = this.#parts.store;
    // Only a complete sweep counts.
    if (isSweeping) return;
    // `ReplayRoom` has more to evict.
    if (memory.enforcedBy === "restore") return;
    this.#sweeps += 1;
    // An empty disk has brought back nothing that a further sweep could find.
    const sweepsNeeded = this.sweptUntilMs > 0 ? limits.restoreSweeps : 1;
    if (this.#sweeps < sweepsNeeded) return;
    this.#stage = "done";
    this.#sweeps = 0;
    this.sweptUntilMs = 0;
  }

  /** Merges from this node's own disk, which needs no second copy of these changes in its journal. */
  #replay<T>(merge: () => T): T {
    if (this.#stage === "done") this.#stage = "sweeping";
    this.isReplaying = true;
    const result = this.#parts.store.journal.without(merge);
    this.isReplaying = false;
    return result;
  }

  /**
   * Whether a delta is a deletion, or a write from before a known deletion. A tombstone learns from
   * those writes how long their session could live.
   */
  #isNeededByTombstone(delta: SessionDelta): boolean {
    if (delta.life?.alive === false) return true;
    const life = this.#parts.store.peek(delta.id)?.life;
    return life?.alive === false && latestTime(delta) < life.stamp.time;
  }

  /**
   * Merges a block that arrives while this node runs, from `takeLate` or from an imported state. If
   * the block is dated in the future, its writer's clock was ahead. Returns the number of its deltas
   * without notes, or undefined if the block is invalid.
   */
  bring(block: Uint8Array, writtenMs: number, now: Now, around = justMerge): number | undefined {
    const deltas = this.#parts.codec.open(block);
    const aheadMs = writtenMs - now.wallMs;
    for (const written of deltas ?? []) {
      const delta =
        aheadMs > protocolLimits.timeApartMs ? restampDelta(written, -aheadMs) : written;
      const atMs = Math.min(writtenMs, now.wallMs);
      around(delta, () => {
        const isChanged = this.#merge(delta, atMs, now.wallMs, false);
        if (isChanged) this.#parts.sessions.arrived(delta, delta, now);
        return isChanged;
      });
    }
    return deltas?.filter(({ id }) => !isNote(id)).length;
  }

  /**
   * Returns whether a record has changed. A restore takes every record and evicts afterwards, since
   * only a later delta shows that a user returned. Without `mayEvict`, a session that does not fit
   * becomes a stub.
   */
  #merge(delta: SessionDelta, writtenMs: number, wallMs: number, mayEvict: boolean): boolean {
    const { store, clock } = this.#parts;
    // Valid stamps are within the clock drift that peers accepted when they were written.
    if (!clock.observe(latestTime(delta), wallMs)) return false;
    const hasRoom = mayEvict || store.has(delta.id) || store.eviction.admits(delta, writtenMs);
    if (!hasRoom) {
      this.#keepAsStub(delta, writtenMs);
      return false;
    }
    // The session was evicted, and a delta without a life is too little to rebuild the session.
    if (delta.life === undefined && store.hasStub(delta.id)) {
      store.markStubStale(delta);
      return false;
    }
    const applied = store.apply(delta, writtenMs);
    if (!applied?.changed) return false;
    store.backing.restored(applied.record);
    return true;
  }

  #keepAsStub(delta: SessionDelta, writtenMs: number): void {
    const { store } = this.#parts;
    // A stub stands for a whole record.
    if (delta.life === undefined) return;
    const isNew = store.eviction.storeAsStub(delta, writtenMs);
    // `isNew` is undefined if not even a stub fits. The session counts as dropped then too.
    if (delta.life.alive && (isNew !== false || store.hasStub(delta.id))) this.withoutRoom += 1;
  }
}
