import { assert } from "../../../base/assert.ts";
import { limits } from "../limits.ts";
import type { PackedSessions } from "../packed/packed-sessions.ts";
import { type StoredRecord, tombstoneBytesMax } from "../stored-record.ts";
import type { Tombstones } from "../tombstones.ts";
import type { Classifier } from "./eviction-class.ts";
import { type Segment, Segments, type Shortage } from "./segments.ts";

export interface CapacityBounds {
  readonly bytesMax: number;
  readonly countMax: number;
  readonly tombstonesMax: number;
  /** Whether a backing store holds all records, so that this store holds only copies. */
  readonly isCache?: boolean;
  /** By default all records are sessions. */
  readonly classify?: Classifier;
  /** Called when a reused key is evicted, since it may have been an unrecognized session. */
  readonly onReusedKeyEvicted?: ((record: StoredRecord) => void) | undefined;
}

/** The store's memory accounting. A record's charge is its estimated size in bytes. */
export interface StoreMemory {
  /** The charge of sessions and tombstones together. */
  readonly chargedBytes: number;
  /** The limit for both together, whatever the other bounds are. Lowering it evicts at once. */
  memoryMax: number;
  /** The present limit for sessions. */
  readonly bytesMax: number;
  readonly countMax: number;
  /** The ids of the large sessions; see `StoredRecord.isLarge`. */
  readonly largeIds: ReadonlySet<string>;
  /**
   * Who enforces the limits. The store does so in each merge and sweep. A restore does so between
   * its blocks (see `ReplayRoom`), and until it ends the store may exceed them.
   */
  enforcedBy: "store" | "restore";
  /** The first limit that is exceeded: of memory or rows, of expired records, or of tombstones. */
  readonly excess: "memory" | "expired" | "tombstones" | undefined;
  /** Whether all records fit into `memoryMax`, and into this multiple of the other limits. */
  fitsTimes(factor: number): boolean;
  /** Makes each session's last write or renewal count as its last use. It reads all sessions. */
  sortByLastWrite(): void;
  /** Returns false if it has stopped after `evictionsMax` sessions. */
  enforceLimits(evictionsMax?: number): boolean;
}

/** The operations of the store that `StoreCapacity` needs for eviction. */
export interface EvictionHooks {
  read(row: number): StoredRecord;
  /** Removes the record from the store. It is already off its LRU list. */
  evicted(record: StoredRecord, from: Segment): void;
  /** Whether the record should be evicted only if no unpinned one is found. */
  isPinned(record: StoredRecord): boolean;
  /** Whether the record should outlast even pinned ones; see `RecordsInUse`. */
  isInUse(record: StoredRecord): boolean;
  /** Whether the next expired record to drop is older than the retention. */
  hasOldExpired(): boolean;
  /** Drops the oldest tombstone. If that is `put`, it updates that object for its caller. */
  dropTombstone(among: "all" | "expired", put?: StoredRecord): void;
}

type TombstoneSizes = Pick<
  Tombstones,
  "size" | "agedSize" | "bytes" | "logoutBytes" | "expiredBytes" | "expiredSessionBytes" | "isFull"
>;

/** Records that no local client asks for are admitted up to this share of the limits... */
const fullShare = 0.97;
/** ...and evicted records are fetched again only below this share. The gap prevents oscillation. */
const refillShare = 0.8;

/**
 * Enforces the limits of the store. Sessions are limited by bytes and by count, and `Segments`
 * chooses which to evict.
 *
 * Tombstones have their own limits. Both share the available memory: tombstones have a small
 * reserve, and use what sessions leave. Those of logouts also take memory from caches and one-time
 * visitors, but never from returning users. Expired records still have their values, so they must
 * also fit into what sessions leave of `bytesMax`, or into a small share of it. An expired session
 * counts like a logout, so it too may displace caches and one-time visitors.
 */
