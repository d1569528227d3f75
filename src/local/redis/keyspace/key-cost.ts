/** Predicts how much memory a key takes in a sidecar, and whether it is within the limits. */
import { hashedPrefix, keyName, kindNames, stringName } from "../../../base/stored-names.ts";
import { attributeBytes, chargeOf } from "../../../core/store/stored-record.ts";
import { limits as protocolLimits } from "../../../protocol/limits.ts";
import { limits } from "../limits.ts";
import { headerBytesOf, textTag } from "../resp/stored-value.ts";
import { idOf, keyOfBytes, prefixesOf } from "./key-ids.ts";
import { fitsList, listHeaderBytes } from "./list-value.ts";
import { databaseMark, type KeyType, nameOfItem } from "./record-layout.ts";

/** A page has one child for each hex digit. */
const pageFanOut = 16;
const emptyRecordBytes = chargeOf("", 0, 0);

/** Adds up the cost of one key, item by item. Keys and names are latin1 strings. */
export class KeyCost {
  /** The size of the largest item, as the limit of a session counts it. */
  largestBytes = 0;
  protected readonly kind: KeyType;
  protected items = 0;
  readonly #id: string;
  /** The size of names and values, as the limits of a record count it. */
  #itemBytes = 0;
  #textBytes = 0;
  #attributes = 0;

  constructor(database: number, key: string, kind: KeyType) {
    this.#id = idOf(database, keyOfBytes(key));
    this.kind = kind;
    if (this.#id.startsWith(prefixesOf(database)[1])) this.#addAttribute(keyName, key.length);
    else if (database === 0) this.#addAttribute(databaseMark.name, 0);
    if (kind !== "string" && kind !== "hash") this.#addAttribute(kindNames[kind], 1);
    if (kind === "list") this.#addAttribute(stringName, listHeaderBytes);
  }

  /** A string is one item without a name, a member of a set has no value, and an item of a list no name. */
  add(item: string, valueBytes: number): this {
    const kind = this.kind;
    if (kind === "list") return this.#addToList(valueBytes);
    const name = kind === "string" ? stringName : nameOfItem(kind, item);
    const isHashed = kind !== "string" && name.startsWith(hashedPrefix);
    const packed = valueBytes + (isHashed ? `${item.length}:`.length + item.length : 0);
    const stored = packed + headerBytesOf(textTag(packed));
    const bytes = attributeBytes({ name, value: undefined }) + stored;
    this.#addAttribute(name, stored);
    this.items += 1;
    this.#itemBytes += bytes;
    this.largestBytes = Math.max(this.largestBytes, bytes);
    return this;
  }

  /** The memory that a sidecar charges for the key. The share of its pages is an estimate. */
  get bytes(): number {
    const pages = this.#pages();
    const textBytes = this.#textBytes + pages * (limits.redisPageTextBytes + this.#id.length);
    return chargeOf(this.#id, this.#attributes, textBytes) + pages * emptyRecordBytes;
  }

  /** Whether a sidecar would refuse one of the items. `isSession` says whether it may know the key as a session. */
  isTooLarge(isSession: boolean): boolean {
    if (this.kind === "list") return !fitsList(this.items, this.#itemBytes);
    const { sessionBytesMax, smallRecordBytesMax } = protocolLimits;
    return this.largestBytes > (isSession ? sessionBytesMax : smallRecordBytesMax);
  }

  #addToList(valueBytes: number): this {
    this.items += 1;
    this.#itemBytes += valueBytes;
    this.#textBytes += valueBytes + headerBytesOf(textTag(valueBytes));
    return this;
  }

  #addAttribute(name: string, valueBytes: number): void {
    this.#attributes += 1;
    this.#textBytes += Buffer.byteLength(name) + valueBytes;
  }

  /** Items that do not fit in the key's record fill a trie level by level; see pages.ts. */
  #pages(): number {
    if (this.items <= 1 || this.kind === "list") return 0;
    const mean = this.#itemBytes / this.items;
    const fitting = (items: number, bytes: number) => Math.min(items, Math.ceil(bytes / mean));
    const { attributesPerSessionMax, smallRecordBytesMax } = protocolLimits;
    const perPage = fitting(limits.redisPageItemsMax, limits.redisPageBytesMax);
    let left = this.items - fitting(attributesPerSessionMax, smallRecordBytesMax);
    let pages = 0;
    for (let width = 1; left > 0; width *= pageFanOut) {
      // This is the expected number of pages on this level that get at least one item.
      pages += width * (1 - Math.exp(-left / width));
      left -= width * perPage * limits.redisPageFullShare;
    }
    return Math.ceil(pages);
  }
}
