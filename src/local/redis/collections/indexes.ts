import type { Held } from "../../../core/commands/key-commands.ts";
import type { KeyService, SessionService } from "../../service.ts";
import { type CollectionKind, holdsItems } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { IndexedItems } from "./indexed-items.ts";
import { PageMissing, walkPages } from "./pages.ts";

/** A command needs an index that is being built. It has written nothing. */
export class IndexPending extends Error {
  /** Calls back later, with false if the key has ended, was evicted or has become stale. */
  readonly wait: (done: (isBuilt: boolean) => void) => void;

  constructor(wait: IndexPending["wait"]) {
    super("an index is being built");
    this.wait = wait;
  }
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
}

interface Cached {
  readonly index: IndexedItems;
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
 * while there is room. After that only the oldest continues, so at most one collection exceeds the
 * bound.
 */
export class Indexes {
  readonly #service: SessionService;
  readonly #counters: IndexCounters;
  readonly #bytesMax: number;
  /** The indexes by the id of their key, least recently used first. */
  readonly #cached = new Map<string, Cached>();
  /** The indexes by the id of each page. After concurrent renames, two keys share their pages. */
  readonly #owners = new Map<string, readonly Cached[]>();
  readonly #changed = new Set<Cached>();
  /** The indexes with pages left to read or to mark as used, in round-robin order. */
  readonly #queue = new Set<Cached>();
  #bytes = 0;
  #isDue = false;

  constructor(
    service: SessionService,
    counters: IndexCounters,
    bytesMax: number = limits.redisIndexBytesDefault,
  ) {
    this.#service = service;
    this.#counters = counters;
    this.#bytesMax = bytesMax;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** This must be called for every change of a record. */
  changed(id: string): void {
    const owners = this.#owners.size > 0 ? this.#owners.get(id) : undefined;
    if (owners === undefined) return;
    for (const cached of owners) {
      cached.index.changed(id);
      this.#changed.add(cached);
    }
    this.#runSoon();
  }

  /** Returns the current index of a key. Throws `IndexPending` or `PageMissing`. */
  complete(top: Held, kind: CollectionKind, need: IndexNeed): IndexedItems {
    const index = this.present(top, kind, need);
    if (index.hasMissing) throw new PageMissing([index.id]);
    return index;
  }

  /** Returns the index even if it lacks evicted pages. Throws `IndexPending`. */
  present(top: Held, kind: CollectionKind, need: IndexNeed): IndexedItems {
    const { index, waiters } = this.#use(top, kind, need);
    if (!index.hasUnread || index.isObsolete) return index;
    throw new IndexPending((done) => void waiters.push(done));
  }

  /**
   * A collection with a missing page counts as not empty. One of the first pages nearly always has
   * an item. If those are empty, an index spares later commands the search.
   */
  hasItems(keys: KeyService, top: Held, kind: CollectionKind): boolean {
    if (holdsItems(kind, top.record)) return true;
    let pages = 0;
    for (const page of walkPages(keys, top)) {
      if (page === undefined || holdsItems(kind, page.record)) return true;
      // Records from a scan of the backing store have no index.
      if (++pages !== limits.redisEmptyPagesMax || keys !== this.#service.keys) continue;
      const { index } = this.#use(top, kind, { hasContent: false, mayWait: true });
      if (!index.hasUnread) return index.size > 0 || index.hasMissing;
    }
    return false;
  }

  #use(top: Held, kind: CollectionKind, need: IndexNeed): Cached {
    const { id } = top.record;
    const unreadMax = need.mayWait ? limits.redisSlicePages : Number.POSITIVE_INFINITY;
    let cached = this.#cached.get(id);
    if (cached !== undefined && this.#serves(cached, kind, need)) {
      cached.index.checkPages(top);
      // Commands that wait for a build do not add slices to it.
      this.#update(cached, need.mayWait && cached.waiters.length > 0 ? 0 : unreadMax);
    } else if (cached !== undefined) this.#drop(cached);
    cached = this.#cached.get(id);
    if (cached === undefined) {
      cached = this.#begin(id, kind, need.hasContent || kind !== "hash");
      this.#update(cached, unreadMax);
    }
    this.#touch(cached);
    return cached;
  }

  #serves(cached: Cached, kind: CollectionKind, { hasContent }: IndexNeed): boolean {
    const { index } = cached;
    return !this.#isStale(cached) && index.kind === kind && (index.hasContent || !hasContent);
  }

  /** A cache that has lost a write hides all its records, and reports no change of them. */
  #isStale({ staleMs }: Cached): boolean {
    return staleMs !== this.#service.backing?.staleMs();
  }

  #begin(id: string, kind: CollectionKind, hasContent: boolean): Cached {
    const { keys, backing } = this.#service;
    this.#trim();
    const own = (page: string) =>
      this.#owners.set(page, (this.#owners.get(page) ?? []).concat(cached));
    const index = new IndexedItems(keys, { id, kind, hasContent }, own);
    const nowMs = keys.nowMs();
    const times = { usedMs: nowMs, markedMs: nowMs, staleMs: backing?.staleMs() };
    const cached: Cached = { index, waiters: [], unmarked: undefined, ...times };
    own(id);
    this.#cached.set(id, cached);
    this.#bytes += index.bytes;
    this.#counters.indexesBuilt += 1;
    return cached;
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
    this.#bytes += index.bytes - bytes;
    if (index.isObsolete) this.#drop(cached);
    else if (index.hasUnread) this.#queue.add(cached);
    if (this.#queue.size > 0 || this.#bytes > this.#bytesMax) this.#runSoon();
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
    const { index, waiters } = cached;
    if (index.hasUnread) this.#update(cached, limits.redisSlicePages);
    else this.#mark(cached);
    if (!this.#queue.has(cached)) return;
    const isDone = !index.hasUnread && cached.unmarked === undefined;
    if (isDone || this.#bytes <= this.#bytesMax) this.#queue.delete(cached);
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
    if (this.#bytes <= this.#bytesMax) return;
    const built = [...this.#cached.values()].filter(
      ({ index, waiters }) => !index.hasUnread && waiters.length === 0,
    );
    let bytes = built.reduce((sum, { index }) => sum + index.bytes, 0);
    const tooLarge = built.filter(({ index }) => index.bytes > this.#bytesMax);
    for (const cached of new Set([...tooLarge, ...built])) {
      if (bytes <= this.#bytesMax) break;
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
    this.#bytes -= index.bytes;
    for (const id of index.pageIds()) {
      const others = this.#owners.get(id)?.filter((other) => other !== cached) ?? [];
      if (others.length > 0) this.#owners.set(id, others);
      else this.#owners.delete(id);
    }
    // Another command may be in the middle of its reply.
    for (const done of waiters.splice(0)) setImmediate(done, false);
  }
}
