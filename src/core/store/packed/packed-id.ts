/**
 * Compares an id with that of a packed record, without decoding the latter. `at` is the offset of
 * the packed id's length byte, which its UTF-8 bytes follow.
 */
export function isPackedId(
  bytes: Uint8Array,
  at: number,
  id: string,
  utf8: (text: string) => Uint8Array,
): boolean {
  const length = bytes[at] as number;
  // A string has at least as many UTF-8 bytes as UTF-16 units.
  if (length < id.length) return false;
  if (length > id.length)
    return !isAscii(id) && compareBytes(bytes.subarray(at + 1, at + 1 + length), utf8(id)) === 0;
  // Both are ASCII, or they differ. Ids share their prefix, so they differ sooner from the end.
  for (let index = length - 1; index >= 0; index--) {
    const unit = id.charCodeAt(index);
    if (unit >= 128 || unit !== bytes[at + 1 + index]) return false;
  }
  return true;
}

function isAscii(text: string): boolean {
  let bits = 0;
  for (let index = 0; index < text.length; index++) bits |= text.charCodeAt(index);
  return bits < 128;
}

/** Orders two texts bytewise. Their first `shared` bytes are known to be equal. */
export function compareBytes(text: Uint8Array, other: Uint8Array, shared = 0): number {
  const shorter = Math.min(text.length, other.length);
  for (let index = shared; index < shorter; index++) {
    const difference = (text[index] as number) - (other[index] as number);
    if (difference !== 0) return difference;
  }
  return text.length - other.length;
}
