/** Sessions that survive on disk, with real sidecars that are killed. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { limits } from "../../support/limits.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { PowerCuts } from "../../support/replica/power-cuts.ts";
import { eventually } from "../../support/until.ts";

test("a lone node that is killed has its sessions again, and no destroyed ones", async () => {
  const site = await DiskSite.open();
  try {
    const node = site.add("app-1");
    const client = await (await node.start()).client();
    for (let index = 0; index < 50; index++) await client.create(`s-${index}`, { index });
    await client.patch("s-1", { set: { more: "later" } });
    await client.destroy("s-2");
    await site.written(node);
    await node.kill("SIGKILL");
    const again = await (await node.start()).client();
    assert.equal(await again.count(), 49);
    assert.deepEqual((await again.get("s-1"))?.attributes, { index: 1, more: "later" });
    assert.equal(await again.get("s-2"), undefined);
  } finally {
    await site.close();
  }
});

test("a node that is killed announces no expiry again, but one that it has missed", async () => {
  const site = await DiskSite.open();
  try {
    const node = site.add("app-1");
    const client = await (await node.start()).client();
    const expired = async () => (await node.stats()).store.expired ?? 0;
    await client.create("before", {}, { absoluteMs: 1_000 });
    await eventually(async () => (await expired()) === 1, "the first session expires");
    await client.create("meanwhile", {}, { absoluteMs: 4_000 });
    const endMs = Date.now() + 4_000 + limits.expirySlotMs;
    await site.written(node);
    await node.kill("SIGKILL");
    // On a slow machine the second session may have expired before the kill.
    const isMissed = Date.now() < endMs - 2 * limits.expirySlotMs;
    await eventually(() => Date.now() > endMs, "the second session expires");
    await node.start();
    await eventually(async () => !isMissed || (await expired()) > 0, "the node announces that");
    assert((await expired()) <= 1);
  } finally {
    await site.close();
  }
});

test("three nodes killed at once have everything again, in whatever order they start", async () => {
  const site = await DiskSite.open();
  try {
    const nodes = ["app-1", "app-2", "app-3"].map((name) => site.add(name));
    await Promise.all(nodes.map((node) => node.start()));
    const clients = await Promise.all(nodes.map((node) => node.client()));
    const writes = Array.from({ length: 300 }, (_, index) =>
      clients[index % 3]?.create(`s-${index}`, { index }, { ack: "all" }),
    );
    await Promise.all(writes);
    await site.cluster.converged(300);
    await clients[1]?.destroy("s-7");
    await site.cluster.converged(299);
    await Promise.all(nodes.map((node) => site.written(node)));
    await Promise.all(nodes.map((node) => node.kill("SIGKILL")));
    for (const node of [...nodes].reverse()) await node.launch();
    await site.cluster.converged(299);
    for (const node of nodes) {
      const client = await node.client();
      assert.equal(await client.get("s-7"), undefined);
      assert.deepEqual((await client.get("s-8"))?.attributes, { index: 8 });
    }
  } finally {
    await site.close();
  }
});

test("after power cuts under load, every acknowledged write is on all nodes", async () => {
  const rounds = withoutLongTests ? 1 : 4;
  const cuts = await PowerCuts.open(new Prng(25));
  try {
    for (let round = 1; round <= rounds; round++) {
      assert.deepEqual(await cuts.cut(), [], `cut ${round}`);
    }
  } finally {
    await cuts.site.close();
  }
});

test("files from before a dropped logout are set aside, and doctor's command loads them", async () => {
  const site = await DiskSite.open();
  try {
    const small = {
      SESSIONCAST_SESSIONS_TOMBSTONE_RETENTION_MS: "1s",
      SESSIONCAST_SESSIONS_TOMBSTONES_MAX: "1",
    };
    const old = await site.add("app-1", small).start();
    const other = await site.add("app-2", small).start();
    const client = await other.client();
    for (const id of ["kept", "dropped", "ended"]) await client.create(id, {});
    await site.cluster.converged(3);
    await site.written(old);
    await old.kill("SIGKILL");
    await eventually(
      () => other.log.includes("peer_down"),
      "the files are older than the retention",
    );
    for (const id of ["dropped", "ended"]) await client.destroy(id);
    await old.start();
    await site.cluster.converged(1);
    const aside = join(site.directoryOf("app-1"), "set-aside");
    const run = (...words: string[]) => runCommand([...words, "--socket", old.socket]);
    const advice = async () => (await run("doctor")).stdout.replace(/\s+/g, " ");
    await eventually(async () => (await advice()).includes(`import --even-old ${aside}`), "doctor");
    assert.match((await run("import", aside)).stderr, /add --even-old/);
    assert.equal((await run("import", "--even-old", aside)).code, 0);
    await eventually(async () => (await client.get("dropped")) !== undefined, "they are loaded");
    rmSync(aside, { recursive: true });
    await eventually(async () => !(await advice()).includes("--even-old"), "the warning ends");
  } finally {
    await site.close();
  }
});

test("the recent files of a node that has long been cut off undo no logout", async () => {
  const site = await DiskSite.open();
  const elsewhere = await ProcessCluster.open();
  try {
    const short = {
      SESSIONCAST_SESSIONS_TOMBSTONE_RETENTION_MS: "6s",
      SESSIONCAST_GOSSIP_DISCOVERY_MS: "1s",
    };
    const nodes = ["app-1", "app-2", "app-3"].map((name) => site.add(name, short));
    await Promise.all(nodes.map((node) => node.start()));
    const [away, stays, other] = nodes as [SidecarProcess, SidecarProcess, SidecarProcess];
    const client = await stays.client();
    for (const id of ["kept", "ended"]) await client.create(id, {});
    await site.cluster.converged(2);
    await away.kill();
    const cutOff = site.add("app-1", { ...short, SESSIONCAST_GOSSIP_PORT: `${elsewhere.port}` });
    const cutOffClient = await (await cutOff.start()).client();
    await (await other.client()).destroy("ended");
    await client.create("control", {});
    await client.destroy("control");
    await other.kill();
    await other.start();
    const isRetentionOver = async () => {
      await client.set("new here", { at: Date.now() });
      await cutOffClient.set("new there", { at: Date.now() });
      return (await client.set("control", {})).applied;
    };
    await eventually(isRetentionOver, "the retention is over");
    await cutOff.kill();
    await away.start();
    await eventually(async () => (await client.get("new there")) !== undefined, "it merges");
    for (const reader of [client, await away.client()]) {
      assert.equal(await reader.get("ended"), undefined);
      assert.notEqual(await reader.get("kept"), undefined);
    }
  } finally {
    await Promise.all([site.close(), elsewhere.close()]);
  }
});

test("old files beside the newer ones of another cluster are loaded", async () => {
  const site = await DiskSite.open();
  try {
    const retentionMs = 1_000;
    const settings = {
      SESSIONCAST_SESSIONS_TOMBSTONE_RETENTION_MS: String(retentionMs),
      SESSIONCAST_SESSIONS_DIRECTORY: site.directoryOf("app"),
    };
    const node = await site.add("app", settings).start();
    const client = await node.client();
    // So much that there are snapshots, too.
    const value = "v".repeat(60_000);
    for (let id = 0; id < 40; id++) await client.create(`s${id}`, { value });
    await site.written(node);
    await node.kill("SIGKILL");
    const killedMs = Date.now();
    await eventually(() => Date.now() > killedMs + 2 * retentionMs, "the files are old");
    const strange = { ...settings, SESSIONCAST_CLUSTER: "another" };
    const other = await site.add("other", strange).start();
    await site.written(other);
    await other.kill("SIGKILL");
    await node.start();
    assert.equal(await (await node.client()).count(), 40);
  } finally {
    await site.close();
  }
});
