/** The prefixes that our stores put before ids by default. */
const storePrefixes = ["", "unstorage:", "better-auth:"];

/**
 * The ids that a text may stand for, the likeliest first. It is an id, or the cookie of one of our
 * stores, with or without its name. `prefix`: the option of the app's store.
 */
export function idsOfCookie(typed: string, prefix: string | undefined): string[] {
  const values = [typed, typed.replace(/^[\w.-]+=(?=[^=])/, "")].map(decoded);
  const ids = values.flatMap((value) => {
    // Express marks a signed id with `s:`. All stores put the signature behind a dot.
    const unsigned = /^(?:s:)?(.+)\.[^.]{20,}$/.exec(value)?.[1] ?? /^s:(.+)\./.exec(value)?.[1];
    // React Router stores JSON in base64.
    const ofRouter = /^"(\w+)"$/.exec(Buffer.from(unsigned ?? value, "base64").toString())?.[1];
    return [ofRouter ?? [], unsigned ?? [], value].flat();
  });
  const prefixes = prefix === undefined ? storePrefixes : [prefix];
  const all = prefixes.flatMap((each) => [...ids, typed].map((id) => each + id));
  return [...new Set(all)].filter((id, at) => at === 0 || Buffer.byteLength(id) <= idBytesMax);
}

const idBytesMax = 255;

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
