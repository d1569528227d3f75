/** What apps get from a real sidecar that is still reading its disk. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, rmSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { DiskSite } from "../../support/processes/disk-site.ts";
import type { SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const unavailable = { code: "SESSIONCAST_UNAVAILABLE" };

async function openSite(context: TestContext): Promise<DiskSite> {
  const site = await DiskSite.open();
  context.after(() => site.close());
  return site;
}

/**
 * Starts the node with a pipe in place of the last file that it opens before its sessions. The node
 * stays at that point until `finish` is called.
 */
async function startLoading(site: DiskSite, node: SidecarProcess) {
  const pipe = join(site.directoryOf(node.node), "destroys");
  rmSync(pipe, { force: true });
  execFileSync("mkfifo", [pipe]);
  const client = await (await node.launch()).client();
  await eventually(async () => (await node.stats()).peers.some(isUp), "it meets its peer");
  const finish = async () => {
    const writer = openSync(pipe, constants.O_RDWR);
    rmSync(pipe);
    closeSync(writer);
    await eventually(async () => (await node.stats()).state === "ready", "it is ready");
  };
  return { client, finish };
}

const isUp = ({ state }: { readonly state: string }) => state === "up";

for (const isMember of [false, true]) {
  const who = isMember ? "a member that has restarted without a disk" : "a new node";
  test(`a loading node does not take the word of ${who}`, async (context) => {
    const site = await openSite(context);
    const old = await site.add("old").start();
    const empty = site.add("empty", { SESSIONCAST_SESSIONS_DIRECTORY: "" });
    if (isMember) await empty.start();
    await (await old.client()).create("s", {}, { owner: "ada", ack: "all" });
    await old.kill("SIGINT");
    if (isMember) await empty.kill("SIGKILL");
    await empty.start();
    const { client, finish } = await startLoading(site, old);
    await assert.rejects(client.get("s"), unavailable);
    await assert.rejects(client.destroyAll({ owner: "ada" }), unavailable);
    await finish();
    assert.notEqual(await client.get("s"), undefined);
  });
}

test("a loading node serves reads and calls by owner beside a member that has stayed", async (context) => {
  const site = await openSite(context);
  const [back, peer] = [await site.add("back").start(), await site.add("peer").start()];
  const other = await peer.client();
  for (const id of ["phone", "laptop"]) await other.create(id, {}, { owner: "ada", ack: "all" });
  await site.cluster.converged(2);
  await back.kill("SIGINT");
  const { client } = await startLoading(site, back);
  assert.notEqual(await client.get("phone"), undefined);
  assert.equal(await client.get("unknown"), undefined);
  assert.equal((await client.list({ owner: "ada" })).sessions.length, 2);
  assert.equal((await client.destroyAll({ owner: "ada", ack: "all" })).count, 2);
  assert.equal(await other.count(), 0);
  assert.equal((await back.stats()).state, "joining");
});
