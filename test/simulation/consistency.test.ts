import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { consistency: true });
