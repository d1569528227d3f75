import type { Engine } from "./engine.ts";
import { limits } from "./limits.ts";
import { headBytes } from "./record-seal.ts";

/** A value that has been read in part. */
interface Unfinished {
  readonly slices: Buffer[];
  bytes: number;
}

export type Entry = readonly [key: string, value: Buffer];

/**
 * Reads a list of keys in steps of a bounded size, however large their values are. A value's size is
 * not known beforehand, so each slice is as long as all slices before it. The first keys are served
 * first, so that only about one large value is in memory.
 */
export class SlicedReader {
  readonly #engine: Engine;
  readonly #unfinished: Map<string, Unfinished>;

  constructor(engine: Engine, keys: readonly string[]) {
    this.#engine = engine;
    this.#unfinished = new Map(keys.map((key) => [key, { slices: [], bytes: 0 }]));
  }

  get isDone(): boolean {
    return this.#unfinished.size === 0;
  }

  /** Returns the values that this step has finished. One that changes meanwhile is left out. */
  async step(bytesMax: number): Promise<Entry[]> {
    const finished: Entry[] = [];
    let leftBytes = bytesMax;
    for (let round = 0; round < limits.bridgeSliceRoundsMax; round++) {
      const reads = this.#engine.together(() => this.#startRound(leftBytes, finished));
      // No read may outlive a failed step, or the next step would add the same slice again.
      await Promise.allSettled(reads);
      for (const bytes of await Promise.all(reads)) leftBytes -= bytes;
    }
    return finished;
  }

  #startRound(bytesMax: number, finished: Entry[]): Promise<number>[] {
    const reads: Promise<number>[] = [];
    let leftBytes = bytesMax;
    for (const [key, value] of this.#unfinished) {
      if (leftBytes < limits.bridgeSliceBytesMin) break;
      const bytes = Math.min(leftBytes, Math.max(limits.bridgeSliceBytesMin, value.bytes));
      leftBytes -= bytes;
      reads.push(this.#read(key, value, bytes, finished));
    }
    return reads;
  }

  /** Reads the next slice, and returns its size. Each write gives a value another head. */
  async #read(key: string, value: Unfinished, bytes: number, finished: Entry[]): Promise<number> {
    const [first] = value.slices;
    const [slice, head] = await Promise.all([
      this.#engine.range(key, value.bytes, value.bytes + bytes - 1),
      first && this.#engine.range(key, 0, headBytes - 1),
    ]);
    value.slices.push(slice);
    value.bytes += slice.length;
    const hasChanged = first !== undefined && !head?.equals(first.subarray(0, headBytes));
    if (hasChanged || slice.length < bytes) {
      this.#unfinished.delete(key);
      if (!hasChanged && value.bytes > 0) finished.push([key, Buffer.concat(value.slices)]);
    }
    return slice.length;
  }
}
