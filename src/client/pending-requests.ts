import { requestIdMax } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { type SessioncastError, timedOut } from "./errors.ts";

interface Waiting {
  /** Reads the result; throws when it cannot be unpacked. */
  decode(reader: MsgpackReader): unknown;
  resolve(result: unknown): void;
  reject(error: SessioncastError): void;
  readonly id: number;
  /** By `performance.now`. */
  deadlineMs: number;
  /** How much longer it may take, because the sidecar waits for its peers. */
  readonly extraMs: number;
}

/** On every connection, the ids of the greeting and of what tracks; others come after. */
export const helloRequestId = 1;
export const trackRequestId = 2;

/** Places for requests, a power of two: at first, and as many as stay when none waits. */
const placesMin = 128;
const placesKept = 16_384;

/**
 * Requests that wait for a reply. All wait equally long, so they time out in the order in which
 * they came, and one timer for the oldest does for all. One with extra time gets its own timer then.
 */
export class PendingRequests {
  readonly #timeoutMs: number;
  /**
   * By the low bits of their ids, which are given in turn. Not a Map, as that makes a new table
   * whenever as many entries have gone as it has room for, and each table leads to the next: once
   * one has become old, V8's scavenger takes all that follow for alive, with the requests in them.
   */
  #places = placesFor(placesMin);
  /** Those in whose place a later one is now. */
  readonly #slow = new Map<number, Waiting>();
  readonly #overtime = new Map<number, { request: Waiting; timer: NodeJS.Timeout }>();
  #size = 0;
  readonly #emptied: () => void;
  readonly #expired: (sentMs: number) => void;
  #lastId = trackRequestId;
  #timer: NodeJS.Timeout | undefined;
  #isSending = false;

  /**
   * `emptied` is called whenever the last of the requests has been settled, `expired` after some
   * have timed out, of which the last was sent then.
   */
  constructor(timeoutMs: number, emptied: () => void, expired: (sentMs: number) => void) {
    this.#timeoutMs = timeoutMs;
    this.#emptied = emptied;
    this.#expired = expired;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns the id under which the reply will come. */
  add<T>(
    decode: (reader: MsgpackReader) => T,
    resolve: (result: T) => void,
    reject: (error: SessioncastError) => void,
    extraMs = 0,
  ): number {
    if (this.#size * 2 >= this.#places.length) this.#grow();
    const id = this.#lastId < requestIdMax ? this.#lastId + 1 : trackRequestId + 1;
    const place = id & (this.#places.length - 1);
    const before = this.#places[place];
    if (before !== undefined) this.#slow.set(before.id, before);
    const deadlineMs = performance.now() + this.#timeoutMs;
    this.#places[place] = { id, deadlineMs, extraMs, decode, resolve: resolve as never, reject };
    this.#lastId = id;
    this.#size += 1;
    if (this.#timer === undefined && this.#isSending) this.#watch(this.#timeoutMs);
    return id;
  }

  /** The time of requests runs from now on. Until then they have shared that of the attempt to connect. */
  start(): void {
    this.#isSending = true;
    for (const request of this.#byAge()) request.deadlineMs = performance.now() + this.#timeoutMs;
    if (this.#size > 0) this.#watch(this.#timeoutMs);
  }

  /** Undefined: none waits under this id (any more). */
  take(requestId: number): Waiting | undefined {
    const request = this.#remove(requestId);
    if (request === undefined) return undefined;
    this.#size -= 1;
    if (this.#size === 0) this.#settled();
    return request;
  }

  rejectAll(error: () => SessioncastError): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    this.#isSending = false;
    if (this.#size === 0) return;
    const late = [...this.#overtime.keys()].flatMap((id) => this.#remove(id) ?? []);
    const requests = [...late, ...this.#byAge()];
    this.#places = placesFor(placesMin);
    this.#slow.clear();
    this.#size = 0;
    this.#emptied();
    for (const request of requests) request.reject(error());
  }

  #remove(requestId: number): Waiting | undefined {
    const place = requestId & (this.#places.length - 1);
    const request = this.#places[place];
    if (request?.id === requestId) {
      this.#places[place] = undefined;
      return request;
    }
    const late = this.#overtime.get(requestId);
    const found = late?.request ?? this.#slow.get(requestId);
    clearTimeout(late?.timer);
    this.#overtime.delete(requestId);
    this.#slow.delete(requestId);
    return found;
  }

  *#byAge(): Generator<Waiting> {
    yield* this.#slow.values();
    const places = this.#places;
    for (let step = 1; step <= places.length; step++) {
      const request = places[(this.#lastId + step) & (places.length - 1)];
      if (request !== undefined) yield request;
    }
  }

  #grow(): void {
    const places = placesFor(this.#places.length * 2);
    for (const request of this.#places) {
      if (request !== undefined) places[request.id & (places.length - 1)] = request;
    }
    this.#places = places;
  }

  #settled(): void {
    if (this.#places.length > placesKept) this.#places = placesFor(placesKept);
    this.#emptied();
  }

  #watch(delayMs: number): void {
    // After the app has blocked the process, replies may lie unread in the socket although their
    // time is over: they are read before the verdict.
    this.#timer = setTimeout(() => setImmediate(() => this.#expire()), Math.ceil(delayMs));
    // The socket keeps the process alive while requests wait; the timer must not do so longer.
    this.#timer.unref();
  }

  #expire(): void {
    if (!this.#isSending) return;
    this.#timer = undefined;
    const nowMs = performance.now();
    let lastMs: number | undefined;
    for (const request of this.#byAge()) {
      if (request.deadlineMs > nowMs) {
        this.#watch(request.deadlineMs - nowMs);
        break;
      }
      if (request.extraMs > 0) {
        this.#prolong(request);
        continue;
      }
      this.take(request.id);
      lastMs = request.deadlineMs - this.#timeoutMs;
      request.reject(timedOut(this.#timeoutMs));
    }
    if (lastMs !== undefined) this.#expired(lastMs);
  }

  #prolong(request: Waiting): void {
    const { id, deadlineMs, extraMs } = request;
    const expire = () => {
      if (this.take(id) === undefined) return;
      request.reject(timedOut(this.#timeoutMs + extraMs));
      this.#expired(deadlineMs - this.#timeoutMs);
    };
    this.#remove(id);
    const timer = setTimeout(() => setImmediate(expire), extraMs).unref();
    this.#overtime.set(id, { request, timer });
  }
}

function placesFor(count: number): (Waiting | undefined)[] {
  return new Array<Waiting | undefined>(count).fill(undefined);
}
