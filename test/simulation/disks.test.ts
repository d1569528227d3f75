/**
 * Clusters whose nodes keep their sessions on disk, and lose memory, power, or the disk itself.
 * Each seed is a run like any other, with disks besides.
 */
import { test } from "node:test";
import { demandPassed } from "./demand-passed.ts";
import { runSeed } from "./run.ts";

const seeds = 40;

test(`${seeds} clusters with disks keep every promise`, () => {
  for (let seed = 1; seed <= seeds; seed++) demandPassed(runSeed(seed, { disks: true }));
});
