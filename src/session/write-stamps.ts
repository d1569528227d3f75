/**
 * The stamps of each kind of write. A plain write takes the present time. The other kinds are
 * backdated, so that they lose against writes that their node has not seen yet. Peers merge all
 * stamps alike, and only this file computes or interprets the special ones.
 *
 * The table shows which write wins if two nodes replace the same component, each unaware of the
 * other, and the write of the row comes a moment after that of the column:
 *
 *                   plain     conditional   renewal   visit
 *     plain         row       row           row       row
 *     conditional   column    row           row       row
 *     renewal       column    column        row       row
 *     visit         column    column        column    either
 *
 * A lock's release ends the life that its node has seen, and loses against any later one. Concurrent
 * creates of a collection keep each other's attributes.
 */
import { limits } from "./limits.ts";
import { type Stamp, stampsPerMs, stampTimeOf, stampWallMs, tagMax } from "./stamp.ts";

const visitTime = limits.oneVisitMs * stampsPerMs;
const writerTags = limits.writerTagsMax;
/** Writes do not count this far within a millisecond, so none of them has the stamp of a backdated one. */
const backdatedCount = stampsPerMs / 2 - 1;

/** The stamp that tells peers of a user's second visit. It loses against every real change. */
export function visitStamp(begun: Stamp, tag: number): Stamp {
  return { time: begun.time + visitTime, tag };
}

/** Whether a write at this stamp time may belong to the request that created the record. */
export function isInFirstVisit(time: number, begunTime: number): boolean {
  return time < begunTime + visitTime;
}

/** Whether a stamp is of a later request than the one at `since`, and no mere `visitStamp`. */
export function isAfterVisit(stamp: Stamp, since: Stamp): boolean {
  return stamp.time > since.time + visitTime;
}

/** Whether a write is of another request than the create: it is much later, or of another node. */
export function isOfLaterVisit({ time, tag }: Stamp, begun: Stamp): boolean {
  if (!isInFirstVisit(time, begun.time)) return true;
  return time > begun.time && (tag - begun.tag) % writerTags !== 0;
}

/** Whether a stamp may be of the boot with this tag. A conditional write keeps only part of the tag. */
export function mayBeOfWriter({ tag }: Stamp, writer: number): boolean {
  return (tag - writer) % writerTags === 0;
}

/** When a value with this stamp was written, also if a conditional command has backdated it. */
export function writtenMsOf({ time }: Stamp): number {
  const isBackdated = time % stampsPerMs === backdatedCount;
  return stampWallMs(time) + (isBackdated ? limits.conditionalBackdatedMs : 0);
}

/**
 * The stamp of a deferred renewal. Returns undefined if there is none, as in a record's first visit,
 * where it would hide that the user has returned.
 */
export function renewalStamp(
  replaced: Stamp,
  begun: Stamp,
  tag: number,
  wallMs: number,
): Stamp | undefined {
  const stamp = backdatedStamp(replaced, tag, wallMs);
  return stamp && isAfterVisit(stamp, begun) ? stamp : undefined;
}

/** The stamp of a write under a lease. `present` is the one that a plain write would get. */
export function conditionalStamp(replaced: Stamp, present: Stamp, wallMs: number): Stamp {
  // Other parts rely on the order of the stamps that have this node's tag.
  const tag = present.tag ^ writerTags;
  const aheadMs = wallMs + (limits.renewalBackdatedMs - limits.conditionalBackdatedMs);
  const early = backdatedStamp(replaced, tag, aheadMs);
  const stamp = (early && withWriter(early, tag)) ?? afterOverflow(replaced, tag);
  return stamp.time < present.time ? stamp : present;
}

/**
 * The next time after a conditional stamp, with this node's own tag. It is for readers that find the
 * writer by the tag, or that notice a write only by its time.
 */
export function ownStampAfter(conditional: Stamp, { time, tag }: Stamp): Stamp {
  return { time: Math.min(conditional.time + 1, time), tag };
}

/** The stamp that releases a lock or discards garbage. `latestTime` is the latest in the record. */
export function releaseStamp(latestTime: number, tag: number): Stamp {
  return { time: latestTime + 1, tag };
}

/** The stamp of a destroy from `endedMs` that is written only now. It ends `life`, and no later one. */
export function lateDestroyStamp(life: Stamp, endedMs: number, { time, tag }: Stamp): Stamp {
  return { time: Math.min(Math.max(life.time + 1, stampTimeOf(endedMs)), time), tag };
}

/** No node's release of a record is stamped later than this. */
export function lastReleaseStamp(latestTime: number): Stamp {
  return releaseStamp(latestTime, tagMax);
}

/** The stamp that revives a tombstone or changes its term. Every node computes the same one. */
export function successorStamp({ time, tag }: Stamp): Stamp | undefined {
  return tag === tagMax ? undefined : { time, tag: tag + 1 };
}

/** No write that is stamped before this time is still on its way among nodes in reach. */
export function settledTime(wallMs: number): number {
  return Math.max(1, stampTimeOf(wallMs - limits.redisTogetherMs));
}

/** The floor of a create that keeps concurrent creates, and removes all up to `lastTime`. */
export function concurrentFloor(lastTime: number, wallMs: number): Stamp {
  return { time: Math.max(lastTime + 1, settledTime(wallMs)), tag: 0 };
}

/** Whether a floor keeps concurrent creates, as that of a record without any floor does too. */
export function isConcurrentFloor({ tag }: Stamp): boolean {
  return tag === 0;
}

/**
 * Returns a stamp in the past that is later than the replaced one. If that is recent, only its tag
 * grows, by the time elapsed. So such stamps of several nodes keep their order, and any write that
 * has seen the replaced one has a later time. Returns undefined if the tag would overflow.
 */
function backdatedStamp(replaced: Stamp, own: number, wallMs: number): Stamp | undefined {
  const time = stampTimeOf(wallMs - limits.renewalBackdatedMs) + backdatedCount;
  if (time > replaced.time) return { time, tag: own };
  const sinceMs = Math.max(0, Math.floor(wallMs) - stampWallMs(replaced.time));
  const tag = replaced.tag + sinceMs * writerTags + (own % writerTags) + 1;
  return tag <= tagMax ? { time: replaced.time, tag } : undefined;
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
