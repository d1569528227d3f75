import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { consistency: true });
// This seed catches a node that is behind and answers from memory; see planted-bugs.ts.
testSeeds(151, { consistency: true }, 151);
