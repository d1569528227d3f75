import { limits as protocolLimits } from "../../protocol/limits.ts";
import { isKeepMark } from "../../session/keep-mark.ts";
import { type Attribute, type SessionDelta, valueBytesOf } from "../../session/record.ts";
import {
  compareStamps,
  laterStamp,
  type Stamp,
  stampWallMs,
  zeroStamp,
} from "../../session/stamp.ts";
import { isYielding, seenTimeOf } from "../../session/tombstone.ts";
import {
  conditionalStamp,
  isConcurrentFloor,
  lastReleaseStamp,
  ownStampAfter,
  successorStamp,
} from "../../session/write-stamps.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import { limits } from "./limits.ts";
import { isKept } from "./session-size.ts";

/**
 * Stamps for a write under a lease. A plain write takes no lease, so one may be in flight that
 * the command has not seen. The only order that explains the command's reply is then: first the
 * command, then the plain write. So the plain write has to win, as in Hermes (Katsarakis et al.
 * 2020), and the command stamps each component as early as it can: just after the stamp that it
 * replaces, or 200 ms in the past if that is later. A write that is slower has left this node out.
 *
 * These are the stamps of a renewal, made later by as much as clocks may differ. So they lose
 * against every plain write that has seen the replaced one, however many of them follow each
 * other, and they win against deferred renewals. Peers merge them like any others.
 *
 * The life of a record is never backdated, since flushes, logouts and retention go by its stamp.
 */
export class Backdating {
  readonly #present: Stamp;
  readonly #wallMs: number;
  /** The stamps that may be later than a backdated one. */
  readonly #recent = new Map<string, Stamp>();
  readonly #floor: Stamp;
  readonly #expiry: Stamp;

  /** `present` is the stamp that a plain write would get. `begins` is true for a create. */
  constructor(store: Store, id: string, present: Stamp, wallMs: number, begins = false) {
    this.#present = present;
    this.#wallMs = wallMs;
    const record = store.peek(id);
    const least = leastStamp(store, id, record, begins) ?? present;
    this.#floor = laterStamp(least, record?.floor ?? zeroStamp);
    this.#expiry = laterStamp(least, record?.expiry.stamp ?? zeroStamp);
    const { time } = this.#after(zeroStamp);
    if (record === undefined || record.newest.time < time) return;
    for (const each of record.inPlace("", time)) {
      // A keep mark may have the stamp of a plain write that is still in flight.
      if (!isKeepMark(each)) this.#recent.set(each.name, each.stamp);
    }
  }

  /** The stamp of a write that replaces all attributes. */
  get ofWhole(): Stamp {
    return this.#after([...this.#recent.values()].reduce(laterStamp, this.#floor));
  }

  /**
   * The floor and the removals of a deletion. A floor after the latest field would also remove an
   * earlier one that is still in flight from a third node. So recent fields are removed by name.
   */
  ofDeletion(record: StoredRecord): { floor: Stamp; attributes: Attribute[] } {
    if (this.#recent.size > limits.deletionRemovalsMax)
      return { floor: this.ofWhole, attributes: [] };
    const floor = this.#after(this.#floor);
    const attributes = record
      .inPlace("", floor.time)
      .filter((each) => isKept(each) && compareStamps(each.stamp, floor) >= 0)
      .map(({ name }) => ({ name, stamp: this.ofAttribute(name), value: undefined }));
    return { floor, attributes };
  }

  get ofExpiry(): Stamp {
    return this.#after(this.#expiry);
  }

  /** `floor` is the floor that the same write sets, if any. */
  ofAttribute(name: string, floor = zeroStamp): Stamp {
    const replaced = laterStamp(this.#floor, this.#recent.get(name) ?? zeroStamp);
    return this.#after(laterStamp(replaced, floor));
  }

  /** Clients compare the latest stamp of a session, and may ask for a read that includes it. */
  ofPatch(newest: Stamp): Stamp {
    return ownStampAfter(this.#after(newest), this.#present);
  }

  #after(replaced: Stamp): Stamp {
    return conditionalStamp(replaced, this.#present, this.#wallMs);
  }
}

/**
 * Returns the lower bound for the stamps of a create, or undefined if unknown. They must follow all
 * that peers may have of the previous record, including a backdated destroy.
 */
function leastStamp(
  store: Store,
  id: string,
  record: StoredRecord | undefined,
  begins: boolean,
): Stamp | undefined {
  if (record?.life.alive ? !begins : record?.hasEnded) return zeroStamp;
  if (store.needsFetch(id)) return undefined;
  const time = record?.life.alive ? latestOf(record) : store.forgottenTime;
  return lastReleaseStamp(time);
}

/**
 * Recreates a conditionally deleted key if a plain write raced with the deletion. Every node that has
 * both computes the same delta. Later writes behind a partition revive nothing.
 */
export function revivalOf(record: StoredRecord, absoluteMs: number): SessionDelta | undefined {
  const { id, life, floor } = record;
  const stamp = isYielding(life) ? successorStamp(life.stamp) : undefined;
  if (stamp === undefined) return undefined;
  const endedMs = stampWallMs(stamp.time);
  if (stampWallMs(record.newest.time) > endedMs + protocolLimits.underWayMs) return undefined;
  const seenTime = seenTimeOf(life);
  const isUnseen = (each: Attribute) => each.stamp.time > seenTime && valueBytesOf(each) >= 0;
  if (!record.some(isUnseen)) return undefined;
  const absoluteDeadlineMs = absoluteMs === 0 ? 0 : endedMs + absoluteMs;
  return {
    id,
    life: { stamp, alive: true, absoluteDeadlineMs },
    floor: floor.time > 0 ? floor : undefined,
    attributes: [],
    expiry: undefined,
  };
}

/** Whether a deletion removed a key's backdated content, but lost to its later create stamp. */
export function isErased({ count, floor, life }: StoredRecord): boolean {
  return count === 0 && !isConcurrentFloor(floor) && floor.time < life.stamp.time;
}
