import type { Client, Session, SessionList } from "../../client/connect.ts";
import { ofLogins } from "../../client/store-switches.ts";
import { ignoreOutage } from "../engine/ignored-errors.ts";
import { type Namespace, pageMax } from "../engine/namespace.ts";

export interface OwnedSessions {
  readonly sessions: readonly (Session & { readonly startedAt: number })[];
  readonly complete: boolean;
}

/** What `list` returns with `ofLogins`. A client of 0.11.0 ignores that option, and adds nothing. */
interface Page extends SessionList {
  readonly sessions: readonly (SessionList["sessions"][number] & { startedAtMs?: number })[];
  readonly complete?: boolean;
}

/** Reads all that has one of these owners, under any id: tokens and imported keys lack the store's prefix. */
export async function readOwned(
  client: Client,
  namespace: Namespace,
  owners: readonly string[],
): Promise<OwnedSessions> {
  const sessions: OwnedSessions["sessions"][number][] = [];
  let complete = true;
  for (const owner of owners.map((each) => namespace.ownerOf(each))) {
    let cursor: string | undefined;
    do {
      const options = { owner, cursor, limit: pageMax, [ofLogins]: true };
      const page: Page = await client.list(options);
      complete &&= page.complete === true;
      const reads = page.sessions.map(async ({ id, startedAtMs: startedAt = 0 }) => {
        const session = await namespace.read(id).catch((error: unknown) => {
          complete = false;
          return ignoreOutage(error);
        });
        // The session may have another user by now. An unreadable one has only its id.
        if (session?.owner === owner || session?.stamp === "")
          sessions.push({ ...session, startedAt });
      });
      await Promise.all(reads);
      cursor = page.cursor;
    } while (cursor !== undefined);
  }
  return { sessions, complete };
}
