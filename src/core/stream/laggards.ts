import { middlesOf } from "../../base/median.ts";
import type { Counters } from "../counters.ts";
import type { Feedback } from "./feedback.ts";
import { limits } from "./limits.ts";

/** A peer, as rate control sees it. */
export interface Receiver {
  readonly feedback: Feedback;
}

/** A receiver that loses more than this share... */
const outlierShare = 0.2;
/** ...while the others lose less than this one... */
const othersShareMax = 0.01;
/** ...gets no repairs, until it has lost less than this share for a while. */
const laggardShare = 0.05;

/**
 * Keeps one lossy receiver from slowing down all others. A receiver that alone loses much of the
 * stream immediately stops affecting the send rate, and gets few repairs. If that lasts, it becomes
 * a laggard and gets none: it is told that the numbers are gone, and fetches what it lacks by
 * anti-entropy, at its own pace.
 *
 * Returns the receivers whose loss counts. Their shares are of the time since `startMs`.
 */
export function excludeLaggards(
  receivers: readonly Receiver[],
  counters: Counters,
  startMs: number,
  nowMs: number,
): readonly Receiver[] {
  const served = receivers.filter(({ feedback }) => !feedback.isLaggard);
  return receivers.filter((receiver) => {
    const { feedback } = receiver;
    if (feedback.isLaggard) {
      if (feedback.share > laggardShare) feedback.laggardUntilMs = nowMs + limits.laggardMs;
      return false;
    }
    if (!isOutlier(receiver, served)) {
      feedback.outlierSinceMs = Number.POSITIVE_INFINITY;
      return true;
    }
    feedback.outlierSinceMs = Math.min(feedback.outlierSinceMs, startMs);
    if (nowMs < feedback.outlierSinceMs + limits.laggardMs) return false;
    feedback.isLaggard = true;
    feedback.laggardUntilMs = nowMs + limits.laggardMs;
    feedback.outlierSinceMs = Number.POSITIVE_INFINITY;
    counters.pacing.laggards += 1;
    return false;
  });
}

/** Resumes repairs for laggards whose loss has stayed low, even if little was sent. */
export function readmitLaggards(receivers: readonly Receiver[], nowMs: number): void {
  for (const { feedback } of receivers) {
    if (nowMs >= feedback.laggardUntilMs) feedback.isLaggard = false;
  }
}

/** Whether this receiver has heavy loss while the median of the others is near zero. */
function isOutlier(receiver: Receiver, served: readonly Receiver[]): boolean {
  if (receiver.feedback.share <= outlierShare) return false;
  const others = served.filter((other) => other !== receiver);
  const [, median] = middlesOf(others.map(({ feedback }) => feedback.share));
  return others.length > 0 && median < othersShareMax;
}
