/** What a node does with the addresses at which it has seen members. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { discoveryWarnings } from "../../../../src/daemon/health/discovery-warnings.ts";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

/** For so long Linux admits answers to a datagram. */
const answerMs = 30_000;

class Site extends VirtualCluster {
  readonly #sentMs = new Map<string, number>();
  /** The nodes whose firewalls admit only answers. */
  readonly walled = new Set<number>();

  constructor(nodes: number, replica: Partial<ReplicaOptions> = {}) {
    super({ seed: 1, nodes, replica });
    this.resolve = () => this.live.map(({ address }) => address);
    this.startAll();
    this.advance(5_000);
    assert(this.ready);
  }

  override transmit(...[from, to, bytes, via]: Parameters<VirtualCluster["transmit"]>): void {
    if (via === "unicast") this.#sentMs.set(`${from} ${to}`, this.nowMs);
    const isAnswer = via === "unicast" && this.nowMs < this.sentMs(to, from) + answerMs;
    if (isAnswer || !this.walled.has(to)) super.transmit(from, to, bytes, via);
  }

  sentMs(from: number, to: number): number {
    return this.#sentMs.get(`${from} ${to}`) ?? Number.NEGATIVE_INFINITY;
  }

  /** Stops a node in order, and returns what starts it with the addresses that it had. */
  stop(index: number): () => VirtualNode {
    const node = this.node(index);
    const { roster } = node.replica;
    node.leave();
    assert(this.advanceUntil(() => !node.running, 10_000));
    const members = roster.members();
    return () => {
      node.start();
      node.replica.roster.recall(members);
      node.wake();
      return node;
    };
  }
}

const warningOf = ({ replica, now }: VirtualNode) =>
  discoveryWarnings(replica, 1, now.monotonicMs)
    .map(({ code, text }) => `${code}: ${text}`)
    .join();

function addressesOf({ replica }: VirtualNode): string[] {
  return replica.roster
    .members()
    .map(({ address }) => address)
    .sort();
}

for (const walled of [[0], [1], [0, 1]]) {
  test(`a node that returns after minutes meets its peer through the firewalls of ${walled}`, () => {
    const site = new Site(2);
    const start = site.stop(1);
    for (const index of walled) site.walled.add(index);
    site.advance(200_000);
    const node = start();
    assert(site.advanceUntil(() => site.ready, 3_000));
    assert(node.knows(site.node(0)));
    assert.equal(warningOf(node), "");
  });
}

test("a node behind a firewall meets a new member before that is ready", () => {
  const site = new Site(2);
  site.walled.add(1);
  site.advance(15_000);
  const newcomer = site.add();
  newcomer.start();
  assert(site.advanceUntil(() => site.ready, 5_000));
  assert(site.node(1).knows(newcomer) && newcomer.knows(site.node(1)));
});

test("a node whose firewall has just closed meets a new member once it notices that", () => {
  const site = new Site(2);
  site.walled.add(1);
  const newcomer = site.add();
  newcomer.start();
  const haveMet = () => site.node(1).knows(newcomer) && newcomer.knows(site.node(1));
  assert(site.advanceUntil(haveMet, limits.deafAfterMs + 1_000));
});

test("a node that meets no member which it left running starts at once, and warns until it does", () => {
  const site = new Site(2);
  site.linked = () => false;
  for (const _ of ["restart", "another restart"]) {
    const node = site.stop(1)();
    site.advance(limits.joinAloneMs + 100);
    assert.equal(node.replica.state, "ready");
    assert.match(
      warningOf(node),
      /^members_unreachable: node-0 \(node:0\): was running or unreachable/,
    );
  }
  site.linked = () => true;
  site.advance(2_000);
  assert.equal(warningOf(site.node(1)), "");
});

for (const seeds of [[], ["service"]]) {
  test(`nodes without disks and with the names [${seeds}] both miss the third`, () => {
    const site = new Site(3, { seeds, discoveryMs: 3_000 });
    site.resolve = () => site.nodes.map(({ address }) => address);
    const starts = [site.stop(0), site.stop(1)];
    site.linked = (from, to) => from !== 2 && to !== 2;
    const nodes = starts.map((start) => start());
    site.advance(5_000);
    for (const node of nodes) {
      assert.match(warningOf(node), /node:2/);
      assert(node.replica.partitions.isAnyPartitioned);
    }
    site.linked = () => true;
    site.advance(5_000);
    assert.deepEqual(nodes.map(warningOf), ["", ""]);
    assert(!nodes.some(({ replica }) => replica.partitions.isAnyPartitioned));
  });
}

