/** A node's name is only a label: several nodes may have one, and a node may get another at each boot. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { discoveryWarnings } from "../../../../src/daemon/health/discovery-warnings.ts";
import { limits } from "../../../support/limits.ts";
import { type Naming, namings } from "../../../support/replica/naming.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";
import { DiskHost } from "../../world/disk-host.ts";

const lifetime = { idleMs: undefined, absoluteMs: undefined };

/** Three servers with disks, and a user who is logged in. */
function site(names: Naming, readMs = 50) {
  const each = [0, 1, 2].map((at) => ({ isOnDisk: (): boolean => hosts[at]?.isKeeping === true }));
  const cluster = new VirtualCluster({ seed: 2, nodes: 3, names, each });
  const hosts: DiskHost[] = cluster.nodes.map(
    (node) => new DiskHost(cluster, node, new Prng(1), readMs),
  );
  const [first, second, last] = hosts as [DiskHost, DiskHost, DiskHost];
  for (const host of hosts) host.start();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  first.request(
    "ada",
    "write",
    (service) => service.create("ada", [], lifetime),
    () => {},
  );
  cluster.advance(2_000);
  const stop = (host: DiskHost) => {
    host.stop();
    assert(cluster.advanceUntil(() => host.isStopped, limits.handoverMsDefault));
  };
  const logOut = (host: DiskHost) => {
    host.request(
      "ada",
      "write",
      (service) => service.destroy("ada"),
      () => {},
    );
    cluster.advance(100);
  };
  /** Asks for the session every few milliseconds, and returns the distinct outcomes. */
  const watch = (host: DiskHost, ms: number) => {
    const seen = new Set<string>();
    for (let passedMs = 0; passedMs < ms; passedMs += 20) {
      host.request(
        "ada",
        "read",
        (service) => seen.add(service.get("ada") ? "logged in" : "logged out"),
        (reply) => reply === "refused" && seen.add(reply),
      );
      cluster.advance(20);
    }
    return [...seen];
  };
  return { cluster, hosts, first, second, last, stop, logOut, watch };
}

test("a newcomer replaces none of its namesakes, and those that are unreachable stay missed", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 4, names: "equal" });
  cluster.startAll();
  cluster.advance(2_000);
  for (const at of [2, 3]) cluster.node(at).kill();
  cluster.advance(2 * limits.downAfterMs);
  const events = cluster.node(0).events.length;
  cluster.add().start();
  cluster.advance(2_000);
  assert.deepEqual(
    cluster
      .node(0)
      .events.slice(events)
      .map(({ event }) => event),
    ["peer_up"],
  );
  for (const { replica } of cluster.live) {
    const missed = replica.discovery.missed().map(({ address }) => address);
    assert.deepEqual(missed.sort(), ["node:2", "node:3"]);
  }
});

for (const names of namings) {
  test(`with ${names} names, two servers show nothing until the one that stopped last is back`, () => {
    const { cluster, first, second, last, stop, logOut, watch } = site(names);
    stop(first);
    stop(second);
    logOut(last);
    stop(last);
    first.start();
    second.start();
    assert.deepEqual(watch(first, 3_000), ["refused"]);
    last.node.move();
    last.start();
    assert(!watch(first, 2_000).includes("logged in"));
    assert(cluster.ready);
    assert.deepEqual(watch(second, 100), ["logged out"]);
  });

  test(`with ${names} names, servers that lose power and get new addresses are ready at once`, () => {
    const { cluster, hosts } = site(names);
    for (const host of hosts) host.crash();
    for (const host of hosts) host.node.move();
    for (const host of hosts) host.start();
    assert(cluster.advanceUntil(() => cluster.ready, 1_000));
  });
}

for (const [what, isSecondBack] of [
  ["another disk is as old", true],
  ["heartbeats are lost", false],
] as const) {
  test(`a server with an old disk is not ready without the logouts of the newest, if ${what}`, () => {
    const { cluster, first, second, last, stop, logOut } = site("distinct", isSecondBack ? 50 : 10);
    stop(second);
    stop(first);
    logOut(last);
    stop(last);
    first.start();
    if (isSecondBack) second.start();
    cluster.advance(isSecondBack ? 30 : 1_030);
    last.start();
    cluster.advance(3);
    cluster.multicasts = () => isSecondBack;
    cluster.faults.loss = isSecondBack ? 0 : 0.1;
    const { replica } = first.node;
    for (let passedMs = 0; replica.phase === "joining" && passedMs < 15_000; passedMs += 0.1) {
      cluster.advance(0.1);
    }
    assert.deepEqual([replica.phase, replica.store.live.size], ["ready", 0]);
  });
}

test("a new server shows nothing of old disks while the one that stopped last is missing", () => {
  const { cluster, first, second, last, stop, logOut, watch } = site("equal");
  stop(first);
  stop(second);
  logOut(last);
  stop(last);
  const added = new DiskHost(cluster, cluster.add(), new Prng(1), 10);
  for (const host of [first, second, added]) host.start();
  assert.deepEqual(watch(added, 3_000), ["refused"]);
  assert(
    cluster.advanceUntil(() => cluster.ready, limits.discoveryMsDefault),
    "the wait ends",
  );
});

test("a server is not ready before the member that it has waited for has read its disk", () => {
  const { cluster, first, second, last, stop, logOut, watch } = site("distinct");
  stop(second);
  first.crash();
  logOut(last);
  cluster.advance(limits.downAfterMs - 1_000);
  last.crash();
  first.start();
  cluster.advance(2_000);
  last.start();
  assert(!watch(first, 2_000).includes("logged in"));
  assert(cluster.ready);
});

test("a server that crashes and returns at another address is missed, but raises no alarm", () => {
  const { cluster, hosts, second, last } = site("distinct");
  const remarks = () =>
    cluster.live.flatMap(({ replica, now }) =>
      discoveryWarnings(replica, 1, now.monotonicMs).map(({ isRemark }) => isRemark),
    );
  last.crash();
  last.node.move();
  last.start();
  cluster.advance(4 * limits.downAfterMs);
  for (const { node } of hosts) assert.equal(node.replica.discovery.missed().length, 1);
  assert.deepEqual(remarks(), [true, true, true]);
  second.crash();
  cluster.advance(2 * limits.downAfterMs);
  assert.deepEqual(remarks(), [false, false]);
});

test("a namesake of a successor cannot answer for a disk that is being read", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 3, names: "equal" });
  cluster.startAll();
  cluster.advance(2_000);
  const { successors, restoration, histories, peers } = cluster.node(0).replica;
  const { contacts } = histories.excerpt(cluster.now.wallMs);
  successors.recall(successors.toRecall().slice(0, 1), contacts);
  restoration.begin();
  assert.deepEqual(
    [...peers.up()].map((peer) => successors.coversDisk(peer)),
    [true, false],
  );
});
