export const limits = {
  /** Further commands may share a lease for this long after its grant. */
  leaseSharedMs: 2,
  /** This leaves room in the smallest datagram for the members that have missed a write. */
  releasesPerFrameMax: 22,
  /** How often a held lease is renewed while a large session is on its way. */
  leaseRenewMs: 250,
  leaseRetryMs: 5,
  leaseRetryMsMax: 80,
  /** Once a command has waited this long for its lease, the coordinator is probed. */
  leaseWaitUsualMsMax: 200,
  /** The leases that one node may wait for, and that a coordinator holds or queues. */
  leasesWantedMax: 16_384,
  leaseTableMax: 4_096,
} as const;
