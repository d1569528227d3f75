import { middlesOf } from "../../base/median.ts";
import type { Counters } from "../counters.ts";
import type { Feedback } from "./feedback.ts";

/** A peer, as rate control sees it. */
export interface Receiver {
  readonly feedback: Feedback;
}

/** An outlier loses more than this share of the stream... */
const outlierShare = 0.2;
/** ...while the others lose less than this one. */
const othersShareMax = 0.01;
/** Once it is reported, it stays one above this share, so that the warning does not flap. */
const recoveredShare = 0.05;

/**
 * Keeps one lossy receiver from slowing down all others, which would cost them over half of their
 * throughput. A receiver that alone loses much of the stream stops affecting the send rate, and gets
 * few repairs. It fetches the rest by anti-entropy, at its own pace.
 *
 * Returns the receivers whose loss counts. Their shares are of the time since `startMs`.
 */
export function excludeOutliers(
  receivers: readonly Receiver[],
  counters: Counters,
  startMs: number,
  nowMs: number,
): readonly Receiver[] {
  // A receiver that is known to lag must not hide a second one.
  const healthy = receivers.filter(({ feedback }) => !feedback.lags);
  for (const receiver of receivers) {
    const { feedback } = receiver;
    const lagged = feedback.lags;
    const isLossy = lagged ? feedback.share > recoveredShare : isOutlier(receiver, healthy);
    feedback.outlierMs = isLossy ? feedback.outlierMs + nowMs - startMs : 0;
    if (feedback.lags && !lagged) counters.pacing.laggards += 1;
  }
  return receivers.filter(({ feedback }) => !feedback.isOutlier);
}

/** Whether this receiver has heavy loss while the median of the others is near zero. */
function isOutlier(receiver: Receiver, healthy: readonly Receiver[]): boolean {
  if (receiver.feedback.share <= outlierShare) return false;
  const others = healthy.filter((other) => other !== receiver);
  const [, median] = middlesOf(others.map(({ feedback }) => feedback.share));
  return others.length > 0 && median < othersShareMax;
}
