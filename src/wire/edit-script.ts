import { ByteReader } from "./byte-reader.ts";
import type { ByteWriter } from "./byte-writer.ts";

/**
 * An edit script turns one byte string, the base, into another. Each of its steps inserts some
 * bytes, skips some of the base, and copies those that follow, as in VCDIFF (RFC 3284). It goes
 * through the base only once, so a result is never larger than base and script together.
 *
 * Sessions mostly change in a few places. So no index of the base is built: equal runs are compared
 * natively, and after a change a few anchors at growing distances are looked for nearby. Bytes that
 * have nothing in common with the base cost half a dozen such searches.
 */

const anchorBytes = 12;
const firstDistance = 4;
const distanceFactor = 4;
/** Searches may read the base this many times, which bounds the time for any input. */
const passesMax = 8;
/** Native comparisons take these many bytes at a time, and a loop the rest. */
const strides = [4096, 512, 64] as const;

/** Appends a script. False: it would take more than `bytesMax`, and only a part was written. */
export function writeScript(
  writer: ByteWriter,
  base: Buffer,
  target: Buffer,
  bytesMax: number,
): boolean {
  const endMax = writer.position + bytesMax;
  const matcher = new Matcher(base, target);
  while (matcher.targetAt < target.length) {
    const { baseAt, targetAt } = matcher;
    const copied = matcher.next(endMax - writer.position);
    const inserted = matcher.targetAt - copied - targetAt;
    if (writer.position + inserted > endMax) return false;
    writer.varint(inserted);
    writer.part(target, targetAt, targetAt + inserted);
    writer.varint(matcher.baseAt - copied - baseAt);
    writer.varint(copied);
  }
  return writer.position <= endMax;
}

/** Appends the result of a peer's script. False: the script is invalid for this base. */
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

/** Finds the runs that two byte strings have in common, from left to right. */
class Matcher {
  /** The ends of the last run. */
  baseAt = 0;
  targetAt = 0;
  readonly #base: Buffer;
  readonly #target: Buffer;
  #searchBytesLeft: number;

  constructor(base: Buffer, target: Buffer) {
    this.#base = base;
    this.#target = target;
    this.#searchBytesLeft = passesMax * base.length;
  }

  /**
   * Moves behind the next run that begins within `reach` bytes, and returns its length. If there
   * is none, that is the run with which both end, which may be empty.
   */
  next(reach: number): number {
    const left = this.#target.length - this.targetAt;
    if (this.targetAt === 0) {
      const length = this.#equalAfter(0, 0);
      if (length >= anchorBytes) return this.#take(0, 0, length);
    }
    const distanceMax = Math.min(reach, left - anchorBytes);
    for (let wanted = firstDistance; wanted < distanceMax * distanceFactor; ) {
      const length = this.#tryAnchor(Math.min(wanted, distanceMax));
      if (length > 0) return length;
      wanted *= distanceFactor;
    }
    return this.#take(this.#base.length, this.#target.length, 0);
  }

  /** Returns the length of the run that was taken, or 0. */
  #tryAnchor(distance: number): number {
    const base = this.#base;
    const target = this.#target;
    const from = this.targetAt + distance;
    // Most changes keep their length, like a time or a counter.
    const inPlace = this.#equalAfter(this.baseAt + distance, from);
    if (inPlace >= anchorBytes) return this.#take(this.baseAt + distance, from, inPlace);
    if (this.#searchBytesLeft <= 0) return 0;
    const surplus = base.length - this.baseAt - (target.length - this.targetAt);
    const end = this.baseAt + 2 * (distance + anchorBytes) + Math.max(0, surplus);
    const window = base.subarray(this.baseAt, end);
    const found = window.indexOf(target.subarray(from, from + anchorBytes));
    this.#searchBytesLeft -= found < 0 ? window.length : found;
    if (found < 0) return 0;
    const length = this.#equalAfter(this.baseAt + found, from);
    // A chance match further on would skip what the target has yet to copy.
    const skippedInVain = found - distance - Math.max(0, surplus);
    return length > skippedInVain ? this.#take(this.baseAt + found, from, length) : 0;
  }

  /** Takes a run, with the equal bytes before it. */
  #take(baseFrom: number, targetFrom: number, length: number): number {
    const base = this.#base;
    const target = this.#target;
    const most = Math.min(baseFrom - this.baseAt, targetFrom - this.targetAt);
    let before = 0;
    while (before < most && base[baseFrom - before - 1] === target[targetFrom - before - 1]) {
      before += 1;
    }
    this.baseAt = baseFrom + length;
    this.targetAt = targetFrom + length;
    return before + length;
  }

  #equalAfter(baseFrom: number, targetFrom: number): number {
    const base = this.#base;
    const target = this.#target;
    const most = Math.min(base.length - baseFrom, target.length - targetFrom);
    let length = this.#looped(baseFrom, targetFrom, 0, Math.min(most, 2 * anchorBytes));
    if (length < 2 * anchorBytes) return length;
    for (const stride of strides) {
      for (; length + stride <= most; length += stride) {
        const baseAt = baseFrom + length;
        const targetAt = targetFrom + length;
        if (base.compare(target, targetAt, targetAt + stride, baseAt, baseAt + stride) !== 0) break;
      }
    }
    return this.#looped(baseFrom, targetFrom, length, most);
  }

  #looped(baseFrom: number, targetFrom: number, known: number, most: number): number {
    const base = this.#base;
    const target = this.#target;
    let length = known;
    while (length < most && base[baseFrom + length] === target[targetFrom + length]) length += 1;
    return length;
  }
}
