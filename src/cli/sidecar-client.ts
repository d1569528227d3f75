import { OperatorError } from "../base/operator-error.ts";
import type { Client, ListOptions, SessionList } from "../client/connect.ts";
import { asOperator } from "../client/store-switches.ts";
import type { Removal } from "../daemon/operator-calls.ts";
import type { Stats } from "../daemon/stats/stats.ts";
import { askStats } from "../monitor/ask-stats.ts";
import { printError } from "./output/output.ts";
import { shortId } from "./output/short-id.ts";

/** The connection is always closed, because an open one would keep the process alive. */
export async function withClient<T>(
  socket: string | undefined,
  work: (client: Client) => Promise<T>,
  timeoutMs?: number,
): Promise<T> {
  const { connect } = await import("../client/connect.ts");
  const options = { socket, timeoutMs, [asOperator]: true };
  const client = await connect(options);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

export function readStats(socket: string | undefined, timeoutMs?: number): Promise<Stats> {
  return withClient(socket, askStats, timeoutMs);
}

const pageMax = 1_000;

type ListedSession = SessionList["sessions"][number] & { readonly owner?: string | undefined };

export interface Listing {
  readonly sessions: readonly ListedSession[];
  /** Whether there are sessions beyond the limit. */
  readonly more: boolean;
}

/** Reads page by page, because the user may ask for more sessions than one reply can hold. */
export async function listSessions(
  client: Pick<Client, "list">,
  filter: ListOptions,
  limit: number,
): Promise<Listing> {
  const sessions: ListedSession[] = [];
  let cursor: string | undefined;
  do {
    const pageSize = Math.min(pageMax, limit - sessions.length);
    const page = await client.list({ ...filter, limit: pageSize, cursor });
    sessions.push(...page.sessions);
    cursor = page.cursor;
  } while (cursor !== undefined && sessions.length < limit);
  return { sessions, more: cursor !== undefined };
}

/** Lists owners too. A `get` of each session would count as a visit. */
export async function listWithOwners(
  socket: string | undefined,
  filter: ListOptions,
  limit: number,
): Promise<Listing> {
  const { askPage } = await import("./operator-requests.ts");
  const list = (options: ListOptions) => askPage(socket, options);
  return listSessions({ list }, filter, limit);
}

/**
 * Expands a short id, as commands print it, to the full id. Any other text is returned unchanged.
 * Throws E_SESSION_ID unless exactly one session has the short id.
 */
export async function resolveId(client: Client, typed: string): Promise<string> {
  const [, prefix, digest] = /^(.{0,4})(?:…|\.{3})([0-9a-f]{6})$/su.exec(typed) ?? [];
  if (prefix === undefined) return typed;
  const shown = `${prefix}…${digest}`;
  const { sessions } = await listSessions(client, { prefix }, Number.POSITIVE_INFINITY);
  const [found, other] = sessions.filter(({ id }) => shortId(id) === shown);
  if (found !== undefined && other === undefined) return found.id;
  throw new OperatorError(
    "E_SESSION_ID",
    `${found === undefined ? "no session" : "more than one session"} on this node has the short id ${shown}`,
    "sessioncast list --full shows the full ids of its sessions",
  );
}

/** The sessions are already deleted, so a failure to log that does not fail the command. */
export async function logRemoval(socket: string | undefined, removal: Removal): Promise<void> {
  const { callSidecar } = await import("./operator-requests.ts");
  await callSidecar(socket, "logRemoval", removal).catch((error: Error) => {
    printError(`sessioncast: the sidecar has not logged this: ${error.message}`);
  });
}
