export const limits = {
  /** How many sub-keys of boots are kept; how many unknown ones are tried at once, and per ms. */
  subKeysMax: 8_704,
  /** The precision of the order in which sub-keys were used. */
  subKeyMoveMs: 50,
  bootTrialsBurst: 64,
  bootTrialsPerMs: 3,
  /** Trials left to a host after a failed one; how many such hosts are remembered, and how long. */
  failedHostTrialsPerMs: 0.02,
  failedHostsMax: 128,
  failedHostMs: 60_000,
} as const;
