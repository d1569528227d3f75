import { OperatorError } from "../base/operator-error.ts";
import type { Client } from "../client/connect.ts";
import type { Removal } from "../local/protocol/requests.ts";
import type { Fields } from "../monitor/report-fields.ts";
import { printError } from "./output/output.ts";
import { shortId } from "./output/short-id.ts";

/** Connects, works, always closes: an open connection would keep the command from ending. */
export async function withClient<T>(
  socket: string | undefined,
  work: (client: Client) => Promise<T>,
): Promise<T> {
  const { connect } = await import("../client/connect.ts");
  const client = await connect(socket === undefined ? {} : { socket });
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

export function readStats(socket: string | undefined): Promise<Fields> {
  return withClient(socket, (client) => client.stats());
}

const pageMax = 1_000;

type ListedSession = Awaited<ReturnType<Client["list"]>>["sessions"][number];

export interface Listing {
  readonly sessions: readonly ListedSession[];
  /** Whether there are sessions beyond the limit. */
  readonly more: boolean;
}

/** Page after page: one answer of the sidecar is bounded, what the user asks for need not be. */
export async function listSessions(query: {
  readonly client: Client;
  readonly prefix: string;
  readonly owner?: string | undefined;
  readonly limit: number;
}): Promise<Listing> {
  const sessions: ListedSession[] = [];
  let cursor: string | undefined;
  do {
    const page = await query.client.list({
      prefix: query.prefix,
      owner: query.owner,
      limit: Math.min(pageMax, query.limit - sessions.length),
      cursor,
    });
    sessions.push(...page.sessions);
    cursor = page.cursor;
  } while (cursor !== undefined && sessions.length < query.limit);
  return { sessions, more: cursor !== undefined };
}

/**
 * The id of the session that is meant: as it was typed or, if that is how commands show ids, the
 * one that is shown so. Throws an OperatorError (E_SESSION_ID) when there is none, or several.
 */
export async function resolveId(client: Client, typed: string): Promise<string> {
  const [, prefix, digest] = /^(.{0,4})(?:…|\.{3})([0-9a-f]{6})$/su.exec(typed) ?? [];
  if (prefix === undefined) return typed;
  const shown = `${prefix}…${digest}`;
  const { sessions } = await listSessions({ client, prefix, limit: Number.POSITIVE_INFINITY });
  const [found, other] = sessions.filter(({ id }) => shortId(id) === shown);
  if (found !== undefined && other === undefined) return found.id;
  throw new OperatorError(
    "E_SESSION_ID",
    `${found === undefined ? "no session" : "more than one session"} here is shown as ${shown}`,
    "sessioncast list shows what this node holds, and with --full whole ids",
  );
}

/** The sessions are gone by now, so a line that cannot be logged does not fail the command. */
export async function logRemoval(socket: string | undefined, removal: Removal): Promise<void> {
  const { askToLog } = await import("../client/operator-reports.ts");
  await askToLog(socket, removal).catch((error: Error & { code?: string }) => {
    const isOlderSidecar = error.code === "SESSIONCAST_PROTOCOL";
    if (!isOlderSidecar)
      printError(`sessioncast: the sidecar has not logged this: ${error.message}`);
  });
}
