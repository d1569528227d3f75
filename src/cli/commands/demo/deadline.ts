import { setTimeout as delay } from "node:timers/promises";

export interface Condition<T> {
  readonly deadlineMs: number;
  readonly everyMs: number;
  readonly signal: AbortSignal;
  /** Returns undefined until the condition holds. Any error but a FatalError is retried too. */
  check(): Promise<T | undefined>;
  /** Returns the text that follows "gave up after 5 s: ". */
  describe(): string;
}

/** This ends a wait at once, because a process has exited. */
export class FatalError extends Error {
  override name = "FatalError";
}

/** The demo polls, because it should observe only what any user could observe. */
export async function until<T>(condition: Condition<T>): Promise<T> {
  const giveUpAtMs = performance.now() + condition.deadlineMs;
  let lastError: unknown;
  do {
    condition.signal.throwIfAborted();
    try {
      const value = await condition.check();
      if (value !== undefined) return value;
      lastError = undefined;
    } catch (error) {
      if (error instanceof FatalError) throw error;
      lastError = error;
    }
    await delay(condition.everyMs, undefined, { signal: condition.signal });
  } while (performance.now() < giveUpAtMs);
  const reason = lastError instanceof Error ? `; last error: ${lastError.message}` : "";
  throw new Error(
    `gave up after ${condition.deadlineMs / 1000} s: ${condition.describe()}${reason}`,
    { cause: lastError },
  );
}
