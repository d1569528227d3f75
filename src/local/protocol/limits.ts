export const limits = {
  localFrameBytesMax: 12_582_912,
  /** The longest frame that holds no session: a report, or a request on the stats socket. */
  smallFrameBytesMax: 2_097_152,
  /** How deep reports may nest, which stops one that refers to itself. */
  reportDepthMax: 16,
  localCursorBytesMax: 512,
  /** Output or a frame of this size is worth a buffer of the pool, which keeps none larger, and so much in all. */
  pooledBufferBytesMin: 4_096,
  pooledBufferBytesMax: 1_048_576,
  pooledBytesMax: 4_194_304,
  watchesPerClientMax: 16,
  /** Sessions whose changes one client is told, because it keeps copies. */
  trackedPerClientMax: 1_000_000,
  listPageMax: 1_000,
} as const;
