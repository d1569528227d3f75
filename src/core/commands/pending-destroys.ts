import { type Lru, lru } from "../../base/lru.ts";
import type { Now } from "../../base/now.ts";
import { ownerName } from "../../base/stored-names.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { type Hash64, hashOfText, hashText } from "../../session/fingerprint.ts";
import type { Attribute, Life, SessionDelta, Value } from "../../session/record.ts";
import { type Stamp, stampWallMs } from "../../session/stamp.ts";
import type { Counters } from "../counters.ts";
import type { Partitions } from "../reconcile/partitions.ts";
import { mayChangeOwner } from "../store/change.ts";
import type { Store } from "../store/store.ts";
import type { Cause } from "./causes.ts";
import type { Ending } from "./commands.ts";
import { limits } from "./limits.ts";

interface Parts {
  readonly tag: number;
  readonly store: Store;
  readonly partitions: Pick<Partitions, "wasPartitioned">;
  readonly counters: Counters;
}

/** A stored record, or a whole delta that did not fit into the store. */
export interface Arrived {
  readonly id: string;
  readonly life: Life | undefined;
  readonly attributes: readonly Attribute[];
}

/**
 * What this node held of a session before it arrived, if that may hide a later life of its id:
 *
 * - "expired": an update has revived an expired record. The update may belong to a later life, whose
 *   create is still on its way.
 * - "stub": the node had only a stub, which may stand for a later life. Or its table of stubs is
 *   full, so that a later life may have passed without leaving one.
 * - "restored": the record was here before its destroy came back from the disk. A later life may
 *   have begun while this node was stopped.
 */
export type HeldBefore = "expired" | "stub" | "restored";

/** Sessions with this id that were created up to the cutoff `endedMs`, a cluster time, are destroyed. */
export interface PendingDestroy {
  readonly idHash: Hash64;
  readonly endedMs: number;
}

type State =
  /** No later life of the id has arrived. */
  | "waiting"
  /** A later life has arrived, and was spared. A copy of the earlier life may still follow. */
  | "overtaken"
  /** The destroy is of an earlier run, so a later life may have begun unseen. This state is final. */
  | "recalled";

/** A pending destroy of one id. It ends the lives that began up to its cutoff; see `cutoffMsOf`. */
interface IdDestroy {
  state: State;
  /** The cutoff by the monotonic clock. */
  readonly monotonicMs: number;
  /** The cutoff by the cluster time, as of the destroy or of the last later life that arrived. */
  wallMs: number;
  /** The value of `version` after this destroy. */
  readonly version: number;
  readonly cause: Cause;
}

/** A recalled destroy is older than every destroy of this run. */
const recalledVersion = -1;

/** A pending destroy of all sessions of an owner but one. */
interface OwnerDestroy {
  readonly monotonicMs: number;
  readonly except: string | undefined;
  readonly cause: Cause;
}

/**
 * Remembers destroy commands for sessions that this node does not have, and says which arriving
 * sessions they end. A logout can overtake its session:
 *
 * 1. A user logs in on node A. The session is delayed on its way to node B, or a partition holds it back.
 * 2. The user logs out on B. B does not know the id, so it only remembers the destroy and a cutoff time.
 * 3. The session arrives on B. `ends` finds that its life began before the cutoff.
 * 4. `Sessions.arrived` writes a tombstone, which ends the session in the whole cluster.
 *
 * B tells no peer in step 2, because most unknown ids belong to no session (old cookies, bots), and a
 * tombstone for each would cost every node memory for a day. Asking the peers first would cost a
 * round trip, and would miss a session that is still in transit.
 *
 * The id may also be used again, and that later life has to survive:
 *
 * 1. B remembers a destroy, as above.
 * 2. Node C creates a session with the same id, after the cutoff. B spares this later life when it
 *    arrives, and the destroy is now "overtaken".
 * 3. B evicts the later life. With a backing store, not even a stub of that life stays on B. Then a
 *    copy of the earlier life arrives from A.
 * 4. A tombstone with the present time would end both lives. So `backdatedMs` dates the tombstone
 *    back to the cutoff, whenever B has a sign of a later life.
 *
 * "Log out everywhere" is remembered by its owner, and races with a partition:
 *
 * 1. A client of B ends all sessions of an owner, while A is cut off.
 * 2. A goes on serving one of those sessions, and gives it a new id. Frameworks and other languages
 *    do that by a create and a destroy, so the new record does not tell what it stems from.
 * 3. The partition ends, and the new record arrives on B with a stamp after the destroy.
 * 4. B ends the record, because its writer has been partitioned since the destroy. That also ends
 *    the owner's real logins on A, which cannot be told apart.
 *
 * Only the latest `pendingDestroysMax` destroys of each kind are remembered. `StoredDestroys` carries
 * those of sessions through a restart, and `StubChecks` fetches a session that arrives only as a stub.
 */
