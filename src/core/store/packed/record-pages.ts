import { assert } from "../../../base/assert.ts";
import type { Content, DeltaCodec } from "../../../protocol/delta-codec.ts";

/** The alignment of entries, which lets a 32-bit reference address 32 GiB. */
const unitBytes = 8;
const pageBytes = 1_048_576;
const unitsPerPage = pageBytes / unitBytes;
const pagesMax = 2 ** 32 / unitsPerPage - 1;
/** Pages reserved for compaction. */
const pagesReserved = 8;

/** An entry's header has a 32-bit link, then 16 bits for its size in units and two flags. */
const sizeAt = 4;
const headerBytes = 6;
const removedMark = 0x8000;
const flagMark = 0x4000;
const unitsMax = 0x3fff;

/**
 * An entry is allocated 1/128 more bytes than it needs, and stays in place while at most 1/64 is
 * unused. So a large record does not move when a small value in it changes size.
 */
const slackShift = 7;

/** Compaction starts above this ratio of holes to live bytes. */
const holesShareMax = 0.2;
/** One call of `compact` moves at most this many entries, to keep pauses short. */
const movedMax = 256;
/** How many pages are sampled to find the most fragmented one. */
const sampledMax = 32;

export interface Page {
  readonly number: number;
  readonly bytes: Uint8Array;
  /** A 32-bit view of `bytes`, for the links. */
  readonly words: Uint32Array;
  /** The entries end here, and the rest of the page is unused. */
  end: number;
  /** The bytes of the entries that were not removed. */
  held: number;
}

/**
 * An allocator outside the heap for entries of any size, each with a link: 32 bits that its owner
 * may use. Entries are appended to pages. A removed entry leaves a hole, and one that changes size
 * moves to the end. When there are many holes, the pages with the most are compacted by moving
 * their entries to the end, a few in each call, until holes are a fifth of what is held (Rosenblum
 * and Ousterhout 1992, "The Design and Implementation of a Log-Structured File System"). An empty
 * page is freed. So the pages take at most a quarter more than their content, whatever the sizes.
 *
 * Entries are referenced by 32-bit numbers; 0 means none.
 */
export class RecordPages {
  readonly #pages: (Page | undefined)[] = [];
  readonly #freeNumbers: number[] = [];
  /** All pages, the oldest first. */
  readonly #byAge = new Set<Page>();
  /** The page to which entries are added. */
  #current: Page | undefined;
  /** One empty page is kept, to avoid freeing and allocating repeatedly. */
  #spare: Uint8Array | undefined;
  #compacting: Page | undefined;
  #compactedTo = 0;
  #hand = 0;
  /** The bytes of all pages. */
  bytes = 0;
  /** The bytes of all entries. */
  held = 0;
  #holes = 0;
  readonly #codec: Pick<DeltaCodec, "memory">;

  constructor(codec: Pick<DeltaCodec, "memory">) {
    this.#codec = codec;
  }

  /** True if nothing more may be added, because the 32-bit references are nearly used up. */
  get isFull(): boolean {
    return this.#byAge.size >= pagesMax - pagesReserved;
  }

  get hasManyHoles(): boolean {
    return this.#holes > Math.max(pageBytes, this.held * holesShareMax);
  }

  byAge(): Iterable<Page> {
    return this.#byAge;
  }

  pageOf(reference: number): Page {
    const page = this.#pages[numberOf(reference)];
    assert(page !== undefined, "an entry is in a page");
    return page;
  }

  linkOf(reference: number): number {
    const page = this.#pages[numberOf(reference)] as Page;
    return page.words[startOf(reference) >>> 2] as number;
  }

  setLink(reference: number, link: number): void {
    const page = this.#pages[numberOf(reference)] as Page;
    page.words[startOf(reference) >>> 2] = link;
  }

  /** The flag that was passed to `add` or `rewrite`. */
  hasFlag(reference: number): boolean {
    return (sizeAndMarks(this.pageOf(reference), startOf(reference)) & flagMark) > 0;
  }

  /** `content` may still refer to the bytes of an entry that was just removed. */
  add(link: number, hasFlag: boolean, content: Content): number {
    const needed = unitsOf(content);
    const isShared = needed <= unitsMax;
    const units = Math.min(
      needed + (needed >>> slackShift),
      isShared ? unitsMax : Number.POSITIVE_INFINITY,
    );
    const bytes = units * unitBytes;
    const page = isShared ? this.#pageFor(bytes) : this.#open(bytes);
    const start = page.end;
    content.writeTo(page.bytes, start + headerBytes);
    page.words[start >>> 2] = link;
    mark(page, start, (isShared ? units : 0) | (hasFlag ? flagMark : 0));
    this.#count(page, bytes);
    return referenceTo(page, start);
  }

  /** Overwrites an entry in place. Returns false if the content needs an entry of another size. */
  rewrite(reference: number, hasFlag: boolean, content: Content): boolean {
    const page = this.pageOf(reference);
    const start = startOf(reference);
    const marks = sizeAndMarks(page, start);
    const units = sizeOf(page, marks) / unitBytes;
    const spare = units - unitsOf(content);
    if (spare < 0 || spare > units >>> (slackShift - 1)) return false;
    mark(page, start, (marks & unitsMax) | (hasFlag ? flagMark : 0));
    content.writeTo(page.bytes, start + headerBytes);
    return true;
  }

