import { lru } from "../../../base/lru.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import {
  attributesOf,
  type CollectionKind,
  type Item,
  isItem,
  itemOf,
} from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Order } from "./item-lookup.ts";
import { SortedItems } from "./sorted-items.ts";

interface Unpacked {
  readonly items: readonly Item[];
  order?: Order;
}

/**
 * Unpacks the collections that have no pages, and so no index. One of them may still have hundreds of
 * members, so the sets and sorted sets that were read last stay unpacked until they change.
 */
export class OwnItems {
  /** By the totals of the record, which are another object for each version of it. */
  readonly #recent = lru<object, Unpacked>(limits.redisUnpackedKeysMax);

  count(held: Held | undefined, kind: CollectionKind): number {
    if (held === undefined) return 0;
    const known = this.#recent.get(held.record.totals);
    return known?.items.length ?? held.record.countValues((each) => isItem(kind, each));
  }

  items(held: Held | undefined, kind: CollectionKind): readonly Item[] {
    return this.#unpack(held, kind).items;
  }

  order(held: Held | undefined): Order {
    const unpacked = this.#unpack(held, "zset");
    unpacked.order ??= new SortedItems([...unpacked.items]);
    return unpacked.order;
  }

  #unpack(held: Held | undefined, kind: CollectionKind): Unpacked {
    if (held === undefined) return { items: [] };
    const { totals } = held.record;
    // The access times of a hash change without a new version.
    const isKept = kind !== "hash" && totals.isWide && totals.textBytes <= limits.redisPageBytesMax;
    const known = isKept ? this.#recent.get(totals) : undefined;
    if (known !== undefined) return known;
    const items: Item[] = [];
    for (const each of attributesOf(held)) if (isItem(kind, each)) items.push(itemOf(kind, each));
    const unpacked = { items };
    if (isKept) this.#recent.set(totals, unpacked);
    return unpacked;
  }
}
