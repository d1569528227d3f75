import { limits as protocolLimits } from "../../protocol/limits.ts";
import {
  type Attribute,
  EndFlag,
  isMinorEnd,
  type Life,
  type SessionDelta,
  valueBytesOf,
} from "../../session/record.ts";
import { laterStamp, type Stamp, stampWallMs, tagMax, zeroStamp } from "../../session/stamp.ts";
import { backdatedStamp } from "../renewals/renewals.ts";
import { writerTags } from "../store/eviction/returning.ts";
import { latestOf, type Store } from "../store/store.ts";
import type { StoredRecord } from "../store/stored-record.ts";

/**
 * Stamps for a write under a lease. A plain write takes no lease, so one may be on its way that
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

  /** `present`: the stamp that a plain write would get. `begins`: the write begins a life. */
  constructor(store: Store, id: string, present: Stamp, wallMs: number, begins = false) {
    this.#present = present;
    this.#wallMs = wallMs;
    const record = store.peek(id);
    const least = leastStamp(store, id, record, begins) ?? present;
    this.#floor = laterStamp(least, record?.floor ?? zeroStamp);
    this.#expiry = laterStamp(least, record?.expiry.stamp ?? zeroStamp);
    const { time } = this.#after(zeroStamp);
    if (record === undefined || record.newest.time < time) return;
    for (const { name, stamp } of record.inPlace("", time)) this.#recent.set(name, stamp);
  }

  /** The stamp of a write that replaces all attributes. */
  get ofWhole(): Stamp {
    return this.#after([...this.#recent.values()].reduce(laterStamp, this.#floor));
  }

  get ofExpiry(): Stamp {
    return this.#after(this.#expiry);
  }

  /** `floor`: the one that the same write sets. */
  ofAttribute(name: string, floor = zeroStamp): Stamp {
    const replaced = laterStamp(this.#floor, this.#recent.get(name) ?? zeroStamp);
    return this.#after(laterStamp(replaced, floor));
  }

  /**
   * The next time after a backdated stamp, with this node's own tag. It is for readers that find the
   * writer by the tag, or that notice a write only by its time.
   */
  asOwn(backdated: Stamp): Stamp {
    const { time, tag } = this.#present;
    return { time: Math.min(backdated.time + 1, time), tag };
  }

  /** Clients compare the latest stamp of a session, and may ask for a read that includes it. */
  ofPatch(newest: Stamp): Stamp {
    return this.asOwn(this.#after(newest));
  }

  #after(replaced: Stamp): Stamp {
    const present = this.#present;
    // Other parts rely on the order of the stamps that have this node's tag.
    const tag = present.tag ^ writerTags;
    const aheadMs = this.#wallMs + protocolLimits.clockDriftMsMax;
    const early = backdatedStamp(replaced, tag, aheadMs);
    const stamp = (early && withWriter(early, tag)) ?? afterOverflow(replaced, tag);
    return stamp.time < present.time ? stamp : present;
  }
}

/** Raises a tag until it shows this writer, or a second write of one request would look like a return. */
function withWriter(stamp: Stamp, writer: number): Stamp | undefined {
  const tag = stamp.tag + ((writer - stamp.tag) & (writerTags - 1));
  return tag <= tagMax ? { time: stamp.time, tag } : undefined;
}

/** The tag saturates first, since a plain write that has seen the replaced one may have the next time. */
function afterOverflow(replaced: Stamp, writer: number): Stamp {
  const tag = tagMax - writerTags + 1 + (writer & (writerTags - 1));
  return tag > replaced.tag
    ? { time: replaced.time, tag }
    : { time: replaced.time + 1, tag: writer };
}

/**
 * A new life has to be later than all that peers may still have of the last one. That includes an
 * end that is stamped just after its last write. Returns undefined if this node cannot tell.
 */
function leastStamp(
  store: Store,
  id: string,
  record: StoredRecord | undefined,
  begins: boolean,
): Stamp | undefined {
  if (record?.place === "tombstones" || (record?.life.alive && !begins)) return zeroStamp;
  if (store.needsFetch(id)) return undefined;
  const time = record?.life.alive ? latestOf(record) : store.forgottenTime;
  return { time: time + 1, tag: tagMax };
}

/**
 * Makes a tombstone yield to writes that its command has not seen. An update has no life with which
 * it could win. So the floor is backdated, which lets its attributes stay, and the flags tell by
 * how much; see `revivalOf`.
 */
export function yielding(end: SessionDelta, early: Backdating): SessionDelta {
  const floor = early.ofWhole;
  // The TTL ends with the key, unless the plain write sets one.
  const expiry = { stamp: early.ofExpiry, idleMs: 0, idleDeadlineMs: 0 };
  const life = end.life as Life;
  const lead = life.stamp.time - floor.time;
  const absoluteDeadlineMs = life.absoluteDeadlineMs + lead * EndFlag.lead;
  return { ...end, floor, expiry, life: { ...life, absoluteDeadlineMs } };
}

export function isYielding(life: Life): boolean {
  return isMinorEnd(life) && life.absoluteDeadlineMs >= EndFlag.lead;
}

/**
 * Returns the life that follows a yielding tombstone, if a plain write has raced with it. Each node
 * that has both makes the same one. Writes that went on behind a partition revive nothing.
 */
export function revivalOf(record: StoredRecord, absoluteMs: number): SessionDelta | undefined {
  const { id, life, floor } = record;
  if (!isYielding(life) || life.stamp.tag === tagMax) return undefined;
  const { time, tag } = life.stamp;
  const endedMs = stampWallMs(time);
  if (stampWallMs(record.newest.time) > endedMs + protocolLimits.underWayMs) return undefined;
  const seenTime = time - Math.floor(life.absoluteDeadlineMs / EndFlag.lead);
  const isUnseen = (each: Attribute) => each.stamp.time > seenTime && valueBytesOf(each) >= 0;
  if (!record.some(isUnseen)) return undefined;
  const absoluteDeadlineMs = absoluteMs === 0 ? 0 : endedMs + absoluteMs;
  return {
    id,
    life: { stamp: { time, tag: tag + 1 }, alive: true, absoluteDeadlineMs },
    floor: floor.time > 0 ? floor : undefined,
    attributes: [],
    expiry: undefined,
  };
}

/** Whether a deletion has removed the backdated content of a key, though not its later life. */
export function isErased({ count, floor, life }: StoredRecord): boolean {
  return count === 0 && floor.tag !== 0 && floor.time < life.stamp.time;
}
