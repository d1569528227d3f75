import type { Hash64 } from "../session/fingerprint.ts";

/**
 * The frames that peers send each other. A datagram carries several. The numbers are the protocol:
 * ONLY APPEND, never renumber or reuse. An unknown number makes a datagram invalid, so a new frame
 * needs a feature (see features.ts). PROTOCOL.md has the layouts.
 */
export const Tag = {
  heartbeat: 1,
  leave: 2,
  ping: 3,
  ack: 4,
  delta: 5,
  fragment: 6,
  nak: 7,
  nakMiss: 8,
  digest: 9,
  want: 10,
  offer: 11,
  chunk: 12,
  credit: 13,
  fetch: 14,
  found: 15,
  absent: 16,
  confirm: 17,
  copies: 19,
  evicted: 20,
  leaves: 21,
  suspect: 22,
  pingRequest: 23,
  vouch: 24,
  askMembers: 25,
  members: 26,
  receipt: 27,
  commit: 28,
  claim: 29,
  consent: 30,
  acquire: 31,
  grant: 32,
  publish: 33,
  published: 34,
  echoRequest: 35,
  echoReply: 36,
  report: 37,
  missed: 38,
  history: 39,
} as const;

export const protocolVersion = 2;

/** One start of a node: 48 bits of start time in ms and 48 random bits, as 24 hex digits. */
export type BootId = string;

export type Phase = "joining" | "ready" | "leaving";

/**
 * "I am here, this is what I sent and what I hold." Every node sends it to the group, twice a
 * second and more often after data. If `hello` is set, each receiver answers with its own
 * heartbeat. If the digests differ for long, a receiver sends a DIGEST.
 */
export interface Heartbeat {
  readonly tag: typeof Tag.heartbeat;
  readonly name: string;
  readonly phase: Phase;
  /** Asks every receiver for a heartbeat of its own, by unicast. */
  readonly hello: boolean;
  /** The highest sequence number of the delta stream sent so far; 0: none. */
  readonly sequence: number;
  readonly digest: Hash64;
  /** The number of records that the sender holds, tombstones included. */
  readonly count: number;
  /** The sender's cluster time, in ms since 1970. Its hybrid clock may be ahead of this. */
  readonly wallMs: number;
  /** The sender's host clock, which differs from cluster time if it is wrong or was stepped. */
  readonly machineMs: number;
  /** The number of records that the sender's digest counts but that it does not hold. */
  readonly stubs: number;
  /** Fingerprints of the sender's keys, the sealing key first. Empty without encryption. */
  readonly keys: readonly number[];
  /** How long the sender is configured to keep tombstones. The longest counts for all nodes. */
  readonly tombstoneRetentionMs: number;
}

/** "Good-bye." A node that stops sends it to the group, three times. There is no answer. */
export interface Leave {
  readonly tag: typeof Tag.leave;
}

/**
 * "Are you there?" A node sends it by unicast to a peer that is silent or unverified, and padded to
 * measure a path. An ACK with the same nonce answers it.
 */
export interface Ping {
  readonly tag: typeof Tag.ping;
  readonly nonce: number;
}

/**
 * "I am here." This answers a ping with its nonce, and goes to the ping's source address. A
 * verified peer also gets a heartbeat, whose delay it can bound by the round trip.
 */
export interface Ack {
  readonly tag: typeof Tag.ack;
  readonly nonce: number;
}

/**
 * Deltas of one or more sessions: one unit of the sender's numbered stream. A node sends its writes
 * to the group in it. There is no answer, but a receiver that misses a number sends a NAK.
 */
export interface DeltaFrame {
  readonly tag: typeof Tag.delta;
  readonly sequence: number;
  /** The encoded block. On receipt it is a view into the datagram: copy it to keep it. */
  readonly block: Uint8Array;
}

/**
 * A piece of a block that is too large for one datagram, sent and repaired like a delta frame.
 * Pieces have consecutive sequence numbers, so `sequence - index` names the block.
 */
export interface Fragment {
  readonly tag: typeof Tag.fragment;
  readonly sequence: number;
  readonly index: number;
  readonly count: number;
  readonly bytes: Uint8Array;
}

export interface SequenceRange {
  readonly first: number;
  readonly count: number;
}

/**
 * "These numbers of your stream are missing here." A receiver sends it to the stream's sender by
 * unicast, and gets the frames again, or a NAK miss.
 */
export interface Nak {
  readonly tag: typeof Tag.nak;
  /** The stream's boot id, so that a restarted node does not answer for its previous boot. */
  readonly boot: BootId;
  readonly ranges: readonly SequenceRange[];
}

