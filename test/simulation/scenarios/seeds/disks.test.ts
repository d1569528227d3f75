/**
 * Clusters whose nodes keep their sessions on disk, and lose memory, power, or the disk itself.
 * Each seed is a run like any other, with disks besides.
 */
import { testSeeds } from "./demand-passed.ts";

testSeeds(8, { disks: true });
// A joining node is frozen for ten seconds beside peers that follow another time.
testSeeds(46_000_075, { disks: true }, 46_000_075);
// The only node with a session stops just as a peer with room has got a stub of it from a third.
testSeeds(50_000_119, { disks: true }, 50_000_119);
// A write dies with all its holders, and its restarted writer then writes the session again.
testSeeds(6_400_063, { disks: true }, 6_400_063);
// A node leaves aged tombstones out of its digest, and still holds them.
testSeeds(7_200_059, { disks: true }, 7_200_059);
