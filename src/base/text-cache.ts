const slotCount = 256;
const lengthMax = 32;

/**
 * Interns short ASCII strings that recur, such as attribute names. All sessions then share one
 * string, which also compares by identity. Each text has one slot, and a collision replaces it.
 */
export class TextCache {
  readonly #slots = new Array<string>(slotCount).fill("");

  /** Returns the cached string for these bytes, if there is one. */
  find(bytes: Uint8Array, start: number, end: number): string | undefined {
    const length = end - start;
    if (length === 0 || length > lengthMax) return undefined;
    const text = this.#slots[slotOf(bytes, start, end)] as string;
    if (text.length !== length) return undefined;
    for (let index = 0; index < length; index++) {
      if (text.charCodeAt(index) !== bytes[start + index]) return undefined;
    }
    return text;
  }

  /**
   * Caches and returns `text`, the decoded bytes. One with fewer characters than bytes is not
   * ASCII.
   */
  keep(text: string, bytes: Uint8Array, start: number, end: number): string {
    const { length } = text;
    const isKept = length > 0 && length <= lengthMax && length === end - start;
    if (isKept) this.#slots[slotOf(bytes, start, end)] = text;
    return text;
  }
}

function slotOf(bytes: Uint8Array, start: number, end: number): number {
  const first = bytes[start] as number;
  const last = bytes[end - 1] as number;
  const middle = bytes[(start + end) >> 1] as number;
  return (first * 5 + middle * 11 + last * 17 + (end - start) * 3) % slotCount;
}
