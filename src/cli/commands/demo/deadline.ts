import { type Polling, pollWhile } from "../../process/polling.ts";

/** This ends a wait at once, because a process has exited. Any other error is retried. */
export class FatalError extends Error {
  override name = "FatalError";
}

/** The demo polls, because it should observe only what any user could observe. */
export async function until(
  obstacle: () => Promise<string | undefined>,
  polling: Polling,
): Promise<void> {
  const retrying = (error: unknown) => {
    if (error instanceof FatalError || !(error instanceof Error)) throw error;
    return error.message;
  };
  const reason = await pollWhile(() => obstacle().catch(retrying), polling);
  if (reason !== undefined)
    throw new Error(`gave up after ${polling.timeoutMs / 1000} s: ${reason}`);
}
