/**
 * Clusters whose nodes keep their sessions on disk, and lose memory, power, or the disk itself.
 * Each seed is a run like any other, with disks besides.
 */
import { testSeeds } from "./demand-passed.ts";

testSeeds(8, { disks: true });
