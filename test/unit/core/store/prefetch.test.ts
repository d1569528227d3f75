import assert from "node:assert/strict";
import { test } from "node:test";
import { storeWith } from "../../../support/replica/store-model.ts";

test("an id gets the right hash when a prefetched command object is reused for another id", () => {
  const store = storeWith();
  const command = { id: "earlier" };
  store.prefetch([command]);
  command.id = "later";
  assert.deepEqual(store.records.hashOf("later"), storeWith().records.hashOf("later"));
});
