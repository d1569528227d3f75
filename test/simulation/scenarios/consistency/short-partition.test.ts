import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { CalmCluster } from "../calm-cluster.ts";

test("a node that was left out during a short partition hides no write of a node that died in it", () => {
  const cluster = new CalmCluster(3);
  const [witness, returner, writer] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  // Each join picks its donor by chance.
  for (let join = 0; join < 3; join++) {
    cluster.save(witness, "other", "old");
    cluster.save(writer, "cart", "old");
    cluster.cut(returner, witness);
    cluster.cut(returner, writer);
    cluster.save(witness, "other", "new");
    cluster.save(writer, "cart", "new");
    writer.crash();
    cluster.network.blocked.clear();
    cluster.until(() => returner.life?.replica.reads.isFresh === false);
    cluster.until(() => returner.life?.replica.reads.isFresh === true);
    writer.start();
    cluster.until(() => writer.life?.replica.phase === "ready");
    assert.equal(cluster.read(writer, "cart").value, "new");
    assert.equal(cluster.read(returner, "cart").value, "new");
    cluster.pass(2 * limits.cautionMs);
  }
});
