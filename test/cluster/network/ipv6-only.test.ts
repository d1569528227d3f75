import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";
import { NetworkLab, withoutLab } from "../../support/processes/network-lab.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

const skip = withoutLab();

test("hosts without IPv4 find each other by name, with auto and eth0", { skip }, async (t) => {
  const lab = new NetworkLab(2);
  const cluster = await ProcessCluster.open();
  t.after(() => cluster.close().finally(() => lab.remove()));
  const names = join(cluster.directory, "hosts");
  writeFileSync(names, `${lab.hosts[0]?.address6} peers.test\n`);
  // `ip netns exec` gives the command a mount namespace of its own.
  const withNames = ["sh", "-c", 'mount -n --bind "$0" /etc/hosts && exec "$@"', names];
  for (const [index, host] of lab.hosts.entries()) {
    lab.renumber(host, `${host.address6}/64`);
    const settings = {
      SESSIONCAST_GOSSIP_MODE: "unicast",
      SESSIONCAST_GOSSIP_PEERS: "peers.test",
      SESSIONCAST_GOSSIP_INTERFACE: index === 0 ? "auto" : host.interface,
      SESSIONCAST_GOSSIP_INSECURE_PLAINTEXT: "true",
    };
    const node = await cluster
      .add(`host-${index}`, settings, [...host.prefix, ...withNames])
      .start();
    await (await node.client()).create(`session-${index}`, {});
  }
  await cluster.converged(2);
});

test("a host without IPv4 is told that its multicast group needs IPv6", { skip }, async (t) => {
  const lab = new NetworkLab(1);
  t.after(() => lab.remove());
  const [host] = lab.hosts;
  assert(host);
  lab.renumber(host, `${host.address6}/64`);
  const { stderr } = await runCommand(["start", "--interface", "auto"], {}, host.prefix);
  assert.match(stderr, /only IPv6.*gossip\.group.*E_INTERFACE/s);
});
