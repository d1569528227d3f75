import { limits } from "./limits.ts";

/** Calls back when all awaited peers have confirmed what the stream has sent so far. */
export type AwaitPeers = (nowMs: number, done: () => void) => void;

/**
 * Flow control for a large block, which is confirmed in parts. At full speed it would overflow the
 * receivers' buffers, above all if several nodes send at once. A receiver would then give up some
 * fragments, and have to pull the whole session while its own reads wait.
 */
export class SendWindow {
  readonly #awaitPeers: AwaitPeers;
  #unconfirmedParts = 0;
  #partBytes = 0;
  #partEndedMs = 0;

  constructor(awaitPeers: AwaitPeers) {
    this.#awaitPeers = awaitPeers;
  }

  /** When the next fragment may be sent. The wait is limited, or receivers would drop the block. */
  get opensMs(): number {
    const isFull = this.#unconfirmedParts >= limits.largePartsInFlightMax;
    return isFull ? this.#partEndedMs + limits.largePartWaitMsMax : Number.NEGATIVE_INFINITY;
  }

  sent(bytes: number, nowMs: number): void {
    this.#partBytes += bytes;
    if (this.#partBytes < limits.largePartBytes) return;
    this.#partBytes = 0;
    this.#partEndedMs = nowMs;
    this.#unconfirmedParts += 1;
    this.#awaitPeers(nowMs, () => {
      this.#unconfirmedParts -= 1;
    });
  }
}
