/**
 * Distinguishes a session whose user has returned from one that a single request created, as every
 * request of a crawler does. Such a request may write several times, but on one node and within a
 * moment. The stamps show this, so all nodes agree, even after a restart or a join.
 */
import { limits } from "../../../protocol/limits.ts";
import type { SessionDelta, SessionState } from "../../../session/record.ts";
import { type Stamp, stampsPerMs } from "../../../session/stamp.ts";

/** A write so much later than the create is of another visit. */
export const visitTime: number = limits.oneVisitMs * stampsPerMs;

/** Two tags are of one node if they are equal modulo this, since a backdated stamp changes the rest. */
export const writerTags = 4_096;

/**
 * The stamps of a session that has just got a new id show one visit. So it gets this removed
 * attribute, which no client sees, if its user had returned under the old id.
 */
export const heirMark = { name: "sessioncast.inheritedStanding", value: undefined } as const;

export function hasReturned({ life, expiry, attributes }: SessionDelta | SessionState): boolean {
  if (life?.alive !== true) return false;
  const begun = life.stamp;
  return (
    (expiry !== undefined && isOfLaterVisit(expiry.stamp, begun)) ||
    attributes.some(({ name, stamp }) => isOfLaterVisit(stamp, begun) || name === heirMark.name)
  );
}

export function isOfLaterVisit({ time, tag }: Stamp, begun: Stamp): boolean {
  if (time >= begun.time + visitTime) return true;
  return time > begun.time && (tag - begun.tag) % writerTags !== 0;
}
