import { setTimeout as delay } from "node:timers/promises";
import { formatDuration } from "../output/format.ts";
import { outputClosed, printError } from "../output/output.ts";

const pollEveryMs = 200;
/** A long wait prints its reason at this interval. */
const reportEveryMs = 5_000;

export type Polling = { timeoutMs: number; everyMs: number; signal?: AbortSignal };

/** Polls until `obstacle` returns undefined or the timeout passes. Returns the remaining obstacle. */
export async function pollWhile(
  obstacle: () => Promise<string | undefined>,
  { timeoutMs, everyMs, signal }: Polling,
  onWait?: (reason: string, waitedMs: number) => void,
): Promise<string | undefined> {
  const startMs = performance.now();
  for (;;) {
    signal?.throwIfAborted();
    const reason = await obstacle();
    const waitedMs = performance.now() - startMs;
    if (reason === undefined || waitedMs >= timeoutMs) return reason;
    onWait?.(reason, waitedMs);
    await delay(Math.min(everyMs, timeoutMs - waitedMs), undefined, { signal });
  }
}

/** Polls as `pollWhile` does, and tells the user why a wait is long. */
export function waitWhile(
  obstacle: () => Promise<string | undefined>,
  timeoutMs: number,
): Promise<string | undefined> {
  let reportAtMs = reportEveryMs;
  return pollWhile(obstacle, { timeoutMs, everyMs: pollEveryMs }, (reason, waitedMs) => {
    if (waitedMs < reportAtMs) return;
    reportAtMs += reportEveryMs;
    printError(`sessioncast: waiting for ${formatDuration(waitedMs)}: ${reason}`);
  });
}

/** This is the longest delay of a timer, almost 25 days. */
const timerMsMax = 2_147_483_647;

/** Returns a signal that is aborted at Ctrl-C, or when stdout is closed. */
export function interruption(): AbortSignal {
  const stop = new AbortController();
  for (const name of ["SIGINT", "SIGTERM"]) process.once(name, () => stop.abort());
  return AbortSignal.any([stop.signal, outputClosed]);
}

/** Waits until the signal is aborted, or the time is over. */
export async function pause(signal: AbortSignal, durationMs = timerMsMax): Promise<void> {
  await delay(durationMs, undefined, { signal }).catch(() => {});
}
