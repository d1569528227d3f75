import { ownerName } from "../../base/stored-names.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { isVisible } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { ListedSession, ListPage, ListQuery } from "./commands.ts";
import { limits } from "./limits.ts";

/**
 * Lists sessions in the order of their ids, so that a cursor (the last id looked at) stays valid
 * while sessions come and go. One call looks at a bounded number of records, so a page may be
 * short, or empty, and still have a cursor.
 */
export function listSessions(
  store: Store,
  query: ListQuery,
  wallMs: number,
  expiryOf: (record: StoredRecord) => number,
): ListPage {
  const { limit } = query;
  const sessions: ListedSession[] = [];
  let scanned = 0;
  let last = "";
  for (const id of store.live.ids(query.prefix, query.cursor, query.owner)) {
    if (sessions.length >= limit || scanned >= limits.listScanMax) {
      return { sessions, cursor: last };
    }
    scanned += 1;
    last = id;
    const record = store.peek(id);
    if (record === undefined || !isVisible(record, wallMs) || store.live.isOfImport(record))
      continue;
    const start = query.ofLogins && { startedAtMs: stampWallMs(record.life.stamp.time) };
    const listed = { id, expiresAtMs: expiryOf(record), ...start };
    sessions.push(
      query.withOwners ? { ...listed, owner: record.attribute(ownerName)?.value } : listed,
    );
  }
  return { sessions, cursor: "" };
}
