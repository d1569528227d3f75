import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { loadConfiguration } from "../../../src/configuration/configuration.ts";
import { NetworkMemory } from "../../../src/daemon/network-memory.ts";
import { NodeKeys } from "../../../src/daemon/node-keys.ts";
import type { Driver } from "../../../src/net/driver.ts";
import { limits } from "../../support/limits.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";

/** No interface has this reserved address, so the node prefers none, as one that has only guessed. */
const first = { node: "web-1", host: "240.0.0.1", port: 7_000 };

/** Returns a function that runs a single server from one directory, and tells if it is ready at once. */
function server(t: TestContext): (place: typeof first) => Promise<boolean> {
  const directory = mkdtempSync(join(tmpdir(), "network-memory-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const flags = { "gossip.interface": "auto" };
  const { configuration } = loadConfiguration({ environment: {}, flags });
  const keys = new NodeKeys("", undefined, `identity ${"1".repeat(64)}\nuse ${"2".repeat(64)}`);
  return async ({ node, host, port }) => {
    const site = new VirtualCluster({ seed: 1, nodes: 1, replica: { isOnNetwork: true } });
    site.startAll();
    const { replica } = site.node(0);
    const memory = await NetworkMemory.read(configuration, directory, keys);
    assert.equal(memory.preference, undefined);
    const driver = { replica, transport: { address: `${host}:1` }, wake: () => {} } as Driver;
    memory.start({ node, port, driver, holdsLock: () => true });
    replica.evidence.servedAlone(1_000);
    const isQuick = site.advanceUntil(() => site.ready, limits.joinAloneMs + 100);
    await memory.close();
    return isQuick;
  };
}

test("a single server resumes at once only with the name, address and port in its file", async (t) => {
  const isQuickAt = server(t);
  assert.equal(await isQuickAt(first), false, "it has no file");
  for (const change of [{ node: "web-2" }, { host: "240.0.0.2" }, { port: 7_001 }]) {
    assert.equal(await isQuickAt(first), true);
    assert.equal(await isQuickAt({ ...first, ...change }), false);
    assert.equal(await isQuickAt(first), false);
  }
});
