import { type Expiry, isFixed, type SessionDelta } from "../../session/record.ts";
import type { Stamp } from "../../session/stamp.ts";
import { isOtherIdleTime } from "../renewals/classify.ts";
import { endsTooEarly, idleDeadlineOf } from "../store/expiry/lifetime.ts";
import type { StoredRecord } from "../store/stored-record.ts";

/** Returns the expiry after a use. Without an idle time from the client, a fixed deadline stays. */
export function nextExpiry(
  { expiry }: StoredRecord,
  idleMs: number | undefined,
  stamp: Stamp,
  wallMs: number,
): Expiry | undefined {
  if (idleMs === undefined && isFixed(expiry)) return undefined;
  return expiryAt(stamp, idleMs ?? expiry.idleMs, wallMs);
}

/** An end is never moved back for a mere use: a peer may rely on its whole touch window. */
export function isNeededByPeers(record: StoredRecord, next: Expiry): boolean {
  return isOtherIdleTime(record, next.idleMs) || endsTooEarly(record.expiry, next);
}

export function touchOf(id: string, expiry: Expiry | undefined): SessionDelta {
  return { id, life: undefined, floor: undefined, attributes: [], expiry };
}

export function expiryAt(stamp: Stamp, idleMs: number, wallMs: number): Expiry {
  return { stamp, idleMs, idleDeadlineMs: idleMs === 0 ? 0 : idleDeadlineOf(idleMs, wallMs) };
}
