import type {
  Lifetime,
  NamedValue,
  SessionView,
  WriteOutcome,
} from "../../core/commands/commands.ts";
import type { RecordReader } from "../../protocol/delta-codec.ts";
import { limits } from "../../protocol/limits.ts";
import { ownerName, type Value } from "../../session/record.ts";
import type { SessionService } from "../service.ts";
import { mayBeginAgain, reuseOf } from "./logout-rule.ts";
import type { ReadSet } from "./read-set.ts";
import type { Refusal } from "./refusals.ts";
import { emptyText } from "./stored-value.ts";

export type Kind = "string" | "hash" | "set" | "zset";

/** Names that fields of a hash cannot have. */
export const reservedPrefix = "sessioncast.";

/** A string is a session with this attribute alone; the fields of a hash are the attributes. */
export const stringName = `${reservedPrefix}string`;

/** The attributes that tell what a session is, unless it is a hash. */
const marks = { set: `${reservedPrefix}set`, zset: `${reservedPrefix}sorted-set` } as const;
const kinds: ReadonlyMap<string, Kind> = new Map([
  [stringName, "string"],
  [marks.set, "set"],
  [marks.zset, "zset"],
]);

/** What the ids of further pages of a set end with; see `Members`. */
const pageMark = "\0page";

const refusalOf = {
  exists: "keyChanged",
  changed: "keyChanged",
  too_large: "tooLarge",
  too_many_attributes: "fieldsTooMany",
  bad_id: "keyInvalid",
} as const satisfies Record<NonNullable<WriteOutcome["refusal"]>, Refusal>;

/** Redis has no empty hashes: a session without attributes is an empty string. */
export function kindOf({ attributes }: SessionView): Kind {
  let isEmpty = true;
  for (const { name, value } of attributes) {
    if (value === undefined) continue;
    isEmpty = false;
    const kind = name.startsWith(reservedPrefix) ? kinds.get(name) : undefined;
    if (kind !== undefined) return kind;
  }
  return isEmpty ? "string" : "hash";
}

export function markOf(kind: keyof typeof marks): string {
  return marks[kind];
}

export function pageOf(key: string, page: number): string {
  return page === 0 ? key : `${key}${pageMark}${page}`;
}

export function isPage(id: string): boolean {
  return id.includes(pageMark);
}

export function stringOf(view: SessionView): Value | undefined {
  if (kindOf(view) !== "string") return undefined;
  return view.attributes.find(({ name }) => name === stringName)?.value ?? emptyText;
}

/** The fields of a hash, in the order in which they were written. */
export function fieldsOf({ attributes }: SessionView): NamedValue[] {
  const fields: NamedValue[] = [];
  for (const { name, value } of attributes) {
    if (value !== undefined && name !== ownerName) fields.push({ name, value });
  }
  return fields;
}

/** How long a key has to live, in milliseconds; 0: for ever. */
export function remainingMs({ expiresAtMs }: SessionView): number {
  // It may outlive its time by a little, since nodes do not tell each other of every use.
  return expiresAtMs === 0 ? 0 : Math.max(1, Math.ceil(expiresAtMs - Date.now()));
}

export function idleMsOf(milliseconds: number): number {
  return Math.min(Math.ceil(milliseconds), limits.durationMsMax);
}

const stringNameBytes = Buffer.from(stringName);

function isStringName({ bytes, nameAt }: RecordReader): boolean {
  if (bytes[nameAt] !== stringNameBytes.length) return false;
  let at = 0;
  while (at < stringNameBytes.length && bytes[nameAt + 1 + at] === stringNameBytes[at]) at += 1;
  return at === stringNameBytes.length;
}

/** `togetherMs`: see `Lifetime`. */
function lifetimeOf(idleMs: number, togetherMs?: number): Lifetime {
  return { idleMs, absoluteMs: undefined, togetherMs };
}

const togetherMs = limits.redisTogetherMs;

/** Redis' keys as sessions. */
export class Keyspace {
  readonly #service: SessionService;
  readonly #counters: { lateWrites: number };

  constructor(service: SessionService, counters: { lateWrites: number }) {
    this.#service = service;
    this.#counters = counters;
  }

  find(key: string): SessionView | undefined {
    return this.#service.get(key);
  }

  /**
   * Finds a string where it lies, without making one: the value of the attribute that the record
   * has read last. It is valid until the next command.
   */
  locateString(key: string, readSet: ReadSet): RecordReader | "empty" | "otherKind" | undefined {
    const record = this.#service.read(key)?.record;
    if (record === undefined) {
      readSet.missed(key);
      return undefined;
    }
    readSet.read(key, record);
    let isEmpty = true;
    for (let left = record.count; left > 0; left--) {
      record.next();
      if (record.valueBytes < 0) continue;
      if (isStringName(record)) return record;
      isEmpty = false;
    }
    return isEmpty ? "empty" : "otherKind";
  }

