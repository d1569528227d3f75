import type { ListedSession, ListPage, ListQuery } from "../../core/commands/commands.ts";
import type { SessionService } from "../service.ts";

/**
 * Lists an owner's sessions on a node that lacks some, because it is joining or has evicted them. It
 * searches as `destroyAll` does, so it finds what that would end. `done` gets the reason for a
 * refusal if peers have not answered, since a part of the list would look like all of it. A list of
 * logins can say that it is a part.
 */
export function listWithPeers(
  service: SessionService,
  query: ListQuery,
  done: (page: ListPage | "stillJoining" | "peersSilent") => void,
): void {
  const found = new Map<string, ListedSession>();
  // A session is taken at once, since the next fetch may evict it.
  const visit = (id: string) => {
    if (!id.startsWith(query.prefix)) return;
    const [first] = service.list({ ...query, prefix: id, cursor: "", limit: 1 }).sessions;
    if (first?.id === id) found.set(id, first);
  };
  const hasEnough = () => found.size > query.limit;
  service.searchOwner({ owner: query.owner, after: query.cursor, hasEnough }, visit, (outcome) => {
    if (outcome === "unknown" && !service.knowsAll()) return done("stillJoining");
    if (outcome === "failed" && !query.ofLogins) return done("peersSilent");
    // A joining node shows only what peers have confirmed, since its disk may have ended sessions.
    const own = service.knowsAll() ? service.list(query) : { sessions: [], cursor: "" };
    for (const session of own.sessions) found.set(session.id, session);
    const all = [...found.values()].sort((one, other) => compareIds(one.id, other.id));
    const sessions = all.slice(0, query.limit);
    const isCut = all.length > sessions.length || own.cursor !== "";
    const cursor = isCut ? (sessions.at(-1)?.id ?? own.cursor) : "";
    done({ sessions, cursor, complete: outcome === "all" });
  });
}

/** The order of the store's index. */
function compareIds(one: string, other: string): number {
  return Buffer.compare(Buffer.from(one), Buffer.from(other));
}
