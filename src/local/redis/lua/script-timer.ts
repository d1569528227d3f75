import { limits } from "../limits.ts";

export function processorMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/**
 * Limits a script by CPU time, which unlike wall time does not end it halfway because the host has
 * stalled. Reading the CPU time takes longer than a short script. So scripts that follow each other
 * closely share the reading at their start, and the next is taken only once the wall time is over too.
 */
export class ScriptTimer {
  #readAtMs = Number.NEGATIVE_INFINITY;
  #readingMs = 0;
  #startMs = 0;

  start(): void {
    this.#startMs = performance.now();
    if (this.#startMs < this.#readAtMs + limits.scriptTimerSharedMs) return;
    this.#readAtMs = this.#startMs;
    this.#readingMs = processorMs();
  }

  get isOver(): boolean {
    if (performance.now() <= this.#startMs + limits.scriptMsMax) return false;
    return processorMs() > this.#readingMs + limits.scriptMsMax;
  }
}
