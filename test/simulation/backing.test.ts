import { testSeeds } from "./demand-passed.ts";

testSeeds(8, { backing: true });
testSeeds(2, { backing: true, disks: true });
// This seed catches a cache that stays valid though it has missed writes; see planted-bugs.ts.
testSeeds(17, { backing: true }, 17);