/**
 * "Nothing below `oldest` will come again." A sender answers a NAK with it for numbers that its
 * repair ring no longer holds. There is no answer; anti-entropy brings the content.
 */
export interface NakMiss {
  readonly tag: typeof Tag.nakMiss;
  readonly oldest: number;
}

/**
 * A node of the digest trie, named by the first `level` hex digits of the hashed session id (0 to
 * 4). Level 8 names the records whose hashed id begins with these eight digits, nearly always one.
 */
export interface TrieRange {
  readonly level: number;
  readonly prefix: number;
}

export interface DigestNode {
  readonly prefix: number;
  /** 16 children, each as high and low 32 bits. */
  readonly children: readonly number[];
}

/**
 * "Here are my hashes below these nodes." A node sends it by unicast to a peer whose digest
 * differs. The peer answers for the nodes that differ: with the hashes one level below, or, at the
 * last level, with the records of the leaves. Either side may send OFFER and WANT as soon as it
 * knows enough.
 */
export interface Digest {
  readonly tag: typeof Tag.digest;
  readonly level: number;
  readonly nodes: readonly DigestNode[];
}

/** A record of a leaf: the next 16 bits of its hashed id, and its fingerprint. */
export interface RecordDigest {
  readonly key: number;
  readonly high: number;
  readonly low: number;
}

export interface LeafDigest {
  readonly leaf: number;
  readonly records: readonly RecordDigest[];
}

/**
 * "Here is what I have in these leaves." This answers the last digest of a round. The receiver
 * sends WANT for what it lacks and OFFER for what the sender lacks.
 */
export interface Leaves {
  readonly tag: typeof Tag.leaves;
  readonly leaves: readonly LeafDigest[];
}

/**
 * "Send me all records in these ranges." The receiver of a transfer sends it to the donor, and
 * names the transfer. The donor answers with chunks, or refuses with a credit of window 0.
 */
export interface Want {
  readonly tag: typeof Tag.want;
  readonly transfer: number;
  readonly ranges: readonly TrieRange[];
}

/** "You lack these ranges, or have another version." The peer answers with WANT. */
export interface Offer {
  readonly tag: typeof Tag.offer;
  readonly ranges: readonly TrieRange[];
}

/**
 * A piece of a transfer, from the donor to the receiver. A transfer is a stream of length-prefixed
 * blocks, cut anywhere. The receiver answers every few chunks with a credit.
 */
export interface Chunk {
  readonly tag: typeof Tag.chunk;
  readonly transfer: number;
  readonly index: number;
  readonly last: boolean;
  readonly bytes: Uint8Array;
}

/** A reserved transfer number, whose chunks pad path MTU probes and announce features. */
export const paddingTransfer = 0;

/**
 * The receiver's progress in a transfer: all chunks below `next` have arrived, and `missing` ones
 * above it have not. The donor answers with more chunks. It sends a credit itself to refuse or end
 * a transfer.
 */
export interface Credit {
  readonly tag: typeof Tag.credit;
  readonly transfer: number;
  readonly next: number;
  /** The donor may send chunks below `next + window`; 0 ends the transfer. */
  readonly window: number;
  readonly missing: readonly number[];
}

/**
 * "Do you have this session?" A node that cannot answer for a session by itself sends it to a few
 * peers. They answer with FOUND, ABSENT or EVICTED.
 */
export interface Fetch {
  readonly tag: typeof Tag.fetch;
  readonly nonce: number;
  readonly id: string;
}

/**
 * "Here is the session." This answers a FETCH with the whole record. An empty block means that it
 * is too large for a datagram; the asker then pulls its leaf with WANT.
 */
export interface Found {
  readonly tag: typeof Tag.found;
  readonly nonce: number;
  /** True if the sender never evicted the record, so that it has all the sender's writes. */
  readonly kept: boolean;
  readonly block: Uint8Array;
}

/** "I have no such session." This answers a FETCH, and is final if the peer is ready. */
export interface Absent {
  readonly tag: typeof Tag.absent;
  readonly nonce: number;
}

/** "I know of this session but do not hold it." This answers a FETCH; others may have it. */
export interface Evicted {
  readonly tag: typeof Tag.evicted;
  readonly nonce: number;
}

/**
 * "Tell me once you have applied the numbers from `first` to `last` of my stream." A node sends it
 * to the group while a client waits for confirmations. A peer answers with RECEIPT.
 */
export interface Confirm {
  readonly tag: typeof Tag.confirm;
  readonly first: number;
  readonly last: number;
}

