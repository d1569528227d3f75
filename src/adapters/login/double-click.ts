/**
 * A double click sends two logins with the same cookie, and the second finds its id replaced. It may
 * keep the guest's values, such as a cart, only if both logins name the same user.
 */
import { setTimeout } from "node:timers/promises";
import type { Session } from "../../client/connect.ts";
import { withAttributes } from "../engine/attributes.ts";
import type { ReplacedId } from "../engine/rotations.ts";
import { limits } from "../limits.ts";
import { valueDigestOf } from "./inheritance.ts";

type Values = Record<string, unknown>;

/** Returns a digest of each value. The note of the replaced id holds these instead of the values. */
export function digestsOf(guest: Session): string[] {
  return entriesOf(guest).map(({ digest }) => digest);
}

/**
 * Returns the guest's values for a second login as `owner`. `loaded` is what that request has read
 * itself, before the first login. Otherwise the values come from the first login's session, as far
 * as it still has them unchanged, so a one-time code that was used does not come back.
 */
export function guestValuesFor(
  owner: string,
  { heirs, guestValues }: ReplacedId,
  loaded: Values | undefined,
): Values {
  if (heirs.some((heir) => heir.owner !== undefined && heir.owner !== owner)) return {};
  if (loaded !== undefined) return loaded;
  const first = heirs.find((heir) => heir.owner === owner);
  const kept = first && entriesOf(first).filter(({ digest }) => guestValues.includes(digest));
  return Object.fromEntries(kept?.map(({ name, value }) => [name, value]) ?? []);
}

/** Polls until the first login has stored its user, which happens just after it replaces the id. */
export async function afterFirstLogin<Other extends string>(
  graceOf: () => Promise<ReplacedId | Other>,
): Promise<ReplacedId | Other> {
  for (let waitMs = 2; ; waitMs *= 2) {
    const grace = await graceOf();
    if (typeof grace === "string" || grace.guestValues.length === 0) return grace;
    const isNamed = grace.heirs.some((heir) => heir.owner !== undefined);
    if (isNamed || waitMs > limits.secondClickWaitMsMax) return grace;
    await setTimeout(waitMs);
  }
}

function entriesOf(stored: Session): { name: string; value: unknown; digest: string }[] {
  const { session, attributes } = withAttributes(stored.attributes, Object.create(null));
  return Array.from(attributes, ([name, attribute]) => ({
    name,
    value: session[name],
    digest: valueDigestOf(name, attribute),
  }));
}
