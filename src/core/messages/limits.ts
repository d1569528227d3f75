export const limits = {
  /** How much may wait for a peer, and for how long. Beyond that the oldest messages are given up. */
  messageQueueBytesMax: 16_777_216,
  messageQueueMax: 65_536,
  messageMsMax: 5_000,
  /** How much is sent to a peer before it answers, and how many pieces it keeps behind a gap. */
  messageWindowBytes: 32_768,
  messagePiecesAheadMax: 64,
  /** The pause before all that is not acknowledged is sent again. It doubles. */
  messageRetryMs: 10,
  messageRetryMsMax: 160,
  /** How long a question to all peers waits for a silent one. A client has one open at most. */
  questionMsMax: 2_000,
} as const;
