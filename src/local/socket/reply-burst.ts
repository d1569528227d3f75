import type { OutputBuffer } from "../protocol/output-buffer.ts";
import { limits } from "./limits.ts";

/** A connection whose replies were taken from the buffer. */
interface Replier {
  sendTaken(replies: Buffer): void;
}

/**
 * The replies to clients that have their turn in one round. They are sent one right after another,
 * once all are made: a process with several connections is woken once then, and not for each.
 */
export class ReplyBurst {
  readonly #output: OutputBuffer;
  readonly #waiting: { readonly replier: Replier; readonly replies: Buffer }[] = [];
  #bytes = 0;

  constructor(output: OutputBuffer) {
    this.#output = output;
  }

  add(replier: Replier, replies: Buffer): void {
    this.#waiting.push({ replier, replies });
    this.#bytes += replies.length;
    if (this.#bytes > limits.redisBurstBytesMax) this.send();
  }

  send(): void {
    if (this.#waiting.length === 0) return;
    this.#bytes = 0;
    for (const { replier, replies } of this.#waiting.splice(0)) replier.sendTaken(replies);
    this.#output.reuse();
  }
}
