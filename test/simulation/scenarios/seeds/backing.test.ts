import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { backing: true });
testSeeds(2, { backing: true, disks: true });
// An update overtakes the write that creates a deleted key anew, during a conditional command.
testSeeds(42_000_062, { backing: true }, 42_000_062);
// A node gets ready beside a member that it has only heard of, which logs a user out and leaves.
testSeeds(47_000_494, { backing: true }, 47_000_494);
// The update of a new key overtakes its create, and a conditional command finds no key.
testSeeds(48_000_174, { backing: true }, 48_000_174);
// A node that has evicted a lock gets its older tombstone from a peer, while the store is slow.
testSeeds(54_000_865, { backing: true }, 54_000_865);
// The last save of a dead node arrives after nodes that never met it have read the id.
testSeeds(55_001_155, { backing: true }, 55_001_155);
// A coordinator that has refused a write for lack of room is cut off from the majority.
testSeeds(56_000_570, { backing: true }, 56_000_570);
// A node has refused a write whose writer dies, and the only other holder is leaving.
testSeeds(57_001_035, { backing: true }, 57_001_035);
