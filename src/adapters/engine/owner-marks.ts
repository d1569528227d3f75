/** Keeps the saves of two users of one id apart; `core/commands/owner-marks.ts` says how. */
import { createHash } from "node:crypto";
import type { Session } from "../../client/connect.ts";

export const ownerMarkPrefix = "sessioncast.savedBy:";

export function ownerMarkOf(owner: string | null): string {
  const digest = owner === null ? "" : createHash("sha256").update(owner).digest("base64url");
  return ownerMarkPrefix + digest.slice(0, 12);
}

export function ownerMarksIn({ attributes }: Session): string[] {
  return Object.keys(attributes).filter((name) => name.startsWith(ownerMarkPrefix));
}

/** Whether two nodes have accepted saves of different users at once, so that their values are mixed. */
export function isMixed(session: Session): boolean {
  return ownerMarksIn(session).length > 1;
}
