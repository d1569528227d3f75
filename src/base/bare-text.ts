/**
 * Removes surrounding whitespace and one pair of quotes, as a shell would have. Tools that read
 * files of variables often leave them on.
 */
export function bareText(typed: string): string {
  const text = typed.trim();
  const [, ...parts] = quoted.exec(text) ?? [];
  return parts.find((part) => part !== undefined)?.trim() ?? text;
}

/** Matches one pair of quotes around the whole text, and so not `"a","b"`. */
const quoted = /^(?:"([^"]*)"|'([^']*)'|[“”„]([^“”„]*)[“”]|[‘’‚]([^‘’‚]*)[‘’])$/;
