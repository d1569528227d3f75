import type { SessionState } from "../../../session/record.ts";
import { stampWallMs } from "../../../session/stamp.ts";
import { limits } from "../limits.ts";
import type { Records } from "../packed/records.ts";
import type { StoredRecord } from "../stored-record.ts";
import { ExpiryWheel, isPast } from "./expiry-wheel.ts";
import { dueAtMs, forgetAtMs, tombstoneEndMs } from "./lifetime.ts";

/**
 * Schedules the removal of expired records. A million sessions created together also expire
 * together, and clients must not wait until all are removed. So they are removed in batches, with a
 * turn of the event loop after each. No digests are compared until this is done, since nodes
 * progress at different speeds.
 */
export class ExpiryQueue {
  readonly #records: Records;
  readonly #wheel: ExpiryWheel;
  /** How long tombstones are kept. A change also applies to existing ones. */
  retentionMs: number;
  /** When the retention was last lowered. */
  loweredMs = 0;

  constructor(records: Records, retentionMs: number) {
    this.#records = records;
    this.#wheel = new ExpiryWheel(records.sessions.rows);
    this.retentionMs = retentionMs;
  }

  /** See `forgetAtMs` in lifetime.ts. */
  forgetAtMs(state: SessionState): number {
    return forgetAtMs(state, this.retentionMs);
  }

  dueAtMs(state: SessionState): number {
    return dueAtMs(state, this.retentionMs);
  }

  /** Whether a tombstone is past the retention, but has to be kept for older copies. */
  isAged(ended: StoredRecord, wallMs: number): boolean {
    const dueMs = this.dueAtMs(ended);
    return isPast(dueMs, wallMs) && this.forgetAtMs(ended) > dueMs;
  }

  /** Whether a record has expired, but has to be kept for its keep mark. */
  isKeptExpired(record: StoredRecord, wallMs: number): boolean {
    const isKept = record.keepMs > 0 || record.place === "expired";
    return isKept && record.life.alive && isPast(this.dueAtMs(record), wallMs);
  }

  /**
   * Must be called for a new session, and whenever its expiry may have become earlier. Tombstones
   * need no scheduling, since they expire in the order of their age.
   */
  schedule(record: StoredRecord, wallMs: number): void {
    this.#wheel.schedule(record.row, this.dueAtMs(record), wallMs);
  }

  remove(row: number): void {
    this.#wheel.remove(row);
  }

  /** Returns one batch of the records that expired by `untilMs`. `behind` tells whether more remain. */
  past(wallMs: number, untilMs: number): StoredRecord[] {
    const { sweptPerTurnMax } = limits;
    const past: StoredRecord[] = [];
    for (const row of this.#wheel.due(wallMs, sweptPerTurnMax, untilMs)) {
      const record = this.#records.read(row);
      const atMs = this.dueAtMs(record);
      if (isPast(atMs, untilMs)) past.push(record);
      else this.#wheel.schedule(row, atMs, untilMs);
    }
    return [...past, ...this.pastEnded(untilMs, sweptPerTurnMax - past.length)];
  }

  /** Like `past`, for the records that have ended already. */
  pastEnded(untilMs: number, countMax: number = limits.sweptPerTurnMax): StoredRecord[] {
    const isForgotten = (time: number, term: number) =>
      isPast(tombstoneEndMs(time, term, this.retentionMs), untilMs);
    const isMarkOver = (time: number) => isPast(stampWallMs(time), untilMs);
    const past = this.#records.tombstones.past(isForgotten, isMarkOver, countMax);
    return past.map((record) => this.#records.current(record));
  }

  get behind(): boolean {
    return this.#wheel.behind || this.#records.tombstones.behind;
  }
}
