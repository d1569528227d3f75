/** What a restarted sidecar remembers of its network. */
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { limits } from "../../support/limits.ts";
import { runCommand } from "../../support/processes/command-line.ts";
import { KeyFiles } from "../../support/processes/key-files.ts";
import { type LabHost, NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { ProcessCluster, type SidecarProcess } from "../../support/processes/sidecar-process.ts";
import { eventually } from "../../support/until.ts";

const skip = withoutLab();

/** Two hosts with a session, and a place that each has by this variable. */
async function openSite(t: TestContext, variable: string) {
  const lab = new NetworkLab(2);
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close().finally(() => lab.remove()));
  const keys = new KeyFiles(cluster.directory);
  const placeOf = (name: string) => join(cluster.directory, `${name}-place`);
  const add = (name: string, { prefix }: LabHost, more: Record<string, string> = {}) => {
    mkdirSync(placeOf(name), { recursive: true, mode: 0o700 });
    const settings = { SESSIONCAST_GOSSIP_INTERFACE: "auto", [variable]: placeOf(name) };
    return cluster.add(name, { ...keys.environment(name), ...settings, ...more }, prefix);
  };
  const [near, host] = lab.hosts;
  assert(near && host);
  const [other, node] = await Promise.all([add("other", near).start(), add("node", host).start()]);
  await (await other.client()).create("stayer", {});
  await cluster.converged(1);
  return { lab, cluster, keys, near, host, other, node, add, placeOf };
}

for (const variable of ["SESSIONCAST_SESSIONS_DIRECTORY", "SIDECAR_CACHE_DIRECTORY"]) {
  test(`with ${variable}, a restart outlives a closed port and a VPN`, { skip }, async (t) => {
    const { lab, cluster, host, other, node, placeOf } = await openSite(t, variable);
    await node.kill("SIGINT");
    assert(!readFileSync(join(placeOf("node"), "network")).includes("other"), "it is sealed");
    lab.admitAnswers(host);
    lab.addVpn(host);
    await (await other.client()).create("comer", {});
    await node.start();
    await cluster.converged(2);
  });
}

test("a node on a network does not start alone while a peer may only stall", {
  skip,
}, async (t) => {
  const { cluster, other, node } = await openSite(t, "SIDECAR_CACHE_DIRECTORY");
  await node.kill("SIGINT");
  other.signal("SIGSTOP");
  await node.start();
  const { uptimeMs } = await (await node.client()).stats();
  assert(Number(uptimeMs) >= limits.searchMsMin, `ready after ${uptimeMs} ms`);
  other.signal("SIGCONT");
  await cluster.converged(1);
});

test("a node returns from a VPN to its own interface when that is back", { skip }, async (t) => {
  const { lab, host, node } = await openSite(t, "SIDECAR_CACHE_DIRECTORY");
  const isAt = async (start: string) => (await node.stats()).datagrams.address.startsWith(start);
  await node.kill("SIGINT");
  lab.unplug(host);
  lab.addVpn(host);
  await node.start();
  assert(await isAt("100.64."));
  await node.kill("SIGINT");
  await node.start();
  lab.plug(host);
  await eventually(() => isAt(host.address), "it is on eth0 again");
});

test("doctor fails on a node that is cut off after a restart, but not on its clone", {
  skip,
}, async (t) => {
  const { lab, near, host, node, add, placeOf } = await openSite(t, "SIDECAR_CACHE_DIRECTORY");
  await node.kill("SIGINT");
  assert.deepEqual(readdirSync(placeOf("node")), ["network"]);
  cpSync(placeOf("node"), placeOf("clone"), { recursive: true });
  lab.part([near], [host]);
  await node.start();
  // A node that was late during its start calls this a shortage of CPU at first.
  const says = (command: string, exitCode: number, pattern: RegExp) =>
    eventually(async () => {
      const { code, stdout } = await runCommand([command, "--socket", node.socket]);
      return code === exitCode && pattern.test(stdout);
    }, `${command} says ${pattern}`);
  await says("doctor", 1, /other \(198\.18\.83\.1:\d+\): was running.*\(members_unreachable\)/s);
  await says("metrics", 0, /code="members_unreachable",severity="critical"\} 1/);
  const isComplete = async (sidecar: SidecarProcess) =>
    (await (await sidecar.client()).destroyAll({ owner: "ada" })).complete;
  assert.equal(await isComplete(node), false);
  await node.kill("SIGINT");
  const last = await add("node", host, { SESSIONCAST_GOSSIP_NODES_EXPECTED: "1" }).start();
  assert.equal(await isComplete(last), true);
  await last.kill("SIGINT");
  const { warningCodes, paths } = await (await add("clone", host).start()).stats();
  assert(!warningCodes.includes("members_unreachable"));
  assert.equal(paths.greetings, 0);
});
