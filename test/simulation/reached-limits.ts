/**
 * The limits of the core that a cluster reaches without any fault, by age, size or load alone. A
 * short run reaches them only if they are small. The bounds of the store are in `TinyOptions` and
 * `AppOptions.aged`.
 */
import type { Counters } from "../../src/core/counters.ts";
import type { limits } from "../support/limits.ts";
import { prngFor, scaled } from "./world/chance.ts";

/** A limit is drawn by its name, unless it has a label here. Another label would change what seeds run. */
const labels: Readonly<Record<string, string>> = { pendingDestroysMax: "earlyEndsMax" };

const ranges = {
  // Sessions that are edited, ended and replaced for months.
  removalsPerSessionMax: [4, 16],
  recentRemovalsMax: [16, 64],
  pendingDestroysMax: [4, 64],
  shortLivesMax: [2, 32],
  sweptPerTurnMax: [1, 16],
  destroyAllPerTurnMax: [1, 8],
  listScanMax: [2, 32],
  partitionsMax: [8, 32],
  // A store that is full or large.
  pinnedSkipsMax: [1, 16],
  refillRowsMax: [2, 64],
  leavesToldPerRoundMax: [16, 128],
  leavesToldRejoiningMax: [16, 128],
  transfersKeptMax: [8, 32],
  readRepairBatchMax: [1, 8],
  stalledPullsMax: [4, 32],
  fetchesMax: [2, 16],
  // Many requests at once.
  renewalBatchMax: [1, 8],
  renewalSliceMax: [1, 4],
  replicationStepsMax: [2, 16],
  confirmationsMax: [2, 16],
  leasesWantedMax: [2, 16],
  leaseTableMax: [2, 16],
  messageQueueMax: [8, 128],
  messageQueueBytesMax: [20_000, 200_000],
  backingWaitersMax: [2, 32],
  backingOwnersMax: [2, 16],
  backingBatchBytes: [500, 20_000],
  backingCopiesBytesMax: [500, 20_000],
} satisfies Partial<Record<keyof typeof limits, [number, number]>>;

/** A quarter of the seeds get small values, each for about a third of the limits. */
export function drawReachedLimits(seed: number): Record<string, number> {
  if (!prngFor(seed, "reached limits").chance(0.25)) return {};
  const drawn: Record<string, number> = {};
  for (const [name, [low, high]] of Object.entries(ranges)) {
    const prng = prngFor(seed, `limit ${labels[name] ?? name}`);
    if (prng.chance(1 / 3)) drawn[name] = Math.round(scaled(prng, low, high));
  }
  return drawn;
}

/** Counts the requests that a node has refused at those limits of the manual that were made small. */
export function refusedAtDrawnLimits(
  { reconcile, backing, leases }: Counters,
  drawn: Readonly<Record<string, number>>,
): number {
  return (
    (drawn.fetchesMax ? reconcile.fetchesRefused : 0) +
    (drawn.backingWaitersMax ? backing.readsRefused : 0) +
    (drawn.leasesWantedMax ? leases.refused : 0)
  );
}
