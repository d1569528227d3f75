import { holderName } from "../../base/stored-names.ts";
import type { SessionView, WriteOutcome } from "../../core/commands/commands.ts";
import type { Value } from "../../session/record.ts";
import { Verb } from "../protocol/messages.ts";
import type { IncrementRequest, LockRequest } from "../protocol/requests.ts";
import type { SessionService } from "../service.ts";
import { packNumber, unpackNumber } from "./packed-values.ts";

/** Commands that read and write a session in one step. Their caller holds a lease on it. */

/** Returns the new number, or the refused write. A missing session or attribute counts as 0. */
export function increment(
  service: SessionService,
  { id, name, by, lifetime }: IncrementRequest,
): number | "counterInvalid" | WriteOutcome {
  const session = service.get(id);
  const value = attributeOf(session, name);
  const before = value === undefined ? 0 : unpackNumber(value);
  const after = before + by;
  if (!Number.isSafeInteger(before) || !Number.isSafeInteger(after)) return "counterInvalid";
  const set = [{ name, value: packNumber(after) }];
  const outcome =
    session === undefined ? service.create(id, set, lifetime) : service.patch(id, set, []);
  return outcome.refusal === undefined ? after : outcome;
}

/** Takes, extends or releases a lock. Returns false if it is not to be had, or not this holder's. */
export function lock(
  service: SessionService,
  { verb, id, holder, ttlMs }: LockRequest,
): boolean | WriteOutcome {
  const session = service.get(id);
  const isAllowed =
    session === undefined ? verb === Verb.lock : attributeOf(session, holderName) === holder;
  if (!isAllowed) return false;
  // Only the absolute end of a session is exact on all nodes, and only a new start moves it.
  if (session !== undefined) service.destroy(id, { isMinor: true });
  if (ttlMs === 0) return true;
  const attributes = [{ name: holderName, value: holder }];
  const outcome = service.create(id, attributes, { idleMs: 0, absoluteMs: ttlMs });
  return outcome.refusal === undefined || outcome;
}

function attributeOf(session: SessionView | undefined, name: string): Value | undefined {
  return session?.attributes.find((attribute) => attribute.name === name)?.value;
}
