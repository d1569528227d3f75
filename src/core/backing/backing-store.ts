/**
 * The core's interface to a backing store: a place that keeps one record for each id and merges
 * writes into it. Requests may be slow, fail, or run more than once. Blocks are in the format of
 * `DeltaCodec` and contain whole records.
 */
import type { Value } from "../../session/record.ts";

export interface BackingStore {
  /** The reply goes to `Backing.answered`, later or never. */
  send(request: BackingRequest): void;
}

export type BackingRequest = Load | Save | Scan;

export interface Load {
  readonly kind: "load";
  readonly ticket: number;
  readonly ids: readonly string[];
}

/** Merges the records of the block in their order; see `mergeStored`. */
export interface Save {
  readonly kind: "save";
  readonly ticket: number;
  readonly block: Uint8Array;
  /** The cluster's time and its setting, by which records end. */
  readonly wallMs: number;
  readonly tombstoneRetentionMs: number;
}

/** Asks for the next records in no order. All that exist throughout a scan come at least once. */
export interface Scan {
  readonly kind: "scan";
  readonly ticket: number;
  /** With an owner, the records that have or had this owner. */
  readonly owner: Value | undefined;
  /** The cursor of the last reply, or empty at the start. */
  readonly cursor: string;
  readonly count: number;
}

export interface BackingReply {
  readonly ticket: number;
  /** The records that were found. After a save, those that hold more than was sent. */
  readonly block: Uint8Array;
  /** The ids that could not be read or written. `all`: the whole request has failed. */
  readonly failed: readonly string[] | "all";
  /** After a save, the ids whose records it has changed. */
  readonly written?: readonly string[];
  /**
   * The cursor for the next scan. It is empty at the end, and undefined if the given one was
   * invalid.
   */
  readonly cursor?: string | undefined;
  /** After a scan, about how many keys the store has in all, and how many were looked at. */
  readonly total?: number;
  readonly scanned?: number;
  /** After a scan, how many records it has passed over, since their key is not known. */
  readonly unreadable?: number;
}
