import { fragmentedBytesMax } from "../../protocol/datagram-room.ts";
import type { Fragment } from "../../protocol/frames.ts";
import { fragmentBytesMax, limits } from "../../protocol/limits.ts";
import { copyOf, type SessionDelta } from "../../session/record.ts";
import { packedBytesMax, type StoredRecord } from "../store/stored-record.ts";

/** Only a large session makes a longer block, which is called a large block. */
export const ordinaryBlockBytesMax = limits.blockSizeFragments * fragmentBytesMax;

/** Remembers when a large session was last on its way between nodes, which delays other frames. */
export class LargeBlocks {
  lastSeenMs = Number.NEGATIVE_INFINITY;

  /** Call it with each fragment that is sent or received. */
  note({ count, bytes }: Fragment, nowMs: number): void {
    if ((count - 1) * bytes.length > ordinaryBlockBytesMax) this.lastSeenMs = nowMs;
  }
}

/** The size limit of the block of a group. */
export function groupBytesMaxOf(group: ReadonlySet<StoredRecord>): number {
  for (const { isLarge } of group) if (isLarge) return fragmentedBytesMax;
  return ordinaryBlockBytesMax;
}

/**
 * Splits a delta that no block can hold, or returns undefined if one can. Such a delta arises when
 * large writes of several nodes to one session have been merged. Its head comes last, so that its
 * floor removes no old value before the new one has arrived.
 */
export function splitOversized(delta: SessionDelta): SessionDelta[] | undefined {
  if (packedBytesMax(delta) <= fragmentedBytesMax) return undefined;
  const headless = { id: delta.id, life: undefined, floor: undefined, expiry: undefined };
  const parts = delta.attributes.map((each) => ({ ...headless, attributes: [copyOf(each)] }));
  const hasHead = delta.life ?? delta.floor ?? delta.expiry;
  return hasHead ? [...parts, { ...delta, attributes: [] }] : parts;
}
