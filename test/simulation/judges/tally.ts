import type { Wishes } from "../options.ts";
import type { Excuse } from "./excuses.ts";
import { Violation } from "./violation.ts";

const boundedChecks = ["reads", "commands", "renewals", "races", "reuses"] as const;
const checks = [...boundedChecks, "logouts", "expiries", "copies", "handovers"] as const;
type Check = (typeof checks)[number];

/** How many checks of each kind were judged, and how many each row of the manual has excused. */
export class Tally {
  reads = 0;
  /** Conditional commands, and with a backing store all acknowledged writes. */
  commands = 0;
  /** Sessions whose end is compared with their last request. */
  renewals = 0;
  /** Keys on which plain writes have raced with conditional commands. */
  races = 0;
  /** Reads of ids that are used again after their end. */
  reuses = 0;
  logouts = 0;
  /** Sessions that a node has hidden because they were idle. */
  expiries = 0;
  /** Sessions that a node has to hold once it has joined. */
  copies = 0;
  handovers = 0;
  readonly excused: { [Name in Check]?: Partial<Record<Excuse, number>> } = {};

  /** Counts a check as excused, or as judged if there is no excuse. */
  count(check: Check, excuse?: Excuse): void {
    if (excuse === undefined) this[check] += 1;
    else {
      const counts = this.excused[check];
      this.excused[check] = { ...counts, [excuse]: (counts?.[excuse] ?? 0) + 1 };
    }
  }

  /** Counts a check that has failed. Without an excuse, the rule is broken. */
  failed(check: Check, excuse: Excuse | undefined, rule: string, detail: () => string): void {
    if (excuse === undefined) throw new Violation(rule, detail());
    this.count(check, excuse);
  }
}

function sumOf(tallies: readonly Tally[], check: Check) {
  const sum = { judged: 0, excused: 0, byName: new Map<string, number>() };
  for (const tally of tallies) {
    sum.judged += tally[check];
    for (const [name, count] of Object.entries(tally.excused[check] ?? {})) {
      sum.excused += count;
      sum.byName.set(name, (sum.byName.get(name) ?? 0) + count);
    }
  }
  return sum;
}

/** One line for each kind of check that these runs have made. */
export function summaryOf(tallies: readonly Tally[]): string[] {
  return checks.flatMap((check) => {
    const { judged, excused, byName } = sumOf(tallies, check);
    if (judged + excused === 0) return [];
    const names = [...byName].map(([name, count]) => `${name} ${count}`).sort();
    const reasons = excused > 0 ? ` (${names.join(", ")})` : "";
    return `${check}: ${judged} judged, ${excused} excused${reasons}`;
  });
}

/** The bounds below hold for so many seeds or more. */
export const seedsPerVerdict = 20;

interface Bound {
  /** How many answers an average seed has to have judged. */
  readonly judgedMin: number;
  /** The largest share of all answers that may be excused. */
  readonly excusedMax: number;
}

const none: Bound = { judgedMin: 0, excusedMax: 0 };
// A deaf, mute or distant node is out of reach for half of its run.
const ofSlowNodes = {
  commands: { judgedMin: 50, excusedMax: 0.5 },
  renewals: none,
  races: none,
  reuses: none,
};

const bounds = {
  swarm: {
    reads: { judgedMin: 5, excusedMax: 0.1 },
    commands: none,
    renewals: none,
    races: none,
    reuses: none,
  },
  consistency: {
    reads: { judgedMin: 200, excusedMax: 0.05 },
    commands: { judgedMin: 150, excusedMax: 0.25 },
    renewals: { judgedMin: 4, excusedMax: 0.2 },
    races: { judgedMin: 4, excusedMax: 0.8 },
    reuses: { judgedMin: 50, excusedMax: 0.05 },
  },
  slow: { reads: { judgedMin: 100, excusedMax: 0.05 }, ...ofSlowNodes },
  // Among seeds of only these kinds, such a node is cut off in each.
  oneWay: { reads: { judgedMin: 100, excusedMax: 0.12 }, ...ofSlowNodes },
  backing: {
    reads: { judgedMin: 200, excusedMax: 0.05 },
    commands: { judgedMin: 100, excusedMax: 0.25 },
    renewals: none,
    races: { judgedMin: 2, excusedMax: 0.9 },
    reuses: { judgedMin: 50, excusedMax: 0.05 },
  },
  races: {
    reads: { judgedMin: 100, excusedMax: 0.05 },
    commands: none,
    renewals: { judgedMin: 2, excusedMax: 0.2 },
    races: { judgedMin: 30, excusedMax: 0.1 },
    reuses: { judgedMin: 50, excusedMax: 0.05 },
  },
  // A small cache has often just evicted a record, which excuses a command that creates a key.
  backedRaces: {
    reads: { judgedMin: 100, excusedMax: 0.05 },
    commands: { judgedMin: 50, excusedMax: 0.25 },
    renewals: none,
    races: { judgedMin: 25, excusedMax: 0.35 },
    reuses: { judgedMin: 50, excusedMax: 0.05 },
  },
} satisfies Record<string, Record<(typeof boundedChecks)[number], Bound>>;

function kindOf({ races, backing, slow, consistency, large }: Wishes): keyof typeof bounds {
  if (races) return backing ? "backedRaces" : "races";
  if (backing) return "backing";
  if (slow) return slow === "deaf" || slow === "mute" ? "oneWay" : "slow";
  return consistency || large ? "consistency" : "swarm";
}

/** However few the seeds are, their judges may excuse no more than this share. */
const excusedShareMax = 0.9;

/**
 * Says why these runs prove too little. Returns undefined if they prove enough. `single` marks the
 * replay of one seed, which is to show its fault, and may be nearly all partition.
 */
export function whyUnproven(
  tallies: readonly Tally[],
  wishes: Wishes & { readonly single?: boolean },
): string | undefined {
  if (wishes.single) return undefined;
  const seeds = tallies.length;
  // The mean of fewer seeds varies more, so their bounds widen as its standard error does.
  const slack = Math.sqrt(Math.max(1, seedsPerVerdict / seeds));
  const kind = kindOf(wishes);
  // Many ordinary seeds draw no write that waits for all peers, and so have no read to judge.
  const mayBeEmpty = kind === "swarm" && seeds < seedsPerVerdict;
  for (const name of boundedChecks) {
    // A crash or partition excuses a race, and some seeds of other kinds are never without one.
    if (name === "races" && !wishes.races && seeds < seedsPerVerdict) continue;
    const { judgedMin, excusedMax } = bounds[kind][name];
    const { judged, excused } = sumOf(tallies, name);
    const fact = `${seeds} seeds have judged ${judged} ${name}, and excused ${excused}`;
    if (!mayBeEmpty && judged < (judgedMin * seeds) / slack) return fact;
    if (excused > Math.min(excusedMax * slack, excusedShareMax) * (judged + excused)) return fact;
  }
  return undefined;
}
