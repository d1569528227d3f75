export const limits = {
  keyFileBytesMax: 16_384,
  /** The password of the TCP port. Any local user can try thousands of them a second. */
  redisPasswordLengthMin: 16,
  redisPasswordFileBytesMax: 1_024,
} as const;
