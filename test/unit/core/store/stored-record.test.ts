import { strict as assert } from "node:assert";
import { test } from "node:test";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

test("a record shows the attributes of an update that came after a touch and before the create", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 1 });
  cluster.startAll();
  const { replica, now } = cluster.node(0);
  const stamp = { time: stampTimeOf(now.wallMs), tag: 1 };
  const attributes = [{ name: "a", stamp, value: "1" }];
  const part = { id: "s", life: undefined, floor: undefined, attributes, expiry: undefined };
  const expiry = { stamp, idleMs: 0, idleDeadlineMs: 0 };
  replica.store.apply({ ...part, attributes: [], expiry }, now.wallMs);
  assert.deepEqual(replica.store.apply(part, now.wallMs)?.record.attributes, attributes);
});
