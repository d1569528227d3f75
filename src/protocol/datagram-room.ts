import type { Member } from "./frames.ts";
import { framesBytesOf, limits } from "./limits.ts";

/** How much of each kind of frame fits a datagram of a given size; see PROTOCOL.md. */

export function blockBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 6;
}

/** The payload of a fragment, with a margin of two bytes. */
export function fragmentBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 12;
}

/** The largest block of the stream that a peer accepts. */
export const fragmentedBytesMax =
  limits.blockSizeFragments * fragmentBytesOf(limits.datagramBytesMax);

export function chunkBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 9;
}

export function publishBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 24;
}

/** The bytes of a session in the answer to a FETCH. */
export function foundBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 5;
}

export function leavesBytesOf(datagramBytes: number): number {
  return bodyBytesOf(datagramBytes) - 1;
}

/** The trie nodes of a DIGEST, each with the hashes of its 16 children. */
export function digestNodesOf(datagramBytes: number): number {
  return Math.min(limits.digestNodesPerFrame, Math.floor((bodyBytesOf(datagramBytes) - 2) / 130));
}

/** The ranges of a WANT. An OFFER could hold a few more. */
export function rangesOf(datagramBytes: number): number {
  return Math.min(limits.rangesPerFrameMax, Math.floor((bodyBytesOf(datagramBytes) - 6) / 5));
}

/** Returns as many leading members as fit in one MEMBERS frame. */
export function membersThatFit(members: readonly Member[], datagramBytes: number): Member[] {
  let bytesLeft = bodyBytesOf(datagramBytes) - 6;
  return members.slice(0, limits.membersPerFrameMax).filter(({ name, address }) => {
    const text = name + address;
    // A UTF-16 unit takes at most three bytes of UTF-8.
    bytesLeft -= 15 + text.length + 2 * text.replace(/[ -~]/g, "").length;
    return bytesLeft >= 0;
  });
}

/** The body of a single frame, without its tag and length. */
function bodyBytesOf(datagramBytes: number): number {
  return framesBytesOf(datagramBytes) - limits.frameHeaderBytes;
}
