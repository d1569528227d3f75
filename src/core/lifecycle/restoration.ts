import type { Now } from "../../base/now.ts";
import type { DeltaCodec, RecordReader } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import type { HybridClock } from "../../session/hybrid-clock.ts";
import { joinDeltas } from "../../session/join-deltas.ts";
import { isNote, latestTime, type SessionDelta } from "../../session/record.ts";
import { restampDelta } from "../../session/restamp.ts";
import type { Sessions } from "../commands/sessions.ts";
import { RecordCopier } from "../store/record-copier.ts";
import type { Store } from "../store/store.ts";
import { type ClusterTime, isAdoptable, type Written } from "../time/cluster-time.ts";
import { ReplayRoom } from "./replay-room.ts";

/** The file that a block comes from. Of an `outdated` one, only the deletions count. */
export interface DiskFile {
  readonly kind: "journal" | "snapshot" | "outdated";
  /** Selects the deltas to merge, by their leaf in the digest trie. By default all are. */
  readonly takes?: (leaf: number) => boolean;
}

const wholeJournal: DiskFile = { kind: "journal" };

interface Parts {
  readonly store: Store;
  readonly codec: DeltaCodec;
  readonly clock: HybridClock;
  readonly time: ClusterTime;
  readonly sessions: Pick<Sessions, "arrived" | "pendingDestroys">;
  /** Adopts the time of the restored sessions, which is `aheadMs` ahead of this node's. */
  followTime(aheadMs: number, now: Now): void;
}

/**
 * Restores the state that this node had before its restart. The deltas are merged like a peer's, in
 * any order, but each as of the time when it was written: a session that seems expired may have
 * been extended by a delta that is yet to be read. So no record expires until everything has been
 * read, unless `ReplayRoom` needs its memory.
 *
 * Peers may have destroyed or changed these sessions in the meantime. So while this node is
 * joining, it asks a peer before it answers for any of them.
 */
