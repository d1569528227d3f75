import { strict as assert } from "node:assert";
import { type Answer, CalmCluster } from "./calm-cluster.ts";

const commands = 2_000;
const link = { delayMs: 0.1, jitterMs: 0.02 };

/** Yields a table of what confirmed writes and conditional commands cost in simulated time. */
export function* figures(sizes: readonly number[]): Generator<string> {
  yield "| nodes | loss | write, p50 and p99 | datagrams | conditional, p50 and p99 | datagrams |";
  for (const nodes of sizes) {
    for (const loss of [0, 0.01]) {
      const cluster = new CalmCluster(nodes, { ...link, loss });
      const node = cluster.node(nodes - 1);
      const writes = measure(cluster, (count) =>
        cluster.save(node, `session-${count % 100}`, `${count}`.padEnd(100)),
      );
      const conditionals = measure(cluster, (count) => cluster.increment(node, `n-${count % 100}`));
      yield `| ${nodes} | ${loss * 100} % | ${writes} | ${conditionals} |`;
    }
  }
}

function measure(cluster: CalmCluster, run: (count: number) => Answer): string {
  const sent = () => cluster.nodes.reduce((sum, node) => sum + node.datagramsSent, 0);
  const before = sent();
  const answers = Array.from({ length: commands }, (_, count) => run(count));
  assert(answers.every(({ reply }) => reply === "done"));
  const times = answers.map(({ ms }) => ms).sort((left, right) => left - right);
  const [p50, p99] = [0.5, 0.99].map((share) => times[Math.floor(share * commands)]?.toFixed(2));
  return `${p50}, ${p99} ms | ${((sent() - before) / commands).toFixed(1)}`;
}
