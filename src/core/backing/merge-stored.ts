import { keepMark, longestKeepMs } from "../../session/keep-mark.ts";
import { merge } from "../../session/merge.ts";
import { emptyState, type SessionDelta, type SessionState } from "../../session/record.ts";
import { compareStamps, stampWallMs } from "../../session/stamp.ts";
import { deadlinesOf, isBefore } from "../store/expiry/lifetime.ts";

const noHash = { high: 0, low: 0 };

/**
 * Merges a delta into a record that may be kept after it has expired, as in a backing store. If the
 * record had expired before the delta's life began, it is dropped first, since all nodes had
 * forgotten it by then. Returns the result, which may be `state` itself, and whether anything
 * changed.
 */
export function mergeStored(
  state: SessionState | undefined,
  delta: SessionDelta,
): { state: SessionState; isChanged: boolean } {
  const base = state === undefined || hasEndedBefore(state, delta) ? emptyState(delta.id) : state;
  const keepMs = Math.max(longestKeepMs(base.attributes), longestKeepMs(delta.attributes));
  const isChanged = merge(base, delta, noHash, { high: 0, low: 0 }) !== "nothing";
  // The floor of a save that has not seen the deletion removes the tombstone's keep mark.
  const isUnmarked = !base.life.alive && keepMs > 0 && longestKeepMs(base.attributes) === 0;
  if (isUnmarked && base.floor.time > base.life.stamp.time)
    base.attributes.push(keepMark(base, keepMs));
  return { state: base, isChanged };
}

export function hasEndedBefore(state: SessionState, { life }: Pick<SessionDelta, "life">): boolean {
  if (!state.life.alive || life === undefined) return false;
  const isLater = compareStamps(life.stamp, state.life.stamp) > 0;
  return isLater && !isBefore(stampWallMs(life.stamp.time), deadlinesOf(state));
}

export function stateOf(delta: SessionDelta): SessionState {
  return mergeStored(undefined, delta).state;
}
