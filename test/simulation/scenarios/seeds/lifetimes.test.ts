import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { Lifetimes } from "../../workloads/lifetimes.ts";

for (const seed of withoutLongTests ? [3, 4] : [1, 2, 3, 4, 5, 6, 7, 8]) {
  test(`nothing is read after its end, whoever returns (seed ${seed})`, async () => {
    const run = new Lifetimes({ seed, nodes: 2 + (seed % 3), hasBacking: seed % 4 === 0 });
    await run.run();
    assert(run.model.judged.alive > 100 && run.model.judged.ended > 100);
  });
}
