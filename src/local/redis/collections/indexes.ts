import type { Held } from "../../../core/commands/key-commands.ts";
import { limits as readsLimits } from "../../../core/reconcile/limits.ts";
import type { KeyService, SessionService } from "../../service.ts";
import { pagePrefix } from "../keyspace/key-ids.ts";
import { PageMissing, walkPages } from "../keyspace/pages.ts";
import { type CollectionKind, holdsItems } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { IndexedItems } from "./indexed-items.ts";
import type { Index } from "./item-lookup.ts";
import { Loans } from "./loans.ts";
import { OwnItems } from "./own-items.ts";
import { PackedIndex } from "./packed-lookup.ts";

/** A command needs an index that is being built. It has written nothing. */
export class IndexPending extends Error {
  /** Calls back later, with false if the key has ended, was evicted or has become stale. */
  readonly wait: (done: (isBuilt: boolean) => void) => void;

  constructor(wait: IndexPending["wait"]) {
    super("an index is being built");
    this.wait = wait;
  }
}

/** A command needs more items at once than the memory for indexes holds. It has written nothing. */
export class KeyTooLarge extends Error {
  override readonly name = "KeyTooLarge";
}

export interface IndexCounters {
  indexesBuilt: number;
  /** The number of indexes that were dropped for lack of room. */
  indexesEvicted: number;
}

export interface IndexNeed {
  /** This is false if a count is enough. */
  readonly hasContent: boolean;
  /** If this is false, the index is built at once, however long that takes. */
  readonly mayWait: boolean;
  /** A scan reads a key with a packed index from its pages, and does not wait for that index. */
  readonly isScan?: boolean;
}

interface Cached {
  index: Index;
  /** Whether a command has asked it for items. */
  needsContent: boolean;
  /** Its keys in `#owners`. */
  readonly owned: string[];
  readonly staleMs: number | undefined;
  readonly waiters: ((isBuilt: boolean) => void)[];
  usedMs: number;
  /** When its pages were last marked as used, and those that are still to be marked. */
  markedMs: number;
  unmarked: Iterator<string> | undefined;
}

/**
 * An LRU cache of the indexes of large collections, bounded by bytes. An index is built on demand,
 * a slice per turn, and updated after each turn that changed one of its pages. Builds alternate
 * while there is room. After that only the oldest continues, so all together stay near twice the
 * bound. An index that would exceed the bound by itself becomes a `PackedIndex`.
 */
export class Indexes {
  bytes = 0;
  readonly bytesMax: number;
  readonly loans: Loans;
  readonly own = new OwnItems();
  readonly #service: SessionService;
  readonly #counters: IndexCounters;
  /** The indexes by the id of their key, least recently used first. */
  readonly #cached = new Map<string, Cached>();
  /** The indexes by the id of each page, or its group. After concurrent renames, two keys share their pages. */
  readonly #owners = new Map<string, readonly Cached[]>();
  readonly #changed = new Set<Cached>();
  /** The indexes with pages left to read or to mark as used, in round-robin order. */
  readonly #queue = new Set<Cached>();
  #isDue = false;

  constructor(
    service: SessionService,
    counters: IndexCounters,
    bytesMax: number = limits.redisIndexBytesDefault,
  ) {
    this.#service = service;
    this.#counters = counters;
    this.bytesMax = bytesMax;
    this.loans = new Loans(
      bytesMax,
      (source) => this.#cached.get((source as Index).id)?.index === source,
    );
  }

  /** This must be called for every change of a record. */
  changed(id: string): void {
    if (this.#owners.size === 0) return;
    this.#tell(this.#owners.get(id), id);
    if (id.startsWith(pagePrefix))
      this.#tell(this.#owners.get(id.slice(0, id.indexOf("/") + 1)), id);
  }

  #tell(owners: readonly Cached[] | undefined, id: string): void {
    if (owners === undefined) return;
    for (const cached of owners) {
      cached.index.changed(id);
      this.#changed.add(cached);
    }
    this.#runSoon();
  }

  /** Returns the current index of a key. Throws `IndexPending`, `PageMissing` or `KeyTooLarge`. */
  complete(top: Held, kind: CollectionKind, need: IndexNeed): Index {
    const index = this.present(top, kind, need);
    if (index.hasMissing) throw pagesMissingIn(index);
    if (need.hasContent && !index.hasContent) throw new KeyTooLarge();
    return index;
  }

