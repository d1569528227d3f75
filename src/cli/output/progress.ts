const everyMs = 100;

/** Tells on a terminal how far a long command is; elsewhere it says nothing. */
export class Progress {
  readonly #isShown = process.stderr.isTTY === true;
  #toldMs = Number.NEGATIVE_INFINITY;

  tell(text: string): void {
    const nowMs = performance.now();
    if (!this.#isShown || nowMs < this.#toldMs + everyMs) return;
    this.#toldMs = nowMs;
    process.stderr.write(`\r\u001b[K${text}`);
  }

  /** Removes the line. */
  end(): void {
    if (this.#toldMs > 0) process.stderr.write("\r\u001b[K");
  }
}
