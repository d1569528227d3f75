/** Answers questions about all sessions on a node with a backing store. */

import { lru } from "../base/lru.ts";
import { ownerName } from "../base/stored-names.ts";
import { limits } from "../core/backing/limits.ts";
import type { ScanQuery } from "../core/backing/scans.ts";
import type { ListPage, ListQuery } from "../core/commands/commands.ts";
import type { Held } from "../core/commands/key-commands.ts";
import { stampWallMs } from "../session/stamp.ts";
import { isOfImport, isOfRedisClient } from "./redis/sessions/record-origins.ts";
import type { BackingService, ScanFailure, StoredPage } from "./service.ts";

/** Scans from the start for as long as `onPage` returns true. `done` gets the last page. */
export function scanAll(
  backing: BackingService,
  query: Pick<ScanQuery, "owner" | "onLoaded">,
  onPage: (page: StoredPage) => boolean,
  done: (last: StoredPage | ScanFailure) => void,
  cursor = "",
): void {
  backing.scan({ ...query, cursor, count: limits.backingScanCount }, (page) => {
    if (typeof page === "string" || !onPage(page) || page.cursor === "") done(page);
    else scanAll(backing, query, onPage, done, page.cursor);
  });
}

/**
 * Counts the names that `namesOf` finds in all records. That is exact up to `backingCountedMax`
 * records, and beyond that projected from so many.
 */
export function countStored(
  backing: BackingService,
  namesOf: (records: readonly Held[]) => readonly string[],
  done: (count: number | ScanFailure) => void,
): void {
  const found = new Set<string>();
  let [scanned, share] = [0, 0];
  const onPage = (page: StoredPage) => {
    for (const name of namesOf(page.records)) found.add(name);
    share += page.share;
    scanned += page.scanned;
    return scanned < limits.backingCountedMax;
  };
  scanAll(backing, { owner: undefined }, onPage, (last) => {
    if (typeof last === "string") done(last);
    else done(last.cursor === "" || share === 0 ? found.size : Math.round(found.size / share));
  });
}

/**
 * Cuts the pages of a scan to the size that a client asks for. Its cursor names what is left of a
 * page, and the page itself, which is read again if this node has forgotten the rest.
 */
export class StoredLists {
  readonly #rests = lru<string, ListPage>(limits.backingListsMax);
  #last = 0;

  list(
    backing: BackingService,
    { prefix, owner, limit, cursor, withKinds, ofLogins }: ListQuery,
    done: (page: ListPage | ScanFailure) => void,
  ): void {
    const place = cursor.slice(cursor.indexOf(" ") + 1);
    const cut = (page: ListPage) => {
      const { sessions, cursor: next } = page;
      if (sessions.length <= limit) return done(page);
      const kept = `${++this.#last} ${place}`;
      this.#rests.set(kept, { sessions: sessions.slice(limit), cursor: next });
      done({ ...page, sessions: sessions.slice(0, limit), cursor: kept });
    };
    const rest = this.#rests.peek(cursor);
    if (rest !== undefined) {
      this.#rests.delete(cursor);
      cut(rest);
      return;
    }
    backing.scan({ owner, cursor: place, count: limits.backingScanCount }, (page) => {
      if (typeof page === "string") return done(page);
      const sessions = page.records
        .filter(
          ({ record }) => record.id.startsWith(prefix) && !isOfImport(record.id, () => record),
        )
        .filter(({ record }) => owner === undefined || record.attribute(ownerName)?.value === owner)
        .map(({ record, expiresAtMs }) => ({
          id: record.id,
          expiresAtMs,
          owner: record.attribute(ownerName)?.value,
          ...(withKinds && { isKey: isOfRedisClient(record) }),
          ...(ofLogins && { startedAtMs: stampWallMs(record.life.stamp.time) }),
        }));
      cut({ sessions, cursor: page.cursor, complete: page.unreadable === 0 });
    });
  }
}