  /** Returns the index even if it lacks evicted pages. Throws `IndexPending`. */
  present(top: Held, kind: CollectionKind, need: IndexNeed): Index {
    const { index, waiters } = this.#use(top, kind, need);
    if (!index.hasUnread || index.isObsolete) return index;
    if (need.isScan && index instanceof PackedIndex) return index;
    throw new IndexPending((done) => void waiters.push(done));
  }

  /**
   * A collection with a missing page counts as not empty. One of the first pages nearly always has
   * an item. If those are empty, an index spares later commands the search.
   */
  hasItems(keys: KeyService, top: Held, kind: CollectionKind): boolean {
    if (holdsItems(kind, top.record)) return true;
    // An index on the heap costs less than a walk, as in the sliding window of a rate limiter.
    // A packed index costs more, and its use may move it to the heap in the middle of a long removal.
    const isOnHeap = this.#cached.get(top.record.id)?.index instanceof IndexedItems;
    const emptyMax = isOnHeap ? 2 : limits.redisEmptyPagesMax;
    let pages = 0;
    for (const page of walkPages(keys, top)) {
      if (page === undefined || (page !== top && holdsItems(kind, page.record))) return true;
      // Records from a scan of the backing store have no index.
      if (++pages !== emptyMax || keys !== this.#service.keys) continue;
      const { index } = this.#use(top, kind, { hasContent: false, mayWait: true });
      if (!index.hasUnread) return index.size > 0 || index.hasMissing;
    }
    return false;
  }

  #use(top: Held, kind: CollectionKind, need: IndexNeed): Cached {
    const { id } = top.record;
    const sliceMax = this.bytes > 2 * this.bytesMax ? 1 : limits.redisSlicePages;
    const unreadMax = need.mayWait ? sliceMax : Number.POSITIVE_INFINITY;
    let cached = this.#cached.get(id);
    const isLarge = cached?.index instanceof PackedIndex && !cached.index.isSmall;
    if (cached !== undefined && this.#serves(cached, kind, need)) {
      cached.needsContent ||= need.hasContent && !need.isScan;
      cached.index.checkPages(top);
      // Commands that wait for a build do not add slices to it.
      this.#update(cached, need.mayWait && cached.waiters.length > 0 ? 0 : unreadMax);
    } else if (cached !== undefined) this.#drop(cached);
    const isPacked = isLarge && !cached?.index.isObsolete;
    cached = this.#cached.get(id);
    if (cached === undefined) {
      cached = this.#begin(id, kind, need, isPacked);
      this.#update(cached, unreadMax);
    }
    this.#touch(cached);
    return cached;
  }

  #serves(cached: Cached, kind: CollectionKind, { hasContent, isScan }: IndexNeed): boolean {
    const { index } = cached;
    if (this.#isStale(cached) || index.kind !== kind) return false;
    if (!(index instanceof PackedIndex)) return index.hasContent || !hasContent;
    return (index.hasContent || !hasContent || isScan || index.isTooLarge) && !index.isSmall;
  }

