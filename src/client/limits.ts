export const limits = {
  /** How long a request of the client library may take, unless the app says otherwise. */
  clientTimeoutMsDefault: 1_000,
  /** A sidecar may take 10 s to send a write and 10 s to confirm it. Only large sessions add to that. */
  confirmedWriteMsMax: 20_000,
  /** A starting sidecar holds reads for 3 s, and may then still be asking its peers. */
  heldReadMsMax: 4_000,
  /** How often within one timeout the client pings a sidecar that confirms a write or holds a read. */
  pingsPerTimeout: 4,
  /** The longest time that Node's timers support. */
  timerMsMax: 2_147_483_647,
  /** Requests that the client library holds while the sidecar does not take them. */
  clientBacklogBytesMax: 67_108_864,
  /** After this many requests the client writes, without waiting for the end of the turn. */
  clientRequestsPerWrite: 16,
  /** The size of the client library's reads. */
  clientReadBytes: 65_536,
  /** How many meaningless options an app is warned of, once each. */
  optionWarningsMax: 100,
  /** A token that is not found may still be arriving, so it is looked up again after this time. */
  tokenArrivalMs: 100,
  tokenGraceMsDefault: 30_000,
  /** How long a lock of the client lasts, and how long `withLock` waits for it, by default. */
  lockTtlMsDefault: 10_000,
  lockWaitMsDefault: 10_000,
  /** The bounds of the pause between two tries to get a lock. */
  lockRetryMsMin: 2,
  lockRetryMsMax: 50,
  /** How deep lists and objects may nest in a value, so that the stack is never exceeded. */
  valueDepthMax: 256,
  /** Deeper parts go through JSON, which finds a cycle. Until then, a cycle is copied once for each level. */
  directCopyDepthMax: 12,
  /** ASCII texts of up to this size are cut from one string, which has this much of their value. */
  shortTextBytesMax: 64,
  textWindowBytes: 2_048,
  /** For how long after a sidecar has gone its successor's greeting is awaited at a held socket. */
  clientRestartMsMax: 10_000,
  clientReconnectMsMin: 25,
  clientReconnectMsMax: 1_000,
  /** After this silence of the sidecar, a client no longer trusts its copies. */
  nearCacheSilenceMsMax: 1_000,
  /** How much of a file an import sends at a time, so that other clients do not wait for long. */
  statePieceBytes: 65_536,
  /** How long one piece may take. */
  stateTimeoutMs: 60_000,
} as const;
