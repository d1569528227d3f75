import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { drawOneFault, OneFault } from "../../workloads/one-fault.ts";

const seeds = Array.from({ length: withoutLongTests ? 24 : 120 }, (_, at) => at + 1);
// In seed 548565856 a save that a crash has left unanswered ties with the user's next save.
// In seed 262 a user gives up a save at a stalled node, and saves again at the other.
for (const seed of [...seeds, 262, 548_565_856]) {
  const options = drawOneFault(seed);
  test(`a ${options.fault} on one of ${options.nodes} nodes costs no user anything, seed ${seed}`, () => {
    const run = new OneFault(options);
    run.run();
    const { reads, saves, logouts } = run.judged;
    assert(
      Math.min(reads, saves, logouts) >= 50,
      `too little is judged: ${[reads, saves, logouts]}`,
    );
  });
}