  remove(reference: number): void {
    const page = this.pageOf(reference);
    const start = startOf(reference);
    const marks = sizeAndMarks(page, start);
    assert((marks & removedMark) === 0, "an entry is removed once");
    const bytes = sizeOf(page, marks);
    mark(page, start, marks | removedMark);
    page.held -= bytes;
    this.held -= bytes;
    this.#holes += bytes;
    if (page.held === 0) this.#drop(page);
  }

  /** Makes later entries go to a new page. */
  seal(): void {
    this.#current = undefined;
  }

  /** Does one step of compaction if needed. Calls `moved` for each entry that it relocates. */
  compact(moved: (link: number, from: number, to: number) => void): void {
    for (let count = 0; count < movedMax && this.hasManyHoles; count++) {
      this.#compacting ??= this.#mostFragmented();
      const page = this.#compacting;
      if (page === undefined) return;
      this.#skipHoles(page);
      const start = this.#compactedTo;
      const marks = sizeAndMarks(page, start);
      const bytes = sizeOf(page, marks);
      const target = this.#pageFor(bytes);
      const from = referenceTo(page, start);
      const to = referenceTo(target, target.end);
      target.bytes.set(page.bytes.subarray(start, start + bytes), target.end);
      this.#count(target, bytes);
      moved(page.words[start >>> 2] as number, from, to);
      this.remove(from);
    }
  }

  #skipHoles(page: Page): void {
    for (;;) {
      const marks = sizeAndMarks(page, this.#compactedTo);
      if ((marks & removedMark) === 0) return;
      this.#compactedTo += sizeOf(page, marks);
    }
  }

  /** Returns the most fragmented of a sample of pages, or undefined if no other page has holes. */
  #mostFragmented(): Page | undefined {
    let found: Page | undefined;
    this.#compactedTo = 0;
    for (let looked = 0; looked < this.#pages.length; looked++) {
      if (looked >= sampledMax && found !== undefined) break;
      this.#hand = (this.#hand + 1) % this.#pages.length;
      const page = this.#pages[this.#hand];
      if (page === undefined || page === this.#current || page.held === page.end) continue;
      if (found === undefined || page.held * found.end < found.held * page.end) found = page;
    }
    return found;
  }

  #pageFor(bytes: number): Page {
    const current = this.#current;
    if (current !== undefined && current.end + bytes <= current.bytes.length) return current;
    this.#current = this.#open(pageBytes);
    return this.#current;
  }

  #open(size: number): Page {
    const number = this.#freeNumbers.pop() ?? this.#pages.length;
    assert(number < pagesMax, "callers check isFull before they add");
    const isCommon = size === pageBytes;
    const spare = isCommon ? this.#spare : undefined;
    if (isCommon) this.#spare = undefined;
    const bytes = spare ?? this.#codec.memory(size);
    const words = new Uint32Array(bytes.buffer, 0, size >>> 2);
    const page = { number, bytes, words, end: 0, held: 0 };
    this.#pages[number] = page;
    this.#byAge.add(page);
    this.bytes += size;
    return page;
  }

  #count(page: Page, bytes: number): void {
    page.end += bytes;
    page.held += bytes;
    this.held += bytes;
  }

  #drop(page: Page): void {
    this.#pages[page.number] = undefined;
    this.#freeNumbers.push(page.number);
    this.#byAge.delete(page);
    this.bytes -= page.bytes.length;
    this.#holes -= page.end;
    if (page.bytes.length === pageBytes) this.#spare = page.bytes;
    if (page === this.#current) this.#current = undefined;
    if (page === this.#compacting) this.#compacting = undefined;
  }
}

/** Where the content of an entry begins in its page. */
export function contentAt(reference: number): number {
  return startOf(reference) + headerBytes;
}

/** Yields a page's entries in order. The caller may remove the current one. */
export function* entriesOf(page: Page, from = 0, end = page.end): Generator<number> {
  for (let start = from; start < end;) {
    const marks = sizeAndMarks(page, start);
    if ((marks & removedMark) === 0) yield referenceTo(page, start);
    start += sizeOf(page, marks);
  }
}

function unitsOf(content: Content): number {
  return Math.ceil((headerBytes + content.length) / unitBytes);
}

function numberOf(reference: number): number {
  return (reference - 1) >>> 17;
}

export function startOf(reference: number): number {
  return ((reference - 1) & (unitsPerPage - 1)) * unitBytes;
}

function referenceTo(page: Page, start: number): number {
  return page.number * unitsPerPage + start / unitBytes + 1;
}

function sizeAndMarks({ bytes }: Page, start: number): number {
  return (bytes[start + sizeAt] as number) | ((bytes[start + sizeAt + 1] as number) << 8);
}

function mark({ bytes }: Page, start: number, marks: number): void {
  bytes[start + sizeAt] = marks;
  bytes[start + sizeAt + 1] = marks >>> 8;
}

/** A size of 0 marks a large entry, which fills a page of its own. */
function sizeOf({ bytes }: Page, marks: number): number {
  return (marks & unitsMax) * unitBytes || bytes.length;
}
