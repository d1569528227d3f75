import { lru } from "../../base/lru.ts";
import type { Now } from "../../base/now.ts";
import { hashText } from "../../session/fingerprint.ts";
import { wholeDelta } from "../../session/record.ts";
import { limits } from "../commands/limits.ts";
import type { PendingDestroy } from "../commands/pending-destroys.ts";
import type { Sessions } from "../commands/sessions.ts";
import type { StubChecks } from "../reconcile/stub-checks.ts";
import { isVisible } from "../store/expiry/lifetime.ts";
import type { Store } from "../store/store.ts";
import type { Join } from "./join.ts";

interface Parts {
  readonly store: Store;
  readonly sessions: Pick<Sessions, "arrived" | "pendingDestroys">;
  readonly stubChecks: Pick<StubChecks, "add">;
  readonly join: Pick<Join, "phase">;
}

/**
 * Carries the pending destroys of sessions through a restart. Those from the disk take effect when
 * the join has ended: until then the cluster time may change, and the replay of the disk shows
 * earlier lives of an id, whose end would also end a later one.
 */
export class StoredDestroys {
  readonly #parts: Parts;
  #recalled: readonly PendingDestroy[] = [];
  /** By how much the cluster time was ahead of the monotonic clock at the recall. */
  #offsetMs = 0;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Takes what `toStore` has returned in an earlier run. Call it after `Restoration.resumeTime`. */
  recall(destroys: readonly PendingDestroy[], { wallMs, monotonicMs }: Now): void {
    this.#recalled = destroys;
    this.#offsetMs = wallMs - monotonicMs;
  }

  /** The clock that dated them may have been ahead, and must not end the sessions created since. */
  #corrected({ wallMs, monotonicMs }: Now): PendingDestroy[] {
    const backMs = Math.max(0, Math.round(this.#offsetMs - (wallMs - monotonicMs)));
    return this.#recalled
      .map(({ idHash, endedMs }) => ({ idHash, endedMs: endedMs - backMs }))
      .filter(({ endedMs }) => endedMs > 0 && endedMs < wallMs);
  }

  /** Changes when there are new destroys to store. It is 0 as long as there are none. */
  get version(): number {
    return this.#parts.sessions.pendingDestroys.noted;
  }

  /** Returns at most what memory would hold, so that stops during a join cannot grow the file. */
  toStore(now: Now): PendingDestroy[] {
    const own = this.#parts.sessions.pendingDestroys.ofSessions(now);
    if (this.#recalled.length === 0) return own;
    const newest = lru<string, PendingDestroy>(limits.pendingDestroysMax);
    for (const each of [...this.#corrected(now), ...own]) newest.set(hashText(each.idHash), each);
    return [...newest.values()].reverse();
  }

  /** Returns those that are new since this `version`. */
  since(version: number, now: Now): PendingDestroy[] {
    return this.#parts.sessions.pendingDestroys.ofSessions(now, version);
  }

  tick(_nowMs: number, now: Now): void {
    const { store, sessions, stubChecks, join } = this.#parts;
    if (this.#recalled.length === 0 || join.phase === "joining") return;
    const destroys = this.#corrected(now);
    this.#recalled = [];
    sessions.pendingDestroys.recall(destroys, now);
    for (const { idHash } of destroys) {
      const record = store.records.findSession(idHash);
      if (record !== undefined && isVisible(record, now.wallMs))
        sessions.arrived(record, wholeDelta(record), now, "restored");
      else if (store.stubs.has(idHash)) stubChecks.add(idHash);
    }
  }
}
