/** Keeps the saves of two users of one id apart; `core/commands/owner-marks.ts` says how. */

import { hash } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { lru } from "../../base/lru.ts";
import { guessedMarkText, ownerMarkPrefix, reservedPrefix } from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { type Found, isSession } from "../../client/store-calls.ts";
import { asLoad, attributesApart, onlyAttributes } from "../../client/store-switches.ts";
import { limits } from "../limits.ts";

/** Each save needs its user's mark several times, and a hash costs more than the rest of a small save. */
const marks = lru<string, string>(limits.sessionsRemembered);

export function ownerMarkOf(owner: string | null): string {
  if (owner === null) return ownerMarkPrefix;
  const known = marks.get(owner);
  if (known !== undefined) return known;
  const mark = ownerMarkPrefix + hash("sha256", owner, "base64url").slice(0, 12);
  marks.set(owner, mark);
  return mark;
}

const withMarksApart = { mutable: true, [attributesApart]: ownerMarkPrefix } as const;

/** The options of `load` for a request's session. They ask for a copy that the app may modify. */
export const forRequest = { ...withMarksApart, [asLoad]: { renews: false } } as const;
export const forRenewingRequest = { ...withMarksApart, [asLoad]: { renews: true } } as const;

/** The options of `get` for a check of a session, which needs none of the app's values. */
export const forCheck = { ...withMarksApart, [onlyAttributes]: reservedPrefix } as const;

/** Returns the values of a session's marks by name. */
export function ownerMarksIn(session: Session): ReadonlyMap<string, unknown> {
  const apart: Map<string, unknown> | undefined = Reflect.get(session, attributesApart);
  const isMark = ([name]: [string, unknown]) => name.startsWith(ownerMarkPrefix);
  return apart ?? new Map(Object.entries(session.attributes).filter(isMark));
}

export function hasGuessedOwner(session: Session): boolean {
  const { owner } = session;
  return owner !== undefined && ownerMarksIn(session).get(ownerMarkOf(owner)) === guessedMarkText;
}

/** Whether two nodes have accepted merged saves of different users at once, so that their values are mixed. */
export function isMixed(session: Session): boolean {
  return ownerMarksIn(session).size > 1;
}

/** The stamps of sessions that have stayed mixed, as after a partition. Nobody waits for them again. */
const unrepaired = lru<string, string>(limits.sessionsRemembered);

/** Reads a session. If it is mixed, this waits for the login to overwrite it. */
export async function readRepaired<T extends Found>(read: () => Promise<T>): Promise<T> {
  for (let waitMs = 2; ; waitMs *= 2) {
    const session = await read();
    if (!isSession(session) || !isMixed(session)) return session;
    if (waitMs > limits.mixedWaitMsMax) unrepaired.set(session.id, session.stamp);
    if (unrepaired.peek(session.id) === session.stamp) return session;
    await setTimeout(waitMs);
  }
}
