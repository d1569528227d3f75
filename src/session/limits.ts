/** All nodes of a cluster must agree on these. */
export const limits = {
  /** Writes on one node within this time of a create are of the same request. */
  oneVisitMs: 250,
  /** How far the stamp of a renewal lies in the past: more than the clocks of nodes may differ. */
  renewalBackdatedMs: 700,
  /** The same for a conditional write. A plain write that is slower has left this node out. */
  conditionalBackdatedMs: 200,
  /** Two tags are of one node if they are equal modulo this, since backdating changes the rest. */
  writerTagsMax: 4_096,
  /** Hashes and sets that are begun on several nodes within this time are one. */
  redisTogetherMs: 10_000,
} as const;