  /** A cache that has lost a write hides all its records, and reports no change of them. */
  #isStale({ staleMs }: Cached): boolean {
    return staleMs !== this.#service.backing?.staleMs();
  }

  #begin(id: string, kind: CollectionKind, need: IndexNeed, isPacked: boolean): Cached {
    const { keys, backing } = this.#service;
    this.#trim();
    const own = (page: string) => this.#own(cached, page);
    const needsContent = need.hasContent && !need.isScan;
    const of = { id, kind, hasContent: need.hasContent || kind !== "hash" };
    const index = new IndexedItems(keys, of, own, this.bytesMax);
    const nowMs = keys.nowMs();
    const times = { usedMs: nowMs, markedMs: nowMs, staleMs: backing?.staleMs() };
    const cached: Cached = {
      index,
      needsContent,
      owned: [],
      waiters: [],
      unmarked: undefined,
      ...times,
    };
    own(id);
    this.#cached.set(id, cached);
    this.bytes += index.bytes;
    this.#counters.indexesBuilt += 1;
    if (isPacked) this.#pack(cached);
    return cached;
  }

  #pack(cached: Cached): void {
    const { id, kind, bytes } = cached.index;
    const own = (page: string) => this.#own(cached, page);
    this.#disown(cached);
    own(id);
    const of = { id, kind, hasContent: cached.needsContent };
    cached.index = new PackedIndex(this.#service.keys, of, own, this.bytesMax);
    cached.unmarked = undefined;
    this.bytes += cached.index.bytes - bytes;
  }

  #own(cached: Cached, id: string): void {
    this.#owners.set(id, (this.#owners.get(id) ?? []).concat(cached));
    cached.owned.push(id);
  }

  #disown(cached: Cached): void {
    for (const id of cached.owned.splice(0)) {
      const others = this.#owners.get(id)?.filter((other) => other !== cached) ?? [];
      if (others.length > 0) this.#owners.set(id, others);
      else this.#owners.delete(id);
    }
  }

  /** Using an index marks its pages as used, or a full store would evict them first. */
  #touch(cached: Cached): void {
    const { index } = cached;
    if (!this.#cached.delete(index.id)) return;
    this.#cached.set(index.id, cached);
    const { keys } = this.#service;
    cached.usedMs = keys.nowMs();
    if (cached.usedMs - cached.markedMs < limits.redisIndexMarkEveryMs || keys.isRoomy()) return;
    cached.markedMs = cached.usedMs;
    cached.unmarked ??= index.pageIds();
    this.#queue.add(cached);
    this.#runSoon();
  }

  #update(cached: Cached, unreadMax: number): void {
    const { index } = cached;
    const { bytes } = index;
    index.update(unreadMax);
    this.#changed.delete(cached);
    this.bytes += index.bytes - bytes;
    if (index.isObsolete) this.#drop(cached);
    else if (index instanceof IndexedItems && index.bytes > this.bytesMax) {
      this.#pack(cached);
      this.#update(cached, unreadMax);
    } else if (index.hasUnread) this.#queue.add(cached);
    if (this.#queue.size > 0 || this.bytes > this.bytesMax) this.#runSoon();
  }

  #runSoon(): void {
    if (this.#isDue) return;
    this.#isDue = true;
    setImmediate(this.#run);
  }

  readonly #run = (): void => {
    const idleSinceMs = this.#service.keys.nowMs() - limits.redisIndexIdleMs;
    for (const cached of [...this.#changed]) {
      if (!this.#changed.has(cached)) continue;
      if (cached.usedMs < idleSinceMs) this.#drop(cached);
      else this.#update(cached, 0);
    }
    const [next] = this.#queue;
    if (next !== undefined) this.#takeTurn(next);
    this.#trim();
    this.#isDue = false;
    if (this.#queue.size + this.#changed.size > 0) this.#runSoon();
  };

  #takeTurn(cached: Cached): void {
    if (cached.index.hasUnread) this.#update(cached, limits.redisSlicePages);
    else this.#mark(cached);
    if (!this.#queue.has(cached)) return;
    const { index, waiters } = cached;
    const isDone = !index.hasUnread && cached.unmarked === undefined;
    if (isDone || this.bytes <= this.bytesMax) this.#queue.delete(cached);
    if (!isDone) this.#queue.add(cached);
    // Waiters run before the cache is trimmed, so even an index that does not fit serves them.
    if (!index.hasUnread) for (const done of waiters.splice(0)) done(!this.#isStale(cached));
  }

  #mark(cached: Cached): void {
    for (let left = limits.redisSlicePages; left > 0 && cached.unmarked !== undefined; left--) {
      const next = cached.unmarked.next();
      if (next.done) cached.unmarked = undefined;
      else this.#service.read(next.value);
    }
  }

  /** An index that exceeds the bound by itself is dropped first, and so displaces no other. */
  #trim(): void {
    this.loans.trim();
    if (this.bytes <= this.bytesMax) return;
    const lentBytes = this.loans.bytes;
    const built = [...this.#cached.values()].filter(
      ({ index, waiters }) => !index.hasUnread && waiters.length === 0,
    );
    let bytes = built.reduce((sum, { index }) => sum + index.bytes, 0);
    const tooLarge = built.filter(({ index }) => index.bytes > this.bytesMax);
    for (const cached of new Set([...tooLarge, ...built])) {
      if (bytes <= this.bytesMax && this.bytes + lentBytes <= 2 * this.bytesMax) break;
      bytes -= cached.index.bytes;
      this.#counters.indexesEvicted += 1;
      this.#drop(cached);
    }
  }

  #drop(cached: Cached): void {
    const { index, waiters } = cached;
    this.#cached.delete(index.id);
    this.#changed.delete(cached);
    this.#queue.delete(cached);
    this.bytes -= index.bytes;
    this.#disown(cached);
    // Another command may be in the middle of its reply.
    for (const done of waiters.splice(0)) setImmediate(done, false);
  }
}

/**
 * A few pages, such as those that peers have just added, are fetched by themselves. If many are
 * missing, a walk through the key finds those below them in fewer rounds.
 */
function pagesMissingIn(index: Index): PageMissing {
  const ids = [...new Set(index.missing.values())];
  const wanted = ids.length <= readsLimits.readRepairBatchMax ? ids : [index.id];
  return new PageMissing(wanted, ids[0], index.id);
}
