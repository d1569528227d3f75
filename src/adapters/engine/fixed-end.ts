import { endName } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { isMixed } from "./owner-marks.ts";

/** Returns undefined if the session lives for as long as it is used. */
export function endOf({ attributes }: Session): number | undefined {
  const endMs = attributes[endName];
  return typeof endMs === "number" ? endMs : undefined;
}

/** Whether a stored session must not be served: it is past its fixed end, or mixes two users. */
export function isOver(session: Session): boolean {
  return isMixed(session) || (endOf(session) ?? Number.POSITIVE_INFINITY) <= Date.now();
}
