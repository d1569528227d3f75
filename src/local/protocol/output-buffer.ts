import type { Native } from "../../base/native-text.ts";
import type { Value } from "../../session/record.ts";
import { borrow, giveBack, isPooled } from "./buffer-pool.ts";

/** The part of a socket that sending needs. */
interface Sink {
  readonly writableLength: number;
  readonly writableCorked: number;
  write(bytes: Buffer, done?: () => void): unknown;
}

/** Memory that grows on demand. What is written gathers there until the owner sends it at once. */
export class OutputBuffer {
  readonly #bytesInitial: number;
  protected buffer: Native<Buffer>;
  /** Where the next byte goes. */
  protected end = 0;
  /** What lies before was taken, and is sent later. */
  #start = 0;
  /** A socket still needs the memory of what was taken. */
  #isKept = false;

  constructor(bytesInitial = 65_536) {
    this.#bytesInitial = bytesInitial;
    this.buffer = borrow(bytesInitial) as Native<Buffer>;
  }

  get position(): number {
    return this.end - this.#start;
  }

  /** Takes back everything written since this position. */
  truncate(position: number): void {
    this.end = this.#start + position;
  }

  /** The bytes written so far, in place. Call `renew` or `clear` before you write more. */
  written(): Buffer {
    return this.buffer.subarray(this.#start, this.end);
  }

  /**
   * Sends what was written. If the socket does not pass the memory on at once, it keeps that. But a
   * little data is copied if something waits already: otherwise each small frame for a slow reader,
   * or for a corked socket, would keep this whole memory.
   */
  sendTo(socket: Sink): void {
    const { buffer } = this;
    const bytes = this.written();
    let isLent = false;
    const isReusable = isPooled(bytes.length) && this.#isOnlyUser();
    const sent = isReusable ? () => isLent && giveBack(buffer) : undefined;
    isLent = this.#pass(bytes, socket, sent);
    if (isLent) this.renew();
    else this.clear();
  }

  /** Takes what was written so far, to be given to `sendTaken`. */
  take(): Buffer {
    const taken = this.written();
    this.#start = this.end;
    return taken;
  }

  sendTaken(taken: Buffer, socket: Sink): void {
    if (this.#pass(taken, socket)) this.#isKept = true;
  }

  /** All that was taken was sent, and nothing was written since. */
  reuse(): void {
    this.#start = 0;
    if (this.#isKept) this.renew();
    else this.clear();
  }

  /** The memory was sent and can be used again. */
  clear(): void {
    // One large reply must not keep its memory for good.
    if (this.buffer.length > 16 * this.#bytesInitial) this.renew();
    this.end = this.#start;
  }

  /** The memory is still being sent, so new memory takes its place. */
  renew(): void {
    this.buffer = borrow(this.#bytesInitial) as Native<Buffer>;
    this.end = 0;
    this.#start = 0;
    this.#isKept = false;
  }

  /** Appends a value as it is, one byte a character. */
  latin1(value: Value): void {
    const bytes = value.length;
    this.reserve(bytes);
    // Below this length a loop is faster than a native call.
    if (bytes < 24) {
      for (let index = 0; index < bytes; index++) {
        this.buffer[this.end + index] = value.charCodeAt(index);
      }
    } else this.buffer.latin1Write(value, this.end, bytes);
    this.end += bytes;
  }

  /** Appends bytes that lie elsewhere. */
  protected copy(source: Uint8Array, start: number, bytes: number): void {
    this.reserve(bytes);
    // Below this length a loop is faster than a native call.
    if (bytes < 48) {
      for (let index = 0; index < bytes; index++) {
        this.buffer[this.end + index] = source[start + index] as number;
      }
    } else {
      // Buffer's own `subarray` takes as long as the copy.
      this.buffer.set(new Uint8Array(source.buffer, source.byteOffset + start, bytes), this.end);
    }
    this.end += bytes;
  }

  protected reserve(bytes: number): void {
    const needed = this.end + bytes;
    if (needed <= this.buffer.length) return;
    const grown = borrow(Math.max(needed, 2 * this.buffer.length)) as Native<Buffer>;
    this.buffer.copy(grown, 0, this.#start, this.end);
    if (this.#isOnlyUser()) giveBack(this.buffer);
    this.buffer = grown;
    this.end = this.position;
    this.#start = 0;
  }

  /** Whether nothing that was taken refers to the memory. */
  #isOnlyUser(): boolean {
    return this.#start === 0 && !this.#isKept;
  }

  /** Returns whether the socket still needs the memory. */
  #pass(bytes: Buffer, socket: Sink, sent?: () => void): boolean {
    const isLittle = bytes.length * 8 < this.buffer.length;
    const isCopied = isLittle && (socket.writableLength > 0 || socket.writableCorked > 0);
    socket.write(isCopied ? Buffer.from(bytes) : bytes, sent);
    return !isCopied && socket.writableLength > 0;
  }
}
