import { createHistogram, performance } from "node:perf_hooks";

/** The event loop's delay in milliseconds, over the life of this process. */
export type EventLoopDelayMs = Readonly<Record<"p50" | "p99" | "p999" | "max", number>>;

/**
 * The delay is measured with a timer, so a pause may appear shorter by up to one interval. Each
 * sample costs some tens of microseconds, which adds up for an idle sidecar. So an idle event loop
 * is sampled less often.
 */
const intervalMs = 20;
const idleIntervalMs = 1_000;
const idleShareMax = 0.05;

/** Starts measuring. The timer does not keep the process alive. */
export function watchEventLoop(): () => EventLoopDelayMs {
  const histogram = createHistogram();
  let before = performance.eventLoopUtilization();
  const wait = (waitMs: number): void => {
    const dueMs = performance.now() + waitMs;
    const look = () => {
      histogram.record(Math.max(1, Math.round((performance.now() - dueMs) * 1_000)));
      const { utilization } = performance.eventLoopUtilization(before);
      before = performance.eventLoopUtilization();
      wait(utilization > idleShareMax ? intervalMs : idleIntervalMs);
    };
    setTimeout(look, waitMs).unref();
  };
  wait(intervalMs);
  const at = (share: number) => toMs(histogram.percentile(share));
  return () => ({ p50: at(50), p99: at(99), p999: at(99.9), max: toMs(histogram.max) });
}

/** The histogram holds microseconds. */
function toMs(micros: number): number {
  return Math.round(micros / 10) / 100;
}