for (const [names, listed, isMissed] of [
  ["have dropped it", [0, 1], false],
  ["still list it", [0, 1, 2], true],
  ["lack a running member too", [], true],
] as const) {
  test(`a dead member is ${isMissed ? "" : "not "}missed after restarts with names that ${names}`, () => {
    const site = new Site(3, { mode: "unicast", seeds: ["service"], discoveryMs: 3_000 });
    site.resolve = () => site.nodes.map(({ address }) => address);
    site.node(2).kill();
    site.advance(2 * limits.downAfterMs);
    const starts = [site.stop(0), site.stop(1)];
    site.resolve = () => listed.map((index) => site.node(index).address);
    const nodes = starts.map((start) => start());
    site.advance(5_000);
    assert(site.ready);
    for (const node of nodes) {
      assert.equal(node.replica.discovery.missed().length > 0, isMissed);
      assert.equal(warningOf(node).includes("node:2"), isMissed);
    }
  });
}

test("a member that still ran is missed although the names have dropped its address", () => {
  const site = new Site(2, { mode: "unicast", seeds: ["service"] });
  const start = site.stop(0);
  site.stop(1);
  const node = start();
  site.advance(5_000);
  assert.match(warningOf(node), /^members_unreachable: node-1/);
});

test("a node without a disk does not miss a member that its restarted peer has seen leave", () => {
  const site = new Site(3);
  const start = site.stop(0);
  site.stop(2);
  site.stop(1)();
  site.advance(1_000);
  const node = start();
  const isAlarmed = () => site.live.some((each) => warningOf(each) !== "");
  assert(!site.advanceUntil(isAlarmed, 3_000));
  assert.deepEqual(node.replica.discovery.missed(), []);
});

test("a member that left first is not missed, and neither is one of several", () => {
  const site = new Site(3);
  const start = site.stop(0);
  site.stop(2);
  start();
  site.advance(2_000);
  assert.equal(warningOf(site.node(0)), "");
  site.stop(1);
  const last = site.stop(0)();
  site.advance(2_000);
  assert.equal(warningOf(last), "");
});

test("a member that is gone for good is forgotten, although the node restarts meanwhile", () => {
  const site = new Site(2);
  const start = site.stop(0);
  site.stop(1);
  start();
  for (const isRemembered of [true, false]) {
    site.advance(1_000);
    const startAgain = site.stop(0);
    site.advance(0.6 * limits.rosterKeptMs);
    const node = startAgain();
    const startedMs = site.nowMs;
    site.advance(2_000);
    assert.equal(site.sentMs(0, 1) >= startedMs, isRemembered);
    assert.equal(warningOf(node), "");
  }
});

test("the address of a pod is not remembered, even if DNS drops it while it runs", () => {
  const site = new Site(2, { mode: "unicast", seeds: ["service"] });
  site.resolve = () => [site.node(0).address];
  site.advance(2 * limits.seedResolveEveryMs);
  site.stop(1);
  site.advance(1_000);
  assert.deepEqual(site.node(0).replica.roster.members(), []);
});

test("a pod that DNS never listed is forgotten after a minute", () => {
  const site = new Site(2, { mode: "unicast", seeds: ["service"] });
  site.resolve = () => [site.node(0).address, site.node(1).address];
  site.add().start();
  site.advance(3_000);
  site.stop(2);
  assert.deepEqual(addressesOf(site.node(0)), ["node:1", "node:2"]);
  site.advance(limits.nodeMissingMs + 2_000);
  assert.deepEqual(addressesOf(site.node(0)), ["node:1"]);
});

test("of many members that are away, those that went last are kept", () => {
  const site = new Site(1);
  const { replica, now } = site.node(0);
  const gone = Array.from({ length: limits.rosterAwayMax + 1 }, (_, at) => {
    return {
      name: `old-${at}`,
      address: `old:${at}`,
      goneMs: now.wallMs - at,
      isLeftRunning: false,
    };
  });
  replica.roster.recall(gone);
  assert.deepEqual(replica.roster.members(), gone.slice(0, -1));
});

test("a start greets a member that had left only once while the system looks for its host", () => {
  const site = new Site(2);
  site.stop(1);
  site.advance(2_000);
  const { replica } = site.stop(0)();
  site.advance(3_000);
  assert.equal(replica.counters.paths.greetings, 1);
  site.advance(2_000);
  assert.equal(replica.counters.paths.greetings, 2);
});
