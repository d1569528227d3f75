import { pollWhile } from "../../process/polling.ts";

export interface Condition {
  readonly deadlineMs: number;
  readonly everyMs: number;
  readonly signal: AbortSignal;
  /** Returns whether the condition holds. Any error but a FatalError is retried too. */
  check(): Promise<boolean>;
  /** Returns the text that follows "gave up after 5 s: ". */
  describe(): string;
}

/** This ends a wait at once, because a process has exited. */
export class FatalError extends Error {
  override name = "FatalError";
}

/** The demo polls, because it should observe only what any user could observe. */
export async function until(condition: Condition): Promise<void> {
  const obstacle = async () => {
    try {
      return (await condition.check()) ? undefined : condition.describe();
    } catch (error) {
      if (error instanceof FatalError || !(error instanceof Error)) throw error;
      return `${condition.describe()}; last error: ${error.message}`;
    }
  };
  const reason = await pollWhile(obstacle, { ...condition, timeoutMs: condition.deadlineMs });
  if (reason === undefined) return;
  throw new Error(`gave up after ${condition.deadlineMs / 1000} s: ${reason}`);
}
