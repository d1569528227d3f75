/**
 * The argument parser takes every word with a dash before it for an option, also after `--`, and
 * session ids may begin with one. So such words travel through it behind a character that no
 * argument can hold.
 */
const mark = "\0";

export function markWord(word: string): string {
  return mark + word;
}

export function plainWord(word: string): string {
  return word.startsWith(mark) ? word.slice(mark.length) : word;
}

/** Of all that the parser has made of the words. */
export function plainArguments(parsed: Record<string, unknown>): void {
  for (const [name, value] of Object.entries(parsed)) {
    if (typeof value === "string") parsed[name] = plainWord(value);
    if (Array.isArray(value)) parsed[name] = value.map((item) => plainWord(String(item)));
  }
}
