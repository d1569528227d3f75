/** Clusters on hosts with jumbo frames, which the network between them passes or not. */
import { testSeeds } from "./demand-passed.ts";

testSeeds(5, { wide: true });
// A tombstone grows past the limit of a small node, and is dropped in the same step.
testSeeds(49_000_029, { wide: true }, 49_000_029);
// A node sets its time back, and the first three pings that ask for the new one are lost.
testSeeds(60_600_014, { wide: true }, 60_600_014);
