import type { Now } from "../../base/now.ts";
import { limits } from "../../protocol/limits.ts";
import {
  type Attribute,
  type Expiry,
  hasLife,
  isFixed,
  type SessionState,
  type Value,
} from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import { limits as renewalsLimits } from "../renewals/limits.ts";
import type { Renewals } from "../renewals/renewals.ts";
import type { Stability } from "../renewals/stability.ts";
import { visitTime } from "../store/eviction/returning.ts";
import { deadlinesOf, expiresAtMs, isVisible, touchSlackMs } from "../store/expiry/lifetime.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { ClusterTime } from "../time/cluster-time.ts";
import { type Sessions, tombstone } from "./sessions.ts";
import { settledTime, shedRemovals } from "./shed-removals.ts";

/** A record with its stamps. It is valid until that record is written. */
export interface Held {
  readonly record: StoredRecord;
  /** False if the record was destroyed or has expired, or if its create has not arrived. */
  readonly isVisible: boolean;
  /** By the machine's clock; 0: never. */
  readonly expiresAtMs: number;
  /** A time of access that is deferred. Clients get it in place of the one in the record. */
  readonly access?: Attribute | undefined;
}

/** One write to one record. The caller has checked its size. */
export interface Edit {
  /** Whether it begins a new life, which also ends that of a tombstone. */
  readonly begins: boolean;
  /**
   * Which of the other attributes stay. `concurrent`: only those that peers have written a moment
   * ago and that are not here yet, so that a record that is begun on two nodes at once has both.
   */
  readonly keeps: "all" | "concurrent" | "none";
  /** A value of undefined removes an attribute. */
  readonly attributes: readonly { readonly name: string; readonly value: Value | undefined }[];
  /** The exact expiry time on the host's clock. 0 means never; undefined keeps the current one. */
  readonly expiresAtMs: number | undefined;
  /** Whether the configured absolute lifetime does not apply. */
  readonly isUnlimited?: true;
  /** Whether the write may be deferred or skipped if it changes no value; see `Renewals`. */
  readonly mayRenew?: boolean;
  /** The attribute with a time of access, whose change is a renewal, too. */
  readonly accessName?: string | undefined;
}

/**
 * The primitive commands on which Redis keys are built. Unlike in `Sessions`, a record has a fixed
 * deadline and no idle timeout. No release applies a touch window to such a deadline, so the record
 * expires at the same moment on all nodes, and using it does not extend it.
 */
export class KeyCommands {
  readonly #store: Store;
  readonly #sessions: Sessions;
  readonly #time: ClusterTime;
  readonly #renewals: Renewals;
  readonly #stability: Stability;
  readonly #absoluteMs: number;

  constructor(
    parts: {
      store: Store;
      sessions: Sessions;
      time: ClusterTime;
      renewals: Renewals;
      stability: Stability;
    },
    absoluteMs: number,
  ) {
    this.#store = parts.store;
    this.#sessions = parts.sessions;
    this.#time = parts.time;
    this.#renewals = parts.renewals;
    this.#stability = parts.stability;
    this.#absoluteMs = absoluteMs;
  }

  /** Whether a member may have writes that this node lacks for more than a moment. */
  get mayBeBehind(): boolean {
    return this.#sessions.mayBeBehind;
  }

  machineMs({ wallMs }: Now): number {
    return this.#time.onMachine(Math.floor(wallMs));
  }

