import type { Wishes } from "./options.ts";

/** How many answers a judge has checked, and how many the limits of the manual have excused. */
export class Tally {
  reads = 0;
  readsExcused = 0;
  /** Conditional commands, and with a backing store all writes. */
  commands = 0;
  commandsExcused = 0;
  /** Sessions whose end is compared with their last request. */
  renewals = 0;
  renewalsExcused = 0;
}

/** One seed may be nearly all partition, so only so many together are held to the bounds below. */
export const seedsPerVerdict = 20;

interface Bounds {
  /** How many answers an average seed has to have judged. */
  readonly readsMin: number;
  readonly commandsMin: number;
  /** The largest shares of all answers that may be excused. */
  readonly readsExcusedMax: number;
  readonly commandsExcusedMax: number;
}

const bounds = {
  swarm: { readsMin: 5, commandsMin: 0, readsExcusedMax: 0.1, commandsExcusedMax: 0 },
  consistency: { readsMin: 200, commandsMin: 150, readsExcusedMax: 0.05, commandsExcusedMax: 0.25 },
  // A deaf, mute or distant node is out of reach for half of its run.
  slow: { readsMin: 100, commandsMin: 50, readsExcusedMax: 0.05, commandsExcusedMax: 0.5 },
  // Among seeds of only these kinds, such a node is cut off in each.
  oneWay: { readsMin: 100, commandsMin: 50, readsExcusedMax: 0.12, commandsExcusedMax: 0.5 },
  backing: { readsMin: 200, commandsMin: 100, readsExcusedMax: 0.05, commandsExcusedMax: 0.25 },
} satisfies Record<string, Bounds>;

/** Says why these runs prove too little. Returns undefined if they prove enough. */
export function whyUnproven(tallies: readonly Tally[], wishes: Wishes): string | undefined {
  if (tallies.length < seedsPerVerdict) return undefined;
  const kind = (["backing", "slow", "consistency"] as const).find((name) => wishes[name]);
  const bound =
    bounds[wishes.slow === "deaf" || wishes.slow === "mute" ? "oneWay" : (kind ?? "swarm")];
  const sum = (name: keyof Tally) => tallies.reduce((total, tally) => total + tally[name], 0);
  for (const name of ["reads", "commands"] as const) {
    const [judged, excused] = [sum(name), sum(`${name}Excused`)];
    const fact = `${tallies.length} seeds have judged ${judged} ${name}, and excused ${excused}`;
    if (judged < bound[`${name}Min`] * tallies.length) return fact;
    if (excused > bound[`${name}ExcusedMax`] * (judged + excused)) return fact;
  }
  const isRenewed = kind !== "consistency" || sum("renewals") >= tallies.length;
  return isRenewed ? undefined : `${tallies.length} seeds have judged ${sum("renewals")} renewals`;
}
