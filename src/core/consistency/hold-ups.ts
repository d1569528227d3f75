import type { Counters } from "../counters.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { LargeBlocks } from "../stream/large-blocks.ts";
import { limits } from "./limits.ts";

/**
 * Counts how often large sessions hold up the writes of other users. A node has one ordered stream,
 * so only the operator can end that. The wait of a large session's own save does not count.
 */
export class HoldUps {
  readonly #largeBlocks: LargeBlocks;
  readonly #counters: Counters["consistency"];
  /** The largest kind of record that this turn has written. */
  #written: "none" | "small" | "large" = "none";
  /** A wait counts only from this time on, so that writes which wait together count once. */
  #countsFromMs = Number.NEGATIVE_INFINITY;

  constructor(largeBlocks: LargeBlocks, counters: Counters) {
    this.#largeBlocks = largeBlocks;
    this.#counters = counters.consistency;
  }

  wrote({ isLarge }: StoredRecord): void {
    if (this.#written !== "large") this.#written = isLarge ? "large" : "small";
  }

  /** Whether this turn has written only small records. A save may write several keys at once. */
  get isTurnOfBystanders(): boolean {
    return this.#written === "small";
  }

  endTurn(): void {
    this.#written = "none";
  }

  /** The writes of a turn of bystanders are answered. */
  answered(beganMs: number, nowMs: number): void {
    if (nowMs - Math.max(beganMs, this.#countsFromMs) <= limits.heldUpMs) return;
    if (beganMs >= this.#largeBlocks.lastSeenMs + limits.largeBlockLagMs) return;
    this.#countsFromMs = nowMs;
    this.#counters.heldUpByLarge += 1;
  }

  /** A pause of this node is not the fault of large sessions. */
  resumed(nowMs: number): void {
    this.#countsFromMs = nowMs;
  }
}
