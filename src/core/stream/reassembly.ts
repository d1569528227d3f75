import type { Fragment } from "../../protocol/frames.ts";
import { limits } from "./limits.ts";

interface Partial {
  readonly pieces: (Uint8Array | undefined)[];
  missing: number;
  bytes: number;
  progressMs: number;
}

/**
 * Reassembles the fragmented blocks of one peer, in bounded memory. A block that makes no progress
 * is dropped, and anti-entropy brings its content.
 */
export class Reassembly {
  readonly #partials = new Map<number, Partial>();
  bytes = 0;
  #dropped = 0;
  /** The highest number of a dropped block. */
  droppedUpTo = 0;

  /** Returns the whole block, if this was its last missing fragment. */
  add(fragment: Fragment, nowMs: number): Uint8Array | undefined {
    const first = fragment.sequence - fragment.index;
    const partial = this.#partialOf(first, fragment.count, nowMs);
    if (partial === undefined || partial.pieces[fragment.index] !== undefined) return undefined;
    // A view would keep the whole datagram in memory. On a Buffer, `slice()` would not copy.
    partial.pieces[fragment.index] = new Uint8Array(fragment.bytes);
    partial.missing -= 1;
    partial.bytes += fragment.bytes.length;
    partial.progressMs = nowMs;
    this.bytes += fragment.bytes.length;
    if (partial.missing > 0) {
      while (this.bytes > limits.reassemblyBytesMax) this.#dropOldest();
      return undefined;
    }
    this.#remove(first);
    return concatenate(partial);
  }

  sweep(nowMs: number): void {
    for (const [first, partial] of this.#partials) {
      if (nowMs - partial.progressMs < limits.reassemblyMs) continue;
      this.#drop(first);
    }
  }

  get hasDropped(): boolean {
    return this.#dropped > 0;
  }

  /** Returns how many blocks were dropped since the last call. */
  takeDropped(): number {
    const dropped = this.#dropped;
    this.#dropped = 0;
    return dropped;
  }

  /** The number of incomplete blocks. */
  get messages(): number {
    return this.#partials.size;
  }

  #partialOf(first: number, count: number, nowMs: number): Partial | undefined {
    const held = this.#partials.get(first);
    if (held !== undefined) return held.pieces.length === count ? held : undefined;
    if (this.#partials.size >= limits.reassemblyMessagesMax) this.#dropOldest();
    const pieces = new Array<Uint8Array | undefined>(count).fill(undefined);
    const partial = { pieces, missing: count, bytes: 0, progressMs: nowMs };
    this.#partials.set(first, partial);
    return partial;
  }

  #dropOldest(): void {
    const [oldest] = this.#partials.keys();
    if (oldest !== undefined) this.#drop(oldest);
  }

  #drop(first: number): void {
    this.#dropped += 1;
    const count = this.#partials.get(first)?.pieces.length ?? 1;
    this.droppedUpTo = Math.max(this.droppedUpTo, first + count - 1);
    this.#remove(first);
  }

  #remove(first: number): void {
    this.bytes -= this.#partials.get(first)?.bytes ?? 0;
    this.#partials.delete(first);
  }
}

function concatenate(partial: Partial): Uint8Array {
  const block = new Uint8Array(partial.bytes);
  let position = 0;
  for (const piece of partial.pieces) {
    if (piece === undefined) continue;
    block.set(piece, position);
    position += piece.length;
  }
  return block;
}
