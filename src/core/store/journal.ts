import type { SessionDelta } from "../../session/record.ts";

/** The callee must copy the change, whose memory is reused. */
type Append = (change: SessionDelta) => void;

/**
 * Passes each change of a store on to the disk, as it was merged. So the journal holds no refused
 * delta, and no difference, whose lost base would invalidate all later saves.
 */
export class Journal {
  #append: Append | undefined;
  /** Tells the disk since when the last changes have waited, so that it writes them sooner. */
  backdate = (_sinceMs: number): void => {};
  /** Has the disk show at once that this expiry time has passed, so that no restart announces it. */
  announced = (_expiredMs: number): void => {};
  /** Tells the disk how far the host's clock is ahead of the cluster's time, which each block records. */
  clockRead = (_aheadMs: number): void => {};
  /** Calls back once the operating system has all changes so far, or at once without a working disk. */
  writeNow = (done: () => void): void => done();

  /** Starts journaling. Until then, changes cost nothing here. */
  attach(append: Append): void {
    this.#append = append;
  }

  /** Runs `merge` without journaling, for records that were read from the disk. */
  without<T>(merge: () => T): T {
    const append = this.#append;
    this.#append = undefined;
    const result = merge();
    this.#append = append;
    return result;
  }

  changed(delta: SessionDelta): void {
    this.#append?.(delta);
  }
}
