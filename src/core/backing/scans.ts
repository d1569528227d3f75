import type { Now } from "../../base/now.ts";
import type { SessionState, Value } from "../../session/record.ts";
import type { Audit } from "./audit.ts";
import type { Cache } from "./cache.ts";
import { limits } from "./limits.ts";
import { stateOf } from "./merge-stored.ts";
import { hasFailed, type Requests } from "./requests.ts";
import type { WriteBehind } from "./write-behind.ts";

export interface ScanQuery {
  /** If set, only records that have or had this owner match. */
  readonly owner: Value | undefined;
  /** The cursor that the previous page returned, or empty at the start. */
  readonly cursor: string;
  readonly count: number;
  /** If set, each record is loaded into memory, and this is called before it can be evicted. */
  readonly onLoaded?: (id: string) => void;
  /** Whether to load each record into memory and keep it. */
  readonly isKept?: boolean;
  /**
   * Whether no client waits for it. It then reads few bytes at a time, and may fail while a large
   * session waits for its retry.
   */
  readonly isBackground?: boolean;
}

export interface ScanPage {
  /** The records are unordered, and include expired and destroyed ones. */
  readonly records: readonly SessionState[];
  /** Empty: this is the last page. */
  readonly cursor: string;
  /** How many keys the backing store has examined for this page. */
  readonly scanned: number;
  /** The approximate fraction of the backing store that the page covers. */
  readonly share: number;
  /** The number of records that were skipped because they cannot be read. */
  readonly unreadable: number;
  /** With `isKept`, how many records were not in memory, or do not fit it. */
  readonly missing: number;
}

export type ScanOutcome = ScanPage | "unavailable" | "cursorInvalid";

interface ScanParts {
  readonly requests: Requests;
  readonly writes: WriteBehind;
  readonly audit: Audit;
  readonly cache: Cache;
}

/** Runs queries over all sessions against the backing store, after flushing the backlog. */
export class Scans {
  readonly #parts: ScanParts;
  readonly #owners = new Set<Value>();
  /** The earliest time to load the next owner's sessions. */
  #loadMs = 0;

  constructor(parts: ScanParts) {
    this.#parts = parts;
  }

  /** Calls `done` later. `now` is a function because the scan may start only after a flush. */
  scan(query: ScanQuery, now: () => Now, done: (outcome: ScanOutcome) => void): void {
    const { writes, audit, requests } = this.#parts;
    if (query.cursor !== "" || !requests.isReachable) {
      this.#ask(query, now(), done);
      return;
    }
    writes.addOfPeers();
    if (!query.isBackground) writes.endBackOffs();
    writes.flush((isStored) => {
      if (isStored && !audit.has("unstored")) this.#ask(query, now(), done);
      else done("unavailable");
    });
  }

  /**
   * Loads the sessions of these owners, one page at a time. Caches are not compared after a
   * partition, so nothing else would bring the sessions that `PendingDestroys` waits for.
   */
  loadOwners(owners: Iterable<Value>): void {
    for (const owner of owners)
      if (this.#owners.size < limits.backingOwnersMax) this.#owners.add(owner);
  }

  /** An owner whose page has failed is tried again after the others, and not before a pause. */
  tick(now: Now): void {
    if (this.#owners.size === 0 || now.monotonicMs < this.#loadMs) return;
    const [owner = ""] = this.#owners;
    this.#owners.delete(owner);
    this.#loadMs = Number.POSITIVE_INFINITY;
    this.#load(owner, "", now);
  }

  #load(owner: Value, cursor: string, now: Now): void {
    const query = { owner, cursor, count: limits.backingScanCount, isKept: true };
    this.#ask(query, now, (page, then) => {
      if (typeof page === "string") {
        this.#owners.add(owner);
        this.#loadMs = then.monotonicMs + limits.backingOwnerRetryMs;
      } else if (page.cursor === "") this.#loadMs = 0;
      else this.#load(owner, page.cursor, then);
    });
  }

  /** Reads one record without loading it into memory, so that even an expired one is returned. */
  peek(id: string, now: Now, done: (found: SessionState | "none" | "unavailable") => void): void {
    const load = { kind: "load", ids: [id], takesLarge: true } as const;
    this.#parts.requests.send(load, limits.backingReadMsMax, now, (answer) => {
      const [record] = answer.records;
      done(hasFailed(answer, id) ? "unavailable" : record === undefined ? "none" : stateOf(record));
    });
  }

  #ask(query: ScanQuery, now: Now, done: (outcome: ScanOutcome, now: Now) => void): void {
    const { requests, cache } = this.#parts;
    const { owner, count, onLoaded } = query;
    const bytesMax = query.isBackground ? limits.backingBackgroundBytesMax : undefined;
    const scan = { kind: "scan", owner, cursor: query.cursor, count, bytesMax } as const;
    requests.send(scan, limits.backingSaveMsMax, now, (answer, then) => {
      const { records, cursor, scanned = 0, total = 0, unreadable = 0 } = answer;
      if (answer.failed === "all") return done("unavailable", then);
      if (cursor === undefined) return done("cursorInvalid", then);
      for (const record of onLoaded === undefined ? [] : records) {
        cache.takeFor(record, then);
        onLoaded?.(record.id);
      }
      const missing = query.isKept ? records.filter((one) => !cache.keep(one, then)).length : 0;
      const share = scanned / Math.max(1, total);
      done({ records: records.map(stateOf), cursor, scanned, share, unreadable, missing }, then);
    });
  }
}
