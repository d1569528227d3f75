/** A `Long` and an `Integer` in Java's serialization. The last bytes hold the number. */
const javaNumbers = [
  { name: "java.lang.Long", length: 82, bytes: 8 },
  { name: "java.lang.Integer", length: 81, bytes: 4 },
] as const;
const javaMagic = "\xac\xed";
const javaNameAt = 8;
/** Jackson writes the digits, and may put the type before them. */
const jsonNumber = /^(?:\["java\.lang\.(?:Long|Integer)",)?(-?\d{1,16})\]?$/;

/** Reads a number of a Java app from a byte string. Returns NaN if another serializer has written it. */
export function javaNumberOf(raw: string): number {
  const java = javaNumbers.find(({ length }) => length === raw.length);
  if (java !== undefined && raw.startsWith(javaMagic) && raw.startsWith(java.name, javaNameAt)) {
    const first = raw.length - java.bytes;
    // The first byte has the sign.
    let number = (raw.charCodeAt(first) << 24) >> 24;
    for (let at = first + 1; at < raw.length; at++) number = 256 * number + raw.charCodeAt(at);
    return number;
  }
  return Number(jsonNumber.exec(raw)?.[1]);
}
