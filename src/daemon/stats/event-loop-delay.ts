import { createHistogram, performance, type RecordableHistogram } from "node:perf_hooks";

/** How late what was due came, in milliseconds, over the life of this process. */
export interface EventLoopDelayMs {
  readonly p50: number;
  readonly p99: number;
  readonly p999: number;
  readonly max: number;
}

/**
 * The delay is that of a timer, so a pause may seem shorter by its interval. Each time costs an
 * idle sidecar some hundredths of a millisecond, which is much if it comes often: so an event loop
 * that has little to do is looked at now and then.
 */
const intervalMs = 20;
const idleIntervalMs = 1_000;
const idleShareMax = 0.05;

/** Starts to measure; the timer keeps no process alive. */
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
  return () => summary(histogram);
}

/** The histogram holds microseconds. */
function summary(histogram: RecordableHistogram): EventLoopDelayMs {
  const percentile = (share: number) => round(histogram.percentile(share));
  const max = histogram.count === 0 ? 0 : round(histogram.max);
  return { p50: percentile(50), p99: percentile(99), p999: percentile(99.9), max };
}

function round(micros: number): number {
  return Math.round(micros / 10) / 100;
}
