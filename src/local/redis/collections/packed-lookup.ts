import type { Held } from "../../../core/commands/key-commands.ts";
import { valueBytesOf } from "../../../session/record.ts";
import type { KeyService } from "../../service.ts";
import { childrenOf, pageGroupsOf } from "../keyspace/pages.ts";
import { itemOf } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { addToStampSum, Index, type IndexTarget } from "./item-lookup.ts";
import { PackedItems, PackedLists, packedOverheadOf } from "./packed-items.ts";
import { PartReader } from "./parts.ts";

interface Part {
  readonly size: number;
  readonly contentBytes: number;
  readonly stampSum: number;
  items: PackedItems | undefined;
}

/** A page that several parts share, as it was when they were read. */
interface Shared {
  readonly links: string;
  readonly marks: ReadonlySet<number>;
}

const noPart: Part = { size: 0, contentBytes: 0, stampSum: 0, items: undefined };

/**
 * The index of a collection that is too large for `IndexedItems`. It has one entry for each part of
 * the key, so counting takes the same little memory at any size; see parts.ts. The items, if a
 * command needs them, lie outside the heap. A write costs reading one part.
 */
export class PackedIndex extends Index<number> {
  size = 0;
  /** The bytes that its items take, or would take. */
  #contentBytes = 0;
  #markCount = 0;
  readonly #children: string;
  readonly #groups: readonly string[];
  readonly #parts = new Map<number, Part>();
  readonly #shared = new Map<string, Shared>();
  readonly #changed = new Set<string>();

