/** Which members of its last run a node with a disk misses, and when that ends. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { discoveryWarnings } from "../../../../src/daemon/health/discovery-warnings.ts";
import { silentNodes } from "../../../../src/daemon/stats/peer-questions.ts";
import { limits } from "../../../support/limits.ts";
import { virtualService } from "../../../support/replica/virtual-service.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";
import { DiskHost } from "../../world/disk-host.ts";

const discoveryMs = 4_000;
/** After this time, the server that stopped last no longer resumes alone. */
const offMs = 2 * limits.aloneResumeMsMax;
const lifetime = { idleMs: undefined, absoluteMs: undefined };

/** Three servers with disks, and a user who is logged in. */
class Site extends VirtualCluster {
  readonly hosts: DiskHost[] = [];

  constructor(nodesExpected = 0) {
    super({ seed: 2, nodes: 0, replica: { discoveryMs, nodesExpected } });
    for (let count = 0; count < 3; count++) this.launch();
    assert(this.advanceUntil(() => this.ready, 5_000));
    const { node } = this.host(0);
    virtualService(this, node).create("ada", [], lifetime);
    this.advance(2_000);
  }

  host(index: number): DiskHost {
    return this.hosts[index] as DiskHost;
  }

  launch(): void {
    const host = new DiskHost(this, this.add(), new Prng(1), 50);
    this.hosts.push(host);
    host.start();
  }

  stop(...indexes: number[]): void {
    for (const index of indexes) {
      this.host(index).stop();
      assert(this.advanceUntil(() => this.host(index).isStopped, limits.handoverMsDefault));
      this.advance(200);
    }
  }

  /** Starts the servers a moment apart. */
  start(...indexes: number[]): void {
    for (const index of indexes) {
      this.host(index).start();
      this.advance(100);
    }
  }

  settle(): void {
    assert(this.advanceUntil(() => this.ready, discoveryMs + 2_000));
    this.advance(1_000);
  }

  /** The warnings of each running node. */
  warnings(): string[] {
    return this.live.map(({ replica, now }) =>
      discoveryWarnings(replica, 1, now.monotonicMs)
        .map(({ text }) => text)
        .join(),
    );
  }

  /** Checks that each running node warns of this member, names it in `why`, and calls nothing complete. */
  assertMisses(name: string): void {
    for (const text of this.warnings()) assert.match(text, new RegExp(name));
    for (const node of this.live) {
      assert(!virtualService(this, node).reachesAll());
      const asker = { replica: node.replica, now: () => node.now, wake: () => {} };
      assert.deepEqual(
        silentNodes(asker, () => true),
        [name],
      );
    }
  }

  assertWhole(): void {
    assert.equal(this.warnings().join(""), "");
    for (const node of this.live) assert(virtualService(this, node).reachesAll());
  }

  /** Checks that the nodes become ready without a timeout, and never warn. */
  assertCalmStart(): void {
    const isAlarmed = () => this.warnings().join("") !== "";
    assert(this.advanceUntil(() => this.ready || isAlarmed(), discoveryMs / 2));
    assert(!this.advanceUntil(isAlarmed, 500));
    this.assertWhole();
  }
}

/** The server that stopped last stays away. */
function withoutLast(order = [0, 1], nodesExpected = 0): Site {
  const site = new Site(nodesExpected);
  site.stop(0, 1, 2);
  site.start(...order);
  site.settle();
  return site;
}

for (const order of [
  [0, 1],
  [1, 0],
]) {
  test(`servers that start in the order ${order} both miss the last one until it is back`, () => {
    const site = withoutLast(order);
    site.assertMisses("node-2");
    site.advance(2 * limits.membersWatchMs);
    site.assertMisses("node-2");
    site.start(2);
    site.settle();
    site.assertWhole();
  });

  test(`a scale-down raises no alarm if all servers stop, and start in the order ${order}`, () => {
    const site = new Site();
    site.stop(0, 2, 1);
    site.advance(offMs);
    site.start(...order);
    site.assertCalmStart();
  });
}

test("after a power cut, three of four servers all miss the fourth", () => {
  const site = new Site();
  site.launch();
  site.settle();
  site.stop(0);
  site.start(0);
  site.settle();
  for (const host of site.hosts) host.crash();
  site.start(2, 0, 1);
  site.settle();
  site.assertMisses("node-3");
});

test("a new server that was ready first accounts for nobody, and warns too", () => {
  const site = new Site();
  site.stop(0, 1, 2);
  site.launch();
  site.settle();
  site.start(1);
  site.settle();
  site.assertMisses("node-2");
});

