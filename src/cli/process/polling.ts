import { setTimeout as delay } from "node:timers/promises";
import { formatDuration } from "../output/format.ts";
import { outputClosed, printError } from "../output/output.ts";

const pollEveryMs = 200;
/** A long wait prints its reason at this interval. */
const reportEveryMs = 5_000;

/** Polls until `obstacle` returns undefined or the timeout passes. Returns the remaining obstacle. */
export async function pollWhile(
  obstacle: () => Promise<string | undefined>,
  { timeoutMs, everyMs, signal }: { timeoutMs: number; everyMs: number; signal?: AbortSignal },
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

const watchEveryMs = 1_000;
/** This is the longest delay of a timer, almost 25 days. */
const timerMsMax = 2_147_483_647;

/** Calls `show` now and then every second, until Ctrl-C or until stdout is closed. */
export async function watch(show: () => Promise<void>): Promise<void> {
  await untilStopped(async (signal) => {
    while (!signal.aborted) {
      await show();
      await pause(watchEveryMs, signal);
    }
  });
}

/** Starts a subscription that prints by itself, and returns at Ctrl-C or when stdout is closed. */
export async function untilInterrupted(start: () => Promise<unknown>): Promise<void> {
  await untilStopped(async (signal) => {
    await start();
    await pause(timerMsMax, signal);
  });
}

async function untilStopped(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController();
  const onSignal = () => stop.abort();
  process.once("SIGINT", onSignal);
  process.once("SIGTERM", onSignal);
  try {
    await work(AbortSignal.any([stop.signal, outputClosed]));
  } finally {
    process.off("SIGINT", onSignal);
    process.off("SIGTERM", onSignal);
  }
}

async function pause(durationMs: number, signal: AbortSignal): Promise<void> {
  await delay(durationMs, undefined, { signal }).catch(() => {});
}
