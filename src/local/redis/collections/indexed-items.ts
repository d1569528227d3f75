import type { Held } from "../../../core/commands/key-commands.ts";
import { isKeepMark } from "../../../session/keep-mark.ts";
import type { Attribute } from "../../../session/record.ts";
import { compareStamps, type Stamp } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { childrenOf } from "../keyspace/pages.ts";
import { type Item, isItem, isItemNamed, itemOf } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { emptyText } from "../resp/stored-value.ts";
import { addToStampSum, Index, type IndexTarget } from "./item-lookup.ts";
import { SortedItems } from "./sorted-items.ts";

/** An item as one page has it. It never changes, so a copied list of them is a snapshot. */
type Version = Item & Stamp;

interface IndexedPage {
  /** One entry for each attribute of the record. It is undefined unless that is an item. */
  versions: readonly (Version | undefined)[];
  children: readonly string[];
  stampSum: number;
}

/**
 * An index on the heap, which follows the records page by page. So a write costs one page read, and
 * a count or a range costs none. Without content it has no copy of a hash's values.
 *
 * It exists beside `PackedIndex` because that merges the order from all parts for each range, which
 * makes a short range many times as expensive.
 */
export class IndexedItems extends Index<string> {
  readonly order = new SortedItems();
  /** It reads no further page once this exceeds `bytesMax`. */
  bytes = 0;
  readonly #onPage: (id: string) => void;
  readonly #pages = new Map<string, IndexedPage>();
  readonly #latest = new Map<string, Version>();
  /** Concurrent adds of an item may choose different pages. These are the losing versions. */
  readonly #shadowed = new Map<string, Version[]>();
  readonly #changed = new Set<string>();

  /** `onPage` is called for each page that is found. The caller must report changes of those. */
  constructor(keys: KeyService, of: IndexTarget, onPage: (id: string) => void, bytesMax: number) {
    super(keys, of, bytesMax);
    this.#onPage = onPage;
    this.#addPage(this.id);
  }

  get size(): number {
    return this.#latest.size;
  }

  pageIds(): IterableIterator<string> {
    return this.#pages.keys();
  }

  items(): Item[] {
    return [...this.#latest.values()];
  }

  changed(id: string): void {
    if (!this.unread.has(id)) this.#changed.add(id);
  }

  protected checkChildren(top: Held): void {
    const known = this.#pages.get(this.id) as IndexedPage;
    if (childrenOf(this.keys, top).length !== known.children.length) this.changed(this.id);
  }

  update(unreadMax: number): void {
    for (const id of this.#changed) this.#read(id, false);
    let left = unreadMax;
    for (const id of this.unread) {
      if (left <= 0 || this.isObsolete || this.bytes > this.bytesMax) break;
      const { bytes } = this;
      this.#read(id, true);
      left -= Math.max(1, (this.bytes - bytes) / limits.redisPageBytesMax);
    }
    // Using a record may write it, which may evict a page.
    for (const id of this.#changed) this.#read(id, false);
  }

  #addPage(id: string): void {
    this.#pages.set(id, { versions: [], children: [], stampSum: 0 });
    this.unread.add(id);
    this.bytes += limits.redisIndexPageBytes;
  }

  #read(id: string, isUse: boolean): void {
    if (this.bytes > this.bytesMax) return;
    const page = this.#pages.get(id) as IndexedPage;
    const held = this.keys.lookUp(id, isUse);
    this.unread.delete(id);
    this.#changed.delete(id);
    if (held?.isVisible) {
      this.missing.delete(id);
      this.#link(page, childrenOf(this.keys, held));
      this.#fill(page, held.record.inPlace());
    } else {
      this.missing.set(id, id);
      this.isObsolete ||= id === this.id;
      this.#fill(page, []);
    }
  }

  #link(page: IndexedPage, children: readonly string[]): void {
    const known = page.children;
    if (children.length === known.length && children.every((id, at) => id === known[at])) return;
    this.isObsolete ||= page.children.some((id) => !children.includes(id));
    page.children = children.slice();
    for (const id of children) {
      if (this.#pages.has(id)) continue;
      this.#addPage(id);
      this.#onPage(id);
    }
  }

  /**
   * A merge keeps the order of a record's attributes, and appends new ones. So the old versions are
   * compared in step with the attributes, and only the items that differ are unpacked.
   */
  #fill(page: IndexedPage, attributes: readonly Attribute[]): void {
    const before = page.versions;
    const after: (Version | undefined)[] = new Array(attributes.length);
    let stampSum = 0;
    for (let at = 0; at < attributes.length; at++) {
      const attribute = attributes[at] as Attribute;
      if (isKeepMark(attribute)) continue;
      stampSum = addToStampSum(stampSum, attribute.stamp.time);
      if (isItem(this.kind, attribute)) after[at] = this.#versionOf(attribute, before[at]);
    }
    for (let at = 0; at < before.length; at++) {
      const old = before[at];
      if (old !== undefined && old !== after[at]) this.#remove(old);
    }
    for (let at = 0; at < after.length; at++) {
      const version = after[at];
      if (version !== undefined && version !== before[at]) this.#add(version);
    }
    page.versions = after;
    this.stampSum = addToStampSum(this.stampSum, stampSum - page.stampSum);
    page.stampSum = stampSum;
  }

  /** Returns `old` if that is the attribute's version. */
  #versionOf(attribute: Attribute, old: Version | undefined): Version {
    const { kind, hasContent } = this;
    const { stamp } = attribute;
    if (old !== undefined && compareStamps(stamp, old) === 0) {
      if (hasContent ? isItemNamed(kind, attribute, old.name) : attribute.name === old.name)
        return old;
    }
    const { name, value, score } = hasContent
      ? itemOf(kind, attribute)
      : { name: attribute.name, value: emptyText, score: 0 };
    return { name, value, score, time: stamp.time, tag: stamp.tag };
  }

  #add(version: Version): void {
    const { name } = version;
    const shown = this.#latest.get(name);
    this.bytes += bytesOf(version);
    if (shown === undefined) this.#show(name, undefined, version);
    else this.#choose(shown, [shown, version, ...(this.#shadowed.get(name) ?? [])]);
  }

  #remove(version: Version): void {
    const { name } = version;
    const shown = this.#latest.get(name) as Version;
    this.bytes -= bytesOf(version);
    const all = [shown, ...(this.#shadowed.get(name) ?? [])];
    const others = all.filter((other) => other !== version);
    this.#choose(shown, others);
  }

  /** Shows the latest of these versions in place of `shown`. */
  #choose(shown: Version, versions: Version[]): void {
    const latest = versions.sort(compareStamps).pop();
    if (versions.length > 0) this.#shadowed.set(shown.name, versions);
    else this.#shadowed.delete(shown.name);
    if (latest !== shown) this.#show(shown.name, shown, latest);
  }

  #show(name: string, before: Version | undefined, after: Version | undefined): void {
    if (after === undefined) this.#latest.delete(name);
    else this.#latest.set(name, after);
    if (this.kind !== "zset") return;
    if (before !== undefined) this.order.remove(before);
    if (after !== undefined) this.order.add(after);
  }
}

function bytesOf({ name, value }: Item): number {
  return limits.redisIndexItemBytes + name.length + value.length;
}
