import { ownerName } from "../../base/stored-names.ts";
import { isKeepMark } from "../../session/keep-mark.ts";
import type { Merged } from "../../session/merge.ts";
import type { Attribute, Life, SessionDelta } from "../../session/record.ts";
import { compareStamps, type Stamp } from "../../session/stamp.ts";
import type { StoredRecord } from "./stored-record.ts";

/**
 * The kind of change to a session on this node. `touched`: it was used or restamped, and its
 * content is the same. `evicted`: it still exists elsewhere. `expired_earlier`: a disk has brought
 * it back, but it had expired before the node stopped; see `Announcer`.
 */
export type Change =
  "created" | "changed" | "touched" | "destroyed" | "expired" | "expired_earlier" | "evicted";

/**
 * Called for each change, in the same turn. It must not modify the store. `state` is the session as
 * it is now, or as it was before it ended; it is undefined if the content is not here or has not
 * changed. `end` is the life of its tombstone.
 */
export type Observer = (id: string, change: Change, state?: StoredRecord, end?: Life) => void;

/** Hears how sessions leave their owners without ending. It must not modify the store. */
export interface OwnerObserver {
  /** The write `by` has removed the owner, or named another. Only the head of `record` may be read. */
  disowned(record: StoredRecord, owner: Attribute, by: Stamp): void;
  /** The record is about to be evicted, and no backing store has it. */
  evicted(record: StoredRecord, wallMs: number): void;
}

/** Returns the change that clients see after a merge, or undefined if they see none. */
export function changeOf({ life }: StoredRecord, merged: Merged, before: Life): Change | undefined {
  // A later life stamp means a new session, even if the expired one was not swept yet.
  if (life.alive) {
    if (!before.alive || compareStamps(life.stamp, before.stamp) > 0) return "created";
  } else return before.alive ? "destroyed" : undefined;
  return merged === "use" ? "touched" : "changed";
}

/** Whether a delta is only a touch, and changes no content. */
export function isUse({ life, floor, attributes }: SessionDelta): boolean {
  return life === undefined && floor === undefined && attributes.every(isKeepMark);
}

/** Whether a delta may change the owner of a session that stays alive. */
export function mayChangeOwner({ floor, attributes }: SessionDelta): boolean {
  if (floor !== undefined) return true;
  for (const { name } of attributes) if (name === ownerName) return true;
  return false;
}
