import { randomBytes } from "node:crypto";
import { Prng } from "../../../src/base/prng.ts";

/** What an app keeps of a visitor. A page that saves changes `views` and `seen`, which lie apart. */
export interface Visitor {
  readonly views: number;
  readonly seen: number;
}

/** Names with texts that do not change: a user, tokens, a cart. */
export type Content = readonly (readonly [string, string])[];

/** Returns contents that take about so many bytes in a session, with a dozen texts at most. */
export function contentOf(bytes: number, seed: number): Content {
  const prng = new Prng(seed);
  const textBytes = Math.max(20, bytes - 120);
  const count = Math.min(12, Math.ceil(textBytes / 100));
  const letters = Math.floor(textBytes / count) - 20;
  const text = () => Buffer.from(Array.from({ length: letters }, () => 97 + prng.below(26)));
  return Array.from({ length: count }, (_, index) => [`item${index}`, text().toString()]);
}

/** Serialises the content once, so that the app's processor time goes into its client. */
export type Serialiser = (content: Content) => (visitor: Visitor) => Buffer;

/** The format of `session.serialize_handler = php`. */
export const php: Serialiser = (content) => {
  const texts = content.map(([name, text]) => `${name}|s:${text.length}:"${text}";`);
  const middle = Buffer.from(texts.join(""));
  return ({ views, seen }) =>
    Buffer.concat([Buffer.from(`views|i:${views};`), middle, Buffer.from(`seen|i:${seen};`)]);
};

/** A dictionary in protocol 5 of pickle, as the cache backend of Django stores a session. */
export const pickle: Serialiser = (content) => {
  const text = (value: string) =>
    Buffer.concat([withInt32(0x58, value.length), Buffer.from(value), Buffer.of(0x94)]);
  const middle = Buffer.concat([...content.flat().map(text), text("seen")]);
  const head = Buffer.concat([Buffer.from("}\x94(", "latin1"), text("views")]);
  const frame = Buffer.from([
    0x80,
    5,
    ...withInt32(0x95, head.length + middle.length + 12),
    0,
    0,
    0,
    0,
  ]);
  const end = Buffer.from("u.");
  return ({ views, seen }) =>
    Buffer.concat([frame, head, withInt32(0x4a, views), middle, withInt32(0x4a, seen), end]);
};

/** An encrypted session, as Laravel can store one: no save has anything in common with the last. */
export const encrypted: Serialiser = (content) => {
  const { length } = php(content)({ views: 0, seen: 0 });
  const texts = Array.from({ length: 7 }, () =>
    Buffer.from(randomBytes(length * 0.75).toString("base64")),
  );
  return ({ views }) => texts[views % texts.length] as Buffer;
};

function withInt32(opcode: number, value: number): Buffer {
  const bytes = Buffer.allocUnsafe(5).fill(opcode);
  bytes.writeInt32LE(value, 1);
  return bytes;
}

const javaLongHead = Buffer.from(
  "\xac\xed\0\x05sr\0\x0ejava.lang.Long\x3b\x8b\xe4\x90\xcc\x8f\x23\xdf\x02\0\x01J\0\x05valuexr\0\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\0\0xp",
  "latin1",
);

/** A `Long` in Java's serialisation, in which Spring Session stores each field of its hash. */
export function javaLong(value: number): Buffer {
  const bytes = Buffer.concat([javaLongHead], javaLongHead.length + 8);
  bytes.writeBigInt64BE(BigInt(value), javaLongHead.length);
  return bytes;
}

const javaIntegerHead = Buffer.from(
  "\xac\xed\0\x05sr\0\x11java.lang.Integer\x12\xe2\xa0\xa4\xf7\x81\x87\x38\x02\0\x01I\0\x05valuexr\0\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\0\0xp",
  "latin1",
);

export function javaInteger(value: number): Buffer {
  const bytes = Buffer.concat([javaIntegerHead], javaIntegerHead.length + 4);
  bytes.writeInt32BE(value, javaIntegerHead.length);
  return bytes;
}

export function javaString(text: string): Buffer {
  const head = Buffer.of(0xac, 0xed, 0, 5, 0x74, text.length >> 8, text.length & 255);
  return Buffer.concat([head, Buffer.from(text)]);
}
