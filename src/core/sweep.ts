import type { Now } from "../base/now.ts";
import { limits } from "../protocol/limits.ts";
import { mayAskLate } from "./peer-view.ts";
import { Retention } from "./retention.ts";
import type { Parts } from "./wiring.ts";

/** The periodic cleanup, which all nodes run at the same time, once per expiry slot. */
export class Sweep {
  readonly #parts: Parts;
  readonly #retention: Retention;
  #dueMs = 0;
  /** A sweep waits while the disk is read or the time is in doubt, and then runs at once. */
  #state: "done" | "waiting" | "running" = "done";

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#retention = new Retention(parts);
  }

  get dueMs(): number {
    return this.#state === "running" ? Number.NEGATIVE_INFINITY : this.#dueMs;
  }

  tick(monotonicMs: number, now: Now): void {
    const { wallMs } = now;
    const { store, restoration, join, peers, gaps, outgoing } = this.#parts;
    const isDue = monotonicMs >= this.#dueMs;
    if (isDue) {
      this.#dueMs = monotonicMs + limits.expirySlotMs - (wallMs % limits.expirySlotMs);
      this.#retention.check(now);
      gaps.sweep(monotonicMs);
      outgoing.sweep(!peers.all().some(mayAskLate), monotonicMs);
    }
    if (restoration.isOpen || join.doubtsTime(monotonicMs)) {
      this.#state = "waiting";
      restoration.makeRoom(wallMs);
    } else if (isDue || this.#state !== "done" || store.isSweeping) {
      store.sweep(wallMs);
      restoration.swept(wallMs);
      // A restore that still enforces the limits evicts its next batch after the next sweep.
      const hasMore = store.isSweeping || store.memory.enforcedBy === "restore";
      this.#state = hasMore ? "running" : "done";
    }
  }
}
