import { strict as assert } from "node:assert";
import { test } from "node:test";
import { withReadyPeer } from "../../../support/replica/lone-replica.ts";

test("a dirty record keeps one object, and marks its leaf as unsent, until it is sent", () => {
  const lone = withReadyPeer();
  const { store, sessions } = lone.replica;
  const seen = () => [
    new Set([store.peek("s"), store.peek("s")]).size === 1,
    store.records.hasUnsent(store.leafOf("s")),
  ];
  sessions.create("s", [], { idleMs: undefined, absoluteMs: undefined }, lone.now);
  sessions.patch("s", [{ name: "a", value: "1" }], [], lone.now);
  assert.deepEqual(seen(), [true, true]);
  lone.tick();
  assert.deepEqual(seen(), [false, false]);
});
