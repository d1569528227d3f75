import { strict as assert } from "node:assert";
import { test } from "node:test";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

test("a waking host does not put a peer's repaired save above that peer's later one", () => {
  for (let seed = 1; seed <= 12; seed++) {
    const cluster = new VirtualCluster({ seed, nodes: 3 });
    cluster.startAll();
    cluster.advance(9_000 + seed * 23);
    const writer = cluster.node(1);
    const save = (id: string, value: string, thenMs: number) => {
      writer.replica.sessions.set(
        id,
        [{ name: "v", value }],
        { idleMs: 0, absoluteMs: 0 },
        writer.now,
      );
      writer.wake();
      cluster.advance(thenMs);
    };
    cluster.node(0).sleep(2_500);
    cluster.advance(80);
    save("cart", "old", 2_000);
    save("cart", "new", 0);
    for (let other = 0; other < 600; other++) save(`other-${other}`, "x", 1);
    cluster.advance(15_000);
    assert.equal(writer.replica.store.peek("cart")?.attribute("v")?.value, "new", `seed ${seed}`);
    assert(cluster.converged);
  }
});