/**
 * "Your multicast does not reach me." The receiver then sends unicast copies for `leaseMs`; 0
 * cancels them. A receiver in unicast mode also asks for copies in return.
 */
export interface Copies {
  readonly tag: typeof Tag.copies;
  readonly leaseMs: number;
}

/** "I have not heard this boot for a while." Sent to the group; a heartbeat refutes it. */
export interface Suspect {
  readonly tag: typeof Tag.suspect;
  readonly boot: BootId;
}

/**
 * "Do you hear this boot?" A node that misses a peer sends it to a few others. One that hears the
 * peer, at once or after a ping, answers with VOUCH.
 */
export interface PingRequest {
  readonly tag: typeof Tag.pingRequest;
  readonly nonce: number;
  readonly boot: BootId;
}

/** "I hear this boot." This answers a ping request, with its nonce. */
export interface Vouch {
  readonly tag: typeof Tag.vouch;
  readonly nonce: number;
  readonly boot: BootId;
}

/** "Which members do you know, after this boot id?" Sent to new peers until MEMBERS answers. */
export interface AskMembers {
  readonly tag: typeof Tag.askMembers;
  readonly nonce: number;
  readonly after: BootId;
}

/** A node that the sender has verified, and that has not left. */
export interface Member {
  readonly boot: BootId;
  readonly name: string;
  /** The verified address: "host:port", or "[host]:port" for IPv6. */
  readonly address: string;
  readonly isReachable: boolean;
}

/** "These are the next members, in the order of their boot ids." The receiver greets new ones. */
export interface Members {
  readonly tag: typeof Tag.members;
  readonly nonce: number;
  /** Whether further members did not fit the datagram. */
  readonly more: boolean;
  /** Whether the sender is joining, and has signs of members that it has not met, or its list is not final. */
  readonly isSearching: boolean;
  readonly members: readonly Member[];
}

/**
 * "I will not answer from a state that lacks your stream up to `last`." A node sends it once a turn
 * while a CONFIRM is open. With a nonce it also asks for a COMMIT.
 */
export interface Receipt {
  readonly tag: typeof Tag.receipt;
  /** The stream's boot id. */
  readonly boot: BootId;
  /** The sender holds every write from this number on. For earlier ones it may ask peers. */
  readonly first: number;
  readonly last: number;
  readonly nonce: number;
  /** `sentMs` of the latest COMMIT, if the sender has caught up with that; otherwise 0. */
  readonly echoMs: number;
}

/**
 * "My writes wait for you, or they do not." This answers a RECEIPT with a nonce. A peer that is
 * left out also gets it unasked, with nonce 0, and then asks until it is awaited again.
 */
export interface Commit {
  readonly tag: typeof Tag.commit;
  readonly nonce: number;
  readonly isAwaited: boolean;
  /** The highest sequence number of a write that waited for peers and was acknowledged. */
  readonly committed: number;
  /** No write up to this sequence number is still waiting. */
  readonly settled: number;
  /** The sender's monotonic clock. */
  readonly sentMs: number;
}

/** A reserved term. A CLAIM with it withdraws a consent, and a CONSENT accepts that. */
export const withdrawalTerm = 0;

/** "I coordinate, in this term." The oldest ready member repeats it until CONSENT is given. */
export interface Claim {
  readonly tag: typeof Tag.claim;
  readonly term: number;
}

/** "I take leases from you alone, and use no earlier one", or "not yet". This answers a CLAIM. */
export interface Consent {
  readonly tag: typeof Tag.consent;
  readonly term: number;
  readonly isGiven: boolean;
}

export interface WantedLease {
  readonly ticket: number;
  /** The leaves of its keys. A lease without any is for all keys. */
  readonly slots: readonly number[];
}

/** "I want these leases, and release those." A node repeats it until GRANT answers. */
export interface Acquire {
  readonly tag: typeof Tag.acquire;
  /** 0: the sender has withdrawn its consent, or has given none. */
  readonly term: number;
  /** The sender's monotonic clock. */
  readonly sentMs: number;
  /** Whether a recent write under a lease has not reached all members. */
  readonly isPartial: boolean;
  readonly wanted: readonly WantedLease[];
  readonly released: readonly number[];
}

export interface GrantedLease {
  readonly ticket: number;
  /** `sentMs` of the latest ACQUIRE. The lease's duration counts from then. */
  readonly askedMs: number;
}

/** "These leases are yours." The coordinator repeats it until they are released or expire. */
export interface Grant {
  readonly tag: typeof Tag.grant;
  /** The holder's boot id, since ticket numbers restart with each boot. */
  readonly boot: BootId;
  readonly term: number;
  /** Whether the holder has to ask all peers for the keys first. */
  readonly isCautious: boolean;
  readonly leases: readonly GrantedLease[];
}

