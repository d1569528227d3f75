import { testSeeds } from "./demand-passed.ts";

testSeeds(40, { consistency: true });
