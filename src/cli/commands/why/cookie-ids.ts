/** The prefixes that our stores, connect-redis and PHP put before ids by default. */
const storePrefixes = ["", "unstorage:", "better-auth:", "sess:", "PHPREDIS_SESSION:"];
/** The indexed repository keeps a session's hash after its end, so its key `expires` comes first. */
const springPrefixes = ["spring:session:sessions:expires:", "spring:session:sessions:"];

/**
 * The ids that a text may stand for, the likeliest first. It is an id, or a session cookie with or
 * without its name. `prefix` is the one that the app's store puts before its ids.
 */
export function idsOfCookie(typed: string, prefix: string | undefined): string[] {
  const values = [typed, typed.replace(/^[\w.-]+=(?=[^=])/, "")].map(decoded);
  // Spring Session sends a UUID in base64.
  const ofSpring = values.map(fromBase64).find(isUuid);
  if (ofSpring !== undefined) {
    return (prefix === undefined ? springPrefixes : [prefix]).map((each) => each + ofSpring);
  }
  const ids = values.flatMap((value) => {
    // Express marks a signed id with `s:`. All stores put the signature behind a dot.
    const unsigned = /^(?:s:)?(.+)\.[^.]{20,}$/.exec(value)?.[1] ?? /^s:(.+)\./.exec(value)?.[1];
    // React Router stores JSON in base64.
    const ofRouter = /^"(\w+)"$/.exec(fromBase64(unsigned ?? value))?.[1];
    return [
      ofRouter ?? [],
      storeIdOfFastify(unsigned ?? value) ?? [],
      unsigned ?? [],
      value,
    ].flat();
  });
  const usualPrefixes = ids.some(isUuid) ? [...storePrefixes, ...springPrefixes] : storePrefixes;
  const prefixes = prefix === undefined ? usualPrefixes : [prefix];
  const all = prefixes.flatMap((each) => [...ids, typed].map((id) => each + id));
  return [...new Set(all)].filter((id, at) => at === 0 || Buffer.byteLength(id) <= idBytesMax);
}

const idBytesMax = 255;

/** From 11.2 on, @fastify/session may send the id in its store and the session's id as JSON. */
function storeIdOfFastify(text: string): string | undefined {
  const [, encoded = ""] = /^(?:[\w.-]+=)?@fastify\/session:v1\.([\w-]+)/.exec(text) ?? [];
  try {
    const [storeId] = JSON.parse(fromBase64(encoded));
    return typeof storeId === "string" ? storeId : undefined;
  } catch {
    return undefined;
  }
}

function isUuid(text: string): boolean {
  return /^[\da-f-]{36}$/.test(text);
}

function fromBase64(text: string): string {
  return Buffer.from(text, "base64").toString();
}

function decoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
