/**
 * Distinguishes a session whose user has returned from one that a single request created, as every
 * request of a crawler does. Such a request may write several times, but on one node and within a
 * moment. The stamps show this, so all nodes agree, even after a restart or a join.
 */

import { returnedMarkName } from "../../../base/stored-names.ts";
import type { SessionDelta, SessionState } from "../../../session/record.ts";
import { isOfLaterVisit } from "../../../session/write-stamps.ts";

export const returnedMark = { name: returnedMarkName, value: undefined } as const;

export function hasReturned({ life, expiry, attributes }: SessionDelta | SessionState): boolean {
  if (life?.alive !== true) return false;
  const begun = life.stamp;
  return (
    (expiry !== undefined && isOfLaterVisit(expiry.stamp, begun)) ||
    attributes.some(({ name, stamp }) => isOfLaterVisit(stamp, begun) || name === returnedMark.name)
  );
}
