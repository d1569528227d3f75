import type { Held } from "../../../core/commands/key-commands.ts";
import type { Attribute } from "../../../session/record.ts";
import { compareStamps, type Stamp } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { type CollectionKind, type Item, isItem, itemOf } from "../keyspace/record-layout.ts";
import { emptyText } from "../keyspace/stored-value.ts";
import { limits } from "../limits.ts";
import { childrenOf } from "./pages.ts";
import { SortedItems } from "./sorted-items.ts";

/** An item as one page has it. It never changes, so a copied list of them is a snapshot. */
type Version = Item & Stamp;

interface IndexedPage {
  versions: readonly Version[];
  children: readonly string[];
  stampSum: number;
}

const stampSumModulus = 2 ** 32;

/**
 * The index of one paged collection, on the heap. It is never stored or sent, but follows the
 * records page by page. So a write costs one page read, and a count or a range costs none.
 */
export class IndexedItems {
  /** The id of the key's own record. */
  readonly id: string;
  readonly kind: CollectionKind;
  /** Without content it can only count, and has no copy of a hash's values. */
  readonly hasContent: boolean;
  /** This is empty except for a sorted set. */
  readonly order = new SortedItems();
  /** Its estimated memory. */
  bytes = 0;
  /** Changes with each write to an item. */
  stampSum = 0;
  /** The key has ended or was replaced. Rebuilding then costs less than removing pages. */
  isObsolete = false;
  readonly #keys: KeyService;
  readonly #onPage: (id: string) => void;
  readonly #pages = new Map<string, IndexedPage>();
  readonly #latest = new Map<string, Version>();
  /** Concurrent adds of an item may choose different pages. These are the losing versions. */
  readonly #shadowed = new Map<string, Version[]>();
  readonly #unread = new Set<string>();
  readonly #changed = new Set<string>();
  readonly #missing = new Set<string>();

  /** `onPage` is called for each page that is found. The caller must report changes of those. */
  constructor(
    keys: KeyService,
    { id, kind, hasContent }: Pick<IndexedItems, "id" | "kind" | "hasContent">,
    onPage: (id: string) => void,
  ) {
    this.id = id;
    this.kind = kind;
    this.hasContent = hasContent;
    this.#keys = keys;
    this.#onPage = onPage;
    this.#addPage(id);
  }

  get size(): number {
    return this.#latest.size;
  }

  get hasUnread(): boolean {
    return this.#unread.size > 0;
  }

  get hasMissing(): boolean {
    return this.#missing.size > 0;
  }

  pageIds(): IterableIterator<string> {
    return this.#pages.keys();
  }

  items(): Item[] {
    return [...this.#latest.values()];
  }

  /** The store calls this in the middle of a write, so the page is read later. */
  changed(id: string): void {
    if (!this.#unread.has(id)) this.#changed.add(id);
  }

  /** Looks for evicted pages that are back and for a longer chain, since neither is reported. */
  checkPages(top: Held): void {
    const known = this.#pages.get(this.id) as IndexedPage;
    if (childrenOf(this.#keys, top).length !== known.children.length) this.changed(this.id);
    const [first] = this.#missing;
    if (first === undefined || !this.#keys.lookUp(first, true)?.isVisible) return;
    for (const id of this.#missing) this.#unread.add(id);
    this.#missing.clear();
  }

  /**
   * Reads all changed pages and up to `unreadMax` new ones. The changed ones cost about as much as
   * their writes did, so an index is completed however busy its key is.
   */
  update(unreadMax: number): void {
    for (const id of this.#changed) this.#read(id, false);
    let left = unreadMax;
    for (const id of this.#unread) {
      if (left <= 0 || this.isObsolete) break;
      const { bytes } = this;
      this.#read(id, true);
      left -= Math.max(1, (this.bytes - bytes) / limits.redisPageBytesMax);
    }
    // Using a record may write it, which may evict a page.
    for (const id of this.#changed) this.#read(id, false);
  }

  #addPage(id: string): void {
    this.#pages.set(id, { versions: [], children: [], stampSum: 0 });
    this.#unread.add(id);
    this.bytes += limits.redisIndexPageBytes;
  }

  #read(id: string, isUse: boolean): void {
    const page = this.#pages.get(id) as IndexedPage;
    const held = this.#keys.lookUp(id, isUse);
    this.#unread.delete(id);
    this.#changed.delete(id);
    if (held?.isVisible) {
      this.#missing.delete(id);
      this.#link(page, childrenOf(this.#keys, held));
      this.#fill(page, held.record.inPlace());
    } else {
      this.#missing.add(id);
      this.isObsolete ||= id === this.id;
      this.#fill(page, []);
    }
  }

  #link(page: IndexedPage, children: readonly string[]): void {
    this.isObsolete ||= page.children.some((id) => !children.includes(id));
    page.children = children.slice();
    for (const id of children) {
      if (this.#pages.has(id)) continue;
      this.#addPage(id);
      this.#onPage(id);
    }
  }

  #fill(page: IndexedPage, attributes: readonly Attribute[]): void {
    const after = new Map<string, Version>();
    let stampSum = 0;
    for (const attribute of attributes) {
      const { time, tag } = attribute.stamp;
      stampSum = (stampSum + (time % stampSumModulus)) % stampSumModulus;
      if (!isItem(this.kind, attribute)) continue;
      const { name, value, score } = this.hasContent
        ? itemOf(this.kind, attribute)
        : { name: attribute.name, value: emptyText, score: 0 };
      after.set(name, { name, value, score, time, tag });
    }
    const kept: Version[] = [];
    for (const old of page.versions) {
      const version = after.get(old.name);
      if (version === undefined || compareStamps(version, old) !== 0) this.#remove(old);
      else {
        after.delete(old.name);
        kept.push(old);
      }
    }
    for (const version of after.values()) this.#add(version);
    page.versions = kept.concat([...after.values()]);
    this.stampSum += stampSum - page.stampSum;
    page.stampSum = stampSum;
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
