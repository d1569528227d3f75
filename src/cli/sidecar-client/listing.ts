import type { Client } from "../../client/connect.ts";

const pageMax = 1_000;

type ListedSession = Awaited<ReturnType<Client["list"]>>["sessions"][number];

export interface Listing {
  readonly sessions: readonly ListedSession[];
  /** Whether there are sessions beyond the limit. */
  readonly more: boolean;
}

/** Page after page: one answer of the sidecar is bounded, what the user asks for need not be. */
export async function collect(query: {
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
