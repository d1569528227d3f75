import assert from "node:assert/strict";
import { test } from "node:test";
import { forRequest, ownerMarkOf, ownerMarksIn } from "../../../src/adapters/engine/owner-marks.ts";
import { served } from "../../support/client/served-client.ts";

test("a store's read lists the owner marks apart from the attributes", async (t) => {
  const { client } = await served(t);
  const marks = [ownerMarkOf("ada"), ownerMarkOf("bob")].sort();
  await client.create("s", { a: 1, ...Object.fromEntries(marks.map((mark) => [mark, true])) });
  const [plain, ofStore] = [await client.get("s"), await client.get("s", forRequest)];
  assert(plain && ofStore);
  assert.deepEqual(ofStore.attributes, { a: 1 });
  const values = new Map(marks.map((mark) => [mark, true]));
  assert.deepEqual([ownerMarksIn(plain), ownerMarksIn(ofStore)], [values, values]);
});
