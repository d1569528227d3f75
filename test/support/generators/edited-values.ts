import { Prng } from "../../../src/base/prng.ts";
import { fc } from "./seeded-fast-check.ts";
import { fields } from "./session-arbitraries.ts";

/** A binary string that looks encrypted, or that has only so many different letters. */
export function noise(seed: number, bytes: number, letters = 256): string {
  const prng = new Prng(seed);
  const buffer = Buffer.alloc(bytes);
  for (let at = 0; at < bytes; at++) buffer[at] = 97 + prng.below(letters);
  return buffer.toString("latin1");
}

export interface Edit {
  /** Where it is made, in thousandths of the length. */
  readonly place: number;
  readonly cut: number;
  readonly added: string;
}

export function edits(countMax: number): fc.Arbitrary<Edit[]> {
  const place = fc.oneof(fc.nat(1_000), fc.constantFrom(0, 1_000));
  const cut = fc.oneof(fc.nat(4), fc.nat(100));
  return fc.array(fields({ place, cut, added: fc.string({ maxLength: 30 }) }), {
    maxLength: countMax,
  });
}

export function edited(value: string, changes: readonly Edit[]): string {
  return changes.reduce((text, { place, cut, added }) => {
    const at = Math.floor((text.length * place) / 1_000);
    return text.slice(0, at) + added + text.slice(at + cut);
  }, value);
}
