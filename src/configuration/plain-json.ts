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
 * Makes JSON of what people write for it: comments and commas behind the last entry go, quotes of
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

/** What somebody wrote instead of an object in JSON, to be read after "the file". */
export function otherFormat(written: string): string | undefined {
  if (/^\s*\{/.test(written)) return undefined;
  if (written.trim() === "") return "is empty";
  if (/^[ \t]*[\w.-]+:(?:\s|$)/m.test(written)) return "is YAML and not JSON";
  if (/^[ \t]*[\w. -]+=/m.test(written)) return "has lines with = and is not JSON";
  return "does not begin with {";
}
