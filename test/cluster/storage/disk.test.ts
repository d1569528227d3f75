/** Sessions that survive on disk, with real sidecars that are killed. */
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { withoutLongTests } from "../../support/long-tests.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { DiskSite } from "../../support/processes/disk-site.ts";
import {
  eventually,
  ProcessCluster,
  type SidecarProcess,
} from "../../support/processes/sidecar-process.ts";
import { PowerCuts } from "../../support/replica/power-cuts.ts";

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

test("three nodes killed at once have everything again, in whatever order they start", async () => {
  const site = await DiskSite.open();
  try {
    const nodes = ["app-1", "app-2", "app-3"].map((name) => site.add(name));
    await Promise.all(nodes.map((node) => node.start()));
    const clients = await Promise.all(nodes.map((node) => node.client()));
    const writes = Array.from({ length: 300 }, (_, index) =>
      clients[index % 3]?.create(`s-${index}`, { index }),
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

test("files older than the tombstone retention are used only if there are no peers", async () => {
  const site = await DiskSite.open();
  try {
    const retentionMs = 1_000;
    const short = { SESSIONCAST_SESSIONS_TOMBSTONE_RETENTION_MS: String(retentionMs) };
    const old = await site
      .add("app-1", { ...short, SESSIONCAST_GOSSIP_DISCOVERY_MS: "3s" })
      .start();
    const other = await site.add("app-2", short).start();
    const client = await other.client();
    for (const id of ["kept", "ended"]) await client.create(id, {});
    await site.cluster.converged(2);
    await site.written(old);
    await old.kill("SIGKILL");
    const killedMs = Date.now();
    await client.destroy("ended");
    const isOld = async () => {
      const { sessions } = await other.stats();
      return sessions.tombstones === 0 && Date.now() > killedMs + 2 * retentionMs;
    };
    await eventually(isOld, "nobody remembers the logout");
    await old.start();
    assert.match(old.log, /disk_too_old/);
    assert.equal(await (await old.client()).get("ended"), undefined);
    await site.cluster.converged(1);
    await site.written(old);
    await Promise.all([old.kill("SIGKILL"), other.kill("SIGKILL")]);
    const againMs = Date.now();
    await eventually(() => Date.now() > againMs + 2 * retentionMs, "the files are old");
    assert.equal(await (await (await old.start()).client()).count(), 1);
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
    await other.kill();
    await other.start();
    const isForgotten = async () => {
      await client.set("new here", { at: Date.now() });
      await cutOffClient.set("new there", { at: Date.now() });
      return (await stays.stats()).sessions.tombstones === 0;
    };
    await eventually(isForgotten, "nobody remembers the logout");
    await cutOff.kill();
    await away.start();
    // On a very slow machine the files are too old by now, and are not read at all.
    if (!away.log.includes("disk_too_old")) {
      await eventually(() => / long_split /.test(stays.log), "the side that prevails warns");
      await eventually(async () => (await client.get("new there")) !== undefined, "it merges");
    }
    for (const reader of [client, await away.client()]) {
      assert.equal(await reader.get("ended"), undefined);
      assert.notEqual(await reader.get("kept"), undefined);
    }
  } finally {
    await Promise.all([site.close(), elsewhere.close()]);
  }
});

test("outdated files beside newer ones are kept, and reported", async () => {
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
    const isNamed = async () =>
      /older than .*--even-old/.test((await node.stats()).warnings.join());
    await eventually(isNamed, "the files are named");
    await site.written(node);
    const files = site.filesOf("app");
    const pieces = files.map((name) => readFileSync(join(site.directoryOf("app"), name)));
    const file = join(site.cluster.directory, "all");
    writeFileSync(file, Buffer.concat(pieces));
    await runCommand(["import", "--even-old", "--socket", node.socket, file]);
    assert.equal(await (await node.client()).count(), 40);
  } finally {
    await site.close();
  }
});
