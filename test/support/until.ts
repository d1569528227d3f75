import { AssertionError } from "node:assert";
import { setTimeout as pause, setImmediate } from "node:timers/promises";

/** The deadline only ends a test that hangs. It says nothing about how long anything should take. */
export const patienceMs = 60_000;

/** Resolves when the condition holds, checking once per turn of the event loop. */
export async function until(condition: () => boolean): Promise<void> {
  // Tests mock `Date` and `performance`, but not the uptime.
  const deadline = process.uptime() + patienceMs / 1_000;
  while (!condition()) {
    if (process.uptime() > deadline) throw new Error(`never: ${condition}`);
    await setImmediate();
  }
}

/** Looks again and again until the condition holds. An error other than an assertion is "not yet". */
export async function eventually(
  condition: () => Promise<boolean> | boolean,
  what: string,
): Promise<void> {
  const deadline = performance.now() + patienceMs;
  let reason: unknown;
  // Asking for stats a hundred times a second would take half a core during each long wait.
  for (let pauseMs = 10; performance.now() < deadline; pauseMs = Math.min(100, pauseMs * 1.1)) {
    try {
      if (await condition()) return;
      reason = undefined;
    } catch (error) {
      if (error instanceof AssertionError) throw error;
      reason = error;
    }
    await pause(pauseMs);
  }
  throw new Error(`never: ${what}`, { cause: reason });
}
