import { type Chunk, paddingTransfer, Tag } from "./frames.ts";

/**
 * What a node understands beyond the frames that all nodes of this protocol version know. An
 * unknown frame makes a whole datagram invalid, so a frame of a feature goes only to peers that
 * have announced the feature. The bits are the protocol: ONLY APPEND, never reuse one.
 */
export const Feature = {
  /** The frames `askMembers` and `members`. */
  members: 1,
  /** The frames from `receipt` to `grant`: writes that wait for all peers, and leases. */
  consistency: 2,
  /** The frames `publish` and `published`. */
  messages: 4,
  /** Blocks of the stream with differences in place of attributes. */
  differences: 8,
  /** The frames from `echoRequest` to `missed`: nodes agree on who is slow. */
  latency: 16,
  /** Messages on the channel of questions, which each node answers. */
  questions: 32,
  /** No frames. Tombstones of keys with a short time to live end early. */
  briefTombstones: 64,
  /** No frames. Records with a keep mark stay after they have expired. */
  keepMarks: 128,
  /** The frame `history`. */
  history: 256,
  /** Tombstones last as long as their sessions could live. The frame `history` has a `storage`. */
  agedTombstones: 512,
  /** Blocks of more than 1024 fragments, so that those of a large session fit the MTU. */
  longBlocks: 1_024,
} as const;

const ownFeatures: number = Object.values<number>(Feature).reduce((all, bit) => all | bit);

/**
 * The features of 0.7.0. A node has no fallback for a peer that lacks one of them. Every release
 * from 0.7.0 on shares a cluster with every later one, so a new feature is never added here.
 */
const requiredFeatures: number = 2 * Feature.agedTombstones - 1;

/** Whether a peer with these features is too old to share a cluster with this node. */
export function isTooOld(features: number): boolean {
  return (features & requiredFeatures) !== requiredFeatures;
}

/**
 * A padding chunk, whose index announces the features of this node. Nodes without features ignore
 * that field, and send 0 in it.
 */
export function announcement(paddingBytes = 0): Chunk {
  const bytes = new Uint8Array(paddingBytes);
  return { tag: Tag.chunk, transfer: paddingTransfer, index: ownFeatures, last: false, bytes };
}

/** The names of those of the features that this release knows. */
export function featureNames(features: number): string[] {
  return Object.entries(Feature).flatMap(([name, bit]) => ((features & bit) === 0 ? [] : [name]));
}
