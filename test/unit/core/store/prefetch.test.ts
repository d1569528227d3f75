import assert from "node:assert/strict";
import { test } from "node:test";
import { storeWith } from "../../../support/replica/store-model.ts";

test("an id keeps its hash when the object that was prefetched names another one since", () => {
  const store = storeWith();
  const command = { id: "earlier" };
  store.prefetch([command]);
  command.id = "later";
  assert.deepEqual(store.records.hashOf("later"), storeWith().records.hashOf("later"));
});
