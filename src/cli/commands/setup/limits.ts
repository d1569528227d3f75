export const limits = {
  /** How long `setup` waits for a peer. A node takes over ten seconds to name refused datagrams. */
  peerWaitMsDefault: 30_000,
  /** A join file is a key file and a few settings. */
  joinFileBytesMax: 131_072,
} as const;