  /** `isUse`: whether it counts in the order of eviction. */
  lookUp(id: string, isUse: boolean, now: Now): Held | undefined {
    const record = isUse ? this.#store.find(id) : this.#store.peek(id);
    if (record === undefined || this.#store.backing?.isStale(record)) return undefined;
    const isThere = isVisible(record, now.wallMs);
    const begun = record.life.stamp;
    if (isUse && isThere && latestOf(record) < begun.time + visitTime) {
      this.#sessions.visited(id, begun, true, now, record);
    }
    const renewal = this.#renewals.of(record);
    const ownMs = Math.max(record.ownDeadlineMs ?? 0, renewal?.expiry?.idleDeadlineMs ?? 0);
    const endMs = expiresAtMs(deadlinesOf(record), ownMs);
    return {
      record,
      isVisible: isThere,
      expiresAtMs: this.#time.onMachine(endMs),
      access: renewal?.access,
    };
  }

  /** Returns the latest write that the record has then. `held`: what `lookUp` has just shown. */
  edit(id: string, held: Held | undefined, edit: Edit, now: Now): Stamp {
    const { wallMs } = now;
    const record = held?.record;
    const stamp = this.#sessions.stamp(wallMs);
    const expiry = this.#expiry(edit.expiresAtMs, stamp, now);
    if (held?.isVisible && this.#renew(held.record, edit, expiry, now)) return held.record.newest;
    const attributes = edit.attributes.map(({ name, value }) => ({ name, stamp, value }));
    const absoluteMs = edit.isUnlimited ? 0 : this.#absoluteMs;
    const absoluteDeadlineMs = absoluteMs === 0 ? 0 : Math.floor(wallMs) + absoluteMs;
    const life = edit.begins ? { stamp, alive: true, absoluteDeadlineMs } : undefined;
    if (expiry !== undefined && record !== undefined && !isTouch(record, expiry, wallMs)) {
      this.#sessions.saves += 1;
    }
    let floor: Stamp | undefined;
    let since = stamp;
    if (edit.keeps === "none") floor = stamp;
    else if (edit.keeps === "concurrent") {
      const heldTime = record !== undefined && hasLife(record) ? latestOf(record) + 1 : 0;
      floor = { time: Math.max(heldTime, settledTime(wallMs)), tag: 0 };
    } else if (record !== undefined) {
      floor = shedRemovals(record, attributes, stamp.tag, wallMs, () => this.mayBeBehind);
      since = floor ?? stamp;
    }
    this.#sessions.write({ id, life, floor, attributes, expiry }, wallMs, since, record);
    return stamp;
  }

  /**
   * Ends a record that nobody can see any more. The end is stamped directly after the last write
   * that is here, so it loses against a new life that is on its way.
   */
  discard({ record }: Held, by: "expiry" | "tombstone", { wallMs }: Now): void {
    const { id } = record;
    const stamp = { time: latestOf(record) + 1, tag: this.#sessions.stamp(wallMs).tag };
    const expiry = { stamp, idleMs: 0, idleDeadlineMs: Math.floor(wallMs) };
    const expired = { id, life: undefined, floor: undefined, attributes: [], expiry };
    this.#sessions.write(
      by === "expiry" ? expired : tombstone(id, stamp, { isMinor: true }),
      wallMs,
      stamp,
      record,
    );
  }

  /** Returns whether the edit changes no value, and nothing of it has to be sent now. */
  #renew(record: StoredRecord, edit: Edit, expiry: Expiry | undefined, now: Now): boolean {
    const renewals = this.#renewals;
    if (edit.mayRenew !== true || edit.begins || !renewals.isOpen) return false;
    const { attributes, accessName, keeps } = edit;
    const others =
      accessName === undefined ? attributes : attributes.filter(({ name }) => name !== accessName);
    if (keeps !== "all" && record.count !== attributes.length) return false;
    if (others.length > 0 && !record.holds(others)) return false;
    const hasValue = others.some(({ value }) => value !== undefined);
    if (hasValue && !this.#stability.isStable(record, now.monotonicMs)) return false;
    const access = attributes.find(({ name }) => name === accessName);
    if (access !== undefined) {
      const { name, value } = access;
      return !expiry && value !== undefined && renewals.access(record, name, value, now.wallMs);
    }
    if (expiry === undefined) return true;
    if (expiry.idleDeadlineMs === 0) return record.expiry.idleDeadlineMs === 0;
    return isFixed(record.expiry) && renewals.extend(record, expiry, now.wallMs);
  }

  #expiry(machineMs: number | undefined, stamp: Stamp, now: Now): Expiry | undefined {
    if (machineMs === undefined) return undefined;
    const endMs = machineMs - (this.machineMs(now) - Math.floor(now.wallMs));
    const idleDeadlineMs = machineMs === 0 ? 0 : Math.min(endMs, Number.MAX_SAFE_INTEGER);
    return { stamp, idleMs: 0, idleDeadlineMs };
  }
}

/** Whether the same time to live is renewed, long before the record would have ended anywhere. */
function isTouch({ expiry }: SessionState, next: Expiry, wallMs: number): boolean {
  const [beforeMs, afterMs] = [ttlMsOf(expiry), ttlMsOf(next)];
  const isFarOff = expiry.idleDeadlineMs > wallMs + limits.underWayMs;
  // The stamp of a deferred renewal makes its time to live look longer.
  const isLater = next.idleDeadlineMs >= expiry.idleDeadlineMs;
  const leastMs = beforeMs - (isLater ? renewalsLimits.renewalBackdatedMs : 0);
  const slackMs = touchSlackMs(beforeMs);
  return isFarOff && afterMs >= leastMs - slackMs && afterMs <= beforeMs + slackMs;
}

function ttlMsOf({ stamp, idleDeadlineMs }: Expiry): number {
  return idleDeadlineMs - stampWallMs(stamp.time);
}
