import { strict as assert } from "node:assert";
import { execFileSync } from "node:child_process";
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

test("records keep fast properties if the first ones are garbage collected [slow]", () => {
  const source = new URL("../../../../src/core/store/stored-record.ts", import.meta.url);
  const program = `
    import { StoredRecord } from "${source}";
    const isFast = () => %HasFastProperties(new StoredRecord("s", { high: 0, low: 0 }));
    for (let count = 0; count < 20; count++) { gc(); isFast(); }
    console.log(String(isFast()));`;
  const flags = ["--expose-gc", "--allow-natives-syntax", "--input-type=module"];
  const output = execFileSync(process.execPath, flags, { input: program, encoding: "utf8" });
  assert.equal(output, "true\n");
});
