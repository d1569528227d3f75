/**
 * What was typed, without what a shell would have taken off it: space and the end of a line around
 * it, and a pair of quotes. Tools that read files of variables often leave them on.
 */
export function bareText(typed: string): string {
  const text = typed.trim();
  const [, ...parts] = quoted.exec(text) ?? [];
  return parts.find((part) => part !== undefined)?.trim() ?? text;
}

/** One pair around the whole; `"a","b"` is something else. */
const quoted = /^(?:"([^"]*)"|'([^']*)'|[“”„]([^“”„]*)[“”]|[‘’‚]([^‘’‚]*)[‘’])$/;
