import type { Held } from "../../../core/commands/key-commands.ts";
import type { KeyService } from "../../service.ts";
import type { CollectionKind, Item } from "../keyspace/record-layout.ts";

/** Later writes do not change it. An array is one. */
export interface Snapshot<T> extends Iterable<T> {
  readonly length: number;
}

/** The members of a sorted set, by score and then by name. */
export interface Order {
  readonly length: number;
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

export type IndexTarget = Pick<Index, "id" | "kind" | "hasContent">;

/**
 * The index of one paged collection. It is never stored or sent, but follows the records. It reads
 * them unit by unit, where a `Unit` is the id of a page or the number of a part.
 */
export abstract class Index<Unit = unknown> {
  /** The id of the key's own record. */
  readonly id: string;
  readonly kind: CollectionKind;
  /** Without content it can only count. */
  hasContent: boolean;
  abstract readonly size: number;
  /** The memory that it is charged. */
  abstract readonly bytes: number;
  /** Changes with each write to an item. Both forms of an index have the same sum. */
  stampSum = 0;
  /** The key has ended or was replaced. Rebuilding then costs less than removing pages. */
  isObsolete = false;
  /** This is valid in this turn only, and only for a sorted set. */
  abstract readonly order: Order;
  /** The units that lack a page, and its id. Several may lack the same. */
  readonly missing = new Map<Unit, string>();
  protected readonly unread = new Set<Unit>();
  protected readonly keys: KeyService;
  protected readonly bytesMax: number;

  constructor(keys: KeyService, { id, kind, hasContent }: IndexTarget, bytesMax: number) {
    this.id = id;
    this.kind = kind;
    this.hasContent = hasContent;
    this.keys = keys;
    this.bytesMax = bytesMax;
  }

  get hasUnread(): boolean {
    return this.unread.size > 0;
  }

  get hasMissing(): boolean {
    return this.missing.size > 0;
  }

  /** Looks for evicted pages that are back and for a longer chain, since neither is reported. */
  checkPages(top: Held): void {
    this.checkChildren(top);
    const [first] = this.missing.values();
    if (first === undefined || !this.keys.lookUp(first, true)?.isVisible) return;
    for (const unit of this.missing.keys()) this.unread.add(unit);
    this.missing.clear();
  }

  protected abstract checkChildren(top: Held): void;
  abstract items(): Snapshot<Item>;
  abstract pageIds(): Iterator<string>;
  /** The store calls this in the middle of a write, so the page is read later. */
  abstract changed(id: string): void;
  /**
   * Reads all changed pages and about `unreadMax` new ones. The changed ones cost about as much as
   * their writes did, so an index is completed however busy its key is.
   */
  abstract update(unreadMax: number): void;
}
