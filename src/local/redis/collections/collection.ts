import { kindNames, ownerIdName, reservedPrefix } from "../../../base/stored-names.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import type { InUseMarks } from "../../../core/store/eviction/records-in-use.ts";
import { limits as protocolLimits } from "../../../protocol/limits.ts";
import type { Value } from "../../../session/record.ts";
import { compareStamps, laterStamp, type Stamp } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { treePrefix } from "../keyspace/key-ids.ts";
import type { CollectionVerdict, CollectionWrite, Keyspace } from "../keyspace/keyspace.ts";
import {
  chainOf,
  childOf,
  depthMax,
  digitsOf,
  linksOf,
  linkTo,
  newTree,
  ownerIdValue,
  PageMissing,
} from "../keyspace/pages.ts";
import {
  type Change,
  type CollectionKind,
  type Item,
  nameOfItem,
  packItem,
  type Slot,
  unpackItem,
} from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import type { Oversize } from "../resp/refusals.ts";
import { emptyText } from "../resp/stored-value.ts";
import type { Indexes } from "./indexes.ts";
import type { Index, Order, Snapshot } from "./item-lookup.ts";
import type { Source } from "./loans.ts";
import { PackedIndex } from "./packed-lookup.ts";
import { bytesOf, Page } from "./page.ts";
import { scanParts } from "./part-scan.ts";

/** What a collection needs of the server. Every `Call` has these. */
export interface CollectionParts {
  readonly keyspace: Keyspace;
  readonly indexes: Indexes;
  /** The limits depend on what the key is used for; see sessions/key-limits.ts. */
  readonly keyLimits: {
    mayBeCache(key: string): boolean;
    oversizeOf(key: string, size: number): Oversize | undefined;
    oversizeOfWrite(
      key: string,
      change: Change,
      holder: () => Held | undefined,
    ): Oversize | undefined;
  };
}

const trimGrowth = 1.1;

/**
 * A hash, set or sorted set, as one command works on it. Each field or member is an attribute, so
 * changes of different ones on different nodes all count. The first ones lie in the record of the
 * key, and further ones in pages; see pages.ts. Any call may throw `PageMissing` or `IndexPending`,
 * so nothing is written before `commit`.
 */
export class Collection {
  readonly #parts: CollectionParts;
  readonly #keys: KeyService;
  readonly #slot: Slot;
  readonly #kind: CollectionKind;
  readonly #top: Page;
  readonly #pages = new Map<string, Page>();
  readonly #unpacked = new Set<Page>();
  readonly #chain: string[];
  #trees: readonly string[];
  /** Whether the key had items when the command started. */
  readonly existed: boolean;
  /** Whether the command can wait for an index; see indexes.ts. */
  readonly #mayWait: boolean;
  /** The index from which its items were last taken. */
  source: Source | undefined;
  /** Whether the command has put any item. If not, it may have removed the last one. */
  hasAdded = false;
  /** A value was too large, so none of the changes may be written. */
  refusal: Oversize | undefined;
  /** The last result of `#holders`, until that item is changed. */
  #found: { readonly name: string; readonly holders: readonly Page[] } | undefined;
  /** The number of pages that the last `#trim` had to keep. */
  #changedPages = 0;

  constructor(
    parts: CollectionParts,
    slot: Slot,
    kind: CollectionKind,
    existed: boolean,
    mayWait = false,
  ) {
    this.#mayWait = mayWait;
    this.#parts = parts;
    this.#keys = parts.keyspace.keys;
    this.#slot = slot;
    this.#kind = kind;
    this.existed = existed;
    const held = slot.kind === kind ? slot.held : undefined;
    this.#top = new Page(slot.id, held, this.#unpacked, true);
    this.#chain = held === undefined ? [] : chainOf(this.#keys, held);
    this.#trees = held === undefined ? [] : linksOf(held.record);
    if (kind !== "hash" && !existed) this.#top.set(kindNames[kind], emptyText);
  }

