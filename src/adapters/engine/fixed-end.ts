import type { Session } from "../../client/connect.ts";

/**
 * The attribute with the time at which a session ends however it is used, in milliseconds since 1970.
 * The sidecar's own limits do not fit: every write moves the idle time, and none moves the absolute one.
 */
export const endName = "sessioncast.end";

/** Returns undefined if the session lives for as long as it is used. */
export function endOf({ attributes }: Session): number | undefined {
  const endMs = attributes[endName];
  return typeof endMs === "number" ? endMs : undefined;
}

export function isOver(session: Session): boolean {
  return (endOf(session) ?? Number.POSITIVE_INFINITY) <= Date.now();
}
