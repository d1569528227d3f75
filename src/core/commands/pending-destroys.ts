import { BoundedMap } from "../../base/bounded-map.ts";
import type { Now } from "../../base/now.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import {
  type Attribute,
  type Life,
  ownerName,
  type SessionDelta,
  type Value,
} from "../../session/record.ts";
import { stampWallMs } from "../../session/stamp.ts";
import type { Counters } from "../counters.ts";
import { mayChangeOwner } from "../store/change.ts";
import { limits } from "./limits.ts";

/** A session as it is here now: a record, or a whole delta for which there was no room. */
export interface Arrived {
  readonly id: string;
  readonly life: Life | undefined;
  readonly attributes: readonly Attribute[];
}

interface OwnerEnd {
  readonly atMs: number;
  readonly except: string | undefined;
}

/**
 * Remembers destroys of sessions that have not arrived here. Most such ids belong to no session
 * (old cookies, bots), so no peer is told: a tombstone for each would cost every node memory for a
 * day. To ask the peers first would cost a round trip, and would miss a session that is still on
 * its way. If the session arrives after all, it was on its way or beyond a partition, and is
 * destroyed for the whole cluster.
 *
 * Only sessions that were started before the destroy are ended. Where clocks differ, a session may
 * be stamped later than a destroy that followed it. An id hardly ever comes twice, so for ids the
 * whole difference that accepted clocks can have counts as before. Owners log in again at once, so
 * for owners the stamps are taken literally. A client whose writes wait for all peers has seen every
 * earlier session, unless there is a partition. Its destroy ends only what is older by that whole
 * difference, and so never a lock or a cache entry that is made again.
 *
 * Only the latest destroys are remembered, and only in this process. Their times are kept by the
 * monotonic clock, since the wall clock may be corrected before the session arrives.
 */
export class PendingDestroys {
  readonly #tag: number;
  readonly #counters: Counters;
  readonly #ofSessions = new BoundedMap<string, number>(limits.earlyEndsMax);
  readonly #ofOwners = new BoundedMap<Value, OwnerEnd>(limits.earlyEndsMax);

  /** `tag`: the tag of this node's stamps. */
  constructor(tag: number, counters: Counters) {
    this.#tag = tag;
    this.#counters = counters;
  }

  endSession(id: string, isConfirmed: boolean, { monotonicMs }: Now): void {
    this.#note(
      this.#ofSessions,
      id,
      monotonicMs + (isConfirmed ? -1 : 1) * protocolLimits.clockDriftMsMax,
    );
  }

  endOwner(owner: Value, except: string | undefined, { monotonicMs }: Now): void {
    this.#note(this.#ofOwners, owner, { atMs: monotonicMs, except });
  }

  /** A client here starts the session anew: from now on the later stamp wins, as usual. */
  forget(id: string): void {
    this.#ofSessions.delete(id);
  }

  /** Whether a client here destroyed this session before it arrived with `delta`. */
  include(session: Arrived, delta: SessionDelta, now: Now): boolean {
    const { id, life } = session;
    if (life?.alive !== true) return false;
    const endedMs = delta.life === undefined ? undefined : this.#ofSessions.get(id);
    if (endedMs !== undefined && stampWallMs(life.stamp.time) <= wallThen(endedMs, now))
      return true;
    if (this.#ofOwners.size === 0 || !mayChangeOwner(delta)) return false;
    const owner = session.attributes.find(({ name }) => name === ownerName);
    const end = this.#ofOwners.get(owner?.value ?? "");
    if (owner === undefined || end === undefined || end.except === id) return false;
    // This node has ended its own sessions already, and knows which ones were started since.
    if (owner.stamp.tag === this.#tag) return false;
    return stampWallMs(owner.stamp.time) <= wallThen(end.atMs, now);
  }

  #note<T>(ends: Map<string, T>, key: string, end: T): void {
    if (ends.size >= limits.earlyEndsMax && !ends.has(key))
      this.#counters.store.earlyEndsDropped += 1;
    ends.set(key, end);
  }
}

/** The wall-clock time of an earlier monotonic time, by the present setting of the clock. */
function wallThen(atMs: number, { monotonicMs, wallMs }: Now): number {
  return wallMs - (monotonicMs - atMs);
}
