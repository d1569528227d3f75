import type { Content } from "../protocol/delta-codec.ts";
import { type ByteWriter, copyBytes, copyText } from "./byte-writer.ts";
import { OutOfLine } from "./delta-layout.ts";

/** A range of source bytes that is not copied until `writeTo`. */
class Piece {
  /** Bytes, or a binary string with one byte per character. */
  source: Uint8Array | string = "";
  start = 0;
  length = 0;
  /** How many of the writer's bytes precede this piece. */
  written = 0;
  /** The offset in the target. */
  at = 0;
}

/** The pool of pieces is freed above this size, so that one large record cannot bloat it. */
const piecesKeptMax = 1_024;

/**
 * Interleaves a writer's bytes with pieces of other buffers, like `writev`. Each piece is copied
 * once, straight to the target, or not at all if it is already in place.
 */
export class Gather implements Content {
  readonly #writer: ByteWriter;
  readonly #pieces: Piece[] = [];
  #count = 0;
  /** Pieces that come before all else, and their bytes. */
  #front: Piece[] = [];
  #frontBytes = 0;
  readonly #header = Buffer.alloc(OutOfLine.headerBytes);
  #pieceBytes = 0;

  constructor(writer: ByteWriter) {
    this.#writer = writer;
  }

  get length(): number {
    return this.#frontBytes + this.#writer.position + this.#pieceBytes;
  }

  clear(): void {
    if (this.#count > piecesKeptMax) this.#pieces.length = 0;
    if (this.#frontBytes > 0) this.#front = [];
    this.#frontBytes = 0;
    this.#count = 0;
    this.#pieceBytes = 0;
  }

  /**
   * Appends a piece at the writer's position, and returns its index. Pieces whose source is the
   * target buffer must be added in the order of their offsets.
   */
  add(source: Uint8Array | string, start: number, length: number): number {
    if (this.#count === this.#pieces.length) this.#pieces.push(new Piece());
    const piece = this.#pieces[this.#count] as Piece;
    piece.source = source;
    piece.start = start;
    piece.length = length;
    piece.written = this.#writer.position;
    this.#pieceBytes += length;
    return this.#count++;
  }

  /**
   * Appends a value out of line, behind the header that says where they end. It extends the last piece
   * if the two are adjacent in their source.
   */
  addFront(source: Uint8Array | string, start: number, length: number): void {
    if (this.#frontBytes === 0) this.#pushFront(this.#header, 0, OutOfLine.headerBytes);
    this.#pushFront(source, start, length);
    this.#header.writeUInt32BE(this.#frontBytes, this.#header.writeUInt16BE(OutOfLine.mark));
  }

  #pushFront(source: Uint8Array | string, start: number, length: number): void {
    this.#frontBytes += length;
    const last = this.#front.length > 0 ? this.#front[this.#front.length - 1] : undefined;
    if (last !== undefined && last.start + last.length === start && last.source === source) {
      last.length += length;
      return;
    }
    const piece = new Piece();
    piece.source = source;
    piece.start = start;
    piece.length = length;
    this.#front.push(piece);
  }

  grow(number: number, bytes: number): void {
    (this.#pieces[number] as Piece).length += bytes;
    this.#pieceBytes += bytes;
  }

  /** May be called only once, since it drops the references to the sources. */
  writeTo(target: Uint8Array, at: number): void {
    const count = this.#front.length + this.#count;
    const pieces =
      count === this.#count ? this.#pieces : this.#front.concat(this.#pieces.slice(0, this.#count));
    // Pieces within the target move first, in an order in which none overwrites another.
    let offset = at;
    for (let index = 0; index < count; index++) {
      const piece = pieces[index] as Piece;
      const { source, start, length } = piece;
      piece.at = offset + piece.written;
      offset += length;
      if (piece.at < start && source === target) target.copyWithin(piece.at, start, start + length);
    }
    for (let index = count - 1; index >= 0; index--) {
      const { source, start, length, at } = pieces[index] as Piece;
      if (at > start && source === target) target.copyWithin(at, start, start + length);
    }
    const { memory, position } = this.#writer;
    let from = 0;
    for (let index = 0; index < count; index++) {
      const piece = pieces[index] as Piece;
      const { source, start, length, written, at } = piece;
      copyBytes(memory, from, written, target, at - (written - from));
      if (typeof source === "string") copyText(source, target, at);
      else if (source !== target) copyBytes(source, start, start + length, target, at);
      from = written;
      piece.source = "";
    }
    copyBytes(memory, from, position, target, offset + from);
  }
}
