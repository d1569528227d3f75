import { type Hash64, hashComponent, xorInto } from "../../session/fingerprint.ts";
import { type Attribute, findAttribute, type SessionState } from "../../session/record.ts";

/** The attributes with a value that these names stand for; see `BaseName`. */
export function baseIn(state: SessionState, names: readonly string[]): Attribute[] {
  if (names.length === 0) return state.attributes.filter(({ value }) => value !== undefined);
  const base: Attribute[] = [];
  for (const name of names) {
    const attribute = findAttribute(state, name);
    if (attribute?.value !== undefined) base.push(attribute);
  }
  return base;
}

/** Names a version of some attributes by their stamps, as the fingerprint does for a record. */
export function versionOf(base: readonly Attribute[], idHash: Readonly<Hash64>): Hash64 {
  const version = { high: 0, low: 0 };
  for (const { name, stamp } of base) {
    xorInto(version, hashComponent(idHash, "attribute", name, stamp));
  }
  return version;
}
