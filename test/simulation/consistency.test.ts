import { testSeeds } from "./demand-passed.ts";

testSeeds(60, { consistency: true });
