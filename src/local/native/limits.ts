export const limits = {
  /** A request that waits for peers is charged this, and its values. Above the sum a client pauses. */
  localWaitingBytes: 256,
  localWaitingBytesMax: 4_194_304,
  /** How many lists by owner, and how many logouts, of one client ask peers or the backing store at once. */
  ownerCallsPerClientMax: 64,
  /** How soon a new client must say hello. */
  localHelloMsMax: 5_000,
  /** Sessions of which all clients together keep copies; each takes about a hundred bytes. */
  trackedMax: 4_000_000,
  /** Events that may wait for a client's next turn. Beyond that it is told that it missed some. */
  eventsPerTurnMax: 65_536,
  eventsPerFrameMax: 4_096,
} as const;