export class PendingDestroys {
  /** Grows with each new destroy of a session, so that the disk can tell whether there are new ones. */
  version = 0;
  readonly #parts: Parts;
  /** The keys are hashed ids, since a stub has nothing else. */
  readonly #ofSessions = lru<string, IdDestroy>(limits.pendingDestroysMax);
  /** Apps delete missing cache keys all the time, which must not displace logouts. */
  readonly #ofOtherKeys = lru<string, IdDestroy>(limits.pendingDestroysMax);
  readonly #ofOwners = lru<Value, OwnerDestroy>(limits.pendingDestroysMax);

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Remembers a destroy of an id. It replaces an earlier destroy of that id, and is "waiting". */
  endSession(id: string, { isConfirmed, isMinor }: Ending, now: Now, cause: Cause): void {
    const key = hashText(this.#parts.store.records.hashOf(id));
    // An id that is listed as a session stays in that list, since `#find` looks there first.
    const isOfSession = !isMinor || this.#ofSessions.has(key);
    if (isOfSession) this.version += 1;
    // With clock skew, a session may be stamped later than a destroy that followed it. Ids are almost
    // never reused, so the cutoff is later than the destroy by the largest accepted skew, 500 ms.
    // With `isConfirmed`, the client's writes wait for all peers, so the client has seen every earlier
    // session, unless there is a partition. The cutoff is then earlier by that skew, so that the
    // destroy never ends a lock or cache entry that was created again.
    const skewMs = protocolLimits.clockDriftMsMax;
    const cutoffMs = isConfirmed ? now.wallMs - skewMs : now.wallMs + skewMs;
    const destroy = idDestroy("waiting", cutoffMs, this.version, now, cause);
    this.#remember(isOfSession ? this.#ofSessions : this.#ofOtherKeys, key, destroy);
  }

  /** Remembers a destroy of an owner. It has no margin for skew, since owners log in again at once. */
  endOwner(owner: Value, except: string | undefined, { monotonicMs }: Now, cause: Cause): void {
    this.#remember(this.#ofOwners, owner, { monotonicMs, except, cause });
  }

  /** Cancels the pending destroy of an id, as when a local client has created the session again. */
  cancel(id: string): void {
    if (this.isEmpty) return;
    const key = hashText(this.#parts.store.records.hashOf(id));
    this.#ofSessions.delete(key);
    this.#ofOtherKeys.delete(key);
  }

  get isEmpty(): boolean {
    return this.#ofSessions.size + this.#ofOtherKeys.size + this.#ofOwners.size === 0;
  }

  has(idHash: Hash64): boolean {
    return this.#find(idHash) !== undefined;
  }

  /** The owners for which `endOwner` was called at this monotonic time or later. */
  *ownersSince(sinceMs: number): Generator<Value> {
    for (const [owner, { monotonicMs }] of [...this.#ofOwners].reverse())
      if (monotonicMs >= sinceMs) yield owner;
  }

  /** Returns the destroys of sessions that came after this `version`, for the disk, the oldest first. */
  toStore(now: Now, afterVersion = Number.NEGATIVE_INFINITY): PendingDestroy[] {
    // `cancel` cannot reach the disk's copy, so that copy must end no session created from now on.
    const latestMs = now.wallMs - protocolLimits.clockDriftMsMax;
    const destroys: PendingDestroy[] = [];
    for (const [key, { monotonicMs, wallMs, version }] of this.#ofSessions) {
      if (version <= afterVersion) break;
      // If the cluster time has stepped, the earlier of the two readings counts.
      const cutoffMs = Math.min(wallThen(monotonicMs, now), wallMs, latestMs);
      destroys.push({ idHash: hashOfText(key), endedMs: Math.max(0, Math.floor(cutoffMs)) });
    }
    return destroys.reverse();
  }

  /**
   * Adds destroys of an earlier run. If this run has a destroy of the same id, that destroy counts.
   * A full list drops the destroys of the earlier run first.
   */
  addRecalled(destroys: readonly PendingDestroy[], now: Now): void {
    const newer = [...this.#ofSessions].reverse();
    for (const { idHash, endedMs } of destroys)
      this.#ofSessions.set(
        hashText(idHash),
        idDestroy("recalled", endedMs, recalledVersion, now, "unknown"),
      );
    for (const [key, destroy] of newer) this.#ofSessions.set(key, destroy);
    this.version += 1;
  }

  /**
   * If a pending destroy ends this session, which has arrived with `delta`, this returns its cause. Call
   * it for each arrival, since it also notices a later life. A destroy stays pending after it has ended a session.
   */
  ends(session: Arrived, delta: SessionDelta, now: Now, retentionMs: number): Cause | undefined {
    const { life } = session;
    // The session has ended already, or its create is yet to arrive and will be judged then.
    if (life?.alive !== true) return undefined;
    // A delta without a life changes a session whose life was judged when it arrived.
    if (delta.life !== undefined && this.#endsById(session.id, life, now, retentionMs))
      return this.#ofId(session.id)?.cause;
    return this.#ownerDestroyOf(session, life, delta, now)?.cause;
  }

  #endsById(id: string, life: Life, now: Now, retentionMs: number): boolean {
    const destroy = this.#ofId(id);
    if (destroy === undefined) return false;
    const cutoffMs = cutoffMsOf(destroy, now);
    // A recalled destroy's tombstone is dated at the cutoff, so its retention would be over already.
    // A later date could end a life that began while this node was stopped. So the destroy is dropped.
    if (destroy.state === "recalled" && cutoffMs <= now.wallMs - retentionMs) {
      this.cancel(id);
      return false;
    }
    if (stampWallMs(life.stamp.time) <= cutoffMs) return true;
    // This is a later life. From now on the cutoff must not move past it; see `ignoresForwardSteps`.
    destroy.wallMs = cutoffMs;
    if (destroy.state === "waiting") destroy.state = "overtaken";
    return false;
  }

  /** Returns the destroy of its owner that ends the session, if any. */
  #ownerDestroyOf(session: Arrived, life: Life, delta: SessionDelta, now: Now) {
    // Most of the time no owner has a pending destroy, and the search for the owner is skipped.
    if (this.#ofOwners.size === 0) return undefined;
    // The session's owner was judged when it arrived.
    if (!mayChangeOwner(delta)) return undefined;
    // Only now, since a stored record copies all its attributes for this.
    const { id, attributes } = session;
    const owner = attributes.find(({ name }) => name === ownerName);
    if (owner === undefined) return undefined;
    const destroy = this.#ofOwners.peek(owner.value ?? "");
    if (destroy === undefined) return undefined;
    // The user has asked to stay logged in with this session.
    if (destroy.except === id) return undefined;
    // This node has ended its own sessions already, and knows which ones were started since.
    if (owner.stamp.tag === this.#parts.tag) return undefined;
    // The user has logged in since the destroy.
    if (!this.#predates(owner.stamp, destroy, now)) return undefined;
    // A whole save restamps the owner, so the owner's stamp alone could end a valid login that was
    // made since. The session's start must predate the destroy too.
    return this.#predates(life.stamp, destroy, now) ? destroy : undefined;
  }

  /** Whether a write was made before its writer could know of the destroy. */
  #predates({ time, tag }: Stamp, { monotonicMs }: OwnerDestroy, now: Now): boolean {
    const laterMs = stampWallMs(time) - wallThen(monotonicMs, now);
    if (laterMs <= 0) return true;
    // This node knew of its own destroy at once.
    if (tag === this.#parts.tag) return false;
    // A stamp tells only the millisecond of the write, and the partition has to cover all of that.
    return this.#parts.partitions.wasPartitioned(tag, monotonicMs, monotonicMs + laterMs + 1);
  }

  /**
   * For a session that `ends` has chosen, returns the time to which its tombstone is dated back,
   * so that it spares a later life of the id. Returns undefined if the tombstone gets the present time.
   */
  backdatedMs(
    id: string,
    held: HeldBefore | undefined,
    now: Now,
    retentionMs: number,
  ): number | undefined {
    const destroy = this.#ofId(id);
    // Only a destroy of the owner has ended the session, and that says nothing about its id.
    if (destroy === undefined) return undefined;
    // This node has no sign of a later life.
    if (destroy.state === "waiting" && held === undefined) return undefined;
    const cutoffMs = cutoffMsOf(destroy, now);
    // The update may belong to a life that began just after the cutoff. The earlier life may still be
    // in use on a node that was cut off, but even a tombstone past its retention ends that life: this
    // node has the record, so the tombstone stays as an aged one while an older copy could be alive.
    if (held === "expired") return cutoffMs;
    // The later life may have begun at any time while this node was stopped.
    if (destroy.state === "recalled") return cutoffMs;
    // Retention counts from a tombstone's stamp, and must not run out before peers receive it. So the
    // tombstone is dated back by at most half the retention. A later life that began before that date
    // ends too.
    return Math.max(cutoffMs, now.wallMs - retentionMs / 2);
  }

  #ofId(id: string): IdDestroy | undefined {
    return this.isEmpty ? undefined : this.#find(this.#parts.store.records.hashOf(id));
  }

  #find(idHash: Hash64): IdDestroy | undefined {
    const key = hashText(idHash);
    return this.#ofSessions.peek(key) ?? this.#ofOtherKeys.peek(key);
  }

  #remember<T extends {}>(destroys: Lru<string, T>, key: string, destroy: T): void {
    if (destroys.size >= limits.pendingDestroysMax && !destroys.has(key))
      this.#parts.counters.store.earlyEndsDropped += 1;
    destroys.set(key, destroy);
  }
}

function idDestroy(
  state: State,
  cutoffMs: number,
  version: number,
  now: Now,
  cause: Cause,
): IdDestroy {
  const monotonicMs = now.monotonicMs + (cutoffMs - now.wallMs);
  return { state, monotonicMs, wallMs: cutoffMs, version, cause };
}

/**
 * The cutoff in the present cluster time. It follows the monotonic clock, since the cluster time may
 * be corrected before the session arrives.
 */
function cutoffMsOf(destroy: IdDestroy, now: Now): number {
  const followedMs = wallThen(destroy.monotonicMs, now);
  return ignoresForwardSteps(destroy) ? Math.min(followedMs, destroy.wallMs) : followedMs;
}

/**
 * The cluster time also steps forward when a suspended node makes up the time that it has missed.
 * That step would carry the cutoff past a later life, so it is ignored once there may be one.
 */
function ignoresForwardSteps({ state }: IdDestroy): boolean {
  return state !== "waiting";
}

/** The cluster time of an earlier monotonic time, by the present setting of the clock. */
function wallThen(atMs: number, { monotonicMs, wallMs }: Now): number {
  return wallMs - (monotonicMs - atMs);
}
