const escapes: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", b: "\b", a: "\x07" };

/** Matches a word, which may be quoted, or the space between two words. */
const token =
  /[ \t\r]+|"(?:[^"\\]|\\[\s\S])*"(?=[ \t\r]|$)|'(?:[^'\\]|\\[\s\S])*'(?=[ \t\r]|$)|[^ \t\r"']+/y;

/**
 * Splits a line into words as Redis does: double quotes allow C escapes, and single quotes only
 * `\'`. Returns undefined if a quote is not closed, or is not followed by a space.
 */
export function splitInline(line: string): string[] | undefined {
  const words: string[] = [];
  token.lastIndex = 0;
  while (token.lastIndex < line.length) {
    const [found] = token.exec(line) ?? [];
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
