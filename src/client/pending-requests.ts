import { requestIdMax } from "../local/protocol/messages.ts";
import type { MsgpackReader } from "../local/protocol/msgpack-reader.ts";
import { type SessioncastError, timedOut } from "./errors.ts";

/** Returns how much longer a request may take once the common timeout has passed. */
export type Overtime = (sentMs: number) => number;

interface Waiting {
  /** Reads the result; throws when it cannot be unpacked. */
  decode(reader: MsgpackReader): unknown;
  resolve(result: unknown): void;
  reject(error: SessioncastError): void;
  readonly id: number;
  /** When the request times out, by `performance.now`. */
  deadlineMs: number;
  /** Set if the request may take longer, because the sidecar waits for its peers. */
  readonly overtime: Overtime | undefined;
}

/** On each connection, the greeting and the tracking request have these ids. Others come after. */
export const helloRequestId = 1;
export const trackRequestId = 2;

/** The initial size of the table of requests, and its size when idle. It is a power of two. */
const placesMin = 128;
const placesKept = 16_384;

/**
 * The requests that wait for a reply. All have the same timeout, so one timer for the oldest is
 * enough. A request with extra time gets its own timer once the common timeout has passed.
 */
export class PendingRequests {
  readonly #timeoutMs: number;
  /**
   * The requests, indexed by the low bits of their consecutive ids. A Map would keep replacing its
   * table, and each old table points to the next. Once one is promoted, V8's scavenger keeps all
   * later ones alive, with the requests in them.
   */
  #places = placesFor(placesMin);
  /** The requests whose place in the table a later one has taken. */
  readonly #slow = new Map<number, Waiting>();
  readonly #overtime = new Map<number, { request: Waiting; timer: NodeJS.Timeout }>();
  #size = 0;
  readonly #emptied: () => void;
  readonly #expired: (sentMs: number) => void;
  #lastId = trackRequestId;
  #timer: NodeJS.Timeout | undefined;
  #isSending = false;

  /**
   * Calls `emptied` when no request is left, and `expired` after timeouts, with the time at which
   * the last of those requests was sent.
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
    overtime?: Overtime,
  ): number {
    if (this.#size * 2 >= this.#places.length) this.#grow();
    const id = this.#lastId < requestIdMax ? this.#lastId + 1 : trackRequestId + 1;
    const place = id & (this.#places.length - 1);
    const before = this.#places[place];
    if (before !== undefined) this.#slow.set(before.id, before);
    const deadlineMs = performance.now() + this.#timeoutMs;
    this.#places[place] = { id, deadlineMs, overtime, decode, resolve: resolve as never, reject };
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

  /** The time of the last `count` requests runs from now on, since the app may have been busy until their write. */
  restartLast(count: number): void {
    const deadlineMs = count > 0 ? performance.now() + this.#timeoutMs : 0;
    for (let id = this.#lastId; id > this.#lastId - count; id--) {
      const request = this.#places[id & (this.#places.length - 1)];
      if (request?.id === id) request.deadlineMs = deadlineMs;
    }
  }

  /** Removes and returns the request with this id, if it still waits. */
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
    // The check waits one turn, since replies may lie unread if the app has blocked the process.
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
      const sentMs = request.deadlineMs - this.#timeoutMs;
      const extraMs = request.overtime?.(sentMs) ?? 0;
      if (extraMs > 0) {
        this.#prolong(request, extraMs);
        continue;
      }
      this.take(request.id);
      lastMs = sentMs;
      request.reject(timedOut(this.#timeoutMs));
    }
    if (lastMs !== undefined) this.#expired(lastMs);
  }

  #prolong(request: Waiting, extraMs: number): void {
    const { id, deadlineMs } = request;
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
