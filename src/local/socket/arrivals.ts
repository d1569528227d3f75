import { limits } from "./limits.ts";
import type { Stalls } from "./stalls.ts";

/** A place in the client's input, counted in bytes from the start of the connection, and a time. */
interface Point {
  readonly offset: number;
  readonly ms: number;
}

/**
 * Tells since when each request of one connection has waited; overtaken-writes.ts says why that matters.
 *
 * A client whose socket is full keeps further requests in its own buffer, and sends them as soon as the
 * sidecar reads again. So for a moment after such a _backlog_, new input counts as old as the backlog.
 * A request that arrives after the reply to a read of the same record counts only from that reply.
 */
export class Arrivals {
  readonly #stalls: Stalls;
  readonly #nowMs: () => number;
  #receivedBytes = 0;
  #readMs = Number.NEGATIVE_INFINITY;
  /** The chunks whose requests have not begun, each with the time since when it has waited. */
  readonly #chunks: Point[] = [];
  /** Where the current request begins, and since when it has waited. */
  #offset = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #backlogSinceMs = Number.NEGATIVE_INFINITY;
  #backlogUntilMs = Number.NEGATIVE_INFINITY;
  /** For each record that was read during a backlog: how much had been received at the reply. */
  #replies: Map<string, Point> | undefined;
  #pausedMs: number | undefined;

  /** Reading `nowMs` reports a pause of the process to `stalls`. */
  constructor(stalls: Stalls, nowMs: () => number) {
    this.#stalls = stalls;
    this.#nowMs = nowMs;
  }

  received(bytes: number): void {
    const nowMs = this.#nowMs();
    const arrivalMs = this.#stalls.arrivalOf(this.#readMs, nowMs);
    const sentMs = arrivalMs < this.#backlogUntilMs ? this.#backlogSinceMs : arrivalMs;
    const mayHaveBeenFull = bytes >= limits.localBacklogBytesMin;
    if (mayHaveBeenFull && nowMs - arrivalMs >= limits.localStallMsMin)
      this.#beginBacklog(sentMs, nowMs);
    const chunks = this.#chunks;
    const isLater = sentMs >= (chunks.at(-1)?.ms ?? this.#sentMs) + limits.localArrivalStepMs;
    if (isLater && chunks.length < limits.localArrivalsMax)
      chunks.push({ offset: this.#receivedBytes, ms: sentMs });
    this.#receivedBytes += bytes;
    this.#readMs = nowMs;
  }

  /** The sidecar stops reading the socket, because it has enough input or the client does not read. */
  paused(): void {
    this.#pausedMs ??= this.#nowMs();
  }

  resumed(): void {
    const pausedMs = this.#pausedMs;
    if (pausedMs === undefined) return;
    const nowMs = this.#nowMs();
    this.#pausedMs = undefined;
    if (pausedMs < this.#backlogUntilMs) this.#backlogUntilMs += nowMs - pausedMs;
    else if (nowMs - pausedMs >= limits.localStallMsMin) this.#beginBacklog(pausedMs, nowMs);
  }

  /** The request that begins at this offset is the current one from now on. */
  begin(offset: number): void {
    const chunks = this.#chunks;
    this.#offset = offset;
    while (chunks.length > 0 && (chunks[0] as Point).offset <= offset)
      this.#sentMs = (chunks.shift() as Point).ms;
    if (this.#sentMs >= this.#backlogUntilMs) this.#replies = undefined;
  }

  /** Since when the current request has waited, if it concerns this record. */
  sentMsFor(id: string): number {
    const reply = this.#replies?.get(id);
    const isAfterReply = reply !== undefined && this.#offset >= reply.offset;
    return isAfterReply ? Math.max(reply.ms, this.#sentMs) : this.#sentMs;
  }

  /** Notes that the client is told the content of these records. */
  shown(ids: readonly string[]): void {
    const replies = this.#replies;
    if (replies === undefined) return;
    const reply = { offset: this.#receivedBytes, ms: this.#nowMs() };
    for (const id of ids)
      if (replies.size < limits.localBacklogReadsMax) replies.getOrInsert(id, reply);
  }

  #beginBacklog(sinceMs: number, nowMs: number): void {
    this.#backlogSinceMs = sinceMs;
    this.#backlogUntilMs = nowMs + limits.localBacklogMs;
    this.#replies = new Map();
  }
}
