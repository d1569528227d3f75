/** Clusters on hosts with jumbo frames, which the network between them passes or not. */
import { testSeeds } from "./demand-passed.ts";

testSeeds(5, { wide: true });
// A tombstone grows past the limit of a small node, and is dropped in the same step.
testSeeds(49_000_029, { wide: true }, 49_000_029);
