/** Large sessions fill small nodes. They must not cost the other users their sessions. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import type { Classifier } from "../../../../src/core/store/eviction/eviction-class.ts";
import { limits } from "../../../support/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const bytesMax = 24 * 1_048_576;
const classify: Classifier = ({ id }) => (id.startsWith("cache") ? 0 : "session");
const seeds = Array.from({ length: withoutLongTests ? 1 : 40 }, (_, at) => at + 1);

for (const seed of seeds) {
  test(`seed ${seed}: returning users keep small sessions that fit in two fifths of the memory`, () => {
    const prng = new Prng(seed);
    const faults = { loss: prng.chance(0.5) ? 0.01 : 0 };
    const { cluster, nodes, save, read } = commandCluster({
      seed,
      faults,
      replica: { bytesMax, classify },
    });
    const anyNode = () => cluster.node(prng.below(nodes.length));
    const users = new Map<string, string>();
    for (let bytes = 0; ;) {
      const [id, value] = [`user-${users.size}`, "u".repeat(1 + prng.below(200_000))];
      // This is more than the overhead of a record.
      bytes += 1.1 * value.length + 1_000;
      if (bytes > 0.4 * bytesMax) break;
      save(nodes[0], id, "");
      save(nodes[1], id, value);
      users.set(id, value);
    }
    for (let step = 0; step < 60; step++) {
      const { smallRecordBytesMax } = limits;
      const large = "v".repeat(smallRecordBytesMax + prng.below(smallRecordBytesMax - 100));
      // A session that is written on a second node is that of a returning user.
      if (prng.chance(0.6)) save(nodes[0], `large-${step}`, "");
      save(cluster.node(1 + prng.below(2)), `large-${step}`, large);
      const other = prng.chance(0.5) ? "cache" : "visitor";
      save(anyNode(), `${other}-${step}`, "o".repeat(prng.below(300_000)));
      // The nodes are replaced one after the other, so each session has to survive the joins.
      if (step >= 30 && step % 10 === 0) {
        cluster.node((step / 10) % nodes.length).start();
        assert(cluster.advanceUntil(() => cluster.ready, 60_000));
        cluster.advance(limits.cautionMs);
      }
    }
    for (const node of nodes) {
      assert(node.replica.store.stubs.size > 0, "the node is full");
      const lacking = [...users.keys()].filter((id) => !node.replica.store.has(id));
      assert.deepEqual(lacking, [], `on node ${node.index}`);
    }
    for (const [id, value] of users) assert(read(anyNode(), id) === value, id);
  });
}
