import { setTimeout as delay } from "node:timers/promises";
import { outputClosed, watchReader } from "../output/output.ts";

const watchEveryMs = 1_000;
/** The longest that a timer takes; nobody watches for weeks. */
const forEverMs = 2_147_483_647;

/** Shows at once and then every second, until Ctrl-C or until nobody reads any more. */
export async function watch(show: () => Promise<void>): Promise<void> {
  await untilStopped(async (signal) => {
    while (!signal.aborted) {
      await show();
      await pause(watchEveryMs, signal);
    }
  });
}

/** Starts what prints by itself, and returns at Ctrl-C or when nobody reads any more. */
export async function untilLeft(start: () => Promise<void>): Promise<void> {
  await untilStopped(async (signal) => {
    await start();
    await pause(forEverMs, signal);
  });
}

async function untilStopped(work: (signal: AbortSignal) => Promise<void>): Promise<void> {
  const stop = new AbortController();
  const onSignal = () => stop.abort();
  process.once("SIGINT", onSignal);
  process.once("SIGTERM", onSignal);
  const leaveReader = watchReader();
  try {
    await work(AbortSignal.any([stop.signal, outputClosed]));
  } finally {
    leaveReader();
    process.off("SIGINT", onSignal);
    process.off("SIGTERM", onSignal);
  }
}

async function pause(durationMs: number, signal: AbortSignal): Promise<void> {
  await delay(durationMs, undefined, { signal }).catch(() => {});
}
