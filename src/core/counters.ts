/**
 * The core's counters. They never decrease, and every refusal is counted. `stats` shows each under
 * its name here. A name may change, unless the manual lists it under "Fields of `stats`".
 */
export class Counters {
  readonly stream = {
    deltasSent: 0,
    deltasReceived: 0,
    deltasApplied: 0,
    datagramsSent: 0,
    fragmentsSent: 0,
    duplicates: 0,
    badBlocks: 0,
    skewedDeltas: 0,
    lateDeltas: 0,
    /** Creates of sessions that are older than the tombstone retention. */
    ancientDeltas: 0,
    stubDeltas: 0,
    reassembliesDropped: 0,
    /** Records that were evicted before their last changes were sent. */
    evictedUnsent: 0,
    /** Deltas that went as differences from an earlier version, and the bytes that this saved. */
    differencesSent: 0,
    differenceBytesSaved: 0,
    differencesReceived: 0,
    /** Differences whose base was missing, and those whose record could not be pulled either. */
    baseMisses: 0,
    baseMissesLost: 0,
    /** Renewals acknowledged before they were sent, and the deltas that later carried them. */
    renewalsDeferred: 0,
    renewalsSent: 0,
  };
  readonly naks = {
    sent: 0,
    sequencesAsked: 0,
    repairsUnicast: 0,
    repairsMulticast: 0,
    /** Sequence numbers given up after too many NAKs, or gone from the sender's repair ring. */
    sequencesLost: 0,
    /** Sequence numbers given up because their sender left. */
    sequencesAbandoned: 0,
    foreignBoot: 0,
    /** Repairs postponed by the rate limit; the next NAK asks again. */
    repairsDeferred: 0,
  };
  readonly pacing = {
    /** Ticks in which deltas waited because the socket's queue was full. */
    backlogPauses: 0,
    cuts: 0,
    /** Rate cuts that did not lower the loss and were undone. */
    cutsUndone: 0,
    laggards: 0,
  };
  readonly reconcile = {
    rounds: 0,
    /** Partial comparisons of the trie, made while this node had a send backlog. */
    slices: 0,
    roundsPutOff: 0,
    refills: 0,
    digestsReceived: 0,
    transfersIn: 0,
    transfersOut: 0,
    transfersFailed: 0,
    transfersRefused: 0,
    rangesDropped: 0,
    chunksSent: 0,
    chunksReceived: 0,
    recordsSent: 0,
    recordsReceived: 0,
    stubsReceived: 0,
    fetches: 0,
    fetchesRefused: 0,
    fetchesThrottled: 0,
    fetchesFailed: 0,
  };
  readonly confirmations = {
    asked: 0,
    refused: 0,
    tooFew: 0,
  };
  readonly consistency = {
    /** Writes that waited for all peers, and those acknowledged without some ready peer. */
    writes: 0,
    unconfirmed: 0,
    /** How often other writes waited for over a second behind large sessions. Overlapping waits count once. */
    heldUpByLarge: 0,
    /** Datagrams that were sent again because their confirmation was overdue. */
    probes: 0,
    peersLeftOut: 0,
    /** How often this node was paused for so long that it may have been left out. */
    pauses: 0,
    /** Sessions that were asked of peers because this node may have missed a write. */
    remoteReads: 0,
    remoteReadsFailed: 0,
    /** How often a peer was marked slow, and the echo requests sent. */
    peersSlow: 0,
    echoes: 0,
    /** Datagrams charged to the retry budget, and how often the budget delayed the next one. */
    retries: 0,
    retriesDelayed: 0,
  };
  readonly leases = {
    acquired: 0,
    /** Commands that got no lease: too many waited, or none came in time. */
    refused: 0,
    timedOut: 0,
    /** Commands whose lease ran out, or that fewer nodes than the minimum have confirmed. */
    uncertain: 0,
    /** Keys that were read from the peers under a lease, as after each change of the coordinator. */
    remoteReads: 0,
    /** The rest counts what this node did as the coordinator. */
    terms: 0,
    expired: 0,
    /** Requests that had to be retried because the lease table was full. */
    tableFull: 0,
  };
  readonly messages = {
    published: 0,
    received: 0,
    /** Messages that a peer has not acknowledged, once for each such peer. It may have missed them. */
    givenUp: 0,
    datagramsSent: 0,
    retries: 0,
    /** Messages of peers that claim to be longer than the limit. */
    malformed: 0,
  };
  readonly membership = {
    heartbeatsSent: 0,
    heartbeatsReceived: 0,
    pingsSent: 0,
    ownPauses: 0,
    proofsAsked: 0,
    suspicions: 0,
    requestsRefused: 0,
    namesTaken: 0,
    tableFull: 0,
    /** Pages of member lists. */
    listsSent: 0,
    listsReceived: 0,
    /** Listed members that were ignored because too many were already unmet. */
    rumoursDropped: 0,
    /** Commands that were refused because fewer nodes than the minimum were reachable. */
    belowMinimum: 0,
  };
  /** Authentic datagrams and frames that were not acted upon. */
  readonly guard = {
    /** Received before, or too old to tell. */
    replayed: 0,
    /** Received before by the other path: multicast or unicast. */
    copy: 0,
    /** Sent long before the newest datagram of their boot. */
    stale: 0,
    /** Sent by a second process under the same boot id. */
    twins: 0,
    /** Acks that prove nothing: the nonce is wrong, or they came late or from another address. */
    badProofs: 0,
    /** Replies without a pending request, and digests received while joining. */
    unasked: 0,
    /** Heartbeats that arrived out of order, or waited too long in the socket buffer. */
    oldHeartbeats: 0,
    /** Frames of unverified peers, and of boots that a newer one has replaced. */
    unprovenFrames: 0,
    replacedFrames: 0,
  };
  readonly paths = {
    greetings: 0,
    copiesAsked: 0,
    copiesGranted: 0,
    copiesSent: 0,
    rejoins: 0,
    /** Padded pings that measure how large a datagram reaches a peer. */
    probesSent: 0,
  };
  readonly clock = {
    /** How often this node adopted the time of others. */
    recoveries: 0,
  };
  readonly backing = {
    /** Commands that were answered from memory, and those that had to wait for a read. */
    hits: 0,
    misses: 0,
    /** Records requested from the backing store, and the requests for them that failed. */
    reads: 0,
    readsFailed: 0,
    /** Commands that were refused because too many wait for reads. */
    readsRefused: 0,
    /** Records that were saved, that were there already, and that have to be saved again. */
    writes: 0,
    writesNeedless: 0,
    writesFailed: 0,
    /** Records that this node has saved for a peer. */
    takenOver: 0,
    /** Deltas of peers that were refused because the backlog was full. */
    deltasRefused: 0,
    evicted: 0,
    /** How often this node missed writes, and so marked all its records stale. */
    invalidations: 0,
    /** How often the backing store was found emptied or replaced. */
    storeLosses: 0,
    /** Messages of peers with a backing store that this node does not have. */
    foreignNotices: 0,
  };
  readonly store = {
    evicted: 0,
    /** Evicted sessions whose user had never returned. */
    evictedOneVisit: 0,
    /**
     * Evicted sessions of returning users, locks, and Redis keys that are not known to be sessions.
     */
    evictedUsers: 0,
    evictedLocks: 0,
    evictedKeys: 0,
    expired: 0,
    /** Expiries that were never announced, since memory ran out before peers had confirmed them. */
    expiriesUnannounced: 0,
    /** Tombstones of logouts that were dropped early, and those of locks and cache keys. */
    tombstonesDropped: 0,
    minorTombstonesDropped: 0,
    stubsDropped: 0,
    /** Sessions ended on arrival, because a client here had destroyed them before. */
    endedOnArrival: 0,
    /** Pending destroys that were dropped because there were too many. */
    earlyEndsDropped: 0,
  };
}
