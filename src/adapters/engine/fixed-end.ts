import type { Session } from "../../client/connect.ts";
import { isMixed } from "./owner-marks.ts";

/**
 * The attribute that holds the time at which a session expires even if it is in use, in
 * milliseconds since 1970. The sidecar's own timeouts cannot express this: every write renews the
 * idle timeout, and no write can change the absolute one.
 */
export const endName = "sessioncast.end";

/** Returns undefined if the session lives for as long as it is used. */
export function endOf({ attributes }: Session): number | undefined {
  const endMs = attributes[endName];
  return typeof endMs === "number" ? endMs : undefined;
}

/** Whether a stored session must not be served: it is past its fixed end, or mixes two users. */
export function isOver(session: Session): boolean {
  return isMixed(session) || (endOf(session) ?? Number.POSITIVE_INFINITY) <= Date.now();
}
