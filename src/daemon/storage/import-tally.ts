import { isVisible } from "../../core/store/expiry/lifetime.ts";
import type { Store } from "../../core/store/store.ts";
import type { StoredRecord } from "../../core/store/stored-record.ts";
import type { ImportOutcomes } from "../../local/protocol/reply-codec.ts";
import { flushesId, flushTimeOf, isOfImport, isPageId } from "../../local/redis/key-facts.ts";
import { isNote, type SessionDelta } from "../../session/record.ts";
import { limits } from "../limits.ts";

type Outcome = keyof ImportOutcomes;
type State = "alive" | "absent" | Exclude<Outcome, "restored" | "unchanged" | "endedByFile">;

/** Counts what an import has done to the sessions in its file, as clients will see them. */
export class ImportTally {
  readonly outcomes: ImportOutcomes = {
    restored: 0,
    unchanged: 0,
    destroyed: 0,
    flushed: 0,
    expired: 0,
    endedByFile: 0,
  };
  readonly #store: Store;
  /** The outcomes so far, by hashed id. A journal has several deltas of a session, and the last counts. */
  readonly #counted = new Map<number, Outcome>();

  constructor(store: Store) {
    this.#store = store;
  }

  /** `merge` merges the delta, and returns whether that has changed a record. */
  count(delta: SessionDelta, wallMs: number, merge: () => boolean): void {
    const { id } = delta;
    const wasAlive = this.#stateOf(id, wallMs) === "alive";
    const isChanged = merge();
    if (isNote(id) || isPageId(id) || id === flushesId) return;
    if (isOfImport(id, () => this.#store.peek(id))) return;
    const { high, low } = this.#store.records.hashOf(id);
    const key = (high >>> 0) * 2 ** 21 + (low >>> 11);
    const earlier = this.#counted.get(key);
    // The start of a session counts it, so a session counts once even if it could not be remembered.
    if (earlier === undefined && delta.life === undefined) return;
    const state = this.#stateOf(id, wallMs);
    let outcome: Outcome | undefined;
    if (state === "alive") outcome = isChanged || earlier === "restored" ? "restored" : "unchanged";
    else if (wasAlive) outcome = earlier === "restored" ? "destroyed" : "endedByFile";
    else if (earlier !== undefined || delta.life?.alive === false) return;
    // A session for which there is no room is reported as such.
    else if (state === "absent" && this.#store.needsFetch(id)) return;
    else outcome = state === "absent" ? "expired" : state;
    if (earlier !== undefined) this.outcomes[earlier] -= 1;
    this.outcomes[outcome] += 1;
    if (earlier !== undefined || this.#counted.size < limits.importCountedMax)
      this.#counted.set(key, outcome);
  }

  #stateOf(id: string, wallMs: number): State {
    const record = this.#store.peek(id);
    if (record === undefined) return "absent";
    if (!record.life.alive) return record.hasEnded ? "destroyed" : "absent";
    if (this.#isFlushed(record)) return "flushed";
    return isVisible(record, wallMs) ? "alive" : "expired";
  }

  #isFlushed(record: StoredRecord): boolean {
    const flushes = this.#store.peek(flushesId);
    if (flushes === undefined) return false;
    const timeOf = (database: number) => flushes.attribute(String(database))?.stamp.time;
    return record.life.stamp.time < flushTimeOf(record, timeOf);
  }
}
