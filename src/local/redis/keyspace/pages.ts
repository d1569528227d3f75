/**
 * A collection that is too large for one record continues in pages.
 *
 * They form a hash trie whose items never move. An item goes into the first page on its path that
 * has room, and a page has a link attribute for each child. So nodes can add items and pages
 * concurrently without a lease, and an evicted page is noticed. A tree has a random id, which no
 * later key reuses. If two nodes start one concurrently, the key has both. Sets of the first
 * releases continue in a chain of pages without links instead.
 */

import { randomBytes } from "node:crypto";
import { linkPrefix, reservedPrefix } from "../../../base/stored-names.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { hashId } from "../../../session/fingerprint.ts";
import type { Value } from "../../../session/record.ts";
import type { KeyService } from "../../service.ts";
import { storedValue } from "../resp/stored-value.ts";
import { chainMark, isPageId, pagePrefix, treePrefix } from "./key-ids.ts";
import { isMarked, isSet, typeOf } from "./record-layout.ts";

export function ownerIdValue(id: string): Value {
  return storedValue(Buffer.from(id).toString("latin1"));
}

/** The levels of a tree below its top, one for each hex digit of the hash. */
export const depthMax = 8;

const treeForm = /^[\w-]{16}$/;
const digitForm = /^[\da-f]$/;
const pageIdLengthMax = pagesPrefixOf(treePrefix + newTree()).length + depthMax;

export function newTree(): string {
  return randomBytes(12).toString("base64url");
}

/**
 * Returns an item's path. The tree's random id seeds the hash, so clients cannot force collisions.
 */
export function digitsOf(tree: string, name: string): string {
  const { high } = hashId(hashId({ high: 0, low: 0 }, tree), name);
  return (high >>> 0).toString(16).padStart(depthMax, "0");
}

/** A command needs a page that is not here. It has written nothing. */
export class PageMissing extends Error {
  /** These records and all below them must be fetched. A key's id stands for all its pages. */
  readonly ids: readonly string[];
  /** One record that is missing. If it still is after the fetch, it is lost. */
  readonly first: string;
  /** The record whose pages must stay in memory during the fetch. */
  readonly keyId: string;

  constructor(ids: readonly string[], first = ids[0] as string, keyId = first) {
    super("a page is missing");
    this.ids = ids;
    this.first = first;
    this.keyId = keyId;
  }
}

/** The attribute that links a key to a tree, or a page to its child with this hex digit. */
export function linkTo(treeOrDigit: string): string {
  return linkPrefix + treeOrDigit;
}

export function linksOf(record: StoredRecord): readonly string[] {
  return record.memoized(readLinks);
}

/** The native socket can write any name. Malformed links could cause cycles or overlong ids. */
function readLinks(record: StoredRecord): string[] {
  const { id } = record;
  const isPage = isPageId(id);
  const links: string[] = [];
  if (isPage && id.length >= pageIdLengthMax) return links;
  for (const { name, value } of record.peekAll(linkPrefix)) {
    if (value === undefined) continue;
    const link = name.slice(linkPrefix.length);
    if ((isPage ? digitForm : treeForm).test(link)) links.push(link);
  }
  return links;
}

/** The id of a page: the tree, and one digit for each level below its top. */
export function childOf(id: string, link: string): string {
  if (id.startsWith(pagePrefix)) return id + link;
  return id.startsWith(treePrefix) ? pagesPrefixOf(id) + link : treePrefix + link;
}

export function pagesPrefixOf(treeId: string): string {
  return `${pagePrefix}${treeId.slice(treePrefix.length)}/`;
}

function chainId(id: string, index: number): string {
  return `${id}${chainMark}${index}`;
}

/** Returns the ids of a key's chain, including evicted pages. */
export function chainOf(keys: KeyService, { record }: Held): string[] {
  const ids: string[] = [];
  if (!isSet(record) || record.id.startsWith(reservedPrefix)) return ids;
  const kind = typeOf(record);
  if ((kind !== "set" && kind !== "zset") || isMarked(record)) return ids;
  for (;;) {
    const id = chainId(record.id, ids.length + 1);
    const isHere = keys.lookUp(id, false)?.isVisible === true;
    if (!isHere && !keys.isEvicted(id)) return ids;
    ids.push(id);
    // A backing store may have any page, so the chain is followed only as far as it is known.
    if (!isHere && keys.isCache) return ids;
  }
}

export function childrenOf(keys: KeyService, held: Held): string[] {
  const linked = linksOf(held.record).map((link) => childOf(held.record.id, link));
  return held.record.id.includes(chainMark) ? linked : [...linked, ...chainOf(keys, held)];
}

/** Yields a record and all pages below it depth first, and undefined for a missing one. */
export function* walkPages(keys: KeyService, top: Held): Generator<Held | undefined> {
  yield top;
  for (const id of childrenOf(keys, top)) {
    const child = keys.lookUp(id, true);
    if (child?.isVisible) yield* walkPages(keys, child);
    else yield undefined;
  }
}

/** Returns ids that cover all pages of a key for `markInUse`. A key without pages has none. */
export function pageGroupsOf(keys: KeyService, top: Held): string[] {
  return childrenOf(keys, top).flatMap((id) =>
    id.startsWith(treePrefix) ? [id, pagesPrefixOf(id)] : [id],
  );
}

/** Collects the pages in which some items are or would be put. */
export class Paths {
  readonly missing: string[] = [];
  readonly #keys: KeyService;
  /** The links of each page that was visited. */
  readonly #links = new Map<string, readonly string[]>();

  constructor(keys: KeyService) {
    this.#keys = keys;
  }

  get ids(): Iterable<string> {
    return this.#links.keys();
  }

  addChain(top: Held): void {
    for (const id of chainOf(this.#keys, top)) this.#visit(id);
  }

  add(top: Held, names: Iterable<string>): void {
    let trees: readonly string[] | undefined;
    for (const name of names) {
      if (trees === undefined) this.addChain(top);
      trees ??= this.#visit(top.record.id);
      for (const tree of trees) {
        let id = treePrefix + tree;
        const digits = digitsOf(tree, name);
        for (let at = 0; this.#visit(id).includes(digits.charAt(at)); at++) {
          id = childOf(id, digits.charAt(at));
        }
      }
    }
  }

  #visit(id: string): readonly string[] {
    let links = this.#links.get(id);
    if (links !== undefined) return links;
    const held = this.#keys.lookUp(id, false);
    if (!held?.isVisible) this.missing.push(id);
    links = held?.isVisible ? linksOf(held.record) : [];
    this.#links.set(id, links);
    return links;
  }
}