  /** Sets a key to this string, whatever it held; `idleMs` 0: for ever. */
  setString(key: string, value: Value, idleMs: number, readSet: ReadSet): Refusal | undefined {
    if (this.#isBegunAnew(key, readSet)) return this.#dropLate();
    if (value !== emptyText || !readSet.hasMissed(key)) {
      return this.#set(key, [{ name: stringName, value }], lifetimeOf(idleMs), readSet);
    }
    // PHP stores an empty session when it has found none, which may just be on its way from a peer.
    // Without an attribute it removes nothing, and a tombstone stays.
    if (this.#service.read(key) !== undefined) return undefined;
    return this.#refusal(this.#service.set(key, [], lifetimeOf(idleMs, togetherMs)));
  }

  /**
   * Whether the session that a client has read has ended, and another one has its id. A later start
   * alone does not say so: two nodes may start one session together.
   */
  #isBegunAnew(key: string, readSet: ReadSet): boolean {
    const read = readSet.versionOf(key);
    if (read === undefined) return false;
    const held = this.#service.read(key)?.record;
    return held !== undefined && held.lifeTime > read.lifeTime && held.floorTime > read.floorTime;
  }

  #dropLate(): undefined {
    this.#counters.lateWrites += 1;
  }

  /** Makes a hash where there is no key. Another node may do so at the same time. */
  beginHash(key: string, fields: readonly NamedValue[], readSet: ReadSet): Refusal | undefined {
    return this.#set(key, fields, lifetimeOf(0, togetherMs), readSet);
  }

  /**
   * A write that comes after a logout is dropped, unless its client knows of the logout; see
   * logout-rule.ts.
   */
  #set(
    key: string,
    attributes: readonly NamedValue[],
    lifetime: Lifetime,
    readSet: ReadSet,
  ): Refusal | undefined {
    let outcome = this.#service.set(key, attributes, lifetime);
    if (!outcome.applied && outcome.refusal === undefined) {
      if (!mayBeginAgain(key, readSet.hasMissed(key))) return this.#dropLate();
      // What slow requests have written on other nodes since a logout must not show again.
      const anew = reuseOf(key) === undefined ? lifetime : { ...lifetime, togetherMs: undefined };
      outcome = this.#service.create(key, attributes, anew);
    }
    readSet.wrote(key, outcome);
    return this.#refusal(outcome);
  }

  createString(key: string, value: Value, idleMs: number, readSet: ReadSet): Refusal | undefined {
    const attributes = [{ name: stringName, value }];
    const outcome = this.#service.create(key, attributes, lifetimeOf(idleMs));
    readSet.wrote(key, outcome);
    return this.#refusal(outcome);
  }

  /** Makes a page of a set. Another node may do so at the same time. */
  beginPage(id: string, members: readonly NamedValue[], idleMs: number): Refusal | undefined {
    return this.#refusal(this.#service.create(id, members, lifetimeOf(idleMs, togetherMs)));
  }

  /** Changes fields of a hash, which keeps its time to live. */
  patch(
    key: string,
    view: SessionView,
    set: readonly NamedValue[],
    unset: readonly string[],
  ): Refusal | undefined {
    const refusal = this.#refusal(this.#service.patch(key, set, unset, undefined));
    this.#keepTime(key, view);
    return refusal;
  }

  /** The ids of the sessions that a key consists of. */
  *pages(key: string): Generator<string> {
    yield key;
    for (let page = 1; this.find(pageOf(key, page)) !== undefined; page++) yield pageOf(key, page);
  }

  /** Returns whether there is such a key. */
  expire(key: string, idleMs: number): boolean {
    let isThere = false;
    for (const id of this.pages(key)) isThere = this.#service.touch(id, idleMs).applied || isThere;
    return isThere;
  }

  /** Returns whether there was such a key. */
  delete(key: string): boolean {
    const [first = key, ...more] = this.pages(key);
    for (const id of more) this.#service.destroy(id);
    return this.#service.destroy(first).applied;
  }

  /** Moves a key over another one. */
  rename(key: string, view: SessionView, newKey: string): Refusal | undefined {
    this.delete(newKey);
    let refusal: Refusal | undefined;
    for (const [page, id] of [...this.pages(key)].entries()) {
      refusal ??= this.#refusal(this.#service.rotate(id, pageOf(newKey, page)));
      this.#keepTime(pageOf(newKey, page), view);
    }
    return refusal;
  }

  /** A write counts as a use and prolongs a session, but not a key of Redis. */
  #keepTime(key: string, view: SessionView): void {
    if (view.expiresAtMs > 0) this.#service.touch(key, remainingMs(view));
  }

  #refusal({ refusal }: WriteOutcome): Refusal | undefined {
    return refusal === undefined ? undefined : refusalOf[refusal];
  }
}
