import type { SessionDelta } from "../../../session/record.ts";
import type { Counters } from "../../counters.ts";
import type { Stub } from "../digest/stubs.ts";
import type { StoredRecord } from "../stored-record.ts";
import type { Segment } from "./segments.ts";

/**
 * Decides what happens to records that do not fit. `StubPolicy` is for a node that has only its
 * peers, and `cachePolicy` for one that can load each record from a backing store again.
 */
export interface EvictionPolicy {
  /** Whether this node has ever evicted a record that may live on in a peer only. */
  readonly hasEvicted: boolean;
  /** The time of the latest logout that was forgotten for lack of capacity, or 0. */
  readonly logoutDroppedMs: number;
  /** Until when the forgotten logouts should have been remembered. */
  readonly logoutMissedUntilMs: number;
  /** Whether this node has ever dropped an aged tombstone, which leaves no stub. */
  readonly hasDroppedAged: boolean;
  /** Whether to store a whole record that no client waits for. */
  admits(whole: SessionDelta, wallMs: number): boolean;
  /**
   * Keeps a stub of a whole record that was not admitted, with that record's fingerprint. Returns
   * whether the stub is new, or undefined if the stub table is full.
   */
  storeAsStub(whole: SessionDelta, wallMs: number): boolean | undefined;
  /**
   * Merges a peer's stub, unless this node holds the record. With `isJoining`, ours may be older
   * than the one evicted there. Returns whether the stub is new, or undefined if the table is full.
   */
  mergeStub(stub: Stub, wallMs: number, isJoining?: boolean): boolean | undefined;
  /** A session is about to be evicted. */
  evicting(record: StoredRecord, from: Segment): void;
  /** A tombstone or an expired record is about to be dropped before its time. */
  dropping(ended: StoredRecord): void;
  /** One of these has left its place in the store. */
  removed(record: StoredRecord, from: StoredRecord["place"]): void;
}

/** A cache takes every record, loses nothing by evicting one, and keeps no stubs. */
export function cachePolicy(counters: Counters): EvictionPolicy {
  return {
    hasEvicted: false,
    logoutDroppedMs: 0,
    logoutMissedUntilMs: 0,
    hasDroppedAged: false,
    admits: () => true,
    storeAsStub: () => false,
    mergeStub: () => false,
    evicting: () => {
      counters.backing.evicted += 1;
    },
    dropping: () => {},
    removed: () => {},
  };
}