export class Restoration {
  readonly copier: RecordCopier;
  readonly #parts: Parts;
  readonly #room: ReplayRoom;
  #isOpen = false;
  #untilMs = 0;
  #lastMs = 0;
  #deltas = 0;
  #withoutRoom = 0;
  #isReplaying = false;
  #sweptUntilMs = 0;
  #hasSwept = false;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.copier = new RecordCopier(parts.store, parts.codec);
    this.#room = new ReplayRoom(parts.store);
  }

  /** Whether the store's present change comes from this node's disk. */
  get isReplaying(): boolean {
    return this.#isReplaying;
  }

  /** The last run has swept the records that expired by this time. It is 0 once this run has, too. */
  get sweptUntilMs(): number {
    return this.#sweptUntilMs;
  }

  /** The number of live sessions that were dropped because the store was full. */
  get withoutRoom(): number {
    return this.#withoutRoom;
  }

  /** Keeps the node from becoming ready until `end`. The cluster time is unchanged. */
  begin(): void {
    this.#isOpen = true;
  }

  /**
   * Resumes the time that these sessions followed when they were last written. Writes of clients
   * since the start are shifted with it, so call it before `take`.
   */
  resumeTime(last: Written, now: Now): void {
    this.#lastMs = last.wallMs;
    // The errors of a host's clock add up over restarts, and could lead beyond the last stamp.
    const resumedMs = this.#parts.time.since(last, now);
    this.#parts.followTime((isAdoptable(resumedMs) ? resumedMs : last.wallMs) - now.wallMs, now);
  }

  end(): void {
    this.#isOpen = false;
  }

  get isOpen(): boolean {
    return this.#isOpen;
  }

  /** The number of restored deltas. */
  get deltas(): number {
    return this.#deltas;
  }

  /** The latest write time of the blocks read so far, or 0 if there were none. */
  get untilMs(): number {
    return this.#untilMs;
  }

  /** Like `untilMs`, but including the blocks that are yet to be read. */
  get lastWrittenMs(): number {
    return Math.max(this.#lastMs, this.#untilMs);
  }

  /** Merges a block that was written at this time. Returns false if it is invalid. */
  take(block: Uint8Array, writtenMs: number, now: Now, file = wholeJournal): boolean {
    // The end of a file may have been damaged, so that `resumeTime` was told of an earlier time.
    const at = { monotonicMs: now.monotonicMs, wallMs: Math.max(now.wallMs, writtenMs) };
    this.#room.beforeBlock(writtenMs, file.kind === "journal");
    const news = this.#replay(() =>
      this.#open(block, file, writtenMs, at.wallMs)?.filter((delta) =>
        this.#merge(delta, writtenMs, at.wallMs, true),
      ),
    );
    if (news === undefined) return false;
    if (now.wallMs < writtenMs) this.#parts.time.move(writtenMs - now.wallMs);
    this.#untilMs = Math.max(this.#untilMs, writtenMs);
    this.#sweptUntilMs = this.lastWrittenMs;
    for (const delta of news) this.#parts.sessions.arrived(delta, delta, at);
    this.makeRoom(at.wallMs);
    return true;
  }

  /** Returns the deltas that are to be merged. Most records of a snapshot are copied instead. */
  #open(
    block: Uint8Array,
    { kind, takes }: DiskFile,
    writtenMs: number,
    wallMs: number,
  ): SessionDelta[] | undefined {
    const { codec, store, clock, sessions } = this.#parts;
    const isLeft = (reader: RecordReader): boolean => {
      if (kind === "snapshot") {
        const mayCopy =
          sessions.pendingDestroys.isEmpty && clock.observe(reader.latestTime, wallMs);
        return !(mayCopy && this.copier.copy(reader, writtenMs));
      }
      const idHash = store.records.hashOfPacked(reader);
      return idHash === undefined || takes?.(idHash.high >>> 16) === true;
    };
    const filter = (reader: RecordReader): boolean => {
      const isKept = isLeft(reader);
      if (!isKept) this.#deltas += 1;
      return isKept;
    };
    const all = codec.open(block, kind === "snapshot" || takes ? filter : undefined);
    const deltas = kind === "outdated" ? all?.filter((delta) => this.#isOfEnd(delta)) : all;
    this.#deltas += deltas?.length ?? 0;
    return kind === "journal" ? deltas && joinDeltas(deltas) : deltas;
  }

  /** Merges a block of a disk that has become readable after the start, and whose last block is of `lastMs`. */
  takeLate(block: Uint8Array, writtenMs: number, lastMs: number, now: Now): void {
    this.#lastMs = this.#sweptUntilMs = Math.min(lastMs, now.wallMs);
    this.#hasSwept = false;
    this.#replay(() => this.bring(block, writtenMs, now));
  }

  /** Enforces the store's limits. Call it in each tick in which the store may not be swept. */
  makeRoom(wallMs: number): void {
    this.#room.make(this.#untilMs, wallMs, this.#isOpen);
  }

  /** Call it after each batch of a sweep. */
  swept(wallMs: number): void {
    this.#room.swept(wallMs);
    const { isSweeping, memory } = this.#parts.store;
    if (isSweeping || memory.defersLimits) return;
    // A record that the last block has shown to be expired is due only at the second sweep.
    if (this.#hasSwept) this.#sweptUntilMs = 0;
    this.#hasSwept = this.#sweptUntilMs > 0;
  }

  #replay<T>(merge: () => T): T {
    this.#isReplaying = true;
    const result = this.#parts.store.journal.without(merge);
    this.#isReplaying = false;
    return result;
  }

  /** A tombstone learns from the writes before it how long their session could live. */
  #isOfEnd(delta: SessionDelta): boolean {
    if (delta.life?.alive === false) return true;
    const life = this.#parts.store.peek(delta.id)?.life;
    return life?.alive === false && latestTime(delta) < life.stamp.time;
  }

  /**
   * Merges a block that arrives while this node runs. If it is dated in the future, its writer's
   * clock was ahead. Returns the number of its deltas without notes, or undefined if the block is invalid.
   */
  bring(block: Uint8Array, writtenMs: number, now: Now): number | undefined {
    const deltas = this.#parts.codec.open(block);
    const aheadMs = writtenMs - now.wallMs;
    for (const written of deltas ?? []) {
      const delta = aheadMs > limits.timeApartMs ? restampDelta(written, -aheadMs) : written;
      const atMs = Math.min(writtenMs, now.wallMs);
      if (this.#merge(delta, atMs, now.wallMs, false))
        this.#parts.sessions.arrived(delta, delta, now);
    }
    return deltas?.filter(({ id }) => !isNote(id)).length;
  }

  /**
   * A restore takes every record and evicts afterwards, since only a later delta shows that a user
   * returned. Without `mayEvict`, a session that does not fit becomes a stub.
   */
  #merge(delta: SessionDelta, writtenMs: number, wallMs: number, mayEvict: boolean): boolean {
    const store = this.#parts.store;
    // Valid stamps are within the clock drift that peers accepted when they were written.
    if (!this.#parts.clock.observe(latestTime(delta), wallMs)) return false;
    if (mayEvict || store.has(delta.id) || store.eviction.admits(delta, writtenMs)) {
      if (delta.life !== undefined || !store.hasStub(delta.id)) {
        const applied = store.apply(delta, writtenMs);
        if (applied?.changed) store.backing.restored(applied.record);
        return applied?.changed === true;
      }
      store.markStubStale(delta);
    } else if (delta.life !== undefined) {
      const isNew = store.eviction.storeAsStub(delta, writtenMs);
      if (delta.life.alive && (isNew !== false || store.hasStub(delta.id))) this.#withoutRoom += 1;
    }
    return false;
  }
}
