/**
 * Decides which session an operator means, for `why`, `get` and `destroy`. The text is an id, a short
 * id or a cookie. An id that any node knows means itself, even if it has ended, so repeating `destroy`
 * never reaches another session. Otherwise the text is tried under the prefixes of
 * candidates.ts. The search of `why` asks only for stories, which does not count as a use of a session.
 */
import { OperatorError } from "../../base/operator-error.ts";
import { printable } from "../../base/shown-text.ts";
import type { Client } from "../../client/connect.ts";
import { libraries } from "../../local/redis/key-facts.ts";
import { askSurvey, type Story, withStories } from "../operator-requests.ts";
import { shortId } from "../output/short-id.ts";
import { resolveId } from "../sidecar-client.ts";
import { type Candidate, type Candidates, candidatesOf } from "./candidates.ts";
import { encrypterOf, idsOfCookie } from "./cookie-ids.ts";
import { springEndOf, springFieldsOf, withoutMarker } from "./spring-keys.ts";

/** The arguments of the command. */
export interface Sought {
  readonly id: string;
  readonly prefix?: string | undefined;
  readonly socket?: string | undefined;
}

export interface Found {
  readonly id: string;
  /** Tells the operator what to type instead, if the text does not name exactly one session. */
  readonly advice?: string | undefined;
  /** The live ids that the advice lists. */
  readonly choices?: readonly string[];
}

/** A story with the session lock, if a request holds that. */
export type LockedStory = Story & {
  readonly lock?: Partial<Story["created"]> & Pick<Story, "endsMs">;
};

interface Match extends Candidate {
  readonly story: Story;
}

interface Sources extends Candidates {
  /** Lists the further candidates, if the stories so far leave a need for that. It may take seconds. */
  listed(matches: readonly Match[]): Promise<Candidate[]>;
}

/** A sidecar asks its peers about at most this many ids at a time; see `censusesMax`. */
export const parallelAsksMax = 16;
const idBytesMax = 255;
const pageMax = 1_000;
/** Scripts pass `get` and `destroy` many ids that are gone, so these read only so many pages for one. */
const pagesPerIdMax = 10;
const namedMax = 5;
export const ended = "It has ended, and sessioncast why tells when";
const opaque = new Set(
  libraries.flatMap(({ hidesId, name }) => (hidesId ? name.replace(/ \d+$/, "").split(", ") : [])),
);
const forms =
  "Give the id, a short id from sessioncast list, or the cookie. An id includes the prefix of its " +
  `store or Redis key, so pass your own with --prefix. The cookies of ${[...opaque].join(", ")} do ` +
  "not show the id";

/** Returns what to say of a text that leads to no session. */
function formsFor({ id }: Sought): string {
  const library = encrypterOf(id);
  return library === undefined
    ? forms
    : "Give the id, or a short id from sessioncast list. This is an encrypted cookie of " +
        `${library}, which does not show the id, so its session may still be active`;
}

/** Returns the session to show or end. Unless there is exactly one, the text is taken as an id. */
export async function findSession(client: Client, sought: Sought): Promise<Found> {
  const literal = await literalOf(client, sought);
  if (await mayExist(client, literal)) return { id: literal };
  const candidates = await candidatesFor(client, sought, pagesPerIdMax);
  const guessed = [...candidates.named, ...candidates.seen];
  const mayLive = await Promise.all(guessed.map(({ id }) => mayExist(client, id)));
  // Each story wakes every peer. If nothing is live, a few are enough to choose the advice.
  let matches = mayLive.includes(true)
    ? undefined
    : await ask(sought, [exactly(literal), ...guessed].slice(0, parallelAsksMax));
  if (matches === undefined || (await candidates.listed(matches)).length > 0)
    matches = await search(sought, literal, async () => candidates);
  const live = matches.filter(isLive);
  const meant = meantOf(matches);
  if (meant !== undefined && isLive(meant)) return { id: meant.id };
  const advice =
    live.length > 0 ? choiceOf(live) : matches.some(isKnown) ? undefined : formsFor(sought);
  if (fits(literal)) return { id: literal, advice, choices: live.map(({ id }) => id) };
  throw new OperatorError("E_SESSION_ID", "this cookie names no single session", advice ?? ended);
}

/**
 * Returns the story of the likeliest session, which may have ended. With `isHidden`, the text is an
 * encrypted cookie, so the story says nothing about its session.
 */
export async function findStory(
  client: Client,
  sought: Sought,
): Promise<Found & { story: LockedStory; isHidden?: boolean }> {
  const matches = await search(sought, await literalOf(client, sought), () =>
    candidatesFor(client, sought),
  );
  const known = matches.filter(isKnown);
  const live = known.filter(isLive);
  const certain = known.filter(({ isCertain }) => isCertain);
  const found = certain.find(isLive) ?? certain[0] ?? meantOf(matches) ?? live[0] ?? known[0];
  // The operator would not recognize an unknown id under a prefix that is only a guess.
  const best = found ?? matches.find(({ prefix }) => prefix === "") ?? matches[0];
  if (best === undefined)
    throw new OperatorError("E_SESSION_ID", "this is too long for an id", formsFor(sought));
  if (known.length === 0)
    return { ...best, advice: formsFor(sought), isHidden: encrypterOf(sought.id) !== undefined };
  const isClear = live.every(
    (each) => each === best && (each.isCertain || each === meantOf(matches)),
  );
  const story = (isLive(best) && (await springEndOf(client, sought.socket, best.id))) || best.story;
  const suffixes = libraries.flatMap(({ lockSuffix }) => lockSuffix ?? []);
  const locks = await ask(
    sought,
    suffixes.map((suffix) => exactly(best.id + suffix)),
  );
  const held = locks.find(isLive)?.story;
  const lock = held && { lock: { ...held.created, endsMs: held.endsMs } };
  return { ...best, story: { ...story, ...lock }, advice: isClear ? undefined : choiceOf(live) };
}

