/** Finds a user's sessions in the index of principals that Spring's indexed repository keeps. */
import { OperatorError } from "../../base/operator-error.ts";
import { linkPrefix, memberPrefix, reservedPrefix } from "../../base/stored-names.ts";
import type { Client } from "../../client/connect.ts";
import { childOf, databaseCount, idOf, parseId, springKeys } from "../../local/redis/key-facts.ts";
import { askSurvey, timeoutMs } from "../operator-requests.ts";
import { type Listing, withClient } from "../sidecar-client.ts";
import { endMsOf } from "./spring-keys.ts";

/** `prefix` names the app's database, also 0, and its namespace. `idStart` is that as ids have it. */
type SpringApp = Pick<Listing, "sessions"> & Readonly<Record<"prefix" | "idStart", string>>;
type Scope = Readonly<Partial<Record<"prefix" | "socket", string | undefined>>>;

const index =
  "index:org.springframework.session.FindByIndexNameSessionRepository.PRINCIPAL_NAME_INDEX_NAME";
/** Java's serialization puts a header and the length before an id, and JSON puts it in quotes. */
const serializedId = /^(?:\xac\xed..t..|")?(.*?)"?$/s;
const evictedRemedy = "End the sessions one by one with destroy, or all with logout --all";

/** Returns the apps in which the user has live sessions. A prefix without a database means any. */
export async function springAppsOf(owner: string, { prefix, socket }: Scope): Promise<SpringApp[]> {
  if (prefix === "") return [];
  const seen = prefix ? [] : (await askSurvey(socket)).prefixes;
  const used = [prefix ?? "spring:session", ...seen.filter((at) => at.endsWith(springKeys.infix))];
  const prefixes = used.flatMap((each) => {
    const whole = each.replace(/(?::sessions)?:?$/, springKeys.infix);
    const inDatabase = (_: unknown, at: number) => `${reservedPrefix}db${at}:${whole}`;
    return parseId(whole) ? whole : Array.from({ length: databaseCount }, inDatabase);
  });
  const ask = (client: Client) => [...new Set(prefixes)].map((each) => appOf(client, each, owner));
  const apps = await withClient(socket, (client) => Promise.all(ask(client)), timeoutMs);
  return apps.filter(({ sessions }) => sessions.length > 0);
}

async function appOf(client: Client, prefix: string, owner: string): Promise<SpringApp> {
  const { database = 0, key = "" } = parseId(prefix) ?? {};
  // The repository for WebFlux has its index below `sessions:`, and the other beside that.
  const indexes = [key, key.replace(/sessions:$/, "")].map((start) => `${start}${index}:${owner}`);
  const sets = await Promise.all(indexes.map((each) => membersOf(client, idOf(database, each))));
  const ids = sets.flat().map((each) => idOf(database, key + each.replace(serializedId, "$1")));
  // The index keeps the id of a session whose end no app has heard of.
  const sessions = (await Promise.all(ids.map((id) => client.get(id)))).flatMap((hash) => {
    const endMs = endMsOf(hash?.attributes ?? {});
    if (hash === undefined || endMs <= Date.now()) return [];
    return { id: hash.id, expiresAt: Number.isFinite(endMs) ? endMs : hash.expiresAt, owner };
  });
  return { prefix, idStart: idOf(database, key), sessions };
}

/** Reads a set, with the pages of a large one; see local/redis/LAYOUT.md. */
async function membersOf(client: Client, id: string, isPage = false): Promise<string[]> {
  const record = await client.get(id);
  if (record === undefined && isPage)
    throw new OperatorError("E_SESSION_ID", "this user's index is partly evicted", evictedRemedy);
  const names = Object.keys(record?.attributes ?? {});
  const after = (start: string) =>
    names.flatMap((name) => (name.startsWith(start) ? name.slice(start.length) : []));
  const below = after(linkPrefix).map((link) => membersOf(client, childOf(id, link), true));
  return [...after(memberPrefix), ...(await Promise.all(below)).flat()];
}