test("new servers keep warning while any peer misses the member, whichever told them", () => {
  const site = withoutLast();
  site.launch();
  site.launch();
  site.settle();
  site.advance(2 * limits.membersWatchMs);
  site.assertMisses("node-2");
});

test("restarts do not end the miss, also beside a server that has only heard of it", () => {
  const site = withoutLast();
  site.launch();
  site.settle();
  for (const index of [0, 1, 0]) {
    site.stop(index);
    site.start(index);
    site.settle();
  }
  site.advance(2 * limits.membersWatchMs);
  site.assertMisses("node-2");
});

test("a restart does not end the miss of a member that was cut off before", () => {
  const site = new Site();
  site.stop(2);
  site.linked = () => false;
  site.advance(2 * limits.downAfterMs);
  site.host(1).crash();
  site.host(0).crash();
  site.start(0);
  site.settle();
  site.assertMisses("node-1");
});

test("a member that returns at another address is known by its disk", () => {
  const site = withoutLast();
  site.node(2).move();
  site.start(2);
  site.settle();
  assert.deepEqual(site.node(2).replica.discovery.missed(), []);
  // The two others have heard of the miss from each other too.
  site.advance(limits.membersWatchMs + limits.rumourGraceMs + 1_000);
  site.assertWhole();
});

test("the miss ends when as many nodes are up as expected", () => {
  withoutLast([0, 1], 2).assertWhole();
  const site = withoutLast([0, 1], 3);
  site.assertMisses("node-2");
  site.launch();
  site.advance(limits.membersWatchMs + limits.rumourGraceMs + 1_000);
  site.assertWhole();
});

for (const restarts of [false, true]) {
  test(`the miss ends after an hour, ${restarts ? "with" : "without"} a restart meanwhile`, () => {
    const site = withoutLast();
    const skip = (ms: number) => {
      for (const index of [0, 1]) site.host(index).stall(ms - 20_000, 0);
      site.advance(ms);
    };
    skip(limits.peerForgetMs - 60_000);
    for (const index of restarts ? [0, 1] : []) {
      site.stop(index);
      site.start(index);
      site.settle();
    }
    site.assertMisses("node-2");
    skip(90_000);
    site.assertWhole();
  });
}

test("a scale-down raises no alarm if a server that has seen it has restarted since", () => {
  const site = new Site();
  site.stop(0, 2, 1);
  site.start(1);
  site.settle();
  site.start(0);
  site.assertCalmStart();
});

test("a server raises no alarm if all others were replaced while it was off", () => {
  const site = new Site();
  site.stop(0);
  site.launch();
  site.settle();
  site.stop(1, 2);
  site.start(0);
  site.assertCalmStart();
});

/** Restarts the server until the contacts in its history frame have no room for older boots. */
function fillContacts(site: Site, index: number): void {
  for (let boots = 0; boots < limits.historyContactsMax; boots++) {
    site.stop(index);
    site.start(index);
    site.settle();
  }
}

test("a server raises no alarm if its peers have seen many starts since the others left [slow]", () => {
  const site = new Site();
  site.stop(0);
  site.launch();
  site.launch();
  site.settle();
  site.stop(1, 2);
  fillContacts(site, 4);
  site.start(0);
  site.assertCalmStart();
});

test("many starts of a server that has only heard of a missed member do not end the miss [slow]", () => {
  const site = withoutLast();
  site.launch();
  site.launch();
  site.settle();
  fillContacts(site, 4);
  site.assertMisses("node-2");
  site.stop(0, 1);
  fillContacts(site, 4);
  site.start(0);
  site.settle();
  site.advance(2 * limits.membersWatchMs);
  site.assertMisses("node-2");
});

test("a server still waits for a member that its peer has only seen fall silent", () => {
  const site = new Site();
  site.stop(0);
  site.host(2).crash();
  site.advance(2 * limits.downAfterMs);
  site.stop(1);
  site.advance(offMs);
  site.start(0, 1);
  assert(!site.advanceUntil(() => site.node(0).replica.state === "ready", discoveryMs / 2));
});

test("rolling restarts, and a stop and start of all, raise no alarm", () => {
  const site = new Site();
  for (const index of [0, 1, 2]) {
    site.stop(index);
    site.start(index);
    site.assertCalmStart();
  }
  for (const order of [
    [0, 1, 2],
    [2, 0, 1],
    [1, 2, 0],
  ]) {
    site.stop(0, 1, 2);
    site.start(...order);
    site.assertCalmStart();
  }
});
