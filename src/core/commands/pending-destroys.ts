import { type Lru, lru } from "../../base/lru.ts";
import type { Now } from "../../base/now.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { type Hash64, hashOfText, hashText } from "../../session/fingerprint.ts";
import {
  type Attribute,
  type Life,
  ownerName,
  type SessionDelta,
  type Value,
} from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import type { Counters } from "../counters.ts";
import type { Partitions } from "../reconcile/partitions.ts";
import { mayChangeOwner } from "../store/change.ts";
import type { Ending } from "./commands.ts";
import { limits } from "./limits.ts";

/** A stored record, or a whole delta that did not fit into the store. */
export interface Arrived {
  readonly id: string;
  readonly life: Life | undefined;
  readonly attributes: readonly Attribute[];
}

/** What a node had of an arriving session, if that may hide a later life. */
export type Trace = "expired" | "stub" | "restored";

/** Sessions with this id that were created up to this cluster time count as destroyed. */
export interface PendingDestroy {
  readonly idHash: Hash64;
  readonly endedMs: number;
}

/** The time up to which sessions are ended, by the monotonic clock and by the cluster time then. */
interface SessionEnd {
  readonly atMs: number;
  wallMs: number;
  /** Whether `wallMs` counts even if the cluster time has stepped forward since. */
  isFixed: boolean;
  /** The value of `noted` after this destroy, or `recalled` for one of an earlier run. */
  readonly serial: number;
}

const recalled = -1;

interface OwnerEnd {
  readonly atMs: number;
  readonly except: string | undefined;
}

/**
 * Remembers destroy commands for sessions that this node does not have. Most such ids belong to no
 * session (old cookies, bots), so peers are not told: a tombstone for each would cost every node
 * memory for a day. Asking the peers first would cost a round trip, and would miss a session that
 * is still in transit. If the session does arrive later, from the network or after a partition, it
 * is destroyed in the whole cluster.
 *
 * Only sessions created before the destroy are ended. With clock skew, a session may be stamped
 * later than a destroy that followed it. Ids are almost never reused, so for an id anything within
 * the largest accepted skew counts as earlier. Owners log in again at once, so for an owner the
 * stamps are compared exactly. A client whose writes wait for all peers has seen every earlier
 * session, unless there is a partition. Its destroy ends only records that are older by the whole
 * skew, and so never a lock or cache entry that was created again.
 *
 * A node behind a partition goes on serving an owner's sessions, and may give them new ids. Records
 * do not tell what they stem from, since frameworks and other languages make a new id by a create
 * and a destroy. So whatever a node starts for the owner is ended as well, if that node has been
 * partitioned since the destroy. That includes real logins there, which cannot be told apart.
 *
 * Only the most recent destroys are remembered, and only those of sessions reach the disk; see
 * `StoredDestroys`. Their times use the monotonic clock, since the wall clock may be corrected before
 * the session arrives.
 */
export class PendingDestroys {
  /** Grows with each new destroy of a session, so that a caller can tell whether there are any. */
  noted = 0;
  readonly #tag: number;
  readonly #partitions: Pick<Partitions, "wasPartitioned">;
  readonly #counters: Counters;
  readonly #hashOf: (id: string) => Hash64;
  /** The keys are hashed ids, since a stub has nothing else. */
  readonly #ofSessions = lru<string, SessionEnd>(limits.pendingDestroysMax);
  /** Apps delete missing cache keys all the time, which must not displace logouts. */
  readonly #ofOtherKeys = lru<string, SessionEnd>(limits.pendingDestroysMax);
  readonly #ofOwners = lru<Value, OwnerEnd>(limits.pendingDestroysMax);

  constructor(
    tag: number,
    partitions: Pick<Partitions, "wasPartitioned">,
    counters: Counters,
    hashOf: (id: string) => Hash64,
  ) {
    this.#hashOf = hashOf;
    this.#partitions = partitions;
    this.#tag = tag;
    this.#counters = counters;
  }

