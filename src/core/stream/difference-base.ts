import { type Hash64, hashComponent, xorInto } from "../../session/fingerprint.ts";
import { type Attribute, valueBytesOf } from "../../session/record.ts";
import type { StoredRecord } from "../store/stored-record.ts";

/** Returns the base attributes (see `BaseName`), which are valid until the store changes. */
export function baseIn(record: StoredRecord, names: readonly string[]): Attribute[] {
  const held = record.inPlace().filter(hasValue);
  return names.length === 0 ? held : inOrderOf(names, held);
}

export function hasValue(attribute: Attribute): boolean {
  return valueBytesOf(attribute) >= 0;
}

export function inOrderOf(names: readonly string[], attributes: readonly Attribute[]): Attribute[] {
  const ordered: Attribute[] = [];
  for (const name of names) {
    const attribute = attributes.find((each) => each.name === name);
    if (attribute !== undefined) ordered.push(attribute);
  }
  return ordered;
}

/** Hashes the stamps of some attributes, as a fingerprint does for a whole record. */
export function versionOf(base: readonly Attribute[], idHash: Readonly<Hash64>): Hash64 {
  const version = { high: 0, low: 0 };
  for (const { name, stamp } of base) {
    xorInto(version, hashComponent(idHash, "attribute", name, stamp));
  }
  return version;
}
