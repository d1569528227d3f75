/**
 * Divides a paged collection by the first digits of its items' paths. An item never changes its
 * part, and a part lies in one small branch of a tree and the pages above that. So a key of any size
 * can be read part by part, in little memory, and each item is seen once.
 */

import type { Held } from "../../../core/commands/key-commands.ts";
import { isKeepMark } from "../../../session/keep-mark.ts";
import type { Attribute } from "../../../session/record.ts";
import { compareStamps } from "../../../session/stamp.ts";
import type { KeyService } from "../../service.ts";
import { treePrefix } from "../keyspace/key-ids.ts";
import { chainOf, childOf, digitsOf, linksOf, pagesPrefixOf } from "../keyspace/pages.ts";
import { type CollectionKind, isItem } from "../keyspace/record-layout.ts";
import { addToStampSum, stampSumModulus } from "./item-lookup.ts";

const partDigits = 3;
const partsPerTree = 16 ** partDigits;

export interface PartContent {
  /** The latest version of each item. They are valid until the store changes. */
  readonly items: Attribute[];
  readonly stampSum: number;
  /** A page that the part needs, and that is not here. */
  readonly missing: string | undefined;
}

interface Page {
  readonly isHere: boolean;
  readonly attributes: readonly Attribute[];
  readonly links: readonly string[];
  byName?: Map<string, Attribute>;
  byPart?: Map<number, Attribute[]>;
}

/** It caches the pages that it has read, so it is valid only until the store changes. */
export class PartReader {
  /** The first tree has the items of the key's own record and chain, and those that several have. */
  readonly trees: readonly string[];
  /** The key's own record and its chain. */
  readonly heads: readonly string[];
  readonly #keys: KeyService;
  readonly #kind: CollectionKind;
  readonly #pages = new Map<string, Page>();
  #missing: string | undefined;

  constructor(keys: KeyService, top: Held, kind: CollectionKind) {
    this.#keys = keys;
    this.#kind = kind;
    this.trees = linksOf(top.record);
    this.heads = [top.record.id, ...chainOf(keys, top)];
  }

  get count(): number {
    return Math.max(1, this.trees.length) * partsPerTree;
  }

  /** The ids of the pages that were read so far, and are here. */
  get pageIds(): string[] {
    return [...this.#pages].flatMap(([id, { isHere }]) => (isHere ? [id] : []));
  }

  get pagesRead(): number {
    return this.#pages.size;
  }

  read(part: number): PartContent {
    const tree = Math.floor(part / partsPerTree);
    const latest = new Map<string, Attribute>();
    let stampSum = 0;
    this.#missing = undefined;
    for (const attribute of this.#attributesOf(tree, part)) {
      if (isKeepMark(attribute)) continue;
      stampSum = addToStampSum(stampSum, attribute.stamp.time);
      if (!isItem(this.#kind, attribute)) continue;
      latest.set(attribute.name, later(attribute, latest.get(attribute.name)));
    }
    const items = [...latest.values()];
    const own = this.trees.length > 1 ? items.flatMap((item) => this.#among(tree, item)) : items;
    return { items: own, stampSum, missing: this.#missing };
  }

  /** Returns the parts that have items in this page or below it. The end is exclusive. */
  spanOf(id: string): readonly [start: number, end: number] {
    const tree = this.trees.findIndex(
      (each) => id === treePrefix + each || id.startsWith(pagesPrefixOf(treePrefix + each)),
    );
    if (tree < 0) return [0, this.count];
    const digits = id.startsWith(treePrefix) ? "" : id.slice(id.indexOf("/") + 1);
    const start = tree * partsPerTree + numberOf(digits.padEnd(partDigits, "0"));
    return [start, start + 16 ** Math.max(0, partDigits - digits.length)];
  }

  /** Returns a page's links, or undefined if it is not here. */
  linksAt(id: string): readonly string[] | undefined {
    const { isHere, links } = this.#page(id);
    return isHere ? links : undefined;
  }

  /** Returns a number for each version of an attribute and each part that it may concern. */
  marksOf(id: string): Set<number> {
    const marks = new Set<number>();
    const { count } = this;
    for (const { name, stamp } of this.#page(id).attributes) {
      for (let tree = 0; tree * partsPerTree < count; tree++) {
        const digits = digitsOf(this.trees[tree] ?? "", name);
        const sum = (stamp.time % stampSumModulus) + stamp.tag + Number.parseInt(digits, 16);
        marks.add((sum % stampSumModulus) * count + tree * partsPerTree + numberOf(digits));
      }
    }
    return marks;
  }

  #partOf(tree: number, name: string): number {
    return tree * partsPerTree + numberOf(digitsOf(this.trees[tree] ?? "", name));
  }

  #attributesOf(tree: number, part: number): Attribute[] {
    const found = tree > 0 ? [] : this.heads.flatMap((id) => this.#shareOf(id, tree, part));
    if (tree >= this.trees.length) return found;
    let id = treePrefix + this.trees[tree];
    for (const digit of (part % partsPerTree).toString(16).padStart(partDigits, "0")) {
      found.push(...this.#shareOf(id, tree, part));
      if (!this.#page(id).links.includes(digit)) return found;
      id = childOf(id, digit);
    }
    const branch = [id];
    for (const each of branch) {
      const { attributes, links } = this.#page(each);
      found.push(...attributes);
      for (const link of links) branch.push(childOf(each, link));
    }
    return found;
  }

  #shareOf(id: string, tree: number, part: number): readonly Attribute[] {
    const page = this.#page(id);
    page.byPart ??= Map.groupBy(page.attributes, ({ name }) => this.#partOf(tree, name));
    return page.byPart.get(part) ?? [];
  }

  /** Returns the latest version in all trees, or nothing if the item belongs to an earlier tree. */
  #among(tree: number, item: Attribute): Attribute[] {
    let latest = item;
    for (let other = 0; other < this.trees.length; other++) {
      for (const id of other === tree ? [] : this.#pathOf(other, item.name)) {
        const page = this.#page(id);
        page.byName ??= new Map(page.attributes.map((each) => [each.name, each]));
        const version = page.byName.get(item.name);
        if (version === undefined || !isItem(this.#kind, version)) continue;
        if (other < tree) return [];
        latest = later(latest, version);
      }
    }
    return [latest];
  }

  #pathOf(tree: number, name: string): string[] {
    let id = treePrefix + this.trees[tree];
    const path = tree === 0 ? [...this.heads, id] : [id];
    for (const digit of digitsOf(this.trees[tree] as string, name)) {
      if (!this.#page(id).links.includes(digit)) break;
      id = childOf(id, digit);
      path.push(id);
    }
    return path;
  }

  /** A lookup that counted as a use might write, and so move the attributes. */
  #page(id: string): Page {
    let page = this.#pages.get(id);
    if (page === undefined) {
      const held = this.#keys.lookUp(id, false);
      page = held?.isVisible
        ? { isHere: true, attributes: held.record.inPlace(), links: linksOf(held.record) }
        : { isHere: false, attributes: [], links: [] };
      this.#pages.set(id, page);
    }
    if (!page.isHere) this.#missing = id;
    return page;
  }
}

function numberOf(digits: string): number {
  return Number.parseInt(digits.slice(0, partDigits), 16);
}

function later(one: Attribute, other: Attribute | undefined): Attribute {
  return other !== undefined && compareStamps(other.stamp, one.stamp) > 0 ? other : one;
}
