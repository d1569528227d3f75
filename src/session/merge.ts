import { type Component, type Hash64, hashComponent, xorInto } from "./fingerprint.ts";
import { isKeepMark } from "./keep-mark.ts";
import type { Attribute, Expiry, Life, SessionDelta, SessionHead, SessionState } from "./record.ts";
import { compareStamps, laterStamp, type Stamp } from "./stamp.ts";

/** The effect of a merge; `use`: only the time of the last use changed, and with it the end. */
export type Merged = "nothing" | "use" | "content";

/**
 * Merges a delta into the state of a session. Deltas may come in any order, so a lost datagram
 * delays its own content and nothing else. The price is that there are no transactions over several
 * sessions. Each component is a lattice of its own, ordered by stamp. A tie (one writer, one stamp,
 * two contents: only a broken peer makes it) is decided by content, so that all replicas choose
 * alike:
 *
 *     life, expiry    the later stamp wins
 *     floor           the maximum
 *     attributes      per name the later stamp wins; those stamped before the floor are gone
 *
 * So merging is commutative, associative and idempotent, and the fingerprint, an XOR over the
 * components, depends on the state alone.
 *
 * A floor removes what is stamped before it, not at it, since the attributes of a replace have the
 * same stamp as the floor that it raises. Attributes later than the floor stay in a dead record as
 * well. Clients do not see them, but if they were dropped, a create that arrives between the two
 * would leave two replicas with different attributes.
 *
 * Returns what changed. `fingerprint` is updated in place. This is the definition; the store gets the
 * same result on packed records, with wire/record-merger.ts.
 */
export function merge(
  state: SessionState,
  delta: SessionDelta,
  idHash: Hash64,
  fingerprint: Hash64,
): Merged {
  const { floor } = state;
  let merged = mergeHead(state, delta, idHash, fingerprint);
  if (state.floor !== floor) dropBelowFloor(state, idHash, fingerprint);
  const indexes = delta.attributes.length > scannedMax ? indexesOf(state.attributes) : undefined;
  for (const attribute of delta.attributes) {
    if (!mergeAttribute(state, attribute, idHash, fingerprint, indexes)) continue;
    if (merged !== "content") merged = isKeepMark(attribute) ? "use" : "content";
  }
  return merged;
}

/** The same for all but the attributes. Components that do not change stay the same objects. */
export function mergeHead(
  state: SessionHead,
  delta: SessionDelta,
  idHash: Hash64,
  fingerprint: Hash64,
): Merged {
  let merged: Merged = "nothing";
  if (delta.expiry !== undefined && expiryWins(delta.expiry, state.expiry)) {
    swap(fingerprint, idHash, "expiry", "", state.expiry.stamp, delta.expiry.stamp);
    state.expiry = delta.expiry;
    merged = "use";
  }
  if (delta.floor !== undefined && compareStamps(delta.floor, state.floor) > 0) {
    swap(fingerprint, idHash, "floor", "", state.floor, delta.floor);
    state.floor = delta.floor;
    merged = "content";
  }
  if (delta.life !== undefined && lifeWins(delta.life, state.life)) {
    swap(fingerprint, idHash, "life", "", state.life.stamp, delta.life.stamp);
    state.life = delta.life;
    merged = "content";
  }
  return merged;
}

/** Returns the head that a merge would give, which is `head` itself if nothing would change. */
export function headAfter(head: SessionHead, delta: SessionDelta): SessionHead {
  const life = delta.life && lifeWins(delta.life, head.life) ? delta.life : head.life;
  const floor = delta.floor ? laterStamp(head.floor, delta.floor) : head.floor;
  const expiry = delta.expiry && expiryWins(delta.expiry, head.expiry) ? delta.expiry : head.expiry;
  const isSame = life === head.life && floor === head.floor && expiry === head.expiry;
  return isSame ? head : { life, floor, expiry };
}

