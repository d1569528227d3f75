import { isKeepMark } from "../../session/keep-mark.ts";
import { hasLife, type SessionState } from "../../session/record.ts";
import { compareStamps, type Stamp } from "../../session/stamp.ts";

/**
 * Whether a state certainly includes the write with this stamp: the write still shows, or
 * everything that it can have written was replaced. False may be a mistake.
 */
function includesWrite(state: SessionState, write: Stamp): boolean {
  const { life, floor, expiry } = state;
  if (compareStamps(floor, write) > 0 && compareStamps(life.stamp, write) > 0) return true;
  for (const stamp of [life.stamp, floor, expiry.stamp]) {
    if (compareStamps(stamp, write) === 0) return true;
  }
  // A keep mark borrows the stamp of an earlier write, and may arrive before that write.
  return state.attributes.some(
    (each) => compareStamps(each.stamp, write) === 0 && !isKeepMark(each),
  );
}

/**
 * Whether a client that reads this state sees the write. It does not if an update has overtaken the
 * create.
 */
export function showsWrite(state: SessionState, write: Stamp): boolean {
  return hasLife(state) && includesWrite(state, write);
}
