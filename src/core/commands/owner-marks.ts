/**
 * A store for Node with the option `owner` sends a mark with each save: an attribute whose name stands
 * for the session's user. A change of the user replaces the whole session, and with it the mark. A later
 * save that brings another mark comes from a request of the previous user, and is refused.
 *
 * A node that has not seen the change yet accepts that save. The login then finds the previous user's
 * mark, and saves again. A merged save leaves two marks, and the stores do not serve such a session.
 */
import { ownerMarkPrefix } from "../../base/stored-names.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { NamedValue } from "./commands.ts";

/** Whether a save finds the mark of another user. `unset` has the marks that it may replace. */
export function isOfOtherOwner(
  record: Pick<StoredRecord, "some">,
  set: readonly NamedValue[],
  unset: readonly string[],
): boolean {
  const own = set.find(({ name }) => name.startsWith(ownerMarkPrefix))?.name;
  if (own === undefined) return false;
  return record.some((held) => {
    const { name } = held;
    const isOther = name !== own && name.startsWith(ownerMarkPrefix) && !unset.includes(name);
    return isOther && held.value !== undefined;
  });
}