  /** `item` is a field or member as a byte string. */
  get(item: string): Value | undefined {
    const name = nameOfItem(this.#kind, item);
    const packed = this.#holders(name)[0]?.get(name);
    return packed === undefined ? undefined : unpackItem(this.#kind, name, packed)[1];
  }

  /** The stamp of the last write or removal of an item, before the command's own changes. */
  stampOf(item: string): Stamp {
    const name = nameOfItem(this.#kind, item);
    return this.#pagesFor(name)
      .map((page) => page.stampOf(name))
      .reduce(laterStamp);
  }

  /** `count`, `all` and `sorted` do not include the command's own changes. */
  count(): number {
    return this.#index(false)?.size ?? this.#parts.indexes.own.count(this.#top.held, this.#kind);
  }

  all(): Snapshot<Item> {
    return this.#index(true)?.items() ?? this.#ownItems();
  }

  /** Returns all items at once if their index fits the heap, and otherwise the next slice. */
  scan(cursor: number): { items: Snapshot<Item>; cursor: number } {
    const { held } = this.#top;
    if (held === undefined || !this.#hasPages()) return { items: this.#ownItems(), cursor: 0 };
    const need = { hasContent: true, mayWait: this.#mayWait, isScan: true };
    const index = cursor === 0 ? this.#parts.indexes.present(held, this.#kind, need) : undefined;
    if (index !== undefined && !(index instanceof PackedIndex))
      return { items: this.all(), cursor };
    return scanParts(this.#keys, held, this.#kind, cursor);
  }

  /** The result is valid in this turn only. */
  sorted(): Order {
    return this.#index(true)?.order ?? this.#parts.indexes.own.order(this.#top.held);
  }

  /** Returns whether the item is new. A member of a set has no value. */
  put(item: string, value?: Value): boolean {
    const name = nameOfItem(this.#kind, item);
    const [holder, ...others] = this.#holders(name);
    if (holder !== undefined && value === undefined) return false;
    const packed = packItem(name, item, value ?? emptyText);
    const bytes = bytesOf(name, packed);
    this.refusal ??= this.#parts.keyLimits.oversizeOfWrite(
      this.#slot.key,
      { name, value: packed },
      () => holder?.held,
    );
    this.#found = undefined;
    for (const page of others) page.set(name, undefined);
    const grownBytes = bytes - (holder?.bytesOf(name) ?? 0);
    const stays = holder !== undefined && (grownBytes <= 0 || this.#fits(holder, grownBytes));
    if (!stays) holder?.set(name, undefined);
    (stays ? holder : this.#pageFor(name, bytes)).set(name, packed);
    this.hasAdded = true;
    return holder === undefined;
  }

  /** Returns whether the item was there. */
  remove(item: string): boolean {
    const name = nameOfItem(this.#kind, item);
    const holders = this.#holders(name);
    this.#found = undefined;
    for (const page of holders) page.set(name, undefined);
    return holders.length > 0;
  }

  /** Returns the changes of the top record, or undefined if the key neither exists nor begins. */
  pendingWrite(): CollectionWrite | undefined {
    if (!this.existed && !this.hasAdded) return undefined;
    return {
      slot: this.#slot,
      kind: this.#kind,
      changes: this.#top.changes(),
      begins: !this.existed,
      hasPages: this.#hasPages(),
    };
  }

  /**
   * Writes all changes, and returns the stamp time at which the key was created. The pages are added
   * to `inUse`, since a transaction may use new ones again.
   */
  commit(
    write: CollectionWrite,
    verdict: CollectionVerdict,
    inUse: InUseMarks | undefined,
  ): number {
    inUse?.add(this.#pages.keys());
    const lifeTime = this.#parts.keyspace.setItems(write, verdict);
    // A write takes about as much heap as its page, so each page is dropped as it is written.
    this.#unpacked.clear();
    for (const page of this.#pages.values()) {
      this.#pages.delete(page.id);
      if (page.isChanged) this.#write(page);
    }
    return lifeTime;
  }

  #hasPages(): boolean {
    return this.#chain.length + this.#trees.length > 0;
  }

  /** Returns undefined for a collection without pages, whose one record is cheap to read. */
  #index(hasContent: boolean): Index | undefined {
    const { held } = this.#top;
    if (held === undefined || !this.#hasPages()) return undefined;
    const need = { hasContent, mayWait: this.#mayWait };
    const index = this.#parts.indexes.complete(held, this.#kind, need);
    this.source = index;
    return index;
  }

  #ownItems(): readonly Item[] {
    return this.#parts.indexes.own.items(this.#top.held, this.#kind);
  }

  #write(page: Page): void {
    const { id, held } = page;
    const attributes = page.changes();
    if (held !== undefined) {
      this.#keys.edit(id, held, {
        begins: false,
        keeps: "all",
        attributes,
        expiresAtMs: undefined,
        // WATCH adds up the times in the pages.
        movesTimes: true,
      });
    } else if (id.startsWith(reservedPrefix)) {
      const edit = { begins: true, keeps: "all", attributes, expiresAtMs: 0 } as const;
      this.#keys.edit(id, undefined, { ...edit, isUnlimited: true, isNewPage: true });
    } else {
      const expiresAtMs = this.#top.held?.expiresAtMs ?? 0;
      const edit = { begins: true, keeps: "concurrent", attributes, expiresAtMs } as const;
      this.#keys.edit(id, this.#keys.lookUp(id, false), edit);
    }
  }

  /** Keeps only the changes of a command that uses many pages. The rest can be read again. */
  #trim(): void {
    // The interval grows with the changed pages, so that the total work stays linear.
    if (this.#pages.size <= this.#changedPages * trimGrowth + limits.redisPagesKeptMax) return;
    for (const page of this.#pages.values()) {
      page.dropCache();
      if (!page.isChanged) this.#pages.delete(page.id);
    }
    this.#changedPages = this.#pages.size;
  }

  /** Returns the pages with this item, latest first. Concurrent adds may have chosen two. */
  #holders(name: string): readonly Page[] {
    // A write asks for an item's value and then puts it. Only a change of that item moves it.
    if (this.#found?.name === name) return this.#found.holders;
    const holders = this.#pagesFor(name).filter((page) => page.bytesOf(name) > 0);
    if (holders.length > 1) holders.sort((a, b) => compareStamps(b.stampOf(name), a.stampOf(name)));
    this.#found = { name, holders };
    return holders;
  }

  /** Returns the pages in which an item of this name can lie. */
  #pagesFor(name: string): Page[] {
    this.#trim();
    const pages = [this.#top];
    for (const id of this.#chain) pages.push(this.#page(id));
    for (const tree of this.#trees) pages.push(...this.#path(tree, name));
    return pages;
  }

  #path(tree: string, name: string): Page[] {
    const digits = digitsOf(tree, name);
    let page = this.#page(treePrefix + tree);
    const path = [page];
    for (const digit of digits) {
      if (page.bytesOf(linkTo(digit)) === 0) break;
      page = this.#page(childOf(page.id, digit));
      path.push(page);
    }
    return path;
  }

  #page(id: string): Page {
    const known = this.#pages.get(id);
    if (known !== undefined) return known;
    const held = this.#keys.lookUp(id, true);
    if (!held?.isVisible) throw new PageMissing([id]);
    return this.#add(id, held);
  }

  #add(id: string, held?: Held): Page {
    const page = new Page(id, held, this.#unpacked);
    this.#pages.set(id, page);
    return page;
  }

  /** A large session stays one record, so that peers get each save as a whole. */
  #fits(page: Page, bytes: number): boolean {
    const size = page.bytes + bytes;
    return this.#parts.keyLimits.oversizeOf(this.#slot.key, size) === undefined;
  }

  #pageFor(name: string, bytes: number): Page {
    const nowMs = this.#keys.nowMs();
    const top = this.#top;
    if (top.hasFewerThan(protocolLimits.attributesPerSessionMax, nowMs) && this.#fits(top, bytes))
      return top;
    const tree = this.#trees[0] ?? this.#addTree();
    const path = this.#path(tree, name);
    const withRoom = path.find(
      (page) =>
        page.bytes + bytes <= limits.redisPageBytesMax &&
        page.hasFewerThan(limits.redisPageItemsMax, nowMs),
    );
    const last = path.at(-1) as Page;
    if (withRoom !== undefined || path.length > depthMax) return withRoom ?? last;
    const digit = digitsOf(tree, name).charAt(path.length - 1);
    last.set(linkTo(digit), emptyText);
    const page = this.#add(childOf(last.id, digit));
    // A page may reach a node before its key, and must tell it whether it may be evicted as cache.
    const { id, key } = this.#slot;
    if (this.#parts.keyLimits.mayBeCache(key)) page.set(ownerIdName, ownerIdValue(id));
    return page;
  }

  #addTree(): string {
    const tree = newTree();
    this.#trees = [...this.#trees, tree];
    this.#top.set(linkTo(tree), emptyText);
    this.#add(treePrefix + tree).set(ownerIdName, ownerIdValue(this.#slot.id));
    return tree;
  }
}
