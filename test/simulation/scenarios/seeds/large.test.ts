/** Apps with sessions of up to the largest size, while datagrams are lost and nodes restart. */
import { testSeeds } from "./demand-passed.ts";

testSeeds(3, { large: true });
testSeeds(2, { large: true, disks: true });
