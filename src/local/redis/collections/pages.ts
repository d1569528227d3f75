/**
 * Finds the pages of a collection that is too large for one record.
 *
 * They form a hash trie whose items never move. An item goes into the first page on its path that has
 * room, and a page has a link attribute for each child. So nodes add items and pages at the same time
 * without a lease, and a page that was evicted is missed. A tree has a random id, which no later key
 * has. If two nodes begin one at once, the key has both.
 *
 * Sets of the first releases go on in a chain of pages instead, which has no links.
 */
import { randomBytes } from "node:crypto";
import type { Held } from "../../../core/commands/key-commands.ts";
import type { Resolved } from "../../../core/reads/doubts.ts";
import { limits as reconcileLimits } from "../../../core/reconcile/limits.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import { hashId } from "../../../session/fingerprint.ts";
import type { Value } from "../../../session/record.ts";
import type { KeyService, SessionService } from "../../service.ts";
import { chainMark, pagePrefix, reservedPrefix, treePrefix } from "../keyspace/key-ids.ts";
import { isMarked, kindOf } from "../keyspace/record-layout.ts";
import { storedValue } from "../keyspace/stored-value.ts";
import { limits } from "../limits.ts";

/** Holds the id of the key in a page. Only the top page of a tree follows a RENAME. */
export const ownerIdName = `${reservedPrefix}of`;

export function ownerIdValue(id: string): Value {
  return storedValue(Buffer.from(id).toString("latin1"));
}

/** The levels of a tree below its top, one for each hex digit of the hash. */
export const depthMax = 8;

const linkPrefix = `${reservedPrefix}>`;
const treeForm = /^[\w-]{16}$/;
const digitForm = /^[\da-f]$/;
const pageIdLengthMax = pagesPrefixOf(treePrefix + newTree()).length + depthMax;

export function newTree(): string {
  return randomBytes(12).toString("base64url");
}

/** The path of an attribute. The random id of the tree seeds the hash, so that clients cannot crowd one. */
export function digitsOf(tree: string, name: string): string {
  const { high } = hashId(hashId({ high: 0, low: 0 }, tree), name);
  return (high >>> 0).toString(16).padStart(depthMax, "0");
}

/** A command needs a page that is not here. It has written nothing. */
export class PageMissing extends Error {
  /** The record to fetch with all below it: the page, or the key if the command reads all. */
  readonly id: string;

  constructor(id: string) {
    super("a page is missing");
    this.id = id;
  }
}

/** The attribute that links a key to a tree, or a page to its child with this hex digit. */
export function linkTo(treeOrDigit: string): string {
  return linkPrefix + treeOrDigit;
}

/** The native socket can write any name. Links of other forms could make cycles, or ids too long. */
export function linksOf(record: StoredRecord): string[] {
  const { id } = record;
  const isPage = id.startsWith(pagePrefix) || id.startsWith(treePrefix);
  const links: string[] = [];
  if (isPage && id.length >= pageIdLengthMax) return links;
  for (const { name, value } of record.inPlace(linkPrefix)) {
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

/** What the ids of all pages below the top of a tree begin with. */
export function pagesPrefixOf(treeId: string): string {
  return `${pagePrefix}${treeId.slice(treePrefix.length)}/`;
}

function chainId(id: string, index: number): string {
  return `${id}${chainMark}${index}`;
}

/** The ids of the chain behind the record of a key, also of pages that were evicted. */
export function chainOf(keys: KeyService, { record }: Held): string[] {
  const ids: string[] = [];
  if (record.id.startsWith(reservedPrefix)) return ids;
  const kind = kindOf(record);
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

/** A record and all pages below it, depth first. Undefined stands for one that is missing. */
export function* walkPages(keys: KeyService, top: Held): Generator<Held | undefined> {
  yield top;
  for (const id of childrenOf(keys, top)) {
    const child = keys.lookUp(id, true);
    if (child?.isVisible) yield* walkPages(keys, child);
    else yield undefined;
  }
}

/** The same service, but it also resolves the doubts about all pages below a doubted record. */
export function fetchingPages(service: SessionService): SessionService {
  const { keys } = service;
  const descend = (fetched: string[], wanted: string[], done: Resolved) => {
    let left: number = limits.redisSliceIds;
    for (let id = fetched.pop(); id !== undefined; id = fetched.pop()) {
      const held = keys.lookUp(id, true);
      for (const child of held?.isVisible ? childrenOf(keys, held) : []) {
        (service.check(child, "linked") === undefined ? fetched : wanted).push(child);
        left -= 1;
      }
      if (left <= 0) return void setImmediate(descend, fetched, wanted, done);
    }
    const batch = wanted.splice(0, reconcileLimits.readRepairBatchMax);
    if (batch.length === 0) return done();
    service.resolve(batch, "linked", (failure) =>
      failure ? done(failure) : descend(batch, wanted, done),
    );
  };
  const chainLength = (sum: number, id: string) => {
    const held = keys.isCache ? keys.lookUp(id, false) : undefined;
    return sum + (held?.isVisible ? chainOf(keys, held).length : 0);
  };
  const fetchPages = (ids: readonly string[], done: Resolved) => {
    const before = ids.reduce(chainLength, 0);
    descend([...ids], [], (failure) =>
      !failure && ids.reduce(chainLength, 0) > before ? fetchPages(ids, done) : done(failure),
    );
  };
  return {
    ...service,
    resolve: (ids, need, done) => {
      const tops = need === "linked" ? ids : ids.filter((id) => service.check(id, need));
      if (tops.length === 0) return done();
      service.resolve(ids, need, (failure) => (failure ? done(failure) : fetchPages(tops, done)));
    },
  };
}
