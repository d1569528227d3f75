/**
 * The core's interface to a backing store: a place that keeps one record for each id and merges
 * writes into it. Requests may be slow, fail, or run more than once. Blocks are in the format of
 * `DeltaCodec` and contain whole records.
 */
import type { Value } from "../../session/record.ts";

export interface BackingStore {
  /**
   * The reply goes to `Backing.answered`, later or never. If the request meets a large session that it
   * has not announced, `Backing.metLarge` is called before that session is read.
   */
  send(request: BackingRequest): void;
}

export type BackingRequest = (Load | Save | Scan) & {
  /** Whether it moves a large session. It then gets more time, as do the requests behind it. */
  readonly isLarge?: boolean;
};

export interface Load {
  readonly kind: "load";
  readonly ticket: number;
  readonly ids: readonly string[];
  /** Without this, the reply only names the large sessions. Many at once would exceed the memory. */
  readonly takesLarge?: boolean;
}

/** Merges the records of the block in their order; see `mergeStored`. */
export interface Save {
  readonly kind: "save";
  readonly ticket: number;
  readonly block: Uint8Array;
  /** The cluster time and the tombstone retention, which decide when records expire. */
  readonly wallMs: number;
  readonly tombstoneRetentionMs: number;
}

/** Requests the next page, unordered. A record that outlasts the scan is returned at least once. */
export interface Scan {
  readonly kind: "scan";
  readonly ticket: number;
  /** If set, only records that have or had this owner match. */
  readonly owner: Value | undefined;
  /** The cursor of the last reply, or empty at the start. */
  readonly cursor: string;
  /** A page has fewer records than this if it would otherwise have several large sessions. */
  readonly count: number;
  /**
   * If set, a step reads at most this much, and a larger record takes several steps. A record that
   * changes meanwhile may be missed. Only one such scan runs at a time.
   */
  readonly bytesMax?: number | undefined;
}

export interface BackingReply {
  readonly ticket: number;
  /** The records that were found. After a save, those that hold more than was sent. */
  readonly block: Uint8Array;
  /** The ids that could not be read or written. `all`: the whole request has failed. */
  readonly failed: readonly string[] | "all";
  /** The ids whose stored records are large sessions. A load has left them out. */
  readonly large?: readonly string[];
  /** After a save: the ids whose stored records changed. */
  readonly written?: readonly string[];
  /** The next cursor: empty at the end, and undefined if the given cursor was invalid. */
  readonly cursor?: string | undefined;
  /** After a scan, about how many keys the store has in all, and how many were looked at. */
  readonly total?: number;
  readonly scanned?: number;
  /** After a scan: how many records were skipped because their encryption key is unknown. */
  readonly unreadable?: number;
}
