/** Clusters on hosts with jumbo frames, which the network between them passes or not. */
import { testSeeds } from "./demand-passed.ts";

testSeeds(5, { wide: true });
