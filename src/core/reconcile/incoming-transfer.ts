import { middlesOf } from "../../base/median.ts";
import { type Chunk, type Credit, Tag, type TrieRange } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { inquiryOf } from "../latency/inquiry.ts";
import type { Peer } from "../membership/peer.ts";
import { baseRoundTripMs } from "../peer-view.ts";
import { BlockAssembler, type TransferBlock } from "./block-assembler.ts";
import { limits } from "./limits.ts";

/**
 * The result of adding a chunk. `surplus`: it is a duplicate, or no credit was given for it. The
 * blocks are views that are valid until the next chunk is added.
 */
export type Progress =
  | { readonly state: "running" | "done"; readonly blocks: readonly TransferBlock[] }
  | { readonly state: "surplus" }
  | { readonly state: "broken" };

/**
 * The receiver's side of a transfer. It paces the donor with credits: one for every few chunks, and
 * one whenever chunks stop coming, which also tells the donor what was lost.
 */
export class IncomingTransfer {
  readonly id: number;
  readonly peer: Peer;
  readonly ranges: readonly TrieRange[];
  /** Records of this transfer that changed something here. */
  changes = 0;
  /** Records not merged, because the store was full or their stamps were in the future. */
  skipped = 0;
  skewed = 0;
  /** When a part of a large session last arrived. */
  largeProgressMs = Number.NEGATIVE_INFINITY;
  readonly #assembler = new BlockAssembler();
  readonly #waiting = new Map<number, Uint8Array>();
  #next = 0;
  #highest = -1;
  #lastIndex = Number.POSITIVE_INFINITY;
  #sinceCredit = 0;
  #window = Number.POSITIVE_INFINITY;
  /** The times between the last chunks. */
  readonly #gapsMs = new Array<number>(limits.transferGapSamples).fill(0);
  /** When a frame was last sent or received, and the earliest time for a repeat after that. */
  #activeMs: number;
  #notBeforeMs = Number.NEGATIVE_INFINITY;
  #progressMs: number;

  constructor(id: number, peer: Peer, ranges: readonly TrieRange[], nowMs: number) {
    this.id = id;
    this.peer = peer;
    this.ranges = ranges;
    this.#activeMs = nowMs;
    this.#progressMs = nowMs;
  }

  add(chunk: Chunk, nowMs: number): Progress {
    const outside = chunk.index >= this.#next + protocolLimits.transferWindowChunks;
    if (outside || chunk.index < this.#next || this.#waiting.has(chunk.index)) {
      return { state: "surplus" };
    }
    if (chunk.last) this.#lastIndex = chunk.index;
    // A longer gap is a stall or a loss, and says nothing about the bandwidth.
    if (nowMs - this.#progressMs < limits.transferCreditMs) {
      this.#gapsMs.shift();
      this.#gapsMs.push(nowMs - this.#progressMs);
    }
    this.#highest = Math.max(this.#highest, chunk.index);
    this.#progressMs = nowMs;
    this.#sinceCredit += 1;
    this.#activeMs = nowMs;
    this.#notBeforeMs = nowMs;
    if (this.#assembler.awaitedBytes > protocolLimits.smallRecordBytesMax)
      this.largeProgressMs = nowMs;
    if (chunk.index === this.#next) return this.#advance(chunk.bytes);
    // Copies the view into the datagram. On a Buffer, `slice()` would not copy.
    this.#waiting.set(chunk.index, new Uint8Array(chunk.bytes));
    return { state: "running", blocks: [] };
  }

  #retryMs(nowMs: number): number {
    const leastMs = isNarrow(this.#window)
      ? limits.transferCreditNarrowMs
      : limits.transferCreditMs;
    return Math.max(leastMs, inquiryOf(this.peer).patienceMs(nowMs));
  }

  /** Whether enough chunks have arrived to send a credit before `dueMs`. */
  isCreditDue(isSpared: boolean): boolean {
    if (isSpared && !isNarrow(this.#window)) return false;
    return this.#sinceCredit >= Math.min(limits.transferCreditEveryChunks, this.#window / 2);
  }

  /**
   * The window that keeps the link busy: twice its bandwidth-delay product, as in BBR, and a short
   * queue. More would only delay the donor's answers to clients. Chunks leave the donor in bursts, so
   * their usual gap shows the bandwidth, however distant it is.
   */
  get linkChunks(): number {
    const [gapMs] = middlesOf(this.#gapsMs);
    const flightMs = 2 * baseRoundTripMs(this.peer) + limits.transferQueueMs;
    return Math.max(limits.transferWindowChunksMin, Math.ceil(flightMs / gapMs));
  }

  /** The number of chunks buffered out of order. */
  get ahead(): number {
    return this.#waiting.size;
  }

  get started(): boolean {
    return this.#highest >= 0;
  }

  /** It follows the donor's latest answer, since lost datagrams also make a donor look slow. */
  get dueMs(): number {
    return Math.max(this.#activeMs + this.#retryMs(this.#activeMs), this.#notBeforeMs);
  }

  /** Delays the next retry, unless a chunk arrives. */
  pauseUntil(untilMs: number): void {
    this.#notBeforeMs = Math.max(this.#notBeforeMs, untilMs);
  }

  silentMs(nowMs: number): number {
    return nowMs - this.#progressMs;
  }

  /** `window`: how many chunks the donor may send beyond those that have arrived in order. */
  credit(nowMs: number, window: number): Credit {
    this.#sinceCredit = 0;
    this.#window = window;
    // Retries back off, so that they do not overload a slow donor.
    this.#notBeforeMs = nowMs + this.silentMs(nowMs) / 3;
    this.#activeMs = nowMs;
    const missing: number[] = [];
    for (let index = this.#next; index < this.#highest; index++) {
      if (!this.#waiting.has(index)) missing.push(index);
    }
    return {
      tag: Tag.credit,
      transfer: this.id,
      next: this.#next,
      window,
      missing,
    };
  }

  /** The next chunk has arrived, and later ones may be waiting for it. */
  #advance(next: Uint8Array): Progress {
    for (let piece: Uint8Array | undefined = next; piece !== undefined;) {
      this.#assembler.feed(piece);
      this.#waiting.delete(this.#next);
      this.#next += 1;
      piece = this.#waiting.get(this.#next);
    }
    const blocks = this.#assembler.take();
    if (blocks === undefined) return { state: "broken" };
    if (this.#next <= this.#lastIndex) return { state: "running", blocks };
    return this.#assembler.empty ? { state: "done", blocks } : { state: "broken" };
  }
}

/** The window that a WANT grants. Only a narrow link gets a smaller one. */
export const firstWindow = () =>
  Math.min(limits.transferCreditEveryChunks, protocolLimits.transferWindowChunks);
export const isNarrow = (window: number) => window < firstWindow();

/** Tells a donor that a transfer is over: it succeeded, it failed, or it is not known here. */
export function endOfTransfer(id: number): Credit {
  return { tag: Tag.credit, transfer: id, next: 0, window: 0, missing: [] };
}