/** A session that has ended is a rival too, or its cookie would lead to whatever else has its id. */
function meantOf(matches: readonly Match[]): Match | undefined {
  // A store for Node renames an imported key, which so ends just when the same session begins.
  const starts: unknown[] = matches
    .filter(isLive)
    .flatMap(({ story }) => story.created?.atMs ?? []);
  const known = matches.filter(
    (match) => isKnown(match) && !starts.includes(match.story.ended?.atMs),
  );
  const certain = known.filter(({ isCertain }) => isCertain);
  const [meant, rival] = certain.length > 0 ? certain : known.filter(({ isLikely }) => isLikely);
  return rival === undefined ? meant : undefined;
}

/** If the node cannot answer for this id, the command reports that, or works without an answer. */
async function mayExist(client: Client, id: string): Promise<boolean> {
  if (!fits(id)) return false;
  return client.get(id).then(Boolean, (error: Error & { code?: string }) => {
    if (error.code === "SESSIONCAST_FORBIDDEN") throw error;
    return true;
  });
}

async function literalOf(client: Client, { id, prefix = "" }: Sought): Promise<string> {
  const expanded = await resolveId(client, id);
  const literal = expanded === id ? prefix + id : expanded;
  const hash = withoutMarker(literal);
  return hash !== literal && (await springFieldsOf(client, hash)) ? hash : literal;
}

/** Returns the stories of all candidates, the likeliest first. */
async function search(
  sought: Sought,
  literal: string,
  sources: () => Promise<Sources>,
): Promise<Match[]> {
  const exact = await ask(sought, [exactly(literal)]);
  if (exact.some(isKnown)) return exact;
  const { named, seen, listed } = await sources();
  const matches = await ask(sought, named);
  if (sought.prefix !== undefined) {
    // This lets a prefix choose database 0, which has no name in an id.
    const ofFirst = matches.filter((match) => match.prefix === sought.prefix);
    return ofFirst.some(isKnown) ? ofFirst : matches;
  }
  const isNew = ({ id }: Candidate) => !matches.some((match) => match.id === id);
  if (!isFound(matches)) matches.push(...(await ask(sought, seen.filter(isNew))));
  return [...matches, ...(await ask(sought, (await listed(matches)).filter(isNew)))];
}

function isFound(matches: readonly Match[]): boolean {
  return matches.some((match) => match.isCertain && isKnown(match));
}

function exactly(id: string): Candidate {
  return { id, prefix: "", isCertain: true };
}

/** `pagesMax` does not apply to a cookie that is more than its id. */
async function candidatesFor(
  client: Client,
  { id, prefix, socket }: Sought,
  pagesMax = Number.POSITIVE_INFINITY,
): Promise<Sources> {
  const ids = idsOfCookie(id, prefix);
  const candidates = candidatesOf(ids, prefix === undefined ? await askSurvey(socket) : undefined);
  const mayList = prefix === undefined && ids.some(({ isCertain }) => isCertain);
  const isCookie = ids.some((each) => each.isCertain && each.id !== id);
  let listing: Promise<Candidate[]> | undefined;
  const listed = async (matches: readonly Match[]) => {
    // With a backing store, a listing would read all of it.
    if (!mayList || isFound(matches) || matches[0]?.story.stored !== undefined) return [];
    listing ??= listEndingWith(client, candidates, isCookie ? Number.POSITIVE_INFINITY : pagesMax);
    return listing;
  };
  return { ...candidates, listed };
}

/** Finds live ids under prefixes that an app has chosen, and that the sidecar has not seen lately. */
async function listEndingWith(
  client: Client,
  { endingOf }: Candidates,
  pagesMax: number,
): Promise<Candidate[]> {
  let pagesLeft = pagesMax;
  const found: Candidate[] = [];
  let cursor: string | undefined;
  do {
    // A node that is joining refuses to list, and the stories are then all that there is.
    const page = await client.list({ limit: pageMax, cursor }).catch(() => undefined);
    found.push(...(page?.sessions ?? []).flatMap(({ id }) => endingOf(id) ?? []));
    cursor = page?.cursor;
  } while (cursor !== undefined && --pagesLeft > 0);
  return found;
}

function ask({ socket }: Sought, candidates: readonly Candidate[]): Promise<Match[]> {
  const valid = candidates.filter(
    ({ id, prefix }) => fits(id) && (prefix === "" || withoutMarker(id) === id),
  );
  return withStories(socket, valid, parallelAsksMax);
}

function choiceOf(live: readonly Match[]): string {
  const named = live
    .slice(0, namedMax)
    .map(({ id, prefix }) => `${shortId(id)} (--prefix '${printable(prefix)}')`);
  const more = live.length > namedMax ? ` and ${live.length - namedMax} more` : "";
  return `This may mean ${named.join(", ")}${more}. Choose with the short id or the prefix`;
}

function fits(id: string): boolean {
  return Buffer.byteLength(id) <= idBytesMax;
}

/** A session that all nodes have evicted has no story, but it did exist. */
function isKnown({ story }: Match): boolean {
  return story.state !== "unknown" || story.nodes.evicted.length > 0;
}

function isLive({ story }: Match): boolean {
  return story.state === "alive";
}