export class StoreCapacity implements StoreMemory {
  readonly #bounds: CapacityBounds;
  readonly #hooks: EvictionHooks;
  readonly #packed: Pick<PackedSessions, "isFull" | "open">;
  readonly #segments: Segments;
  readonly classify: Classifier;
  readonly #tombstones: TombstoneSizes;
  readonly largeIds = new Set<string>();
  #memoryMax = Number.POSITIVE_INFINITY;
  enforcedBy: StoreMemory["enforcedBy"] = "store";

  constructor(
    bounds: CapacityBounds,
    sessions: Pick<PackedSessions, "rows" | "isFull" | "open">,
    tombstones: TombstoneSizes,
    hooks: EvictionHooks,
  ) {
    this.#bounds = bounds;
    this.#packed = sessions;
    this.#segments = new Segments(sessions.rows);
    this.classify = bounds.classify ?? (() => "session");
    this.#tombstones = tombstones;
    this.#hooks = hooks;
  }

  get sessions(): number {
    return this.#segments.size;
  }

  get tombstones(): number {
    return this.#tombstones.size;
  }

  /** The charge of the sessions. */
  get bytes(): number {
    return this.#segments.bytes;
  }

  get chargedBytes(): number {
    return this.bytes + this.#tombstones.bytes;
  }

  get memoryMax(): number {
    return this.#memoryMax;
  }

  set memoryMax(bytes: number) {
    this.#memoryMax = bytes;
    this.enforceLimits();
  }

  get countMax(): number {
    return this.#bounds.countMax;
  }

