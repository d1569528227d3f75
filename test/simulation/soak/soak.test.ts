import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutLongTests } from "../../support/long-tests.ts";
import { grown, Soak } from "./soak.ts";

test("the third of three short days costs the same as the second", {
  skip: withoutLongTests,
}, async () => {
  const days = await new Soak(600_000).run();
  assert.deepEqual(
    grown(days, ["storeBytes", "diskBytes", "datagramsPerCommand", "joinRecords"]),
    [],
  );
});
