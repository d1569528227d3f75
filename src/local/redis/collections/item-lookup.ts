import type { Held } from "../../../core/commands/key-commands.ts";
import type { CollectionKind, Item } from "../keyspace/record-layout.ts";

/** Later writes do not change it. An array is one. */
export interface Snapshot<T> extends Iterable<T> {
  readonly length: number;
}

/** The members of a sorted set, by score and then by name. */
export interface Order {
  readonly size: number;
  /** Counts the items before a bound. `isBefore` must hold for a prefix of the order. */
  rank(isBefore: (item: Item) => boolean): number;
  /** Returns the items from rank `start` up to, but not including, `end`. */
  slice(start: number, end: number, isReversed?: boolean): Snapshot<Item>;
}

/** Sums of stamp times are taken modulo this. */
export const stampSumModulus = 2 ** 32;

/** Adds a stamp time or a difference of sums to a sum. A shift is far faster than `%` here. */
export function addToStampSum(sum: number, time: number): number {
  return (sum + (time >>> 0)) >>> 0;
}

/** The index of one paged collection. It is never stored or sent, but follows the records. */
export interface Index {
  /** The id of the key's own record. */
  readonly id: string;
  readonly kind: CollectionKind;
  /** Without content it can only count. */
  readonly hasContent: boolean;
  readonly size: number;
  /** The memory that it is charged. */
  readonly bytes: number;
  /** Changes with each write to an item. Both forms of an index have the same sum. */
  readonly stampSum: number;
  /** The key has ended or was replaced. Rebuilding then costs less than removing pages. */
  readonly isObsolete: boolean;
  readonly hasUnread: boolean;
  readonly hasMissing: boolean;
  /** This is valid in this turn only, and only for a sorted set. */
  readonly order: Order;
  items(): Snapshot<Item>;
  pageIds(): Iterator<string>;
  /** Some ids may come twice. */
  missingIds(): Iterable<string>;
  /** The store calls this in the middle of a write, so the page is read later. */
  changed(id: string): void;
  /** Looks for evicted pages that are back and for a longer chain, since neither is reported. */
  checkPages(top: Held): void;
  /**
   * Reads all changed pages and about `unreadMax` new ones. The changed ones cost about as much as
   * their writes did, so an index is completed however busy its key is.
   */
  update(unreadMax: number): void;
}
