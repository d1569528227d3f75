import { parseJson } from "../../base/parse-json.ts";
import { libraries, randomIdAt, type SessionLibrary } from "../../local/redis/key-facts.ts";

/** A session id that a text may contain. */
export interface CookieId {
  readonly id: string;
  /** Whether it is random and no part of the text was dropped on a guess, so it names one session. */
  readonly isCertain: boolean;
  /** The prefixes under which it may be stored, the likeliest first. */
  readonly prefixes: readonly string[];
}

/** This matches a signature that is an SHA-1 or an SHA-256 in base64. */
const digest = /\.(?:[\w+/-]{27}|[\w+/-]{43})=?$/;

/**
 * Returns the ids that a text may stand for, the likeliest first. The text is an id, or a session
 * cookie with or without its name. `prefix` replaces the libraries' default prefixes.
 */
export function idsOfCookie(typed: string, prefix: string | undefined): CookieId[] {
  const unnamed = withoutName(typed);
  const values = [typed, unnamed].map(percentDecoded);
  for (const { cookie: { prefixes, decode } = {} } of libraries) {
    const [id] = values.flatMap((value) => decode?.(value) ?? []);
    if (id === undefined || prefixes === undefined) continue;
    return [{ id, isCertain: true, prefixes: prefix === undefined ? prefixes : [prefix] }];
  }
  const found = new Map<string, CookieId>();
  const add = (id: string, isWhole: boolean) => {
    if (found.get(id)?.isCertain) return;
    const prefixes = prefix === undefined ? defaultPrefixesOf(id) : [prefix];
    found.set(id, { id, isCertain: isWhole && randomIdAt(id) >= 0, prefixes });
  };
  for (const value of values) {
    // Express marks a signed id with `s:`. All stores put the signature after a dot.
    const unsigned = /^(?:s:)?(.+)\.[^.]{20,}$/.exec(value)?.[1] ?? /^s:(.+)\./.exec(value)?.[1];
    for (const { cookie } of libraries) {
      const decoded = cookie?.prefixes ? undefined : cookie?.decode?.(unsigned ?? value);
      if (decoded !== undefined) add(decoded, true);
    }
    if (unsigned !== undefined) add(unsigned, digest.test(value));
    add(value, true);
  }
  // A percent sign may be part of the id itself.
  add(typed, true);
  add(unnamed, true);
  for (const claim of randomClaimsOf(unnamed)) add(claim, false);
  return [...found.values()];
}

/** Returns the name of the library whose encrypted cookie the text is, with or without its name. */
export function encrypterOf(typed: string): string | undefined {
  const value = withoutName(typed);
  return libraries.find(({ encryptedStart }) => encryptedStart && value.startsWith(encryptedStart))
    ?.name;
}

function withoutName(cookie: string): string {
  return cookie.replace(/^[\w.-]+=(?=[^=])/, "");
}

/** A JSON Web Token may carry the id of its session, under a name that the app chooses. */
function randomClaimsOf(value: string): string[] {
  const [, payload = ""] = /^eyJ[\w-]*\.([\w-]+)\.[\w-]*$/.exec(value) ?? [];
  const claims = parseJson(Buffer.from(payload, "base64url").toString());
  return Object.values(claims ?? {}).filter(
    (claim): claim is string => typeof claim === "string" && randomIdAt(claim) >= 0,
  );
}

function defaultPrefixesOf(id: string): string[] {
  return [...new Set(["", ...libraries.flatMap((library) => prefixesOf(library, id))])];
}

function prefixesOf({ key, cookie }: SessionLibrary, id: string): readonly string[] {
  const prefixes = cookie?.prefixes ?? (typeof key?.prefix === "string" ? [key.prefix] : []);
  const form = (cookie?.prefixes ? cookie.id : key?.id) ?? "[^]*";
  return new RegExp(`^(?:${form})$`).test(id) ? prefixes : [];
}

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}
