import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { backing: true });
testSeeds(2, { backing: true, disks: true });
