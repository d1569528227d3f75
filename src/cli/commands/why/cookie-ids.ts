import { libraries, type SessionLibrary } from "../../../local/redis/sessions/libraries.ts";

const idBytesMax = 255;

/**
 * Returns the stored ids that a text may stand for, the likeliest first. The text is an id, or a
 * session cookie with or without its name. `prefix` replaces the libraries' default prefixes.
 */
export function idsOfCookie(typed: string, prefix: string | undefined): string[] {
  const values = [typed, typed.replace(/^[\w.-]+=(?=[^=])/, "")].map(percentDecoded);
  for (const { cookie: { prefixes, decode } = {} } of libraries) {
    const [id] = values.flatMap((value) => decode?.(value) ?? []);
    if (id === undefined || prefixes === undefined) continue;
    return (prefix === undefined ? prefixes : [prefix]).map((each) => each + id);
  }
  const ids = [...values.flatMap(idsInValue), typed];
  const keys = ids.map((id) => (prefix ?? "") + id);
  if (prefix === undefined) keys.push(...libraries.flatMap((library) => keysOf(library, ids)));
  return [...new Set(keys)].filter((key, at) => at === 0 || Buffer.byteLength(key) <= idBytesMax);
}

function idsInValue(value: string): string[] {
  // Express marks a signed id with `s:`. All stores put the signature after a dot.
  const unsigned = /^(?:s:)?(.+)\.[^.]{20,}$/.exec(value)?.[1] ?? /^s:(.+)\./.exec(value)?.[1];
  const decoded = libraries.flatMap(({ cookie }) =>
    cookie?.prefixes ? [] : (cookie?.decode?.(unsigned ?? value) ?? []),
  );
  return [...decoded, unsigned ?? value, value];
}

function keysOf({ key, cookie }: SessionLibrary, ids: readonly string[]): string[] {
  const prefixes = cookie?.prefixes ?? (typeof key?.prefix === "string" ? [key.prefix] : []);
  const form = new RegExp(`^(?:${(cookie?.prefixes ? cookie.id : key?.id) ?? "[^]*"})$`);
  return prefixes.flatMap((prefix) => ids.filter((id) => form.test(id)).map((id) => prefix + id));
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
