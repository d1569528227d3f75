/** The format of systemd's `EnvironmentFile=`, which only resembles that of a shell. */

export type Variables = Readonly<Record<string, string>>;

const quotedPart = String.raw`(?:'[^']*'?|"(?:\\[^]|[^"\\])*"?)[ \t]*`;
/** Quotes count only at the start of a value, and "#" only at the start of a line. */
const assignment = new RegExp(
  String.raw`^[ \t]*([A-Za-z_]\w*)[ \t]*=[ \t]*((?:${quotedPart})*)((?:\\[^]|[^\\\r\n])*)`,
  "gm",
);

export function parseVariables(text: string): Variables {
  const pairs = [...text.matchAll(assignment)].map(([, name, quoted = "", bare = ""]) => [
    name,
    quoted.replace(new RegExp(quotedPart, "g"), unquote) +
      bare.trimEnd().replace(/\\(?:[\r\n]|(.))/g, "$1"),
  ]);
  return Object.fromEntries(pairs);
}

function unquote(part: string): string {
  if (part.startsWith("'")) return part.slice(1).replace(/'[ \t]*$/, "");
  const inner = part.slice(1).replace(/"[ \t]*$/, "");
  return inner.replace(/\\(?:\n|(["\\`$]))/g, "$1");
}

/** Returns the settings that an editor shows in the file, but that systemd does not see. */
export function ignoredSettings(bytes: Buffer): string[] {
  const seen = parseVariables(bytes.toString());
  // An editor hides a byte order mark, and the zero bytes of UTF-16.
  const shown = bytes.toString().replace(/[\0\uFEFF\uFFFD]/g, "");
  const meant = shown.matchAll(/^[ \t]*(?:export[ \t]+)?(SESSIONCAST_\w+)/gm);
  return [...meant].map(([, name = ""]) => name).filter((name) => !(name in seen));
}

/** Sets variables whose values need no quotes, and keeps all other text. */
export function withVariables(text: string, variables: Variables): string {
  const present = parseVariables(text);
  const end = text.includes("\r\n") ? "\r\n" : "\n";
  const edited = text.replace(assignment, (line, name: string) =>
    name in variables && variables[name] !== present[name] ? `${name}=${variables[name]}` : line,
  );
  const added = Object.entries(variables)
    .filter(([name]) => !(name in present))
    .map(([name, value]) => `${name}=${value}${end}`);
  const gap = added.length > 0 && /[^\n]$/.test(edited) ? end : "";
  return edited + gap + added.join("");
}
