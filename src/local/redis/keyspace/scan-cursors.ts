import { BoundedMap } from "../../../base/bounded-map.ts";
import { limits } from "../limits.ts";

/**
 * A scan goes on behind the last id that it has looked at, but clients of Redis expect a number as
 * the cursor. So the server keeps that id for each scan, whichever connection it goes on. Cursors that
 * were used are kept apart, so that a long scan does not push out one that pauses.
 */
export class ScanCursors {
  readonly #unused = new BoundedMap<number, string>(limits.redisCursorsMax);
  readonly #used = new BoundedMap<number, string>(limits.redisUsedCursorsMax);
  #last = 0;

  /** The cursor for a scan that goes on behind this id; empty: it has ended. */
  keep(position: string): number {
    if (position === "") return 0;
    this.#last += 1;
    this.#unused.set(this.#last, position);
    return this.#last;
  }

  /** Undefined: too many scans have begun since, and not ended. */
  find(cursor: number): string | undefined {
    if (cursor === 0) return "";
    const position = this.#unused.get(cursor) ?? this.#used.get(cursor);
    this.#unused.delete(cursor);
    if (position !== undefined) this.#used.set(cursor, position);
    return position;
  }
}
