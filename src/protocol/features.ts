import { type Chunk, paddingTransfer, Tag } from "./frames.ts";

/**
 * The bits of what a node understands; PROTOCOL.md lists them. An unknown frame makes a whole
 * datagram invalid, so a new frame gets a new bit, and goes only to peers that have announced it.
 * The bits are the protocol: ONLY APPEND, never reuse one.
 */
const ownFeatures = 0xfff;

/** The last release has all of these, so a node has no fallback for a peer that lacks one. */
const requiredFeatures = 0xfff;

/** Whether a peer with these features is too old to share a cluster with this node. */
export function isTooOld(features: number): boolean {
  return (features & requiredFeatures) !== requiredFeatures;
}

/** A padding chunk, whose index announces the features of this node. */
export function announcement(paddingBytes = 0): Chunk {
  const bytes = new Uint8Array(paddingBytes);
  return { tag: Tag.chunk, transfer: paddingTransfer, index: ownFeatures, last: false, bytes };
}
