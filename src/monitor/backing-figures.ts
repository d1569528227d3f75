import { numberOf } from "./report-fields.ts";
import type { ReportedStats } from "./reported-stats.ts";

export interface BackingFigures {
  readonly isReachable: boolean;
  readonly lagMs: number;
  /** The number of sessions that wait to be stored, and how full that backlog is. */
  readonly backlog: number;
  readonly backlogPercent: number;
  /** The percentage of commands since startup that did not wait for the backing store. */
  readonly hitPercent: number;
}

export function backingFiguresOf({ backing }: ReportedStats): BackingFigures {
  const { isReachable, lagMs, backlog, backlogBytes, backlogBytesMax, hits, misses } =
    backing ?? {};
  const commands = numberOf(hits) + numberOf(misses);
  return {
    isReachable: isReachable === true,
    lagMs: numberOf(lagMs),
    backlog: numberOf(backlog),
    backlogPercent: Math.round(
      (100 * numberOf(backlogBytes)) / Math.max(1, numberOf(backlogBytesMax)),
    ),
    hitPercent: commands === 0 ? 100 : Math.round((100 * numberOf(hits)) / commands),
  };
}

/** Returns a summary such as `up, lag 80 ms, backlog 12 (0 %), hit rate 97 %`. */
export function describeBacking(stats: ReportedStats): string {
  const { isReachable, lagMs, backlog, backlogPercent, hitPercent } = backingFiguresOf(stats);
  const waiting = `lag ${lagMs} ms, backlog ${backlog} (${backlogPercent} %)`;
  return `${isReachable ? "up" : "DOWN"}, ${waiting}, hit rate ${hitPercent} %`;
}
