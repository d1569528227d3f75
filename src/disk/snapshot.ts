import type { Store } from "../core/store/store.ts";
import type { BlockSealer } from "./block-seal.ts";
import { snapshotName } from "./file-names.ts";
import { limits } from "./limits.ts";
import { walkState } from "./state-walk.ts";

/**
 * Produces the snapshot of one range, a few blocks at a time. Unless it is hurried, it pauses
 * between steps so that it takes only a small share of the process's time.
 */
export class Snapshot {
  readonly sealer: BlockSealer;
  readonly part: string;
  readonly name: string;
  readonly #blocks: Iterator<Uint8Array>;
  #unsyncedBytes = 0;
  #isOver = false;
  pauseUntilMs = Number.NEGATIVE_INFINITY;

  constructor(number: number, range: number, store: Store, sealer: BlockSealer) {
    this.sealer = sealer;
    this.part = snapshotName(number, range, "part");
    this.name = snapshotName(number, range, "snapshot");
    this.#blocks = walkState(store, range);
  }

  /** Returns the next bytes to append and whether to sync them, or undefined at the end. */
  next(
    wallMs: number,
    isHurried: boolean,
  ): { readonly bytes: Buffer; readonly sync: boolean } | undefined {
    if (this.#isOver) return undefined;
    const sealed: Buffer[] = [];
    for (let leftBytes = isHurried ? limits.diskWriteBytes : 1; leftBytes > 0 && !this.#isOver;) {
      const { done, value } = this.#blocks.next();
      this.#isOver = done === true;
      const content = this.#isOver ? Buffer.alloc(0) : value;
      sealed.push(this.sealer.seal(content, wallMs, this.#isOver));
      leftBytes -= content.length;
    }
    const bytes = Buffer.concat(sealed);
    this.#unsyncedBytes += bytes.length;
    const sync = this.#isOver || this.#unsyncedBytes >= limits.diskSyncBytes;
    if (sync) this.#unsyncedBytes = 0;
    return { bytes, sync };
  }

  /** Schedules a pause in proportion to `busyMs`, the time that the last step took. */
  rest(nowMs: number, busyMs: number): void {
    this.pauseUntilMs = nowMs + busyMs / limits.diskWalkShare - busyMs;
  }
}
