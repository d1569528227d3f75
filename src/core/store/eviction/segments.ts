import { limits as protocolLimits } from "../../../protocol/limits.ts";
import type { Counters } from "../../counters.ts";
import { limits } from "../limits.ts";
import type { RecordRows } from "../packed/record-rows.ts";
import type { EvictionClass } from "./eviction-class.ts";
import { LruList, listNumberOf } from "./lru-list.ts";

/** One LRU list of a class: either its records that were used once, or those that were used again. */
export class Segment extends LruList {
  readonly holds: "sessions" | "locks" | "keys";
  /** The segment to which a record moves when it is reused. */
  readonly promoted: Segment;
  /** The rows of the large sessions in this list, the least recently used first. */
  readonly largeRows = new Set<number>();
  /** The charge of the large sessions. */
  largeBytes = 0;

  constructor(rows: RecordRows, number: number, holds: Segment["holds"], promoted?: Segment) {
    super(rows, number);
    this.holds = holds;
    this.promoted = promoted ?? this;
  }

  get isUsedOnce(): boolean {
    return this.promoted !== this;
  }

  /** Whether a record with this charge counts as a large session here. */
  isLarge(bytes: number): boolean {
    return bytes > protocolLimits.smallRecordBytesMax && this.holds === "sessions";
  }

  override add(row: number, bytes: number): void {
    super.add(row, bytes);
    if (!this.isLarge(bytes)) return;
    this.largeRows.add(row);
    this.largeBytes += bytes;
  }

  override remove(row: number, bytes: number): void {
    super.remove(row, bytes);
    if (!this.isLarge(bytes)) return;
    this.largeRows.delete(row);
    this.largeBytes -= bytes;
  }

  override use(row: number): void {
    super.use(row);
    if (this.largeRows.size > 0 && this.largeRows.delete(row)) this.largeRows.add(row);
  }
}

export function countEviction(counters: Counters["store"], { holds, isUsedOnce }: Segment): void {
  counters.evicted += 1;
  if (isUsedOnce) counters.evictedOneVisit += 1;
  if (holds === "keys") counters.evictedKeys += 1;
  else if (holds === "locks") counters.evictedLocks += 1;
  else if (!isUsedOnce) counters.evictedUsers += 1;
}

/** Describes the limit that was reached, and the record that has to fit. */
export interface Shortage {
  readonly of: "bytes" | "size";
  readonly max: number;
  /** The segment that the record enters, or undefined if the limit was lowered. */
  readonly target: Segment | undefined;
  /** The amount that the record adds to that segment. */
  readonly added: number;
  /** Whether the record was loaded from a backing store, which also has whatever it evicts. */
  readonly isLoaded: boolean;
}

/**
 * Chooses what a full store evicts. Sessions, and the other keys of each database, each have a
 * segmented LRU (Karedla, Love and Wherry 1994): a record is promoted when it is used again,
 * and records that were used only once are evicted first, so that a crawler evicts only its own sessions.
 *
 * Returning users and locks are evicted last. A share of the capacity is reserved for the rest, or
 * no new user's session would survive until the next visit, and no counter could count. Probable
 * sessions belong to that rest, so that a wrong guess costs no known user anything. Within it they
 * are evicted last, in the same way.
 */
export class Segments {
  readonly #rows: RecordRows;
  readonly #all: Segment[] = [];
  readonly #users: Segment;
  readonly #visitors: Segment;
  readonly #locks: Segment;
  readonly #probable: Segment;
  /** The used-once segment of each database that has had a key, by its number and as a list. */
  readonly #byDatabase: (Segment | undefined)[] = [];
  readonly #databases: Segment[] = [];
  size = 0;
  bytes = 0;

  constructor(rows: RecordRows) {
    this.#rows = rows;
    this.#users = this.#make("sessions");
    this.#visitors = this.#make("sessions", this.#users);
    this.#locks = this.#make("locks");
    this.#probable = this.#make("keys");
  }

  /** The charge of the records that are evicted last: returning users and locks. */
  get evictedLastBytes(): number {
    return this.#users.bytes + this.#locks.bytes;
  }

  isEvictedLast(segment: Segment): boolean {
    return segment === this.#users || segment === this.#locks;
  }

  /** The row must be in a segment. */
  of(row: number): Segment {
    return this.#all[listNumberOf(this.#rows, row)] as Segment;
  }

