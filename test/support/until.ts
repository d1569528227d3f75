import { setImmediate } from "node:timers/promises";

/** The deadline only ends a test that hangs. It says nothing about how long anything should take. */
const patienceMs = 60_000;

/** Resolves when the condition holds, checking once per turn of the event loop. */
export async function until(condition: () => boolean): Promise<void> {
  // Tests mock `Date` and `performance`, but not the uptime.
  const deadline = process.uptime() + patienceMs / 1_000;
  while (!condition()) {
    if (process.uptime() > deadline) throw new Error(`never: ${condition}`);
    await setImmediate();
  }
}
