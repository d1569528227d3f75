/**
 * The session stores for Node send a mark with each save, an attribute whose name stands for the
 * session's user. A change of the user replaces the whole session, and with it the mark. A patch
 * that brings another mark comes from a request of the previous user, and must not be merged.
 *
 * A node that has not seen the change yet accepts that patch. The merged record then has two marks,
 * and the stores do not serve it.
 */
import { ownerMarkPrefix } from "../../session/record.ts";
import type { StoredRecord } from "../store/stored-record.ts";
import type { NamedValue } from "./commands.ts";

/** Whether a patch would leave its own mark beside that of another user. */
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
