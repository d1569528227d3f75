const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

/** A word that may have quoted parts, or the space between two words. */
const part =
  /[ \t\r]+|"(?:[^"\\]|\\[\s\S])*"(?=[ \t\r]|$)|'(?:[^'\\]|\\[\s\S])*'(?=[ \t\r]|$)|[^ \t\r"']+/y;

/**
 * Splits a line into words as Redis does: in double quotes backslashes have their meaning of C, in
 * single quotes only `\'` has one. Undefined: a quote is not closed, or something follows it
 * directly.
 */
export function splitInline(line: string): string[] | undefined {
  const words: string[] = [];
  part.lastIndex = 0;
  while (part.lastIndex < line.length) {
    const [found] = part.exec(line) ?? [];
    if (found === undefined) return undefined;
    if (!/^[ \t\r]/.test(found)) words.push(unquote(found));
  }
  return words;
}

function unquote(word: string): string {
  if (word.startsWith("'")) return word.slice(1, -1).replaceAll("\\'", "'");
  if (!word.startsWith('"')) return word;
  return word
    .slice(1, -1)
    .replace(/\\(?:x([0-9a-fA-F]{2})|([\s\S]))/g, (_, hex: string | undefined, other: string) =>
      hex === undefined ? (escapes[other] ?? other) : String.fromCharCode(Number.parseInt(hex, 16)),
    );
}
