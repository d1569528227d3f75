import { testSeeds } from "./demand-passed.ts";

testSeeds(4, { races: true });
testSeeds(5, { races: true, backing: true });
