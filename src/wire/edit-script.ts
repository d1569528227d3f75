import { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

/**
 * An edit script turns one byte string, the base, into another. Each of its steps inserts some
 * bytes, skips some of the base, and copies those that follow, as in VCDIFF (RFC 3284). It goes
 * through the base only once, so a result is never larger than base and script together.
 *
 * Sessions mostly change in a few places, so no index of the base is built. An anchor from the middle
 * of the target is sought in the base and extended both ways, and the same is done with what is left
 * on either side. Long anchors come first: in a list of similar entries, a short one would match
 * the wrong entry.
 */

const anchorSizes = [256, 64, 16] as const;
const anchorPlaces = [0.47, 0.23, 0.79] as const;
/** A shorter match saves fewer bytes than its step costs. */
const runBytesMin = 4;
/** Searches may read the base this many times, which bounds the time for any input. */
const passesMax = 24;
/** The chunk size of native comparisons. A loop is faster for fewer bytes. */
const strideBytes = 1_024;

/** Appends a script. Returns false, leaving a partial one, if it would exceed `bytesMax`. */
export function writeScript(
  writer: ByteWriter,
  base: Buffer,
  target: Buffer,
  bytesMax: number,
): boolean {
  return new ScriptWriter(writer, base, target, bytesMax).write();
}

/** Appends the result of a peer's script. Returns false if it is invalid for this base. */
export function runScript(writer: ByteWriter, base: Uint8Array, script: Uint8Array): boolean {
  const reader = new ByteReader(script);
  let baseAt = 0;
  while (reader.remaining > 0) {
    const inserted = reader.varint();
    const insertedAt = script.length - reader.remaining;
    reader.skip(inserted);
    const copiedAt = baseAt + reader.varint();
    baseAt = copiedAt + reader.varint();
    if (reader.failed || baseAt > base.length) return false;
    writer.part(script, insertedAt, insertedAt + inserted);
    writer.part(base, copiedAt, baseAt);
  }
  return true;
}

class ScriptWriter {
  readonly #writer: ByteWriter;
  readonly #endMax: number;
  readonly #base: Buffer;
  readonly #target: Buffer;
  readonly #baseWords: DataView;
  readonly #targetWords: DataView;
  /** The offsets up to which the steps written so far cover base and target. */
  #baseAt = 0;
  #targetAt = 0;
  #searchBytesLeft: number;
  #fits = true;

  constructor(writer: ByteWriter, base: Buffer, target: Buffer, bytesMax: number) {
    this.#writer = writer;
    this.#endMax = writer.position + bytesMax;
    this.#base = base;
    this.#target = target;
    this.#baseWords = wordsOf(base.buffer);
    this.#targetWords = wordsOf(target.buffer);
    this.#searchBytesLeft = passesMax * base.length;
  }

  write(): boolean {
    const baseEnd = this.#base.length;
    const targetEnd = this.#target.length;
    const lengthMax = Math.min(baseEnd, targetEnd);
    const head = this.#matchLength(0, 0, lengthMax, 1);
    if (head >= runBytesMin) this.#step(0, 0, head);
    const tail = this.#matchLength(baseEnd, targetEnd, lengthMax - this.#baseAt, -1);
    this.#match(baseEnd - tail, targetEnd - tail);
    if (this.#targetAt < targetEnd) this.#step(baseEnd - tail, targetEnd - tail, tail);
    return this.#fits;
  }

  /** Writes the steps for all matches between the last step and these end offsets. */
  #match(baseEnd: number, targetEnd: number): void {
    const baseAt = this.#baseAt;
    const targetAt = this.#targetAt;
    const shorter = Math.min(baseEnd - baseAt, targetEnd - targetAt);
    for (const size of anchorSizes) {
      if (size > shorter || !this.#fits) continue;
      for (const place of anchorPlaces) {
        const from = targetAt + Math.floor(place * (targetEnd - targetAt - size));
        const found = this.#find(from, size, baseEnd, targetEnd);
        if (found < 0) continue;
        const before = this.#matchLength(
          found,
          from,
          Math.min(found - baseAt, from - targetAt),
          -1,
        );
        const after = this.#matchLength(
          found,
          from,
          Math.min(baseEnd - found, targetEnd - from),
          1,
        );
        this.#match(found - before, from - before);
        this.#step(found - before, from - before, before + after);
        this.#match(baseEnd, targetEnd);
        return;
      }
    }
  }

  /** Returns the offset in the base of this anchor from the target, or -1. */
  #find(from: number, size: number, baseEnd: number, targetEnd: number): number {
    const baseAt = this.#baseAt;
    // Usually at most one edit changes the length, so try the same offset from either end.
    const fromStart = baseAt + from - this.#targetAt;
    if (fromStart + size <= baseEnd && this.#matchLength(fromStart, from, size, 1) === size)
      return fromStart;
    const fromEnd = baseEnd - (targetEnd - from);
    if (fromEnd >= baseAt && this.#matchLength(fromEnd, from, size, 1) === size) return fromEnd;
    if (this.#searchBytesLeft <= 0) return -1;
    this.#searchBytesLeft -= baseEnd - baseAt;
    const anchor = this.#target.subarray(from, from + size);
    const found = this.#base.subarray(baseAt, baseEnd).indexOf(anchor);
    return found < 0 ? found : baseAt + found;
  }

  /** Writes one step: insert the target's bytes before this match, then copy the match. */
  #step(baseFrom: number, targetFrom: number, length: number): void {
    const writer = this.#writer;
    const inserted = targetFrom - this.#targetAt;
    if (writer.position + inserted <= this.#endMax) {
      writer.varint(inserted);
      writer.part(this.#target, this.#targetAt, targetFrom);
      writer.varint(baseFrom - this.#baseAt);
      writer.varint(length);
      this.#fits &&= writer.position <= this.#endMax;
    } else this.#fits = false;
    this.#baseAt = baseFrom + length;
    this.#targetAt = targetFrom + length;
  }

  /** Returns the length of the match at these offsets, forwards or backwards. */
  #matchLength(baseFrom: number, targetFrom: number, lengthMax: number, direction: 1 | -1): number {
    const base = this.#base;
    const target = this.#target;
    const back = direction < 0 ? 1 : 0;
    const first = base[baseFrom - back] === target[targetFrom - back];
    let length = 0;
    for (; first && length + strideBytes <= lengthMax; length += strideBytes) {
      const offset = direction * length - back * strideBytes;
      const baseAt = baseFrom + offset;
      const targetAt = targetFrom + offset;
      if (
        base.compare(target, targetAt, targetAt + strideBytes, baseAt, baseAt + strideBytes) !== 0
      )
        break;
    }
    const baseWords = this.#baseWords;
    const targetWords = this.#targetWords;
    const baseWord = base.byteOffset + baseFrom - back * 4;
    const targetWord = target.byteOffset + targetFrom - back * 4;
    for (; length + 4 <= lengthMax; length += 4) {
      const offset = direction * length;
      if (
        baseWords.getInt32(baseWord + offset, true) !==
        targetWords.getInt32(targetWord + offset, true)
      )
        break;
    }
    for (; length < lengthMax; length++) {
      const offset = direction * length - back;
      if (base[baseFrom + offset] !== target[targetFrom + offset]) break;
    }
    return length;
  }
}

const views = new WeakMap<ArrayBufferLike, DataView>();
const viewOf = (memory: ArrayBufferLike) => new DataView(memory);

/** Caches views, since the buffers recur and creating a view costs more than comparing. */
function wordsOf(memory: ArrayBufferLike): DataView {
  return views.getOrInsertComputed(memory, viewOf);
}
