export const limits = {
  /** How long `setup` waits for a peer. A node takes over ten seconds to name refused datagrams. */
  peerWaitMsDefault: 30_000,
  /** A join file is a key file and a few settings. */
  joinFileBytesMax: 131_072,
  /** How many former keys a join file names. That is twenty years of monthly rotations. */
  retiredKeysMax: 256,
} as const;