  /** The segment that a new record of this class enters. */
  firstOf(evictionClass: EvictionClass): Segment {
    if (typeof evictionClass === "number") {
      return this.#byDatabase[evictionClass] ?? this.#addDatabase(evictionClass);
    }
    if (evictionClass === "session") return this.#visitors;
    if (evictionClass === "probable") return this.#probable;
    return evictionClass === "kept" ? this.#users : this.#locks;
  }

  add(row: number, bytes: number, segment: Segment): void {
    segment.add(row, bytes);
    this.size += 1;
    this.bytes += bytes;
  }

  remove(row: number, bytes: number): void {
    this.of(row).remove(row, bytes);
    this.size -= 1;
    this.bytes -= bytes;
  }

  /** The non-empty segments, in the order to try if the victim segment cannot evict. */
  get fallbacks(): Segment[] {
    const keys = [...this.#databases, ...this.#databases.map(({ promoted }) => promoted)];
    const others = [this.#visitors, this.#probable, this.#users, this.#locks];
    return [...keys, ...others].filter(({ size }) => size > 0);
  }

  /** Chooses the segment to evict from. It is empty only if all are. */
  victim(shortage: Shortage): Segment {
    const { of, max, target, added } = shortage;
    const users = amountOf(this.#users, of);
    const visitors = amountOf(this.#visitors, of);
    const locks = amountOf(this.#locks, of);
    const share = max * limits.reservedShare;
    // Any small key that is set with NX looks like a lock, and a cache may have many of those.
    const surplusLocks = locks > share ? locks : 0;
    const probable = amountOf(this.#probable, of);
    const keys = amountOf(this, of) - users - visitors - probable - locks + surplusLocks;
    const rest = keys + visitors + probable;
    if (rest === 0) return users > 0 ? this.#users : this.#locks;
    const isKey = target?.holds === "keys";
    const restAfter = isKey || target === this.#visitors ? rest + added : rest;
    if (users > 0 && restAfter <= share) return this.#users;
    // With a backing store, returning users always fill the store, and a large key must still fit.
    if (isKey && shortage.isLoaded && users > rest) return this.#users;
    if (probable > keys + visitors) {
      const isSqueezed = restAfter - probable <= share || (isKey && shortage.isLoaded);
      if (isSqueezed || probable === rest) return this.#probable;
    }
    // Probable sessions may really be a cache, so they must not crowd out fewer known sessions.
    if (visitors >= keys) return isKey && probable > visitors ? this.#probable : this.#visitors;
    const largest = this.#largestDatabase(of);
    const unread = largest === undefined ? 0 : amountOf(largest, of);
    // A crawler must not evict reused keys: they may be sessions that no rule matches.
    const isCrawled = target?.holds === "sessions" && visitors > share;
    if (isCrawled && visitors >= unread) return this.#visitors;
    if (largest === undefined || surplusLocks > totalOf(largest, of)) return this.#locks;
    return unread > totalOf(largest, of) * limits.reservedShare ? largest : largest.promoted;
  }

  /** Whether a record for `target` has a higher priority than the one that it would evict. */
  outranks(shortage: Shortage & { readonly target: Segment }): boolean {
    const victim = this.victim(shortage);
    const { target } = shortage;
    if (victim === this.#probable) return this.isEvictedLast(target);
    return victim.size > 0 && ![this.#users, target, target.promoted].includes(victim);
  }

  /** Returns the used-once segment of the largest database, or undefined if all are empty. */
  #largestDatabase(of: Shortage["of"]): Segment | undefined {
    let largest: Segment | undefined;
    let most = 0;
    for (const database of this.#databases) {
      const total = totalOf(database, of);
      if (total <= most) continue;
      largest = database;
      most = total;
    }
    return largest;
  }

  #addDatabase(database: number): Segment {
    const usedOnce = this.#make("keys", this.#make("keys"));
    this.#byDatabase[database] = usedOnce;
    this.#databases.push(usedOnce);
    return usedOnce;
  }

  #make(holds: Segment["holds"], promoted?: Segment): Segment {
    const segment = new Segment(this.#rows, this.#all.length, holds, promoted);
    this.#all.push(segment);
    return segment;
  }
}

function amountOf(records: Segment | Segments, of: Shortage["of"]): number {
  return of === "bytes" ? records.bytes : records.size;
}

function totalOf(usedOnce: Segment, of: Shortage["of"]): number {
  return amountOf(usedOnce, of) + amountOf(usedOnce.promoted, of);
}
