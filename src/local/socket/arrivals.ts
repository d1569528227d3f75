import { limits } from "./limits.ts";
import type { Stalls } from "./stalls.ts";

/** A place in the client's input, counted in bytes from the start of the connection, and a time. */
interface Point {
  readonly offset: number;
  readonly ms: number;
}

/** Input that has waited through a stall, and may have filled the socket. */
interface Backlog {
  readonly sinceMs: number;
  /** Until then, new input may come from the client's own buffer. */
  untilMs: number;
  /** Where the waiting input ends, and the room in the socket that its requests so far have left. */
  readonly endOffset: number;
  roomBytes: number;
}

/** Where a chunk begins, when it has arrived, and the backlog that it belongs to or follows. */
interface Chunk extends Point {
  readonly backlog: Backlog | undefined;
}

/**
 * Tells since when each request of one connection has waited; overtaken-writes.ts says why that matters.
 *
 * A client whose socket is full keeps further requests in its own buffer, and sends them as soon as the
 * sidecar reads again. So for a moment after such a _backlog_, new input counts as old as the backlog.
 * A request that arrives after the reply to a read of the same record counts only from that reply.
 *
 * A socket that was read empty does not show that the client's buffer is, since the client may be slow
 * to refill it. Only a socket that had room shows that. The kernel charges for each write, so the room
 * is known once the requests are counted, which is before the first later one begins.
 */
export class Arrivals {
  readonly #stalls: Stalls;
  readonly #nowMs: () => number;
  #receivedBytes = 0;
  #readMs = Number.NEGATIVE_INFINITY;
  /** The chunks whose requests have not begun. */
  readonly #chunks: Chunk[] = [];
  /** The chunk and the offset at which the current request begins, and since when it has waited. */
  #chunk: Chunk = { offset: 0, ms: Number.NEGATIVE_INFINITY, backlog: undefined };
  #offset = 0;
  #sentMs = Number.NEGATIVE_INFINITY;
  #backlog: Backlog | undefined;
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
    const mayHaveBeenFull = bytes >= limits.localBacklogBytesMin;
    if (mayHaveBeenFull && nowMs - arrivalMs >= limits.localStallMsMin)
      this.#beginBacklog(arrivalMs, nowMs, bytes);
    const backlog = this.#backlogAt(arrivalMs);
    const chunks = this.#chunks;
    const last = chunks.at(-1) ?? this.#chunk;
    // After a pause that the monotonic clock has missed, input may count as older than the last.
    const isOther =
      Math.abs(arrivalMs - last.ms) >= limits.localArrivalStepMs || backlog !== last.backlog;
    if (isOther && chunks.length < limits.localArrivalsMax)
      chunks.push({ offset: this.#receivedBytes, ms: arrivalMs, backlog });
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
    const backlog = this.#backlogAt(pausedMs);
    if (nowMs - pausedMs >= limits.localStallMsMin)
      this.#beginBacklog(pausedMs, nowMs, limits.localSocketRoomBytes);
    else if (backlog !== undefined) backlog.untilMs += nowMs - pausedMs;
  }

  /** The request that begins at this offset is the current one from now on. */
  begin(offset: number): void {
    const chunks = this.#chunks;
    this.#offset = offset;
    while (chunks.length > 0 && (chunks[0] as Chunk).offset <= offset)
      this.#chunk = chunks.shift() as Chunk;
    const { ms, backlog } = this.#chunk;
    this.#sentMs = ms;
    if (backlog !== undefined) {
      if (offset < backlog.endOffset) backlog.roomBytes -= limits.localWriteChargeBytes;
      else if (backlog.roomBytes > 0) backlog.untilMs = Number.NEGATIVE_INFINITY;
      if (backlog.roomBytes <= 0) this.#sentMs = backlog.sinceMs;
    }
    if (this.#backlogAt(this.#sentMs) === undefined) this.#replies = undefined;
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

  #backlogAt(ms: number): Backlog | undefined {
    const backlog = this.#backlog;
    return backlog !== undefined && ms < backlog.untilMs ? backlog : undefined;
  }

  /** A backlog that has not ended goes on, and its socket counts as full. */
  #beginBacklog(sinceMs: number, nowMs: number, waitingBytes: number): void {
    const earlier = this.#backlogAt(sinceMs);
    this.#backlog = {
      sinceMs: earlier?.sinceMs ?? sinceMs,
      untilMs: nowMs + limits.localBacklogMs,
      endOffset: this.#receivedBytes + waitingBytes,
      roomBytes: earlier === undefined ? limits.localSocketRoomBytes - waitingBytes : 0,
    };
    this.#replies = new Map();
  }
}
