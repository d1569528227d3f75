import { notePrefix } from "../base/stored-names.ts";
import { type Stamp, zeroStamp } from "./stamp.ts";
import { isConcurrentFloor } from "./write-stamps.ts";

/**
 * An attribute's value: bytes that no sidecar ever interprets, held as a string with one character
 * (0 to 255) per byte. Such a string takes a quarter of the memory of a Uint8Array of 100 bytes, is
 * made and written without a further allocation, and is compared and copied natively.
 */
export type Value = string;

/** See `notePrefix`. */
export function isNote(id: string): boolean {
  return id.startsWith(notePrefix);
}

export interface Attribute {
  readonly name: string;
  readonly stamp: Stamp;
  /** `undefined`: removed. The removal is kept, so that an older write cannot undo it. */
  readonly value: Value | undefined;
  /**
   * The block or record into which this attribute is a zero-copy view. Each use of `value` then makes
   * a string, and the attribute is valid only until those bytes change; see `copyOf`.
   */
  readonly bytes?: Uint8Array;
  readonly valueAt?: number;
  /** Known without making strings. A negative size says that the value was removed. */
  readonly nameBytes?: number;
  readonly valueBytes?: number;
}

/** An attribute that stays valid, and that may be spread. */
export function copyOf({ name, stamp, value }: Attribute): Attribute {
  return { name, stamp, value };
}

/** The size of a value, without making a string of it; negative: it was removed. */
export function valueBytesOf(attribute: Pick<Attribute, "value" | "valueBytes">): number {
  return attribute.valueBytes ?? attribute.value?.length ?? -1;
}

/** Only *create* and *destroy* write it, so an update that arrives late never revives a session. */
export interface Life {
  readonly stamp: Stamp;
  readonly alive: boolean;
  /**
   * When the session ends whatever its use, in milliseconds since 1970; 0: there is no such limit.
   * A tombstone needs no deadline, and keeps its kind here; see tombstone.ts.
   */
  readonly absoluteDeadlineMs: number;
}

export interface Expiry {
  readonly stamp: Stamp;
  /** How long an unused session lives; 0: no use moves the deadline. */
  readonly idleMs: number;
  /** It ends one touch window after this, in milliseconds since 1970; 0: never. */
  readonly idleDeadlineMs: number;
}

/** Whether there is a deadline that no use moves, as keys of Redis have. */
export function isFixed({ idleMs, idleDeadlineMs }: Expiry): boolean {
  return idleMs === 0 && idleDeadlineMs > 0;
}

export const unborn: Life = Object.freeze({
  stamp: zeroStamp,
  alive: false,
  absoluteDeadlineMs: 0,
});

export const neverUsed: Expiry = Object.freeze({ stamp: zeroStamp, idleMs: 0, idleDeadlineMs: 0 });

/**
 * The replicated state of one session: a product of join-semilattices (see merge.ts). Components
 * are immutable and shared between records, deltas and requests; a record replaces them.
 *
 * A record may be without life (`unborn`): then an update has overtaken its create.
 */
export interface SessionState extends SessionHead {
  readonly id: string;
  attributes: Attribute[];
  /** The time of its longest keep mark, if that is known without reading the attributes. */
  readonly keepMs?: number;
}

/** All components of a session but its attributes. */
export interface SessionHead {
  life: Life;
  /** Attributes stamped before the floor are gone. Destroy, replace and create raise it. */
  floor: Stamp;
  expiry: Expiry;
}

/**
 * A part of a session's state: what one write changed, or all of it. Deltas are states (Almeida,
 * Shoker, Baquero 2018), so it does no harm to merge one twice, late or out of order.
 */
export interface SessionDelta {
  readonly id: string;
  readonly life: Life | undefined;
  readonly floor: Stamp | undefined;
  readonly attributes: readonly Attribute[];
  readonly expiry: Expiry | undefined;
}

export function emptyState(id: string): SessionState {
  return { id, life: unborn, floor: zeroStamp, attributes: [], expiry: neverUsed };
}

/** The whole state as one delta, for a peer that has none of it. */
export function wholeDelta(state: SessionState): SessionDelta {
  return {
    id: state.id,
    life: state.life.stamp.time > 0 ? state.life : undefined,
    floor: state.floor.time > 0 ? state.floor : undefined,
    attributes: state.attributes,
    expiry: state.expiry.stamp.time > 0 ? state.expiry : undefined,
  };
}

/**
 * The changes that one writer has made since a time of its own clock. Its stamps only grow, so
 * those from that time on are exactly what it has not sent. A change that a peer has overwritten
 * meanwhile is that peer's to send, unless `ofAll` asks for the changes of all writers.
 */
export function deltaSince(
  state: SessionHead & Pick<SessionDelta, "id" | "attributes">,
  since: Stamp,
  ofAll = false,
): SessionDelta {
  const isFresh = ofAll ? isSince : isOwnSince;
  const { life, floor, expiry } = state;
  const attributes: Attribute[] = [];
  for (const attribute of state.attributes) {
    if (isFresh(attribute.stamp, since)) attributes.push(attribute);
  }
  // A create that keeps concurrent creates of other nodes has an earlier floor without a writer.
  const isOfStart = isFresh(life.stamp, since) && floor.time > 0 && isConcurrentFloor(floor);
  return {
    id: state.id,
    life: isFresh(life.stamp, since) ? life : undefined,
    floor: isFresh(floor, since) || isOfStart ? floor : undefined,
    attributes,
    expiry: isFresh(expiry.stamp, since) ? expiry : undefined,
  };
}

function isSince(stamp: Stamp, since: Stamp): boolean {
  return stamp.time >= since.time;
}

function isOwnSince(stamp: Stamp, since: Stamp): boolean {
  return stamp.tag === since.tag && stamp.time >= since.time;
}

/**
 * Whether the state includes the create or a destroy. Without either it is no session to any client
 * yet.
 */
export function hasLife({ life }: SessionHead): boolean {
  return life.stamp.time > 0;
}

export function findAttribute(state: SessionState, name: string): Attribute | undefined {
  // Sessions have few attributes, for which a scan over an array is faster and far smaller than a
  // Map.
  for (const attribute of state.attributes) if (attribute.name === name) return attribute;
  return undefined;
}

/** This is a loop and not a closure, since every write calls it for each attribute held. */
export function names(changes: readonly Pick<Attribute, "name">[], name: string): boolean {
  for (const change of changes) if (change.name === name) return true;
  return false;
}

/** The latest of all stamp times in a delta. */
export function latestTime(delta: SessionDelta): number {
  let time = Math.max(
    delta.life?.stamp.time ?? 0,
    delta.floor?.time ?? 0,
    delta.expiry?.stamp.time ?? 0,
  );
  for (const attribute of delta.attributes) time = Math.max(time, attribute.stamp.time);
  return time;
}
