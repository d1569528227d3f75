import assert from "node:assert/strict";
import { test } from "node:test";
import { limits } from "../../../../src/core/reconcile/limits.ts";
import { StubChecks } from "../../../../src/core/reconcile/stub-checks.ts";
import { withReadyPeer } from "../../../support/replica/lone-replica.ts";

test("a stub that is dropped unchecked counts as a dropped pending destroy", () => {
  const { counters } = withReadyPeer().replica;
  const checks = new StubChecks({ counters } as ConstructorParameters<typeof StubChecks>[0]);
  for (let low = 0; low < limits.stubChecksMax; low++) checks.add({ high: 0, low });
  checks.add({ high: 0, low: 0 });
  assert.equal(counters.store.earlyEndsDropped, 0);
  checks.add({ high: 1, low: 0 });
  assert.equal(counters.store.earlyEndsDropped, 1);
});
