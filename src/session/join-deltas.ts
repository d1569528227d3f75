import { admitted, headAfter } from "./merge.ts";
import { emptyState, type SessionDelta, wholeDelta } from "./record.ts";

/** Larger deltas are left apart, since each join goes through all their names. */
const attributesMax = 16;

/**
 * Joins deltas of the same id into one that has the effect of all. That is far cheaper than to store
 * each step, such as a lock and its release.
 */
export function joinDeltas(deltas: readonly SessionDelta[]): SessionDelta[] {
  const indexes = new Map<string, number>();
  const joined: SessionDelta[] = [];
  for (const delta of deltas) {
    const index = indexes.get(delta.id);
    const earlier = index === undefined ? undefined : joined[index];
    if (earlier && earlier.attributes.length + delta.attributes.length <= attributesMax)
      joined[index as number] = join(earlier, delta);
    else indexes.set(delta.id, joined.push(delta) - 1);
  }
  return joined;
}

function join(left: SessionDelta, right: SessionDelta): SessionDelta {
  const { life, floor, expiry } = headAfter(headAfter(emptyState(left.id), left), right);
  const attributes = admitted(left.attributes.concat(right.attributes), floor);
  return wholeDelta({ id: left.id, life, floor, attributes, expiry });
}
