/**
 * The rows of config/manual/reference/failure-cases.md by which a judge may excuse a lost write or a
 * stale read. What fits none of them is a fault, so a new excuse needs a row there first.
 */
export const excuses = [
  "unsent-renewal",
  "all-stopped",
  "unflushed",
  "clock-changed",
  "unawaited-write",
  "sole-holder",
  "evicted",
  "store-loss",
  "full-backlog",
  "split-write",
  "dropped-tombstone",
  "early-logout",
  "plain-race",
  "renewal-race",
  "cut-off-reader",
  "absent-holders",
  "stale-donor",
  "unknown-outcome",
] as const;

export type Excuse = (typeof excuses)[number];
