/** Describes a node's large sessions, and warns if they keep holding up the writes of other users. */

import type { Now } from "../../base/now.ts";
import { formatSize } from "../../base/size.ts";
import type { Replica } from "../../core/replica.ts";
import type { Store } from "../../core/store/store.ts";
import type { StoredRecord } from "../../core/store/stored-record.ts";
import { keyOfRecord, patternOf } from "../../local/redis/key-facts.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { limits } from "../limits.ts";
import type { Warning } from "./warnings.ts";

export function largeSessionsIn(store: Store): StoredRecord[] {
  return [...store.memory.largeIds].flatMap((id) => store.peek(id) ?? []);
}

/** Lists the patterns of the sessions' keys, which reveal no id, each with its largest size. */
export function describeLarge(sessions: readonly StoredRecord[]): string {
  const largest = new Map<string, number>();
  for (const session of sessions.toSorted((a, b) => b.charge - a.charge)) {
    const pattern = patternOf(keyOfRecord(session) ?? "");
    const keys = pattern.endsWith("*") ? pattern : "ids without a prefix";
    if (!largest.has(keys)) largest.set(keys, session.textBytes);
  }
  return [...largest]
    .slice(0, limits.largePatternsShownMax)
    .map(([keys, bytes]) => `${keys} with up to ${formatSize(bytes)}`)
    .join(", ");
}

export class HoldUpWarnings {
  #count = 0;
  /** When the latest hold-ups were noticed, the oldest first. */
  #times: number[] = [];
  /** The sessions that caused them, which may have ended since. */
  #cause = "";

  look({ store, counters }: Pick<Replica, "store" | "counters">, now: Now): Warning[] {
    const { heldUpByLarge } = counters.consistency;
    if (heldUpByLarge > this.#count) {
      const isRecent = ({ newest }: StoredRecord) =>
        stampWallMs(newest.time) > now.wallMs - limits.holdUpCauseMs;
      this.#cause = describeLarge(largeSessionsIn(store).filter(isRecent)) || this.#cause;
      for (; this.#count < heldUpByLarge; this.#count++) this.#times.push(now.monotonicMs);
    }
    this.#times = this.#times.filter((atMs) => now.monotonicMs < atMs + limits.holdUpsWindowMs);
    if (this.#times.length < limits.holdUpsMin) return [];
    const text =
      `large sessions${this.#cause && ` (${this.#cause})`} have held up the writes of other users ` +
      `for over a second, ${this.#times.length} times in the last ${limits.holdUpsWindowMs / 60_000} ` +
      "minutes: keep less in the session, or set sessions.sessionBytesMax to 1MiB on every node. " +
      "That refuses the saves of users whose sessions are larger, and even a logout that neither " +
      "deletes nor shrinks the session";
    return [{ code: "large_sessions_delay", text }];
  }
}
