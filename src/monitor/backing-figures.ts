import type { Stats } from "../daemon/stats/stats.ts";

type BackingStats = NonNullable<Stats["backing"]>;

export function backingFiguresOf(backing: BackingStats) {
  const { isReachable, lagMs, backlog, backlogBytes, backlogBytesMax, hits, misses } = backing;
  const commands = hits + misses;
  return {
    isReachable,
    lagMs,
    /** The number of sessions that wait to be stored, and how full that backlog is. */
    backlog,
    backlogPercent: Math.round((100 * backlogBytes) / Math.max(1, backlogBytesMax)),
    /** The percentage of commands since startup that did not wait for the backing store. */
    hitPercent: commands === 0 ? 100 : Math.round((100 * hits) / commands),
  };
}

/** Returns a summary such as `up, lag 80 ms, backlog 12 (0 %), hit rate 97 %`. */
export function describeBacking(backing: BackingStats): string {
  const { isReachable, lagMs, backlog, backlogPercent, hitPercent } = backingFiguresOf(backing);
  const waiting = `lag ${lagMs} ms, backlog ${backlog} (${backlogPercent} %)`;
  return `${isReachable ? "up" : "DOWN"}, ${waiting}, hit rate ${hitPercent} %`;
}
