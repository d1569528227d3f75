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

/** Destroys that were read from the disk, and wait for the end of the join. */
interface Recalled {
  readonly destroys: readonly PendingDestroy[];
  /** By how much the cluster time was ahead of the monotonic clock when they were read. */
  readonly offsetMs: number;
}

/**
 * Carries the pending destroys of sessions through a restart:
 *
 * 1. A user logs out on a node that is cut off, and that has never had the session.
 * 2. `DestroysFile` writes the pending destroy, and the node restarts.
 * 3. `recall` takes the destroy from the file, but the destroy has no effect yet. Until the join ends
 *    the cluster time may change. And the restore shows earlier lives of an id before later ones, so
 *    a tombstone for an earlier life could end a later one.
 * 4. The join may bring the session, which no destroy ends at this point.
 * 5. When the join has ended, `tick` hands the destroy to `PendingDestroys`, and has the session
 *    judged as if it arrived now. A session that arrives later is judged like any other.
 */
export class StoredDestroys {
  readonly #parts: Parts;
  /** This is set from step 3 to step 5, unless the disk had no destroys. */
  #recalled: Recalled | undefined;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Takes what `toStore` has returned in an earlier run. Call it after `Restoration.resumeTime`. */
  recall(destroys: readonly PendingDestroy[], { wallMs, monotonicMs }: Now): void {
    const offsetMs = wallMs - monotonicMs;
    this.#recalled = destroys.length > 0 ? { destroys, offsetMs } : undefined;
  }

  /** Changes when there are new destroys to store. It is 0 as long as there are none. */
  get version(): number {
    return this.#parts.sessions.pendingDestroys.version;
  }

  /** Returns at most what memory would hold, so that restarts during a join cannot grow the file. */
  toStore(now: Now): PendingDestroy[] {
    const own = this.#parts.sessions.pendingDestroys.toStore(now);
    if (this.#recalled === undefined) return own;
    // The file is replaced, so it must also keep the destroys that still wait for the join.
    const newest = lru<string, PendingDestroy>(limits.pendingDestroysMax);
    for (const each of [...corrected(this.#recalled, now), ...own])
      newest.set(hashText(each.idHash), each);
    return [...newest.values()].reverse();
  }

  /** Returns those that are new since this `version`. */
  since(version: number, now: Now): PendingDestroy[] {
    return this.#parts.sessions.pendingDestroys.toStore(now, version);
  }

  tick(_nowMs: number, now: Now): void {
    const { store, sessions, stubChecks, join } = this.#parts;
    if (this.#recalled === undefined) return;
    // The cluster time may still change, and the restore may not have shown an id's last life yet.
    if (join.phase === "joining") return;
    const destroys = corrected(this.#recalled, now);
    this.#recalled = undefined;
    sessions.pendingDestroys.addRecalled(destroys, now);
    for (const { idHash } of destroys) {
      const record = store.records.findSession(idHash);
      if (record !== undefined && isVisible(record, now.wallMs)) {
        sessions.arrived(record, wholeDelta(record), now, "restored");
      } else if (store.stubs.has(idHash)) {
        // A stub does not tell when its session was created, so the record has to be fetched.
        stubChecks.add(idHash);
      }
    }
  }
}

/**
 * The clock that dated the destroys may have been ahead, and they must not end the sessions created
 * since. So they move back as far as the cluster time has, and those still in the future are dropped.
 */
function corrected({ destroys, offsetMs }: Recalled, now: Now): PendingDestroy[] {
  const backMs = Math.max(0, Math.round(offsetMs - (now.wallMs - now.monotonicMs)));
  return destroys
    .map(({ idHash, endedMs }) => ({ idHash, endedMs: endedMs - backMs }))
    .filter(({ endedMs }) => endedMs > 0 && endedMs < now.wallMs);
}
