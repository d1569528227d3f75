import type { SessionView } from "../../core/commands/commands.ts";
import { limits } from "../../protocol/limits.ts";
import type { Value } from "../../session/record.ts";
import { type Keyspace, markOf, pageOf, remainingMs } from "./keyspace.ts";
import type { Refusal } from "./refusals.ts";
import { emptyText, rawOf, storedValue } from "./stored-value.ts";

interface Page {
  readonly id: string;
  readonly view: SessionView;
}

/** Marks an attribute as a member, whose name may be any text. */
const memberMark = "=";

/**
 * The members of a set. Each is an attribute, so that members that are added on different nodes all
 * count. A session has few attributes, so a large set goes on in further sessions, its pages.
 */
export class Members {
  readonly #keyspace: Keyspace;
  readonly #key: string;
  readonly #kind: "set" | "zset";

  constructor(keyspace: Keyspace, key: string, kind: "set" | "zset") {
    this.#keyspace = keyspace;
    this.#key = key;
    this.#kind = kind;
  }

  /** All members, one character a byte, with their values. */
  all(): Map<string, string> {
    const members = new Map<string, string>();
    for (const { view } of this.#pages()) {
      for (const { name, value } of view.attributes) {
        if (value !== undefined && name.startsWith(memberMark)) {
          members.set(name.slice(1), rawOf(value));
        }
      }
    }
    return members;
  }

  /** Adds a member or changes its value. Returns whether it is new. */
  add(member: string, value?: string): boolean | Refusal {
    const name = memberMark + member;
    if (Buffer.byteLength(name) > limits.attributeNameBytesMax) return "memberTooLong";
    const stored = value === undefined ? emptyText : storedValue(value);
    const pages = this.#pages();
    const holder = pages.find(({ view }) => valueIn(view, name) !== undefined);
    const roomy = holder ?? pages.find(({ view }) => hasRoom(view));
    const isNew = holder === undefined;
    if (!isNew && value === undefined) return false;
    const attribute = { name, value: stored };
    const refusal =
      roomy === undefined
        ? this.#begin(pages, attribute)
        : this.#keyspace.patch(roomy.id, roomy.view, [attribute], []);
    return refusal ?? isNew;
  }

  /** Returns how many of these members there were. */
  remove(members: readonly string[]): number {
    let removed = 0;
    for (const { id, view } of this.#pages()) {
      const names = members
        .map((member) => memberMark + member)
        .filter((name) => valueIn(view, name) !== undefined);
      if (names.length > 0) this.#keyspace.patch(id, view, [], [...new Set(names)]);
      removed += new Set(names).size;
    }
    // Redis has no empty sets.
    if (removed > 0 && !this.#pages().some(hasMember)) this.#keyspace.delete(this.#key);
    return removed;
  }

  #begin(pages: readonly Page[], member: { name: string; value: Value }): Refusal | undefined {
    const id = pageOf(this.#key, pages.length);
    const isLong = Buffer.byteLength(id) > limits.sessionIdBytesMax;
    if (pages.length >= limits.redisPagesMax || isLong) return "membersTooMany";
    const [first] = pages;
    const idleMs = first === undefined ? 0 : remainingMs(first.view);
    const mark = { name: markOf(this.#kind), value: emptyText };
    return this.#keyspace.beginPage(id, [mark, member], idleMs);
  }

  #pages(): Page[] {
    const pages: Page[] = [];
    for (const id of this.#keyspace.pages(this.#key)) {
      const view = this.#keyspace.find(id);
      if (view !== undefined) pages.push({ id, view });
    }
    return pages;
  }
}

function hasMember({ view }: Page): boolean {
  return view.attributes.some(
    ({ name, value }) => value !== undefined && name.startsWith(memberMark),
  );
}

function valueIn({ attributes }: SessionView, wanted: string): Value | undefined {
  for (const { name, value } of attributes) if (name === wanted) return value;
  return undefined;
}

function hasRoom({ attributes }: SessionView): boolean {
  let count = 0;
  for (const { value } of attributes) if (value !== undefined) count += 1;
  return count < limits.attributesPerSessionMax;
}
