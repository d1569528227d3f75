export const limits = {
  /** How many writes may wait for peers at once. */
  confirmationsMax: 8_192,
  confirmRetryMs: 10,
  confirmRetryMsMax: 160,
  /** The bounds of the time after which a peer that has not confirmed is asked again. */
  barrierRetryMsMin: 2,
  barrierRetryMsMax: 16,
  /** The upper bound for a peer whose confirmations take longer than that. */
  barrierRetrySlowMs: 75,
  /** The time until the first retry, after so many confirmations in a row without a sign of loss. */
  barrierRetryLosslessMs: 50,
  losslessConfirmationsMin: 1_000,
  /** How many datagrams a slow node repeats at once for a peer that has long not confirmed them. */
  probedFramesMax: 8,
  /** How often a peer is warned before it is left out, whatever the retry budget says. */
  warningsMin: 4,
  /** How often a peer is told that it is left out. */
  leftOutRemindMs: 100,
} as const;