/** A piece of the sender's stream of messages, cut anywhere. It is repeated until PUBLISHED answers. */
export interface Publish {
  readonly tag: typeof Tag.publish;
  /** The receiver's boot id, since `first` is specific to one receiver. */
  readonly boot: BootId;
  /** A message begins at this offset, and nothing before it will come again. */
  readonly first: number;
  readonly offset: number;
  readonly bytes: Uint8Array;
}

/** "I need nothing before this offset." Sent once per turn in which a PUBLISH arrived. */
export interface Published {
  readonly tag: typeof Tag.published;
  /** The stream's boot id. */
  readonly boot: BootId;
  readonly next: number;
}

/** Measures a round trip. The receiver of a request replies at once, with the same time. */
export interface Echo {
  readonly tag: typeof Tag.echoRequest | typeof Tag.echoReply;
  /** The monotonic clock of the node that asks. */
  readonly sentMs: number;
}

/** "These are the peers that I have trouble with." A node repeats it while there are any. */
export interface Report {
  readonly tag: typeof Tag.report;
  /** Peers that the sender's writes do not wait for, as they are far slower than the rest. */
  readonly slow: readonly BootId[];
  /** Peers that are alive, but with which datagrams do not pass both ways. */
  readonly cutOff: readonly BootId[];
}

/** "These members may lack what I wrote under a lease." It goes in one datagram with ACQUIRE. */
export interface Missed {
  readonly tag: typeof Tag.missed;
  readonly boots: readonly BootId[];
}

/** The last cluster time at which a node shared the time of the boot with this tag. */
export interface Contact {
  readonly tag: number;
  readonly atMs: number;
  /** Whether that boot then fell silent, and so may still be running elsewhere. */
  readonly isLost: boolean;
}

/**
 * The ends that are forgotten early: a logout that was `dropped` for lack of room, an `unaged` end
 * that lasts for the retention at most, and that of an `endless` record, which has no expiry.
 */
export const endKinds = ["dropped", "unaged", "endless"] as const;

/** The cluster time of the latest end of each kind, or 0; see `Horizon`. */
export type EndTimes = Readonly<Record<(typeof endKinds)[number], number>>;

/** A boot that was ready, by its tag, and the last cluster time at which its disk recorded it. */
export interface Run {
  readonly tag: number;
  readonly atMs: number;
}

/** An excerpt of a node's history. The first contact is the node itself. */
export interface Past {
  readonly contacts: readonly Contact[];
  /** The earlier runs on the node's disk, latest first. */
  readonly formerRuns: readonly Run[];
  /** It is missing in a file of 0.6.0, and until the node has opened its disk. */
  readonly storage?: {
    readonly ends: EndTimes;
    /** When the disk that the node has started from was last written, or 0. */
    readonly writtenMs: number;
    readonly hasDroppedAged: boolean;
  };
}

/** "This is what my state descends from." Nodes exchange it when they meet. */
export interface HistoryFrame extends Past {
  readonly tag: typeof Tag.history;
  /** Asks the receiver for its own. */
  readonly isAsking: boolean;
  /** The length of the sender's own pause in the last `cautionMs`, or 0. */
  readonly pausedMs: number;
  /** Bytes of the layout that no node reads, in hex. They are zeros by default. */
  readonly padding?: string;
}

export type LeaseFrame = Claim | Consent | Acquire | Grant | Missed;

/** The frames for discovery, failure detection and path probing. */
export type MembershipFrame =
  Heartbeat | Leave | Ping | Ack | Copies | Suspect | PingRequest | Vouch | AskMembers | Members;

export type Frame =
  | MembershipFrame
  | Receipt
  | Commit
  | LeaseFrame
  | Echo
  | Report
  | HistoryFrame
  | DeltaFrame
  | Fragment
  | Nak
  | NakMiss
  | Digest
  | Want
  | Offer
  | Chunk
  | Credit
  | Fetch
  | Found
  | Absent
  | Evicted
  | Confirm
  | Publish
  | Published
  | Leaves;

/** A datagram whose header and frames were found valid. */
export interface Datagram {
  readonly boot: BootId;
  /** 1 for the first datagram of its boot. */
  readonly counter: number;
  /** The last four bytes of the datagram as sent. With a seal, they identify its content. */
  readonly tail: number;
  /** The sender's hybrid clock when it sent the datagram. */
  readonly clock: number;
  readonly frames: readonly Frame[];
}
