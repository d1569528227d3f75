/**
 * A tombstone is a record whose life has ended. It needs no deadline, so its life keeps the kind of
 * end in `absoluteDeadlineMs`. Only this file knows the bits; see PROTOCOL.md, "Ends of sessions".
 */
import { reusableMarkName, successorPrefix } from "../base/stored-names.ts";
import type { Attribute, Life, SessionDelta, SessionHead } from "./record.ts";
import type { Stamp } from "./stamp.ts";

/** The term takes two bits. The lead takes the rest, and says by how much the floor is backdated. */
const Bit = { minor: 1, renamed: 2, term: 4, lead: 16 } as const;

/** How long a tombstone is kept. 0 means the whole retention, and the others end earlier. */
export type Term = 0 | 1 | 2 | 3;

export const briefTerms: readonly Term[] = [1, 2, 3];

export interface EndKind {
  /** Whether it ends a lock or a cache key, whose tombstone is dropped before those of logouts. */
  readonly isMinor?: boolean;
  /** Whether the content lives on under another id. */
  readonly isRenamed?: boolean;
  /** Whether it was not known as a session and its app has not deleted it, so that `set` may start it again. */
  readonly isReusable?: boolean;
  /** The ids that have replaced this one at a login; see core/commands/replacements.ts. */
  readonly successors?: readonly string[];
  /** The names of further marks, which tell what had happened before that login. */
  readonly marks?: readonly string[];
}

/** Stands for a successor that a mark cannot name; see `successorPrefix`. */
export const unnamedSuccessor = "";

export function tombstone(
  id: string,
  stamp: Stamp,
  kind: EndKind = {},
  term: Term = 0,
): SessionDelta & { readonly life: Life } {
  const flags = (kind.isMinor ? Bit.minor : 0) | (kind.isRenamed ? Bit.renamed : 0);
  const life = { stamp, alive: false, absoluteDeadlineMs: flags + term * Bit.term };
  const attributes = kind.isReusable ? [{ name: reusableMarkName, stamp, value: undefined }] : [];
  for (const name of kind.marks ?? []) attributes.push({ name, stamp, value: undefined });
  for (const successor of kind.successors ?? [])
    attributes.push({ name: successorPrefix + successor, stamp, value: undefined });
  return { id, life, floor: stamp, attributes, expiry: undefined };
}

export function successorsIn(attributes: readonly Attribute[]): string[] {
  return attributes.flatMap((each) => {
    const isMark = each.name.startsWith(successorPrefix) && each.value === undefined;
    return isMark ? each.name.slice(successorPrefix.length) : [];
  });
}

/**
 * Makes a tombstone yield to writes that its command has not seen. An update has no life with which
 * it could win. So the floor is backdated, which lets the update's attributes stay.
 */
export function yielding(
  end: ReturnType<typeof tombstone>,
  floor: Stamp,
  expiryStamp: Stamp,
): typeof end {
  // The TTL ends with the key, unless the plain write sets one.
  const expiry = { stamp: expiryStamp, idleMs: 0, idleDeadlineMs: 0 };
  const lead = end.life.stamp.time - floor.time;
  const absoluteDeadlineMs = end.life.absoluteDeadlineMs + lead * Bit.lead;
  return { ...end, floor, expiry, life: { ...end.life, absoluteDeadlineMs } };
}

/** Says that an absolute deadline limited the session. A logout has no term, so it reuses that bit. */
export function capped(logout: Life): Life {
  return { ...logout, absoluteDeadlineMs: logout.absoluteDeadlineMs | Bit.term };
}

/** Whether the expiry that a tombstone has kept shows how long the deleted value could live. */
export function lastsByExpiry({ absoluteDeadlineMs }: Life): boolean {
  return (absoluteDeadlineMs & (3 * Bit.term)) === 0;
}

/** Whether `logout --all` has ended the record. Only there the floor is the life's stamp without its tag. */
export function isEndedAtCutoff({ life, floor }: SessionHead): boolean {
  return !life.alive && floor.time === life.stamp.time && floor.tag === 0 && life.stamp.tag !== 0;
}

export function isMinorEnd({ alive, absoluteDeadlineMs }: Life): boolean {
  return !alive && (absoluteDeadlineMs & Bit.minor) !== 0;
}

export function isRenamedEnd({ alive, absoluteDeadlineMs }: Life): boolean {
  return !alive && (absoluteDeadlineMs & Bit.renamed) !== 0;
}

export function briefTermOf(life: Life): Term {
  return isMinorEnd(life) ? ((Math.floor(life.absoluteDeadlineMs / Bit.term) % 4) as Term) : 0;
}

export function isYielding(life: Life): boolean {
  return isMinorEnd(life) && life.absoluteDeadlineMs >= Bit.lead;
}

/** The stamp time up to which the command of a yielding tombstone has seen the key. */
export function seenTimeOf({ stamp, absoluteDeadlineMs }: Life): number {
  return stamp.time - Math.floor(absoluteDeadlineMs / Bit.lead);
}
