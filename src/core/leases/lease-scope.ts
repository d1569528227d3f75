import { limits } from "../../protocol/limits.ts";

/** The scope of a lease: a whole record by its id, or one field or member of it. */
export type LeaseScope = string | { readonly id: string; readonly item: string };

export function idsOfScopes(scopes: readonly LeaseScope[]): string[] {
  return [...new Set(scopes.map((scope) => (typeof scope === "string" ? scope : scope.id)))];
}

/**
 * Returns the slots that a lease must lock. A lease on an item locks the item's slot exclusively
 * and its record's slot shared, like an intention lock. A shared slot is listed twice. If there are
 * too many slots, the lease covers whole records, or everything.
 */
export function slotsOf(
  scopes: readonly LeaseScope[],
  store: { leafOf(id: string): number },
): number[] {
  const exclusive = new Set<number>();
  const shared = new Set<number>();
  for (const scope of scopes) {
    if (typeof scope !== "string") shared.add(store.leafOf(scope.id));
    exclusive.add(store.leafOf(typeof scope === "string" ? scope : `${scope.id} ${scope.item}`));
  }
  const slots = [...exclusive];
  for (const slot of shared) if (!exclusive.has(slot)) slots.push(slot, slot);
  if (slots.length <= limits.leaseSlotsMax) return slots;
  return shared.size === 0 ? [] : slotsOf(idsOfScopes(scopes), store);
}

export function isSharedSlot(slots: readonly number[], at: number): boolean {
  return slots[at] === slots[at + 1] || slots[at] === slots[at - 1];
}
