/** Turns the ids that a text may stand for into the ids of the records that may hold them. */
import {
  databaseCount,
  Glob,
  idOf,
  isPlain,
  kindOfName,
  LogoutRules,
  parseId,
  randomIdAt,
} from "../../local/redis/key-facts.ts";
import type { Survey } from "../operator-requests.ts";
import type { CookieId } from "./cookie-ids.ts";

export interface Candidate {
  readonly id: string;
  /** What the id has in front of the session's own, including the database. */
  readonly prefix: string;
  /** Whether the text names it, and does not merely resemble it. */
  readonly isCertain: boolean;
  /** Whether its prefix has sessions, but no rule. The text then names it, unless it leads to another. */
  readonly isLikely?: boolean;
}

export interface Candidates {
  /** Those under the libraries' prefixes and the configured patterns, in every database. */
  readonly named: readonly Candidate[];
  /** Those under the prefixes that the sidecar has seen. Only a logout rule makes one certain. */
  readonly seen: readonly Candidate[];
  /** Returns the candidate for a record that ends with one of the random ids. */
  endingOf(id: string): Candidate | undefined;
}

/** Without a survey, only the libraries' own prefixes and rules count. */
export function candidatesOf(ids: readonly CookieId[], survey?: Survey): Candidates {
  const rules = new LogoutRules(survey?.logoutRules);
  const { prefixes = [], sessionPrefixes = [] } = survey ?? {};
  const under = (prefix: string, { id: own, isCertain }: CookieId): Candidate => {
    const id = prefix + own;
    const key = parseId(id)?.key ?? id;
    // Under any other prefix the id may name a lock, a user's data, or the revocation of a token.
    const isSession = kindOfName(key, rules) === "session" || sessionPrefixes.includes(prefix);
    const isLikely = isCertain && isSession && !rules.isOff(key);
    return { id, prefix, isCertain: isLikely && rules.isProtected(key), isLikely };
  };
  const seen = ids
    .filter(({ id }) => randomIdAt(id) >= 0)
    .flatMap((each) => prefixes.map((prefix) => under(prefix, each)));
  const endingOf = (id: string) => {
    const ending = ids.find((each) => each.isCertain && id.endsWith(each.id));
    return ending && under(id.slice(0, -ending.id.length), ending);
  };
  return { named: namedCandidatesOf(ids, rules), seen, endingOf };
}

function namedCandidatesOf(ids: readonly CookieId[], rules: LogoutRules): Candidate[] {
  const frames = rules.patterns.map(frameOf);
  const keys = ids.flatMap(({ id, isCertain, prefixes }) => [
    ...frames
      .map(({ prefix, suffix }) => ({
        key: prefix + id + suffix,
        prefix,
        isCertain,
        isLikeliest: true,
      }))
      .filter(({ key }) => rules.isProtected(key)),
    ...prefixes.map((prefix) => ({
      key: prefix + id,
      prefix,
      isCertain,
      isLikeliest: prefix === prefixes[0],
    })),
  ]);
  const all = new Map<string, Candidate>();
  for (let database = 0; database < databaseCount; database++) {
    for (const { key, prefix, isCertain, isLikeliest } of keys) {
      if (database > 0 && !(isPlain(key) && (isCertain || isLikeliest))) continue;
      const id = database === 0 ? key : idOf(database, key);
      const start = id.endsWith(key) ? id.slice(0, -key.length) : "";
      if (!all.get(id)?.isCertain) all.set(id, { id, prefix: start + prefix, isCertain });
    }
  }
  return [...all.values()];
}

/** Returns the text before a pattern's first wildcard, and that after its last. */
function frameOf(pattern: string): { prefix: string; suffix: string } {
  const end = /(?:\\.|[^*?\]\\])*$/.exec(pattern)?.[0] ?? "";
  return { prefix: new Glob(pattern).prefix, suffix: new Glob(end).prefix };
}
