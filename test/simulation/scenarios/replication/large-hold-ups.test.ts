/** When the operator is told that large sessions hold up other users, and when not. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { HoldUpWarnings } from "../../../../src/daemon/health/large-sessions.ts";
import { severityOf } from "../../../../src/daemon/health/warning-codes.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const id = "0a1b2c3d4e5f6a7b8c9d0e1f2a3b4c5d";

/** At the default rate, a session of 2 MB takes about two seconds. */
function site(rateBytesPerSecondMax = 1_000_000) {
  const { cluster, nodes, write } = commandCluster({ replica: { rateBytesPerSecondMax } });
  const [node] = nodes;
  const warnings = new HoldUpWarnings();
  const look = () => warnings.look(node.replica, node.now);
  const wait = () =>
    node.replica.barrier.wait({ peers: "all", timeoutMs: 10_000 }, node.now.monotonicMs, () => {});
  const save = (key: string, value: string) => {
    write(node, key, value);
    wait();
    // The sockets and the leases wait for one save more than once.
    wait();
    node.wake();
    cluster.advance(10);
  };
  let clicks = 0;
  return {
    cluster,
    nodes,
    write,
    look,
    /** One user rewrites a session of this size, while so many other users save. */
    click(bytes: number, bystanders: number) {
      clicks += 1;
      write(node, "index", `a small key of the same save, ${clicks}`);
      save(`shop:${id}`, String.fromCharCode(96 + clicks).repeat(bytes));
      for (let user = 0; user < bystanders; user++) save(`user-${user}`, String(clicks));
      cluster.advance(8_000);
      return look();
    },
  };
}

test("repeated hold-ups raise a warning with the prefix, the size and the remedy", () => {
  const { cluster, nodes, write, click, look } = site();
  write(nodes[0], `idle:${id}`, "v".repeat(3_000_000));
  nodes[0].wake();
  cluster.advance(limits.holdUpCauseMs);
  assert.deepEqual(click(2_000_000, 5), []);
  const [warning] = click(2_000_000, 5);
  assert.equal(warning && severityOf(warning.code), "warning");
  assert.match(
    warning?.text ?? "",
    /^large sessions \(shop:\* with up to 1.9 MiB\) have .* 2 times .* sessions.sessionBytesMax .* refuses the saves/,
  );
  cluster.advance(limits.holdUpsWindowMs);
  assert.deepEqual(look(), []);
});

const harmless: Record<string, [rate: number, bytes: number, bystanders: number]> = {
  "large sessions that delay only their own user": [1_000_000, 2_000_000, 0],
  "large sessions on a fast network": [50_000_000, 2_000_000, 5],
  "a delay without a large session": [250_000, 500_000, 5],
};

for (const [what, [rate, bytes, bystanders]] of Object.entries(harmless)) {
  test(`there is no warning of ${what}`, () => {
    const { click } = site(rate);
    for (let count = 0; count < 5; count++) assert.deepEqual(click(bytes, bystanders), []);
  });
}
