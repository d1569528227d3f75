import {
  type Attribute,
  neverUsed,
  type SessionDelta,
  type SessionState,
  unborn,
} from "./record.ts";
import { compareStamps, laterStamp, type Stamp, stampsPerMs, zeroStamp } from "./stamp.ts";

/** A prime, so that stamps spread. It is in the lower half of the counter, which is used first. */
const placesPerMs = 2_039;

/** Which stamps a record keeps, and how wrong the clock was that issued the others. */
export interface Correction {
  /** The latest stamp time that stays as it is. */
  readonly keptTime: number;
  /** The milliseconds to add to the later ones. */
  readonly byMs: number;
}

/**
 * Gives stamps that followed another time than the cluster's the values that they would have had
 * there. The order within the session stays, and no stamp moves before one that stays: what was
 * destroyed stays destroyed, and what was replaced stays replaced. Deadlines move with the time.
 * Changes the record in place, and returns whether there was anything to do.
 */
export function restamp(state: SessionState, correction: Correction): boolean {
  const moved = moverOf(state, correction);
  if (moved === undefined) return false;
  const { keptTime, byMs } = correction;
  const deadline = (deadlineMs: number, { time }: Stamp): number => {
    if (deadlineMs === 0 || time <= keptTime) return deadlineMs;
    return Math.min(Math.max(1, deadlineMs + byMs), Number.MAX_SAFE_INTEGER);
  };
  const { life, expiry } = state;
  const absoluteDeadlineMs = life.alive
    ? deadline(life.absoluteDeadlineMs, life.stamp)
    : life.absoluteDeadlineMs;
  state.life = { stamp: moved(life.stamp), alive: life.alive, absoluteDeadlineMs };
  const idleDeadlineMs = deadline(expiry.idleDeadlineMs, expiry.stamp);
  state.expiry = { stamp: moved(expiry.stamp), idleMs: expiry.idleMs, idleDeadlineMs };
  state.floor = moved(state.floor);
  state.attributes = state.attributes.map(
    ({ name, stamp, value }): Attribute => ({ name, stamp: moved(stamp), value }),
  );
  return true;
}

/** The delta as if it had been written at another time. */
export function restampDelta(delta: SessionDelta, byMs: number): SessionDelta {
  const { id, life, floor, expiry, attributes } = delta;
  const state: SessionState = {
    id,
    life: life ?? unborn,
    floor: floor ?? zeroStamp,
    expiry: expiry ?? neverUsed,
    attributes: [...attributes],
  };
  restamp(state, { keptTime: 0, byMs });
  return {
    id,
    life: life && state.life,
    floor: floor && state.floor,
    expiry: expiry && state.expiry,
    attributes: state.attributes,
  };
}

/** A function that returns the new stamp for each; undefined: all stay. */
function moverOf(
  state: SessionState,
  { keptTime, byMs }: Correction,
): ((stamp: Stamp) => Stamp) | undefined {
  const byTime = byMs * stampsPerMs;
  let lastKept = 0;
  let firstMoved = Number.POSITIVE_INFINITY;
  for (const { time } of stampsOf(state)) {
    if (time <= keptTime) lastKept = Math.max(lastKept, time);
    else firstMoved = Math.min(firstMoved, time);
  }
  if (firstMoved === Number.POSITIVE_INFINITY) return undefined;
  if (firstMoved + byTime <= lastKept) return inOrder(state, keptTime, byTime);
  // All changes of one request share a stamp, and must go on doing so.
  let [from, to] = [zeroStamp, zeroStamp];
  return (stamp) => {
    if (stamp.time <= keptTime) return stamp;
    if (stamp !== from) [from, to] = [stamp, { time: stamp.time + byTime, tag: stamp.tag }];
    return to;
  };
}

/** The same, if some stamps would move before ones that stay. They follow those, one by one. */
function inOrder(state: SessionState, keptTime: number, byTime: number): (stamp: Stamp) => Stamp {
  const moving: Stamp[] = [];
  let last = zeroStamp;
  for (const stamp of stampsOf(state)) {
    if (stamp.time > keptTime) moving.push(stamp);
    else last = laterStamp(last, stamp);
  }
  moving.sort(compareStamps);
  const moves = new Map<string, Stamp>();
  for (const stamp of moving) {
    if (moves.has(keyOf(stamp))) continue;
    const { tag } = stamp;
    const exact = { time: stamp.time + byTime, tag };
    last = compareStamps(exact, last) > 0 ? exact : { time: afterwards(last.time, stamp), tag };
    moves.set(keyOf(stamp), last);
  }
  return (stamp) => moves.get(keyOf(stamp)) ?? stamp;
}

/**
 * A time in the next millisecond, at a place that depends on the stamp. If two nodes each move a
 * write behind the same one, the two must not get the same stamp: no merge could tell them apart.
 */
function afterwards(last: number, { time }: Stamp): number {
  return (Math.floor(last / stampsPerMs) + 1) * stampsPerMs + (time % placesPerMs);
}

/** The earliest of all stamps in the record. */
export function earliestTime(state: SessionState): number {
  let earliest = Number.POSITIVE_INFINITY;
  for (const { time } of stampsOf(state)) if (time > 0) earliest = Math.min(earliest, time);
  return earliest;
}

function stampsOf({ life, floor, expiry, attributes }: SessionState): Stamp[] {
  return [life.stamp, floor, expiry.stamp, ...attributes.map(({ stamp }) => stamp)];
}

function keyOf({ time, tag }: Stamp): string {
  return `${time}:${tag}`;
}
