import type { Now } from "../../base/now.ts";
import { stampTimeOf } from "../../session/stamp.ts";
import { limits } from "./limits.ts";

/**
 * Drops a cache's copies after it has slept for longer than the retention. Otherwise it would write
 * logged-out sessions back to the backing store, even without meeting a peer. The copies stay only
 * if all nodes have slept, since the backing store may have lost its data meanwhile.
 */
export class WokenCache {
  dueMs = Number.POSITIVE_INFINITY;
  readonly #haveAllSlept: () => boolean;
  readonly #dropCopies: (oldTime: number) => void;
  #oldTime = 0;

  constructor(haveAllSlept: () => boolean, dropCopies: (oldTime: number) => void) {
    this.#haveAllSlept = haveAllSlept;
    this.#dropCopies = dropCopies;
  }

  get isUndecided(): boolean {
    return this.dueMs < Number.POSITIVE_INFINITY;
  }

  woke({ monotonicMs, wallMs }: Now): void {
    this.dueMs = monotonicMs + limits.wokenCacheMs;
    this.#oldTime = stampTimeOf(wallMs);
  }

  tick(nowMs: number): void {
    if (!this.isUndecided) return;
    const keeps = this.#haveAllSlept();
    if (!keeps && nowMs < this.dueMs) return;
    this.dueMs = Number.POSITIVE_INFINITY;
    if (!keeps) this.#dropCopies(this.#oldTime);
  }
}
