import type { SessionDelta, SessionHead } from "./record.ts";
import type { Stamp } from "./stamp.ts";

/**
 * A 64-bit hash as two signed 32-bit halves. JavaScript cannot multiply wider integers exactly
 * without allocating, and signed ones stay unboxed in memory. Mixing is that of murmur3 (Appleby).
 * The key separates clusters, and makes the XOR sums of the digest useless to anybody who does not
 * know it.
 */
export interface Hash64 {
  high: number;
  low: number;
}

export type HashKey = Readonly<Hash64>;

export type Component = "life" | "floor" | "expiry" | "attribute";

/**
 * These numbers are part of the fingerprint's definition: append only. A lookup in an object by a
 * name that varies would take as long as the hash.
 */
function seedOf(component: Component): number {
  switch (component) {
    case "life":
      return 0x1b873593;
    case "floor":
      return 0x2c1b3c6d;
    case "expiry":
      return 0x38495ab5;
    case "attribute":
      return 0x4cf5ad43;
  }
}

/**
 * Hashes a session id. The hash is its place in the digest trie, and the seed of its component
 * hashes.
 */
export function hashId(key: HashKey, id: string): Hash64 {
  let high = key.high;
  let low = key.low;
  for (let index = 0; index < id.length; index++) {
    const unit = id.charCodeAt(index);
    high = Math.imul(high ^ unit, 0xcc9e2d51);
    high = (high << 13) | (high >>> 19);
    low = Math.imul(low ^ unit, 0x85ebca6b);
    low = (low << 15) | (low >>> 17);
  }
  return { high: finish(high ^ id.length), low: finish(low ^ high) };
}

/** All 64 bits as a short string, for the key of a map. */
export function hashText({ high, low }: Readonly<Hash64>): string {
  return String.fromCharCode(high >>> 16, high & 0xffff, low >>> 16, low & 0xffff);
}

/** The inverse of `hashText`. */
export function hashOfText(text: string): Hash64 {
  const half = (at: number) => (text.charCodeAt(at) << 16) | text.charCodeAt(at + 1);
  return { high: half(0), low: half(2) };
}

/** Like `hashId`, for an id in UTF-8, which it need not decode. Returns undefined unless it is ASCII. */
export function hashAsciiId(
  key: HashKey,
  bytes: Uint8Array,
  start: number,
  length: number,
): Hash64 | undefined {
  let high = key.high;
  let low = key.low;
  for (let at = start; at < start + length; at++) {
    const unit = bytes[at] as number;
    if (unit >= 128) return undefined;
    high = Math.imul(high ^ unit, 0xcc9e2d51);
    high = (high << 13) | (high >>> 19);
    low = Math.imul(low ^ unit, 0x85ebca6b);
    low = (low << 15) | (low >>> 17);
  }
  return { high: finish(high ^ length), low: finish(low ^ high) };
}

/**
 * One result for all calls, overwritten by the next: each replicated write updates a fingerprint
 * several times, and no caller keeps the result.
 */
const scratch: Hash64 = { high: 0, low: 0 };

/** Hashes one component, name and stamp of one session. The result is a shared object. */
export function hashComponent(
  idHash: Hash64,
  component: Component,
  name: string,
  stamp: Stamp,
): Hash64 {
  // There are two mixers, each seeded with its half of the hashed id. So names that collide in both
  // for one session are as rare as 64 bits make them, and do not collide for another session.
  const seed = seedOf(component);
  let high = idHash.high ^ seed;
  let low = (idHash.low + seed) | 0;
  for (let index = 0; index < name.length; index++) {
    const unit = name.charCodeAt(index);
    high = Math.imul(high ^ unit, 0x5bd1e995);
    high ^= high >>> 13;
    low = Math.imul(low ^ unit, 0x9e3779b1);
    low = (low << 11) | (low >>> 21);
  }
  const timeHigh = Math.floor(stamp.time / 4_294_967_296);
  const timeLow = stamp.time >>> 0;
  high = Math.imul(high ^ timeHigh, 0xcc9e2d51);
  high = Math.imul(((high << 15) | (high >>> 17)) ^ timeLow, 0x1b873593);
  high = ((high << 13) | (high >>> 19)) ^ stamp.tag;
  low = Math.imul(low ^ timeLow, 0x85ebca6b);
  low = Math.imul(((low << 13) | (low >>> 19)) ^ stamp.tag, 0xc2b2ae35);
  low = ((low << 16) | (low >>> 16)) ^ timeHigh;
  scratch.high = finish(high);
  scratch.low = finish(low ^ scratch.high);
  return scratch;
}

export function xorInto(target: Hash64, other: Hash64): void {
  target.high ^= other.high;
  target.low ^= other.low;
}

/** Computes from scratch what `merge` keeps up to date step by step. Tests compare the two. */
export function fingerprintOf(
  state: SessionHead & Pick<SessionDelta, "attributes">,
  idHash: Hash64,
): Hash64 {
  const sum: Hash64 = { high: 0, low: 0 };
  const add = (component: Component, name: string, stamp: Stamp) => {
    if (stamp.time > 0) xorInto(sum, hashComponent(idHash, component, name, stamp));
  };
  add("life", "", state.life.stamp);
  add("floor", "", state.floor);
  add("expiry", "", state.expiry.stamp);
  for (const attribute of state.attributes) add("attribute", attribute.name, attribute.stamp);
  return sum;
}

/** The finaliser of murmur3: every input bit reaches every output bit. */
function finish(value: number): number {
  let mixed = value;
  mixed = Math.imul(mixed ^ (mixed >>> 16), 0x85ebca6b);
  mixed = Math.imul(mixed ^ (mixed >>> 13), 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