  /** `onPage` is called for ids and groups of ids. The caller must report changes of those. */
  constructor(keys: KeyService, of: IndexTarget, onPage: (id: string) => void, bytesMax: number) {
    super(keys, of, bytesMax);
    const top = this.#top();
    this.#children = top === undefined ? "" : childrenOf(keys, top).join();
    this.#groups = top === undefined ? [] : pageGroupsOf(keys, top);
    for (const group of this.#groups) onPage(group);
    const count = top === undefined ? 0 : new PartReader(keys, top, this.kind).count;
    for (let part = 0; part < count; part++) this.unread.add(part);
  }

  get bytes(): number {
    const content = this.hasContent ? Math.ceil(this.#contentBytes / limits.redisPackedFactor) : 0;
    const marks = this.#markCount * limits.redisIndexMarkBytes;
    return content + marks + this.#parts.size * limits.redisIndexPartBytes;
  }

  /** Whether its items exceed the bound even when they are packed. */
  get isTooLarge(): boolean {
    return this.#contentBytes > limits.redisPackedFactor * this.bytesMax;
  }

  /** Whether the key has shrunk so far that the heap has ample room for it. */
  get isSmall(): boolean {
    const bytes = this.#contentBytes + this.size * limits.redisIndexItemBytes;
    return !this.hasUnread && !this.hasMissing && bytes < this.bytesMax / 4;
  }

  get order(): PackedLists {
    return this.items();
  }

  items(): PackedLists {
    return new PackedLists([...this.#parts.values()].flatMap(({ items }) => items ?? []));
  }

  *pageIds(): Iterator<string> {
    yield this.id;
    for (const group of this.#groups) {
      if (!group.endsWith("/")) yield group;
      else {
        const after = (id: string) => this.keys.ids(group, id, limits.redisSlicePages);
        for (let ids = after(""); ids.length > 0; ids = after(ids.at(-1) as string)) yield* ids;
      }
    }
  }

  changed(id: string): void {
    this.#changed.add(id);
  }

  protected checkChildren(top: Held): void {
    this.isObsolete ||= childrenOf(this.keys, top).join() !== this.#children;
  }

  update(unreadMax: number): void {
    if (this.#changed.size === 0 && (unreadMax === 0 || !this.hasUnread)) return;
    const top = this.#top();
    if (top !== undefined && this.#changed.has(this.id)) this.checkPages(top);
    if (top === undefined || this.isObsolete) return;
    const open = () => new PartReader(this.keys, top, this.kind);
    const changed = new Set<number>();
    let parts = open();
    for (const id of this.#changed) {
      if (parts.pagesRead > limits.redisSliceIds) parts = open();
      this.#findChanged(parts, id, changed);
    }
    this.#changed.clear();
    this.#readAll(open, changed, Number.POSITIVE_INFINITY);
    this.#readAll(open, this.unread, unreadMax);
  }

  #top(): Held | undefined {
    const top = this.keys.lookUp(this.id, false);
    this.isObsolete ||= !top?.isVisible;
    return top?.isVisible ? top : undefined;
  }

  /** Adds the parts that a change of this page concerns. Where it cannot tell, all become unread. */
  #findChanged(parts: PartReader, id: string, changed: Set<number>): void {
    const [start, end] = parts.spanOf(id);
    const before = this.#shared.get(id);
    if (end - start === 1) {
      changed.add(start);
      if (parts.trees.length > 1)
        for (const mark of parts.marksOf(id)) changed.add(mark % parts.count);
    } else if (before !== undefined) {
      const after = this.#remember(parts, id);
      if (after?.links !== before.links) {
        for (let part = start; part < end; part++) this.unread.add(part);
      }
      const marks = after?.marks ?? new Set<number>();
      for (const mark of marks) if (!before.marks.has(mark)) changed.add(mark % parts.count);
      for (const mark of before.marks) if (!marks.has(mark)) changed.add(mark % parts.count);
    }
  }

  #remember(parts: PartReader, id: string): Shared | undefined {
    const links = parts.linksAt(id)?.join();
    const shared = links === undefined ? undefined : { links, marks: parts.marksOf(id) };
    this.#markCount += (shared?.marks.size ?? 0) - (this.#shared.get(id)?.marks.size ?? 0);
    if (shared === undefined) this.#shared.delete(id);
    else this.#shared.set(id, shared);
    return shared;
  }

  /** Takes parts out of `wanted` and reads them, until that has cost as much as `pagesMax` pages. */
  #readAll(open: () => PartReader, wanted: Set<number>, pagesMax: number): void {
    for (let left = pagesMax; left > 0 && wanted.size > 0;) {
      const parts = open();
      const sliceMax = Math.min(left, limits.redisSliceIds);
      let bytes = 0;
      // Each slice reads the shared pages anew. Those pages are not charged, so every slice makes
      // progress, however many of them there are.
      let shared: number | undefined;
      const cost = () =>
        Math.max(parts.pagesRead - (shared ?? 0), bytes / limits.redisPageBytesMax);
      for (const part of wanted) {
        wanted.delete(part);
        bytes += this.#read(parts, part);
        shared ??= parts.pagesRead;
        if (cost() >= sliceMax) break;
      }
      left -= cost();
      for (const id of parts.pageIds) {
        const [start, end] = parts.spanOf(id);
        if (end - start > 1 && !this.#shared.has(id)) this.#remember(parts, id);
      }
    }
  }

  /** Returns the bytes of the part's items. */
  #read(parts: PartReader, part: number): number {
    const { kind } = this;
    const { items, stampSum, missing } = parts.read(part);
    const before = this.#parts.get(part) ?? noPart;
    let contentBytes = items.length * packedOverheadOf(kind);
    for (const item of items) contentBytes += item.name.length + valueBytesOf(item);
    this.size += items.length - before.size;
    this.#contentBytes += contentBytes - before.contentBytes;
    this.stampSum = addToStampSum(this.stampSum, stampSum - before.stampSum);
    if (this.hasContent && this.isTooLarge) {
      this.hasContent = false;
      for (const each of this.#parts.values()) each.items = undefined;
    }
    const unpacked = this.hasContent ? items.map((item) => itemOf(kind, item)) : [];
    const packed = unpacked.length > 0 ? new PackedItems(kind, unpacked) : undefined;
    if (items.length === 0 && stampSum === 0) this.#parts.delete(part);
    else this.#parts.set(part, { size: items.length, contentBytes, stampSum, items: packed });
    if (missing === undefined) this.missing.delete(part);
    else this.missing.set(part, missing);
    return contentBytes;
  }
}
