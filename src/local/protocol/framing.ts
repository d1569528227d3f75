import { borrow, giveBack } from "./buffer-pool.ts";

/** A local frame is a length (four bytes, big-endian) and that many bytes of body. */
export const frameHeaderBytes = 4;

/** The first size of the memory for a body that arrives in pieces. It grows with what has come. */
const assemblyBytesInitial = 65_536;
const noBytes = Buffer.alloc(0);

/**
 * Cuts a stream of chunks into frames. A frame that lies within one chunk is returned in place,
 * without a copy. One that spans chunks is copied once, into memory that doubles as the bytes come
 * in. So neither a stream of tiny chunks nor a false length can cost much.
 *
 * The caller pulls: it calls `feed` with a chunk, then `next` until that returns false. A caller
 * that stops in the middle, because its peer does not read the replies, can go on later from there.
 */
export class FrameSplitter {
  readonly #bodyBytesMax: number;
  #chunk: Buffer = noBytes;
  /** The unread bytes lie from `#position` to here. */
  #chunkEnd = 0;
  #position = 0;
  /** The body that is being put together: its full length, and how much of it has come. */
  #assembly: Buffer | undefined;
  #assemblyBytes = 0;
  #bodyBytes = 0;
  /** The bytes seen of a length that a chunk boundary has cut; 0: the next byte begins a frame. */
  #headerBytesSeen = 0;
  #headerValue = 0;
  #oversize = false;
  /** Whether `buffer` is an assembled frame, whose memory goes back to the pool. */
  #isBorrowed = false;
  /** The frame that `next` found: `buffer` from `start` to `end`, valid until the next call. */
  buffer: Buffer = this.#chunk;
  start = 0;
  end = 0;

  constructor(bodyBytesMax: number) {
    this.#bodyBytesMax = bodyBytesMax;
  }

  /** Whether a length above the limit was announced. Nothing after it can be understood. */
  get oversize(): boolean {
    return this.#oversize;
  }

  /** Bytes that were fed and have not been looked at yet. */
  get unread(): number {
    return this.#chunkEnd - this.#position;
  }

  /** The announced length of a frame that is still arriving, or 0. */
  get awaitedBytes(): number {
    return this.#assembly === undefined ? 0 : this.#bodyBytes;
  }

  /** Bytes held in memory of frames that were not returned yet. */
  get heldBytes(): number {
    return this.unread + (this.#assembly?.length ?? 0);
  }

  /**
   * Takes the first bytes of a chunk, by default all. The chunk is read in place and must not
   * change until `next` has returned false. Making a view of a part would cost as much as reading a
   * small frame.
   */
  feed(chunk: Buffer, bytes = chunk.length): void {
    if (this.unread === 0) {
      this.#chunk = chunk;
      this.#chunkEnd = bytes;
    } else {
      const rest = this.#chunk.subarray(this.#position, this.#chunkEnd);
      this.#chunk = Buffer.concat([rest, chunk.subarray(0, bytes)]);
      this.#chunkEnd = this.#chunk.length;
    }
    this.#position = 0;
  }

  /** Moves to the next whole frame; false: there is none yet, or the stream is `oversize`. */
  next(): boolean {
    if (this.#isBorrowed) this.release();
    if (this.#oversize) return false;
    if (this.#assembly !== undefined) return this.#assemble(this.#assembly);
    if (!this.#readHeader()) return false;
    const start = this.#position;
    if (this.#chunkEnd - start >= this.#bodyBytes) {
      this.#position = start + this.#bodyBytes;
      return this.#found(this.#chunk, start, this.#position);
    }
    const initial = Math.min(this.#bodyBytes, assemblyBytesInitial);
    this.#assemblyBytes = 0;
    this.#assembly = borrow(initial);
    return this.#assemble(this.#assembly);
  }

  /** Lets go of the last frame's memory, without waiting for the next call of `next`. */
  release(): void {
    if (this.#isBorrowed) giveBack(this.buffer);
    this.#isBorrowed = false;
    this.buffer = noBytes;
  }

  #readHeader(): boolean {
    while (this.#headerBytesSeen < frameHeaderBytes) {
      if (this.#position === this.#chunkEnd) return false;
      this.#headerValue = this.#headerValue * 256 + (this.#chunk[this.#position] as number);
      this.#headerBytesSeen += 1;
      this.#position += 1;
    }
    this.#bodyBytes = this.#headerValue;
    this.#headerValue = 0;
    this.#headerBytesSeen = 0;
    this.#oversize = this.#bodyBytes > this.#bodyBytesMax;
    return !this.#oversize;
  }

  #assemble(assembly: Buffer): boolean {
    const taken = Math.min(this.unread, this.#bodyBytes - this.#assemblyBytes);
    const filled = this.#assemblyBytes + taken;
    let target = assembly;
    if (filled > target.length) {
      target = borrow(Math.min(this.#bodyBytes, Math.max(filled, 2 * target.length)));
      assembly.copy(target, 0, 0, this.#assemblyBytes);
      giveBack(assembly);
      this.#assembly = target;
    }
    this.#chunk.copy(target, this.#assemblyBytes, this.#position, this.#position + taken);
    this.#position += taken;
    this.#assemblyBytes = filled;
    if (filled < this.#bodyBytes) return false;
    this.#assembly = undefined;
    this.#isBorrowed = true;
    return this.#found(target, 0, filled);
  }

  #found(buffer: Buffer, start: number, end: number): boolean {
    this.buffer = buffer;
    this.start = start;
    this.end = end;
    return true;
  }
}
