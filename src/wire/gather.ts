import type { Content } from "../protocol/delta-codec.ts";
import { type ByteWriter, copyBytes, copyText } from "./byte-writer.ts";

/** Bytes that stay where they are until the whole is written. */
class Piece {
  /** Bytes, or a string with one in each character. */
  source: Uint8Array | string = "";
  start = 0;
  length = 0;
  /** So many bytes of the writer come before it, and so many in all. */
  written = 0;
  offset = 0;
}

/** One large record must not keep its pieces for good. */
const piecesKeptMax = 1_024;

/**
 * The bytes of a writer with pieces of other memory in between, as for `writev`. Each piece is copied
 * once, straight to its target, and not at all if it lies there already.
 */
export class Gather implements Content {
  readonly #writer: ByteWriter;
  readonly #pieces: Piece[] = [];
  #count = 0;
  #pieceBytes = 0;

  constructor(writer: ByteWriter) {
    this.#writer = writer;
  }

  get length(): number {
    return this.#writer.position + this.#pieceBytes;
  }

  clear(): void {
    if (this.#count > piecesKeptMax) this.#pieces.length = piecesKeptMax;
    this.#count = 0;
    this.#pieceBytes = 0;
  }

  /** Puts a piece behind what the writer has so far. Those of one source come in their order. */
  add(source: Uint8Array | string, start: number, length: number): void {
    if (this.#count === this.#pieces.length) this.#pieces.push(new Piece());
    const piece = this.#pieces[this.#count++] as Piece;
    piece.source = source;
    piece.start = start;
    piece.length = length;
    piece.written = this.#writer.position;
    piece.offset = this.length;
    this.#pieceBytes += length;
  }

  writeTo(target: Uint8Array, at: number): void {
    const pieces = this.#pieces;
    const count = this.#count;
    // Pieces within the target move first, in an order in which none overwrites another.
    for (let index = 0; index < count; index++) {
      const { source, start, length, offset } = pieces[index] as Piece;
      if (source === target && at + offset < start) {
        target.copyWithin(at + offset, start, start + length);
      }
    }
    for (let index = count - 1; index >= 0; index--) {
      const { source, start, length, offset } = pieces[index] as Piece;
      if (source === target && at + offset > start) {
        target.copyWithin(at + offset, start, start + length);
      }
    }
    const { memory, position } = this.#writer;
    let from = 0;
    let to = at;
    for (let index = 0; index < count; index++) {
      const piece = pieces[index] as Piece;
      const { source, start, length, written, offset } = piece;
      copyBytes(memory, from, written, target, to);
      if (typeof source === "string") copyText(source, target, at + offset);
      else if (source !== target) copyBytes(source, start, start + length, target, at + offset);
      piece.source = "";
      from = written;
      to = at + offset + length;
    }
    copyBytes(memory, from, position, target, to);
  }
}
