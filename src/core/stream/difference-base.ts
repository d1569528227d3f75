import { type Hash64, hashComponent, xorInto } from "../../session/fingerprint.ts";
import type { Attribute } from "../../session/record.ts";
import type { StoredRecord } from "../store/stored-record.ts";

/** Copies of the attributes with a value that these names stand for; see `BaseName`. */
export function baseIn(record: StoredRecord, names: readonly string[]): Attribute[] {
  if (names.length === 0) return record.attributes.filter(({ value }) => value !== undefined);
  const base: Attribute[] = [];
  for (const name of names) {
    const attribute = record.attribute(name);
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
