import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { backing: true });
testSeeds(4, { backing: true, disks: true });
