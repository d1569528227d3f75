import { setTimeout as delay } from "node:timers/promises";
import { formatDuration } from "../output/format.ts";
import { printError } from "../output/output.ts";

const lookEveryMs = 200;
/** Who waits for longer is told why, and then as often. */
const tellEveryMs = 5_000;

/**
 * Looks again and again until nothing is in the way any more, or this time is over. Returns what
 * still is.
 */
export async function waitWhile(
  obstacle: () => Promise<string | undefined>,
  timeoutMs: number,
): Promise<string | undefined> {
  const startMs = performance.now();
  let tellAtMs = startMs + tellEveryMs;
  for (;;) {
    const reason = await obstacle();
    const nowMs = performance.now();
    if (reason === undefined || nowMs - startMs >= timeoutMs) return reason;
    if (nowMs >= tellAtMs) {
      tellAtMs += tellEveryMs;
      printError(`sessioncast: waiting for ${formatDuration(nowMs - startMs)}: ${reason}`);
    }
    await delay(Math.min(lookEveryMs, startMs + timeoutMs - nowMs));
  }
}
