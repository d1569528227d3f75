import { testSeeds } from "./demand-passed.ts";

// Seeds take the seven kinds of impairment in turn.
testSeeds(7, { slow: "any" });
