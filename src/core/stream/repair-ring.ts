import { assert } from "../../base/assert.ts";
import { type DeltaFrame, type Fragment, Tag } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { limits } from "./limits.ts";

const frameOverheadBytes = 100;

type Page = Uint8Array<ArrayBuffer>;

/** A sent frame, valid for as long as the ring holds it. */
export class SentFrame {
  /** When the frame was last resent, or -Infinity. */
  repairedAtMs = Number.NEGATIVE_INFINITY;
  /** The last peer to request the frame, to detect a loss that several peers share. */
  requester = "";
  page: Page | undefined;
  #offset = 0;
  #length = 0;
  #sequence = 0;
  #index = 0;
  /** The number of fragments in the frame's block, or 0 if it is not fragmented. */
  #count = 0;

  hold(frame: DeltaFrame | Fragment, page: Page, offset: number, length: number): void {
    this.repairedAtMs = Number.NEGATIVE_INFINITY;
    this.requester = "";
    this.page = page;
    this.#offset = offset;
    this.#length = length;
    this.#sequence = frame.sequence;
    this.#index = frame.tag === Tag.fragment ? frame.index : 0;
    this.#count = frame.tag === Tag.fragment ? frame.count : 0;
  }

  /** The bytes that count against the ring's limit. */
  get bytes(): number {
    return this.#length + frameOverheadBytes;
  }

  /** The frame's bytes belong to the ring, and are valid until the next push. */
  get frame(): DeltaFrame | Fragment {
    assert(this.page !== undefined, "a frame has its place");
    const bytes = this.page.subarray(this.#offset, this.#offset + this.#length);
    const sequence = this.#sequence;
    if (this.#count === 0) return { tag: Tag.delta, sequence, block: bytes };
    return { tag: Tag.fragment, sequence, index: this.#index, count: this.#count, bytes };
  }
}

/**
 * A ring buffer of recently sent frames, by sequence number, for resending to peers that missed
 * them. It is limited by count and by bytes, and `release` drops what no peer will ask for.
 *
 * Everything that is sent passes through here, so the bytes are copied into reused pages. Separate
 * buffers would live until the next full garbage collection, and beyond a certain amount of them V8
 * pauses repeatedly.
 */
export class RepairRing {
  readonly #slots: (SentFrame | undefined)[] = [];
  /** The pages that hold frames, oldest first. The end of one stays free if a frame does not fit. */
  readonly #pages: Page[] = [];
  readonly #sparePages: Page[] = [];
  #offset = 0;
  oldest = 1;
  #next = 1;
  bytes = 0;

  constructor() {
    // When a process first shrinks a buffer, V8 discards all optimised code that reads typed arrays.
    // That is free now, but would later slow down every node at once, just after a burst of writes.
    newPage().buffer.resize(0);
  }

  /** Copies a frame. Frames must come in the order of their numbers. */
  push(frame: DeltaFrame | Fragment): void {
    assert(frame.sequence === this.#next, "sequence numbers are consecutive");
    const content = frame.tag === Tag.delta ? frame.block : frame.bytes;
    assert(content.length <= protocolLimits.datagramBytesMax, "a frame fits a datagram");
    this.#next += 1;
    this.bytes += content.length + frameOverheadBytes;
    while (
      this.#next - this.oldest > limits.repairRingDatagramsMax ||
      this.bytes > limits.repairRingBytesMax
    ) {
      this.#dropOldest();
    }
    const last = this.#pages.at(-1);
    const fits = last !== undefined && this.#offset + content.length <= last.length;
    const page = fits ? last : this.#turnPage();
    page.set(content, this.#offset);
    this.#slot(frame.sequence).hold(frame, page, this.#offset, content.length);
    this.#offset += content.length;
  }

  /**
   * Drops the frames up to this number. Their pages go back to the system at the next call, unless
   * new frames have taken them by then: fresh memory costs page faults.
   */
  release(last: number): void {
    for (const page of this.#sparePages.splice(0)) page.buffer.resize(0);
    while (this.oldest <= last) {
      const index = this.oldest % limits.repairRingDatagramsMax;
      this.#dropOldest();
      this.#slots[index] = undefined;
    }
    this.#spareUnusedPages(this.get(this.oldest)?.page);
  }

  get(sequence: number): SentFrame | undefined {
    if (sequence < this.oldest || sequence >= this.#next) return undefined;
    return this.#slot(sequence);
  }

  get datagrams(): number {
    return this.#next - this.oldest;
  }

  #turnPage(): Page {
    // The slot of the newest frame is not filled yet, and still describes an older one.
    const isAlone = this.oldest === this.#next - 1;
    this.#spareUnusedPages(isAlone ? undefined : this.#slot(this.oldest).page);
    const page = this.#sparePages.pop() ?? newPage();
    this.#pages.push(page);
    this.#offset = 0;
    return page;
  }

  #spareUnusedPages(oldestUsed: Page | undefined): void {
    const count = oldestUsed === undefined ? this.#pages.length : this.#pages.indexOf(oldestUsed);
    this.#sparePages.push(...this.#pages.splice(0, count));
  }

  #slot(sequence: number): SentFrame {
    const index = sequence % limits.repairRingDatagramsMax;
    this.#slots[index] ??= new SentFrame();
    return this.#slots[index];
  }

  #dropOldest(): void {
    this.bytes -= this.#slot(this.oldest).bytes;
    this.oldest += 1;
  }
}

/**
 * Shrinking a resizable buffer gives its memory back at once. A plain one would wait for a full
 * garbage collection, and then stay with the allocator.
 */
function newPage(): Page {
  const bytes = limits.repairRingPageBytes;
  return new Uint8Array(new ArrayBuffer(bytes, { maxByteLength: bytes }));
}
