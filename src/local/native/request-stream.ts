import { limits as protocolLimits } from "../../protocol/limits.ts";
import { FrameSplitter, frameHeaderBytes } from "../protocol/framing.ts";
import { limits } from "../protocol/limits.ts";
import { MsgpackReader } from "../protocol/msgpack-reader.ts";
import { decodeRequest } from "../protocol/request-decoder.ts";
import type { BadRequest, Request } from "../protocol/requests.ts";
import { limits as socketLimits } from "../socket/limits.ts";

type Requests = readonly (Request | BadRequest)[];

const none: Requests = [];
const noBytes = Buffer.alloc(0);

/**
 * The requests of one client, in their order. Several are decoded before the first of them is
 * served, so that they share one reading of the clock. As with `FrameSplitter` the caller
 * pulls: it calls `feed` with a chunk, then `next`. A caller that stops in between can go on later
 * from there.
 */
export class RequestStream {
  /** Counts the decoded requests that were large; see `LargeTransfers`. */
  largeRequests = 0;
  /** Where the request that `next` has last returned begins, in bytes from the first one fed. */
  offset = 0;
  readonly #decoded: (requests: Requests) => void;
  readonly #splitter: FrameSplitter;
  readonly #reader = new MsgpackReader();
  #ahead = none;
  #taken = 0;
  /** The offsets of the requests that were decoded ahead. */
  readonly #offsets: number[] = [];
  #decodedBytes = 0;

  /** `decoded` is called with the requests that come next, if there are several. */
  constructor(
    decoded: (requests: Requests) => void,
    frameBytesMax: number = limits.localFrameBytesMax,
  ) {
    this.#decoded = decoded;
    this.#splitter = new FrameSplitter(frameBytesMax);
  }

  /** The announced length of a request that is still arriving, or 0. */
  get awaitedBytes(): number {
    return this.#splitter.awaitedBytes;
  }

  /** Bytes that were fed and have not been decoded yet. */
  get unread(): number {
    return this.#splitter.unread;
  }

  /** Bytes held in memory of an incomplete request. */
  get heldBytes(): number {
    return this.#splitter.heldBytes;
  }

  /** Whether a frame above the limit was announced, and all requests before it were taken. */
  get oversize(): boolean {
    return this.#splitter.oversize && this.#taken === this.#ahead.length;
  }

  /** The chunk is read in place and must not change until `next` has returned undefined. */
  feed(chunk: Buffer): void {
    this.#splitter.feed(chunk);
  }

  /**
   * Undefined: there is no whole request yet, or the stream is `oversize`. At most `countMax`
   * requests are decoded ahead, this one included: as many as the caller is going to take.
   */
  next(countMax: number): Request | BadRequest | undefined {
    if (this.#taken < this.#ahead.length) {
      this.offset = this.#offsets[this.#taken] as number;
      return this.#ahead[this.#taken++];
    }
    this.offset = this.#decodedBytes;
    this.#ahead = none;
    this.#taken = 0;
    const first = this.#decodeOne();
    if (first === undefined || this.#splitter.unread === 0) return first;
    return this.#decodeBehind(first, Math.min(countMax, socketLimits.localRequestsAheadMax));
  }

  #decodeBehind(first: Request | BadRequest, countMax: number): Request | BadRequest {
    const ahead = [first];
    while (ahead.length < countMax) {
      this.#offsets[ahead.length] = this.#decodedBytes;
      const request = this.#decodeOne();
      if (request === undefined) break;
      ahead.push(request);
    }
    this.#ahead = ahead;
    this.#taken = 1;
    if (ahead.length > 1) this.#decoded(ahead);
    return first;
  }

  #decodeOne(): Request | BadRequest | undefined {
    const splitter = this.#splitter;
    if (!splitter.next()) return undefined;
    this.#decodedBytes += frameHeaderBytes + splitter.end - splitter.start;
    this.#reader.reset(splitter.buffer, splitter.start, splitter.end);
    const request = decodeRequest(this.#reader);
    if (splitter.end - splitter.start > protocolLimits.smallRecordBytesMax) {
      this.largeRequests += 1;
      // An idle client must not keep the memory of its last frame.
      splitter.release();
      this.#reader.reset(noBytes, 0, 0);
    }
    return request;
  }
}