function dropBelowFloor(state: SessionState, idHash: Hash64, fingerprint: Hash64): void {
  const kept: Attribute[] = [];
  for (const attribute of state.attributes) {
    if (compareStamps(attribute.stamp, state.floor) >= 0) kept.push(attribute);
    else xorInto(fingerprint, hashComponent(idHash, "attribute", attribute.name, attribute.stamp));
  }
  state.attributes = kept;
}

/**
 * Up to this many names are searched one by one. A peer may send a million, for which that is too
 * slow.
 */
const scannedMax = 512;

/** Above this many incoming names, a map replaces linear search in a packed record or a delta. */
export const incomingScannedMax = 8;

/** Drops attributes that are older than the floor, and the losers among duplicate names. */
export function admitted(attributes: readonly Attribute[], floor: Stamp): Attribute[] {
  const kept: Attribute[] = [];
  const indexes = attributes.length > incomingScannedMax ? new Map<string, number>() : undefined;
  for (const attribute of attributes) {
    if (compareStamps(attribute.stamp, floor) < 0) continue;
    const { name } = attribute;
    let index = indexes === undefined ? 0 : (indexes.get(name) ?? kept.length);
    while (index < kept.length && kept[index]?.name !== name) index += 1;
    indexes?.set(name, index);
    if (index === kept.length) kept.push(attribute);
    else if (attributeWins(attribute, kept[index] as Attribute)) kept[index] = attribute;
  }
  return kept;
}

export function indexesOf(attributes: readonly Attribute[]): Map<string, number> {
  return new Map(attributes.map(({ name }, index) => [name, index]));
}

function mergeAttribute(
  state: SessionState,
  incoming: Attribute,
  idHash: Hash64,
  fingerprint: Hash64,
  indexes: Map<string, number> | undefined,
): boolean {
  if (compareStamps(incoming.stamp, state.floor) < 0) return false;
  const { attributes } = state;
  const { name } = incoming;
  const index =
    indexes === undefined
      ? attributes.findIndex((held) => held.name === name)
      : (indexes.get(name) ?? -1);
  if (index >= 0) {
    const held = attributes[index] as Attribute;
    if (!attributeWins(incoming, held)) return false;
    swap(fingerprint, idHash, "attribute", incoming.name, held.stamp, incoming.stamp);
    attributes[index] = incoming;
    return true;
  }
  indexes?.set(name, attributes.length);
  attributes.push(incoming);
  xorInto(fingerprint, hashComponent(idHash, "attribute", incoming.name, incoming.stamp));
  return true;
}

function swap(
  fingerprint: Hash64,
  idHash: Hash64,
  component: Component,
  name: string,
  before: Stamp,
  after: Stamp,
): void {
  if (before.time > 0) xorInto(fingerprint, hashComponent(idHash, component, name, before));
  xorInto(fingerprint, hashComponent(idHash, component, name, after));
}

function lifeWins(incoming: Life, held: Life): boolean {
  const order = compareStamps(incoming.stamp, held.stamp);
  if (order !== 0) return order > 0;
  if (incoming.alive !== held.alive) return !incoming.alive;
  return incoming.absoluteDeadlineMs > held.absoluteDeadlineMs;
}

function expiryWins(incoming: Expiry, held: Expiry): boolean {
  const order = compareStamps(incoming.stamp, held.stamp);
  if (order !== 0) return order > 0;
  if (incoming.idleDeadlineMs !== held.idleDeadlineMs) {
    return incoming.idleDeadlineMs > held.idleDeadlineMs;
  }
  return incoming.idleMs > held.idleMs;
}

export function attributeWins(incoming: Attribute, held: Attribute): boolean {
  const order = compareStamps(incoming.stamp, held.stamp);
  if (order !== 0) return order > 0;
  const [value, heldValue] = [incoming.value, held.value];
  return value !== undefined && (heldValue === undefined || value > heldValue);
}