  endSession(id: string, { isConfirmed, isMinor }: Ending, now: Now): void {
    const key = hashText(this.#hashOf(id));
    const isOfSession = !isMinor || this.#ofSessions.has(key);
    if (isOfSession) this.noted += 1;
    const wallMs = now.wallMs + (isConfirmed ? -1 : 1) * protocolLimits.clockDriftMsMax;
    const end = endAt(wallMs, now, this.noted, false);
    this.#note(isOfSession ? this.#ofSessions : this.#ofOtherKeys, key, end);
  }

  endOwner(owner: Value, except: string | undefined, { monotonicMs }: Now): void {
    this.#note(this.#ofOwners, owner, { atMs: monotonicMs, except });
  }

  get isEmpty(): boolean {
    return this.#ofSessions.size + this.#ofOtherKeys.size + this.#ofOwners.size === 0;
  }

  /** The owners for which `endOwner` was called at this monotonic time or later. */
  *ownersSince(sinceMs: number): Generator<Value> {
    for (const [owner, { atMs }] of [...this.#ofOwners].reverse()) if (atMs >= sinceMs) yield owner;
  }

  /**
   * Returns those of sessions that came after `noted` had this value, the oldest first. None covers
   * a session that is created from now on, since `forget` cannot cancel a copy. If the cluster time
   * has stepped, the earlier reading counts.
   */
  ofSessions(now: Now, noted = Number.NEGATIVE_INFINITY): PendingDestroy[] {
    const latestMs = now.wallMs - protocolLimits.clockDriftMsMax;
    const destroys: PendingDestroy[] = [];
    for (const [key, { atMs, wallMs, serial }] of this.#ofSessions) {
      if (serial <= noted) break;
      const endedMs = Math.max(0, Math.floor(Math.min(wallThen(atMs, now), wallMs, latestMs)));
      destroys.push({ idHash: hashOfText(key), endedMs });
    }
    return destroys.reverse();
  }

  /** Adds destroys of an earlier run, which are displaced before those of this one. */
  recall(destroys: readonly PendingDestroy[], now: Now): void {
    const newer = [...this.#ofSessions].reverse();
    for (const { idHash, endedMs } of destroys)
      this.#ofSessions.set(hashText(idHash), endAt(endedMs, now, recalled, true));
    for (const [key, end] of newer) this.#ofSessions.set(key, end);
    this.noted += 1;
  }

  /** Cancels a pending destroy, because a local client has created the session again. */
  forget(id: string): void {
    if (this.isEmpty) return;
    const key = hashText(this.#hashOf(id));
    this.#ofSessions.delete(key);
    this.#ofOtherKeys.delete(key);
  }

  has(idHash: Hash64): boolean {
    return this.#find(idHash) !== undefined;
  }

  #find(idHash: Hash64): SessionEnd | undefined {
    const key = hashText(idHash);
    return this.#ofSessions.peek(key) ?? this.#ofOtherKeys.peek(key);
  }

  /** Sessions with this id that were created up to this wall-clock time count as destroyed. */
  endedMs(id: string, now: Now): number | undefined {
    const end = this.#endOf(id);
    return end && endedMsOf(end, now);
  }

  /** Why the id may have a later life: one has arrived, or the destroy is of an earlier run. */
  doubtOf(id: string): "overtaken" | "recalled" | undefined {
    const end = this.#endOf(id);
    if (end?.isFixed !== true) return undefined;
    return end.serial === recalled ? "recalled" : "overtaken";
  }

  #endOf(id: string): SessionEnd | undefined {
    return this.isEmpty ? undefined : this.#find(this.#hashOf(id));
  }

  /**
   * Whether a client here destroyed this session before it arrived with `delta`. The tombstone of a
   * recalled destroy is backdated in full, so that counts only for the retention of tombstones.
   */
  include(session: Arrived, delta: SessionDelta, now: Now, retentionMs: number): boolean {
    const { id, life } = session;
    if (life?.alive !== true) return false;
    const pending = delta.life && this.#endOf(id);
    if (pending !== undefined) {
      const endedMs = endedMsOf(pending, now);
      if (pending.serial === recalled && endedMs <= now.wallMs - retentionMs) this.forget(id);
      else if (stampWallMs(life.stamp.time) <= endedMs) return true;
      // The time that a suspended node makes up must not carry the destroy past this later life.
      pending.wallMs = endedMs;
      pending.isFixed = true;
    }
    if (this.#ofOwners.size === 0 || !mayChangeOwner(delta)) return false;
    const owner = session.attributes.find(({ name }) => name === ownerName);
    const end = this.#ofOwners.peek(owner?.value ?? "");
    if (owner === undefined || end === undefined || end.except === id) return false;
    // This node has ended its own sessions already, and knows which ones were started since.
    if (owner.stamp.tag === this.#tag) return false;
    // Check the session's start too. A whole save restamps the owner, so the owner's stamp alone
    // could end a valid login that was made since.
    return this.#predates(owner.stamp, end, now) && this.#predates(life.stamp, end, now);
  }

  /** Whether a write was made before its writer could know of the destroy. */
  #predates({ time, tag }: Stamp, { atMs }: OwnerEnd, now: Now): boolean {
    const laterMs = stampWallMs(time) - wallThen(atMs, now);
    if (laterMs <= 0) return true;
    // A stamp tells only the millisecond of the write, and the partition has to cover all of that.
    return tag !== this.#tag && this.#partitions.wasPartitioned(tag, atMs, atMs + laterMs + 1);
  }

  #note<T extends {}>(ends: Lru<string, T>, key: string, end: T): void {
    if (ends.size >= limits.pendingDestroysMax && !ends.has(key))
      this.#counters.store.earlyEndsDropped += 1;
    ends.set(key, end);
  }
}

function endAt(wallMs: number, now: Now, serial: number, isFixed: boolean): SessionEnd {
  return { atMs: now.monotonicMs + (wallMs - now.wallMs), wallMs, isFixed, serial };
}

function endedMsOf({ atMs, wallMs, isFixed }: SessionEnd, now: Now): number {
  return isFixed ? Math.min(wallThen(atMs, now), wallMs) : wallThen(atMs, now);
}

/** The wall-clock time of an earlier monotonic time, by the present setting of the clock. */
function wallThen(atMs: number, { monotonicMs, wallMs }: Now): number {
  return wallMs - (monotonicMs - atMs);
}
