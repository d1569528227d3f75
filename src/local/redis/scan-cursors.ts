import { limits } from "./limits.ts";

/**
 * A scan goes on behind the last id that it has looked at, but clients of Redis expect a number as
 * the cursor. So the server keeps the ids of the latest scans, whichever connection they go on.
 */
export class ScanCursors {
  readonly #positions = new Map<number, string>();
  #last = 0;

  /** The cursor for a scan that goes on behind this id; empty: it has ended. */
  keep(position: string): number {
    if (position === "") return 0;
    this.#last += 1;
    this.#positions.set(this.#last, position);
    if (this.#positions.size > limits.redisCursorsMax) {
      this.#positions.delete(this.#last - limits.redisCursorsMax);
    }
    return this.#last;
  }

  /** Undefined: too many scans have begun since. */
  find(cursor: number): string | undefined {
    return cursor === 0 ? "" : this.#positions.get(cursor);
  }
}
