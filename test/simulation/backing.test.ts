import { testSeeds } from "./demand-passed.ts";

testSeeds(12, { backing: true });