  get bytesMax(): number {
    return Math.min(this.#bounds.bytesMax, this.#memoryMax * (1 - limits.tombstoneReserveShare));
  }

  get excess(): StoreMemory["excess"] {
    const { bytes } = this.#tombstones;
    const isOver = this.bytes > this.#evictsAt() || bytes > this.#tombstoneBytesMax();
    if (isOver || this.sessions > this.#bounds.countMax) return "memory";
    if (this.#hasExpiredExcess()) return "expired";
    return this.#hasTooManyTombstones() ? "tombstones" : undefined;
  }

  fitsTimes(factor: number): boolean {
    const { bytesMax, countMax, tombstonesMax } = this.#bounds;
    const bytes = this.bytes + this.#tombstones.expiredBytes;
    const most = Math.max(
      bytes / bytesMax,
      this.sessions / countMax,
      this.tombstones / tombstonesMax,
    );
    return most <= factor && this.chargedBytes <= this.#memoryMax && !this.#tombstones.isFull;
  }

  /**
   * The charge at which eviction begins. Logouts and expired sessions lower it, but never displace
   * returning users or locks. `addedBytes` is the charge of a user or lock about to be added.
   */
  #evictsAt(addedBytes = 0): number {
    const forUsers = (this.#segments.evictedLastBytes + addedBytes) / (1 - limits.reservedShare);
    const least = Math.max(this.#memoryMax * (1 - limits.logoutShareMax), Math.ceil(forUsers));
    const most = this.#memoryMax * (1 - limits.tombstoneReserveShare);
    const { logoutBytes, expiredSessionBytes } = this.#tombstones;
    const besideLogouts = Math.min(this.bytesMax, Math.max(least, most - logoutBytes));
    const { bytesMax } = this.#bounds;
    if (expiredSessionBytes <= bytesMax * limits.tombstoneReserveShare) return besideLogouts;
    const taken = Math.min(expiredSessionBytes, bytesMax * limits.logoutShareMax);
    return Math.min(besideLogouts, Math.max(bytesMax - taken, Math.ceil(forUsers)));
  }

  /**
   * Marks a session as recently used, but only once the store is half full: an LRU update costs as
   * much as the lookup, and earlier uses no longer matter by the time the store is full.
   */
  used(row: number): void {
    const { bytesMax, countMax } = this.#bounds;
    const leastMax = Math.min(bytesMax, this.#memoryMax * (1 - limits.logoutShareMax));
    const isHalfFull = this.sessions * 2 > countMax || this.bytes * 2 > leastMax;
    if (isHalfFull) this.#segments.of(row).use(row);
  }

  sortByLastWrite(): void {
    const timeOf = (row: number): number => {
      const reader = this.#packed.open(row);
      for (let left = reader.count; left > 0; left--) reader.next();
      return reader.latestTime;
    };
    for (const segment of this.#segments.fallbacks) segment.sort(timeOf);
  }

  /** Promotes a session whose user has returned. Returns false if it was promoted already. */
  protect(row: number): boolean {
    const { isUsedOnce, promoted } = this.#segments.of(row);
    if (!isUsedOnce) return false;
    const { bytes } = this.#hooks.read(row);
    this.#segments.remove(row, bytes);
    this.#segments.add(row, bytes, promoted);
    return true;
  }

  /** Whether a new live record has a higher priority than those that it would evict. */
  outranks(record: StoredRecord): boolean {
    const target = this.#segmentFor(record, undefined);
    const hasRow = this.#countLeft() > 0;
    const displacesLogouts = hasRow && this.bytes + record.charge <= this.bytesMax * fullShare;
    if (displacesLogouts && this.#segments.isEvictedLast(target)) return true;
    const shortage = hasRow ? this.#byteShortage(target, record.charge) : this.#rowShortage(target);
    if (this.#segments.outranks({ ...shortage, target })) return true;
    // A small session also outranks the large ones of its own class.
    if (target.isLarge(record.charge) || !this.#evictsLargeFirst(target, shortage)) return false;
    return this.#segments.victim(shortage) === target;
  }

  /** Charges for a record that was just packed, and evicts to fit. `isLoaded`: see `Shortage`. */
  put(record: StoredRecord, isLoaded = false): void {
    if (record.hasEnded) {
      if (this.enforcedBy === "store") this.enforceLimits(undefined, record);
      return;
    }
    const bytes = record.charge;
    const before = record.place === "sessions" ? this.#segments.of(record.row) : undefined;
    const segment = this.#segmentFor(record, before);
    // A record with an unchanged charge keeps its LRU position.
    if (segment === before && bytes === record.bytes) return;
    this.remove(record);
    record.bytes = bytes;
    this.#putSession(record, segment, isLoaded);
  }

  /** Whether a record is a known session or belongs to sessions, unlike a lock or cache key. */
  isSession(record: StoredRecord): boolean {
    const evictionClass = this.classify(record);
    return evictionClass === "session" || evictionClass === "kept";
  }

  /** Takes the session off its LRU list, and stops charging for it. */
  remove(record: StoredRecord): void {
    if (record.place === "sessions") this.#segments.remove(record.row, record.bytes);
    if (this.largeIds.size > 0) this.largeIds.delete(record.id);
    record.place = "none";
  }

  /** Whether one more record of this charge fits without eviction. 0 means a tombstone. */
  fits(bytes: number): boolean {
    return bytes === 0
      ? this.#tombstonesLeft() >= 1
      : bytes <= this.#bytesLeft() && this.#countLeft() > 0;
  }

  /** Whether an expired record of this charge fits without dropping another. */
  fitsExpired(bytes: number): boolean {
    return this.fits(0) && this.#tombstones.expiredBytes + bytes <= this.#expiredBytesMax();
  }

  /** Like `fits`, for several records: each successful call of `takes` reserves capacity. */
  get room(): { takes(bytes: number): boolean } {
    let bytesLeft = this.#bytesLeft();
    let countLeft = this.#countLeft();
    let tombstonesLeft = this.#tombstonesLeft();
    const takes = (bytes: number) => {
      if (bytes === 0) return tombstonesLeft-- >= 1;
      if (bytes > bytesLeft || countLeft <= 0) return false;
      bytesLeft -= bytes;
      countLeft -= 1;
      return true;
    };
    return { takes };
  }

  /** Whether enough capacity is free to fetch evicted records again. */
  get canRefill(): boolean {
    const { countMax } = this.#bounds;
    return this.bytes < this.#evictsAt() * refillShare && this.sessions < countMax * refillShare;
  }

  #bytesLeft(): number {
    return Math.min(this.bytesMax * fullShare, this.#evictsAt()) - this.bytes;
  }

  #countLeft(): number {
    return this.#bounds.countMax * fullShare - this.sessions;
  }

  /** Aged tombstones make room for younger ones. */
  #tombstonesLeft(): number {
    const { size, agedSize, bytes } = this.#tombstones;
    const bytesLeft = this.#tombstoneBytesMax() - bytes;
    return Math.min(this.#bounds.tombstonesMax - size, bytesLeft / tombstoneBytesMax) + agedSize;
  }

  #tombstoneBytesMax(): number {
    return this.#memoryMax - Math.min(this.bytes, this.#evictsAt());
  }

  #expiredBytesMax(sessionBytes = Math.min(this.bytes, this.#evictsAt())): number {
    const { bytesMax } = this.#bounds;
    return Math.max(bytesMax - sessionBytes, bytesMax * limits.tombstoneReserveShare);
  }

  #segmentFor(record: StoredRecord, before: Segment | undefined): Segment {
    const first = this.#segments.firstOf(this.classify(record));
    return before === first.promoted || record.hasReturned ? first.promoted : first;
  }

  #byteShortage(target: Segment | undefined, added: number, isLoaded = false): Shortage {
    return { of: "bytes", max: this.#evictsAt(), target, added, isLoaded };
  }

  #rowShortage(target: Segment | undefined, isLoaded = false): Shortage {
    const max = Math.min(this.#bounds.countMax, this.sessions);
    return { of: "size", max, target, added: target ? 1 : 0, isLoaded };
  }

  #putSession(record: StoredRecord, segment: Segment, isLoaded: boolean): void {
    const { bytes } = record;
    // Evict before adding, or a record that is alone in its segment might evict itself.
    const fits =
      this.enforcedBy === "restore" ? bytes <= this.bytesMax : this.#free(bytes, segment, isLoaded);
    if (!fits) {
      this.#evict(record, segment);
      return;
    }
    record.place = "sessions";
    this.#segments.add(record.row, bytes, segment);
    if (record.isLarge) this.largeIds.add(record.id);
    // Large sessions have pages of their own, and the number of pages is limited.
    while (this.#packed.isFull) this.#evictOldest(this.#rowShortage(segment, isLoaded), record);
    if (this.enforcedBy === "restore") return;
    this.#limitExpired();
    while (this.#tombstones.bytes > this.#tombstoneBytesMax()) this.#hooks.dropTombstone("all");
  }

  /** Evicts until a session of this charge fits. Returns false if it is too large for that. */
  #free(bytes: number, segment: Segment, isLoaded: boolean): boolean {
    this.#limitExpired(undefined, bytes);
    const bytesMax = this.#evictsAt(this.#segments.isEvictedLast(segment) ? bytes : 0);
    if (bytes > bytesMax) return false;
    while (this.bytes + bytes > bytesMax)
      this.#evictOldest({ ...this.#byteShortage(segment, bytes, isLoaded), max: bytesMax });
    while (this.sessions >= this.#bounds.countMax)
      this.#evictOldest(this.#rowShortage(segment, isLoaded));
    return true;
  }

  #limitExpired(put?: StoredRecord, addedBytes = 0): void {
    while (this.#hasExpiredExcess(addedBytes)) this.#hooks.dropTombstone("expired", put);
  }

  /** After the retention, an expired session no longer displaces others. */
  #hasExpiredExcess(addedBytes = 0): boolean {
    const { expiredBytes } = this.#tombstones;
    if (expiredBytes <= this.#expiredBytesMax(this.bytes + addedBytes)) return false;
    return expiredBytes > this.#expiredBytesMax() || this.#hooks.hasOldExpired();
  }

  #hasTooManyTombstones(): boolean {
    return this.tombstones > this.#bounds.tombstonesMax || this.#tombstones.isFull;
  }

  /** Drops tombstones and evicts sessions until both are within their current limits. */
  enforceLimits(evictionsMax = Number.POSITIVE_INFINITY, put?: StoredRecord): boolean {
    const deadBytesMax = this.#tombstoneBytesMax();
    this.#limitExpired(put);
    while (this.#hasTooManyTombstones() || this.#tombstones.bytes > deadBytesMax)
      this.#hooks.dropTombstone("all", put);
    for (let left = evictionsMax; left > 0; left--) {
      if (this.bytes > this.#evictsAt()) this.#evictOldest(this.#byteShortage(undefined, 0));
      else if (this.sessions > this.countMax) this.#evictOldest(this.#rowShortage(undefined));
      else return true;
    }
    return false;
  }

  /**
   * Whether the large sessions of this segment go before its small ones. One large session takes the
   * room of thousands of users. But small sessions that fill the store are mostly abandoned, and must
   * not push out the large ones that are in use. A cache loses nothing either way.
   */
  #evictsLargeFirst(segment: Segment, { of, target, added }: Shortage): boolean {
    const { largeRows, largeBytes } = segment;
    if (largeRows.size === 0 || of !== "bytes" || this.#bounds.isCache) return false;
    const smallBytes = segment.bytes - largeBytes;
    if (smallBytes >= this.bytesMax * limits.smallSessionsShare) return false;
    if (!segment.isUsedOnce) return true;
    // A login must last until its next request. In a node that is always full, the next visitor
    // would evict it, so large ones keep their places while they take less room than the small ones,
    // or than is reserved for visitors.
    const addedBytes = target === segment && segment.isLarge(added) ? added : 0;
    if (largeRows.size === 1 && addedBytes === 0) return false;
    return largeBytes + addedBytes > Math.max(smallBytes, this.bytesMax * limits.reservedShare);
  }

  /** Returns false if each large session of the segment is in use. */
  #evictLarge(segment: Segment): boolean {
    for (const row of segment.largeRows) {
      const record = this.#hooks.read(row);
      if (this.#hooks.isInUse(record)) continue;
      this.remove(record);
      this.#evict(record, segment);
      return true;
    }
    return false;
  }

  /**
   * Evicts one session. Pinned ones get a second chance, and if a segment seems to hold no others,
   * the next segment is tried. `put` is the record just stored, which is not pinned yet. If it is
   * the victim, that same object is updated, so that its caller sees the eviction.
   */
  #evictOldest(shortage: Shortage, put?: StoredRecord): void {
    let segment = this.#segments.victim(shortage);
    assert(segment.oldest > 0, "one session fits in an empty store");
    if (this.#evictsLargeFirst(segment, shortage) && this.#evictLarge(segment)) return;
    const oldestOf = ({ oldest }: Segment) =>
      oldest === put?.row ? put : this.#hooks.read(oldest);
    let record = oldestOf(segment);
    const skipsMax = Math.min(limits.pinnedSkipsMax, 2 * (this.sessions + limits.pinnedSkipsInRow));
    let inRow = 0;
    let untried: Segment[] | undefined;
    for (let skips = 1; skips <= skipsMax; skips++) {
      const shouldStay = this.#hooks.isPinned(record) || this.#hooks.isInUse(record);
      if (!shouldStay && (record !== put || skips === 1)) break;
      segment.use(record.row);
      if (++inRow >= Math.min(limits.pinnedSkipsInRow, segment.size)) {
        if (!untried?.length)
          untried = this.#segments.fallbacks.filter((other) => other !== segment);
        segment = untried.shift() ?? segment;
        inRow = 0;
      }
      record = oldestOf(segment);
    }
    if (this.#hooks.isInUse(record)) {
      segment = this.#segments.fallbacks.find((other) => this.#skipsRetained(other)) ?? segment;
      record = oldestOf(segment);
    }
    this.remove(record);
    this.#evict(record, segment);
  }

  #evict(record: StoredRecord, from: Segment): void {
    if (from.holds === "keys" && !from.isUsedOnce) this.#bounds.onReusedKeyEvicted?.(record);
    this.#hooks.evicted(record, from);
  }

  /** Moves sessions that are in use off the LRU end. Returns false if the segment has no others. */
  #skipsRetained(segment: Segment): boolean {
    for (let left = segment.size; left > 0; left--) {
      if (!this.#hooks.isInUse(this.#hooks.read(segment.oldest))) return true;
      segment.use(segment.oldest);
    }
    return false;
  }
}
