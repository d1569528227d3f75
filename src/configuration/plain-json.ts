const text = /"[^"\\\n]*(?:\\.[^"\\\n]*)*"/;
const loose = new RegExp(
  [
    text.source,
    /'([^'"\\\n]*)'/.source,
    /[“”„]([^“”„"\\\n]*)[“”]/.source,
    /\b(?:true|false)\b/.source,
    /\/\/.*|\/\*[\s\S]*?\*\/|#.*|^```.*/.source,
  ].join("|"),
  "gim",
);
const lastComma = new RegExp(`${text.source}|,(?=\\s*[}\\]])`, "g");

/**
 * Converts lenient JSON to strict JSON: comments and trailing commas are removed, quotes of
 * other kinds become straight, TRUE becomes true. Every character keeps its place, so that errors
 * lead to where they are in the file.
 */
export function plainJson(written: string): string {
  return written.replace(loose, plainToken).replace(lastComma, (token) => {
    return token === "," ? " " : token;
  });
}

function plainToken(token: string, single: string | undefined, curly: string | undefined): string {
  const inner = single ?? curly;
  if (inner !== undefined) return `"${inner}"`;
  if (token.startsWith('"')) return token;
  return /^\w/.test(token) ? token.toLowerCase() : token.replace(/[^\n]/g, " ");
}

/** Describes a text that is no JSON object, in words that follow "the file" in an error. */
export function otherFormat(written: string): string | undefined {
  if (/^\s*\{/.test(written)) return undefined;
  if (written.trim() === "") return "is empty";
  if (/^[ \t]*[\w.-]+:(?:\s|$)/m.test(written)) return "is YAML and not JSON";
  if (/^[ \t]*[\w. -]+=/m.test(written)) return "has lines with = and is not JSON";
  return "does not begin with {";
}
