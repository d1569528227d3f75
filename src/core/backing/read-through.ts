import type { Now } from "../../base/now.ts";
import type { Cache, SharedParts } from "./cache.ts";
import { limits } from "./limits.ts";
import { type Answer, hasFailed, type Requests } from "./requests.ts";
import type { Mark } from "./validity.ts";

interface Read {
  readonly id: string;
  readonly waiters: ((isValid: boolean) => void)[];
  isSent: boolean;
  tries: number;
  beganMs?: number;
}

interface Parts extends SharedParts {
  readonly requests: Requests;
  readonly cache: Cache;
}

/**
 * Whether to repeat a read whose result was outdated on arrival. After a gap, every peer's notices
 * invalidate the cache for seconds, so a fixed number of tries would fail in a large cluster.
 */
export function mayRetry(tries: number, isInvalidated: boolean, waitedMs: number): boolean {
  return (
    tries < limits.backingReadTriesMax || (isInvalidated && waitedMs < limits.backingReadMsMax)
  );
}

/**
 * Reads cache misses from the backing store, batched per turn and without duplicate ids. A batch
 * leaves out large sessions, which are then read one at a time beside the batches.
 */
export class ReadThrough {
  readonly #parts: Parts;
  /** The latest read of each id. */
  readonly #reads = new Map<string, Read>();
  waiters = 0;
  #queue: Read[] = [];
  readonly #largeQueue: Read[] = [];
  #isReadingLarge = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  isReading(id: string): boolean {
    return this.#reads.size > 0 && this.#reads.has(id);
  }

  get dueMs(): number {
    const isDue = this.#queue.length > 0 || (this.#largeQueue.length > 0 && !this.#isReadingLarge);
    return isDue ? Number.NEGATIVE_INFINITY : Number.POSITIVE_INFINITY;
  }

  /** With `force`, a read in flight is not reused. Fails at once if too many commands wait. */
  read(id: string, force: boolean, done: (isValid: boolean) => void): void {
    if (this.waiters >= limits.backingWaitersMax) {
      this.#parts.counters.backing.readsRefused += 1;
      done(false);
      return;
    }
    let read = this.#reads.get(id);
    if (read === undefined || (force && read.isSent)) {
      read = { id, waiters: [], isSent: false, tries: 0 };
      this.#reads.set(id, read);
      this.#queue.push(read);
    }
    read.waiters.push(done);
    this.waiters += 1;
  }

  tick(now: Now): void {
    if (this.#largeQueue.length > 0 && !this.#isReadingLarge) {
      this.#isReadingLarge = true;
      this.#send(this.#largeQueue.splice(0, 1), true, now);
    }
    if (this.#queue.length === 0) return;
    const queue = this.#queue;
    this.#queue = [];
    for (let at = 0; at < queue.length; at += limits.backingBatchMax)
      this.#send(queue.slice(at, at + limits.backingBatchMax), false, now);
  }

  #send(reads: readonly Read[], takesLarge: boolean, now: Now): void {
    const mark = this.#parts.validity.mark(now.monotonicMs);
    for (const read of reads) {
      read.isSent = true;
      read.beganMs ??= now.monotonicMs;
    }
    this.#parts.counters.backing.reads += reads.length;
    const request = { kind: "load", ids: reads.map(({ id }) => id), takesLarge } as const;
    this.#parts.requests.send(request, limits.backingReadMsMax, now, (answer, then) => {
      if (takesLarge) this.#isReadingLarge = false;
      this.#answered(reads, answer, mark, then);
    });
  }

  /** The commands of one record run before the next is merged, which might evict it. */
  #answered(reads: readonly Read[], answer: Answer, mark: Mark, now: Now): void {
    const found = new Map(answer.records.map((record) => [record.id, record]));
    const isInvalidated = mark.atMs <= this.#parts.validity.staleMs;
    for (const read of reads) {
      const { id } = read;
      if (answer.large?.includes(id)) {
        read.isSent = false;
        this.#largeQueue.push(read);
        continue;
      }
      const isFailed = hasFailed(answer, id);
      const isNew = found.has(id) && !this.#parts.validity.isUsable(id);
      const isValid = !isFailed && this.#parts.cache.take(id, found.get(id), mark, now);
      if (
        !isValid &&
        !isFailed &&
        mayRetry(++read.tries, isInvalidated, now.monotonicMs - (read.beganMs ?? 0))
      ) {
        read.isSent = false;
        this.#queue.push(read);
        continue;
      }
      if (!isValid) this.#parts.counters.backing.readsFailed += 1;
      else if (isNew) {
        this.#parts.store.protect(id);
        this.#parts.cache.share(id);
      }
      if (this.#reads.get(id) === read) this.#reads.delete(id);
      this.waiters -= read.waiters.length;
      for (const done of read.waiters) done(isValid);
    }
  }
}
