import { stringName } from "../../../base/stored-names.ts";
import type { StoredRecord } from "../../../core/store/stored-record.ts";
import type { SessionState } from "../../../session/record.ts";
import type { KeyService } from "../../service.ts";
import { emptyText } from "../resp/stored-value.ts";
import { databaseCount, flushesId, isPlain, parseId } from "./key-ids.ts";
import { isMarked, typeOf, valueIn } from "./record-layout.ts";

/**
 * Tracks when each database was last flushed. A flush is one replicated write, whose stamp hides
 * all keys created before it. So it is atomic, and also covers keys that this node has evicted, or
 * that come back from a disk or from the other side of a partition.
 */
export class Flushes {
  readonly #keys: KeyService;
  readonly #times: number[] = new Array(databaseCount).fill(0);

  constructor(keys: KeyService) {
    this.#keys = keys;
    this.refresh();
  }

  /** Returns the stamp time of the last flush, or 0 if there was none. */
  timeOf(database: number): number {
    return this.#times[database] as number;
  }

  flush(databases: readonly number[]): void {
    const held = this.#keys.lookUp(flushesId, true);
    const attributes = databases.map((database) => ({ name: String(database), value: emptyText }));
    const edit = { begins: true, keeps: "all", attributes, expiresAtMs: 0 } as const;
    this.#keys.edit(flushesId, held, {
      ...edit,
      isUnlimited: true,
      isTimed: true,
      isDeletion: true,
    });
  }

  /** This must be called when the record changes. The times outlast its eviction. */
  changed(state: SessionState | undefined): void {
    for (const { name, stamp } of state?.attributes ?? []) {
      if (this.#times[Number(name)] !== undefined) this.#times[Number(name)] = stamp.time;
    }
  }

  /** Protects the record from eviction, and notices if it was reloaded without a change event. */
  refresh(): void {
    this.changed(this.#keys.lookUp(flushesId, true)?.record);
  }
}

/**
 * Returns the stamp time of the last flush that concerns a record, or 0. A hash without a mark may be
 * a session of the native socket, which no flush ends.
 */
export function flushTimeOf(
  record: StoredRecord,
  timeOf: (database: number) => number | undefined,
): number {
  const database = isMarked(record) ? 0 : parseId(record.id)?.database;
  if (database !== undefined) return timeOf(database) ?? 0;
  const isKey = /set/.test(typeOf(record)) || valueIn(record, stringName) !== undefined;
  if (!isKey || !isPlain(record.id)) return 0;
  return Math.min(...Array.from({ length: databaseCount }, (_, at) => timeOf(at) ?? 0));
}
