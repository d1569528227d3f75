/** How nodes without multicast find their members, and what they do while they find none. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Seeds } from "../../../../src/core/membership/seeds.ts";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { discoveryWarnings } from "../../../../src/daemon/health/discovery-warnings.ts";
import { announcement } from "../../../../src/protocol/features.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { peerHeartbeat, withReadyPeer } from "../../../support/replica/lone-replica.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

const lifetime = { idleMs: undefined, absoluteMs: undefined };
const linger = { ms: limits.lingerMsDefault, expectsSuccessor: true, hasApps: () => false };

class Pods extends VirtualCluster {
  /** Starts so many pods, which DNS lists, and waits until they are ready. */
  constructor(nodes: number, replica: Partial<ReplicaOptions> = {}, seed = 1) {
    super({ seed, nodes, replica: { mode: "unicast", seeds: ["service"], ...replica } });
    this.publish(...this.nodes);
    this.startAll();
    assert(this.advanceUntil(() => this.ready, limits.searchMsMin + 100));
  }

  /** Without any pod the name fails. */
  publish(...pods: VirtualNode[]): void {
    this.resolve = () => (pods.length === 0 ? undefined : pods.map(({ address }) => address));
  }

  launch(): VirtualNode {
    const pod = this.add();
    pod.start();
    return pod;
  }

  logIn(count: number): void {
    const pod = this.node(0);
    const attributes = [{ name: "cart", value: "x".repeat(1_000) }];
    for (let at = 0; at < count; at++)
      pod.replica.sessions.create(`s${at}`, attributes, lifetime, pod.now);
    pod.wake();
    this.advance(1_000);
  }

  cutOff(index: number): void {
    this.linked = (from, to) => from !== index && to !== index;
  }
}

function warnings({ replica, now }: VirtualNode): string {
  const all = discoveryWarnings(replica, 2, now.monotonicMs);
  return all.map(({ code, text }) => `${code}: ${text}`).join("\n");
}

test("a peer is asked for members only once it has announced its features", () => {
  const lone = withReadyPeer();
  lone.pass(500);
  assert.deepEqual(lone.outbox.framesOf(Tag.askMembers), []);
  lone.receive(announcement());
  lone.tick();
  assert.equal(lone.outbox.framesOf(Tag.askMembers).length, 1);
});

test("a listed member is only greeted, via the local link, and only if the list was requested", () => {
  const lone = withReadyPeer();
  const from = ["3".repeat(24), "[fe80::3%eth0]:1", "unicast"] as const;
  lone.receiveFrom(...from, peerHeartbeat({ name: "teller" }), announcement());
  lone.tick();
  const nonce = lone.outbox.framesOf(Tag.askMembers)[0]?.nonce ?? 0;
  const member = {
    boot: "4".repeat(24),
    name: "x",
    address: "[fe80::4%ens5]:1",
    isReachable: true,
  };
  const list = { tag: Tag.members, more: false, isSearching: false, members: [member] };
  const sentAfter = (answered: number) => {
    lone.receiveFrom(...from, { ...list, nonce: answered });
    lone.tick();
    const sent = lone.outbox.takeSent().filter(({ to }) => to === "[fe80::4%eth0]:1");
    return sent.flatMap(({ frames }) => frames.map(({ tag }) => tag));
  };
  assert.deepEqual(sentAfter(nonce + 1), []);
  assert.deepEqual(sentAfter(nonce), [Tag.heartbeat]);
  assert.equal(lone.replica.peers.get(member.boot), undefined);
});

test("a node that reaches one of 24 members is ready within 1 s, and known to all", () => {
  const pods = new Pods(0, {}, 2);
  pods.passes = () => limits.datagramBytesMin;
  pods.publish(pods.launch());
  while (pods.nodes.length < 24) pods.launch();
  pods.advance(3_000);
  pods.logIn(1);
  const members = pods.live;
  pods.faults.loss = 0.05;
  const pod = pods.launch();
  assert(pods.advanceUntil(() => pods.ready, 1_000));
  assert(members.every((member) => member.knows(pod) && pod.knows(member)));
});

test("each name is looked up on its own, and a failure keeps the last answer", () => {
  const seeds = new Seeds(["hangs", "works"]);
  assert.deepEqual(seeds.takeDue(1_000, 0), ["hangs", "works"]);
  seeds.answer("works", ["a:1"], 1);
  assert.deepEqual(seeds.takeDue(1_000, 999), []);
  assert.deepEqual(seeds.takeDue(1_000, 1_000), ["works"]);
  seeds.answer("works", undefined, 1_001);
  assert.deepEqual([...seeds.listed], [["a:1", 1]]);
  assert.deepEqual(seeds.unresolved, ["hangs", "works"]);
  seeds.answer("works", ["b:1"], 2_000);
  assert.deepEqual([...seeds.listed], [["b:1", 2_000]]);
});

test("a settled node looks its names up every 5 s, and one that stops every second", () => {
  const pods = new Pods(2);
  pods.advance(60_000);
  let lookups = 0;
  pods.resolve = (_, asker) => {
    if (asker === 0) lookups += 1;
    return ["node:0", "node:1"];
  };
  pods.advance(60_000);
  assert(lookups >= 11 && lookups <= 12, `${lookups} lookups`);
  lookups = 0;
  pods.node(0).leave({ ...linger, hasApps: () => true });
  pods.advance(10_000);
  assert(lookups >= 9, `${lookups} lookups`);
});

test("a node whose lookup fails is not ready, and gets the sessions once the name resolves", () => {
  const pods = new Pods(1);
  pods.logIn(50);
  pods.publish();
  const next = pods.launch();
  pods.advance(35_000);
  assert.notEqual(next.replica.reads.check("s0"), undefined);
  assert.match(warnings(next), /^join_stalled: .*service cannot be resolved/);
  pods.publish(pods.node(0));
  assert(pods.advanceUntil(() => pods.ready, 2_000));
  assert.equal(next.replica.store.live.size, 50);
});

test("new nodes that find only each other wait, and then serve and warn", () => {
  const pods = new Pods(1);
  pods.cutOff(0);
  const [one, two] = [pods.launch(), pods.launch()];
  pods.resolve = (_, asker) => (asker === two.index ? [one.address] : ["node:0", two.address]);
  pods.advance(limits.discoveryMsDefault - 10);
  assert.deepEqual([one.replica.state, two.replica.state], ["joining", "joining"]);
  pods.advance(30_000);
  assert(pods.ready);
  assert.match(warnings(one), /^discovery_timeout: .*nobody answers at node:0/);
  assert.match(warnings(pods.node(0)), /^peers_silent: .*node:2/);
  pods.linked = () => true;
  pods.advance(3_000);
  assert.deepEqual(pods.live.map(warnings), ["", "", ""]);
});

test("the only listed node restarts, and is found by the others before it is ready", () => {
  const pods = new Pods(1);
  pods.launch();
  pods.logIn(5);
  pods.node(0).leave();
  pods.advance(100_000);
  pods.node(0).start();
  assert(pods.advanceUntil(() => pods.ready, limits.searchMsMin));
  assert.equal(pods.node(0).replica.store.live.size, 5);
});

function namesToRecall({ replica }: VirtualNode): string[] {
  return replica.evidence
    .membersToRecall()
    .map(({ name }) => name)
    .sort();
}

test("a node waits for the members that outlived it, and for those that outlived them", () => {
  const pods = new Pods(0, { mode: "multicast", seeds: [] });
  const [first, second] = [pods.launch(), pods.launch()];
  first.replica.evidence.recall([{ name: "node-1" }], 0);
  second.replica.evidence.recall([{ name: "node-2" }], 0);
  pods.advance(20_000);
  assert.deepEqual([first.replica.state, second.replica.state], ["joining", "joining"]);
  assert.deepEqual(namesToRecall(second), ["node-0", "node-2"]);
  pods.launch().replica.evidence.recall([{ name: "node-0" }, { name: "node-1" }], 0);
  assert(pods.advanceUntil(() => pods.ready, 2_000));
  second.kill();
  pods.advance(4_000);
  assert.deepEqual(namesToRecall(first), ["node-2"]);
});

test("a node that served alone waits for a listed peer unless it is back within a minute", () => {
  for (const [agoMs, waits] of [
    [1_000, false],
    [60_000 + limits.aloneNoteMsMax - 1, false],
    [-1_000, true],
    [70_000, true],
  ] as const) {
    const pods = new Pods(3);
    const last = pods.node(0);
    const isAlone = () => last.replica.evidence.isAlone;
    assert(!isAlone());
    for (const peer of pods.nodes.slice(1)) peer.kill();
    pods.advance(limits.suspectAfterMs);
    assert(!isAlone());
    assert(pods.advanceUntil(isAlone, limits.downAfterMs));
    const survivors = last.replica.evidence.membersToRecall();
    assert.deepEqual(namesToRecall(last), ["node-1", "node-2"], "they are not marked as down yet");
    last.start();
    assert(!isAlone());
    last.replica.evidence.recall(survivors, 0);
    last.replica.evidence.startsInPlace(false);
    last.replica.evidence.servedAlone(agoMs);
    pods.advance(waits ? limits.discoveryMsDefault - 1_000 : 600);
    assert.equal(last.replica.state, waits ? "joining" : "ready");
  }
});

test("a join that loses its last donor reports how much is missing until it arrives", () => {
  const pods = new Pods(1);
  pods.logIn(1_000);
  pods.faults.delayMs = 20;
  const next = pods.launch();
  assert(pods.advanceUntil(() => next.replica.store.live.size > 100, 5_000));
  pods.cutOff(0);
  assert(pods.advanceUntil(() => pods.ready, 10_000));
  const missing = 1_000 - next.replica.store.live.size;
  assert.match(warnings(next), new RegExp(`^join_incomplete: about ${missing} of 1000 .*node-0`));
  pods.linked = () => true;
  pods.advance(20_000);
  assert.equal(warnings(next), "");
});

test("a donor that answers late does not send its window again for each repeated credit", () => {
  const pods = new Pods(1);
  pods.logIn(500);
  pods.faults.delayMs = 100;
  pods.launch();
  assert(pods.advanceUntil(() => pods.ready, 20_000));
  const { chunksSent } = pods.node(0).replica.counters.reconcile;
  assert(chunksSent < 750, `${chunksSent} chunks for 500 sessions of 1 kB`);
});

test("nodes that join together spread over the donors", () => {
  const pods = new Pods(6, {}, 2);
  pods.logIn(100);
  const donors = pods.live;
  pods.publish(pods.node(0));
  for (const _ of donors) pods.launch();
  assert(pods.advanceUntil(() => pods.ready, 2_000));
  const served = donors.map(({ replica }) => replica.counters.reconcile.transfersOut);
  assert(Math.max(...served) <= 3, `transfers of each donor: ${served}`);
});

test("late heartbeats cause no storm of pings", () => {
  const pods = new Pods(2);
  pods.faults.delayMs = 300;
  pods.advance(20_000);
  const { pingsSent } = pods.node(0).replica.counters.membership;
  assert(pingsSent <= 25, `${pingsSent} pings in 20 s`);
});

test("after the stop signal a node serves its apps until they leave or a timeout passes", () => {
  const pods = new Pods(3);
  const appLeavesMs = pods.nowMs + 5_000;
  pods.node(0).leave({ ...linger, hasApps: () => pods.nowMs < appLeavesMs });
  pods.node(1).leave({ ...linger, hasApps: () => true });
  const servingAfter = (ms: number) => {
    pods.advance(ms);
    return pods.live.filter(({ replica }) => replica.state === "ready").length;
  };
  assert.deepEqual([4_900, 300, linger.ms - 5_300, 300].map(servingAfter), [3, 2, 2, 1]);
});

test("the last holder finds a successor whose name lists only itself, or gives up in time", () => {
  const pods = new Pods(1);
  pods.logIn(5);
  pods.node(0).leave(linger);
  pods.advance(15_000);
  const next = pods.launch();
  pods.publish(next);
  assert(pods.advanceUntil(() => pods.ready, limits.searchMsMin));
  assert.equal(next.replica.store.live.size, 5);
  assert(pods.advanceUntil(() => pods.live.length === 1, 2_000));
  next.leave(linger);
  assert(pods.advanceUntil(() => !next.running, linger.ms + 200));
  assert.deepEqual(next.events.at(-1), { event: "sessions_left_behind", sessions: 5 });
});

test("both sides of a partition, and new nodes, name the other side until it leaves DNS", () => {
  const pods = new Pods(3);
  pods.cutOff(2);
  pods.advance(3_500);
  assert.match(warnings(pods.node(2)), /^members_unreachable: node-[01] .*, node-[01] /);
  assert(
    pods.live.every(
      ({ replica }) => replica.state === "ready" && replica.reads.check("none") === undefined,
    ),
  );
  const near = [pods.node(0), pods.node(1), pods.launch()];
  for (const ms of [1_000, 100_000]) {
    pods.advance(ms);
    for (const pod of near) assert.match(warnings(pod), /^members_unreachable: node-2 [^\n]*$/);
  }
  pods.publish(...near);
  pods.advance(limits.seedResolveEveryMs + 1_000);
  assert.deepEqual(near.map(warnings), ["", "", ""]);
});

test("the alarm outlives all nodes that have met the member, until its address answers", () => {
  const pods = new Pods(2);
  pods.node(0).kill();
  for (const index of [1, 2]) {
    pods.advance(4_000);
    const next = pods.launch();
    pods.publish(pods.node(0), pods.node(index), next);
    pods.advance(1_000);
    pods.node(index).leave();
    pods.advance(30_000);
    assert.match(warnings(next), /^members_unreachable: node-0 /);
  }
  pods.node(0).start();
  pods.advance(2_000);
  assert.equal(warnings(pods.node(3)), "");
});

test("a pod that has left DNS raises no alarm when it vanishes", () => {
  const pods = new Pods(2);
  pods.publish(pods.node(0));
  pods.advance(limits.seedResolveEveryMs + 1_000);
  pods.node(1).kill();
  pods.advance(5_000);
  assert.equal(warnings(pods.node(0)), "");
});

test("a pod that dies before DNS lists it is reported as missing for only a minute", () => {
  const pods = new Pods(2);
  const brief = pods.launch();
  pods.advance(1_000);
  brief.kill();
  pods.advance(limits.nodeMissingMs - 1_000);
  assert.match(warnings(pods.node(0)), /^members_unreachable: node-2 /);
  pods.advance(2_000);
  assert.equal(warnings(pods.node(0)), "");
});

test("a node whose own lookups fail is found in time, though DNS lists it 30 s late", () => {
  const pods = new Pods(2);
  pods.logIn(5);
  pods.advance(65_000);
  const listedMs = pods.nowMs + 30_000;
  const next = pods.launch();
  const listed = () => pods.nodes.slice(0, pods.nowMs < listedMs ? 2 : 3).map((pod) => pod.address);
  pods.resolve = (_, asker) => (asker === next.index ? undefined : listed());
  assert(pods.advanceUntil(() => pods.ready, limits.discoveryMsDefault));
  assert.equal(next.replica.store.live.size, 5);
});

test("below the minimum a node is not ready and answers for no session", () => {
  const pods = new Pods(3, { nodesMin: 2 });
  pods.logIn(1);
  pods.cutOff(2);
  pods.advance(3_000);
  const cut = pods.node(2);
  const states = pods.live.map(({ replica }) => replica.state);
  assert.deepEqual(states, ["ready", "ready", "joining"]);
  for (const id of ["s0", "none"]) assert.equal(cut.resolve(id)(), "below_minimum");
  assert.match(warnings(cut), /nodes_too_few: .* 1 of at least 2 nodes/);
  pods.advance(60_000);
  pods.linked = () => true;
  assert(pods.advanceUntil(() => cut.replica.state === "ready", 1_900));
  const outcome = cut.resolve("s0");
  assert(pods.advanceUntil(() => outcome() === "known", 100));
  assert(
    pods.advanceUntil(() => cut.replica.reads.check("s0") === undefined, limits.cautionMs + 2_000),
  );
});

/** Starts a pod that cannot reach the old one. The test may change what the two names resolve to. */
function walledRollout() {
  const pods = new Pods(1, { readySeeds: ["ready"] });
  pods.logIn(3);
  pods.cutOff(0);
  const dns: Record<string, string[] | undefined> = {
    service: ["node:0", "node:1"],
    ready: ["node:0"],
  };
  pods.resolve = (name) => dns[name];
  return { pods, dns, next: pods.launch() };
}

test("a node waits for one that is listed as ready until it answers, also while lookups fail", () => {
  const { pods, dns, next } = walledRollout();
  assert(!pods.advanceUntil(() => pods.ready, 3 * limits.discoveryMsDefault));
  assert.match(
    warnings(next),
    /^join_stalled: .*nobody answers at node:0.*NetworkPolicies.*Secret/,
  );
  dns.ready = undefined;
  assert(!pods.advanceUntil(() => pods.ready, limits.readySeedsGraceMs - 2_000));
  dns.service = undefined;
  assert(!pods.advanceUntil(() => pods.ready, 3 * limits.discoveryMsDefault));
  pods.linked = () => true;
  assert(pods.advanceUntil(() => pods.ready, 3_000));
  assert.equal(next.replica.store.live.size, 3);
});

test("a node that waits without a limit says which name or ready address it waits for", () => {
  const { pods, dns, next } = walledRollout();
  const unready = pods.launch();
  pods.linked = () => false;
  dns.service = ["node:0", "node:1", unready.address];
  pods.advance(limits.discoveryMsDefault);
  const silent = warnings(next);
  assert.match(silent, /nobody answers at node:0, which .* as ready: .*pod without a sidecar/);
  assert.doesNotMatch(silent, /node:2|DNS/);
  dns.service = undefined;
  dns.ready = undefined;
  pods.advance(limits.readySeedsGraceMs);
  const unresolved = warnings(next);
  assert.match(unresolved, /service cannot be resolved: .*Service has not been deleted.*mesh/);
  assert.doesNotMatch(unresolved, /node:0|Secret/);
});

test("a node starts alone once a silent one is no longer listed as ready", () => {
  const { pods, dns, next } = walledRollout();
  assert(!pods.advanceUntil(() => pods.ready, 2 * limits.discoveryMsDefault));
  dns.ready = undefined;
  assert(pods.advanceUntil(() => pods.ready, limits.readySeedsGraceMs + 2_000));
  assert.match(warnings(next), /^discovery_timeout/);
});

test("a node that never starts delays no longer, even if a wildcard record answers for ready ones", () => {
  for (const ready of [undefined, ["node:1"], ["elsewhere:1"]]) {
    const { pods, dns } = walledRollout();
    dns.ready = ready;
    assert(pods.advanceUntil(() => pods.ready, limits.discoveryMsDefault + 100));
  }
});

test("a node that is cut off while it fetches the sessions waits for its ready donor", () => {
  const pods = new Pods(1, { readySeeds: ["ready"] });
  pods.logIn(2_000);
  pods.resolve = (name) => (name === "ready" ? ["node:0"] : ["node:0", "node:1"]);
  const next = pods.launch();
  pods.linked = () => next.replica.store.live.size === 0;
  assert(!pods.advanceUntil(() => pods.ready, 3 * limits.discoveryMsDefault));
  assert.match(warnings(next), /^join_stalled: .*nobody answers at node:0/);
  pods.linked = () => true;
  assert(pods.advanceUntil(() => pods.ready, 30_000));
  assert.equal(next.replica.store.live.size, 2_000);
});

test("a multicast node on a network waits for an only peer that stalls for 2 s", () => {
  const site = new VirtualCluster({ seed: 1, nodes: 2, replica: { isOnNetwork: true } });
  const [holder, newcomer] = [site.node(0), site.node(1)];
  holder.start();
  assert(site.advanceUntil(() => site.ready, limits.searchMsMin + 100));
  holder.replica.sessions.create("login", [], lifetime, holder.now);
  holder.pause(2_000, "both", 100);
  newcomer.start();
  assert(site.advanceUntil(() => site.ready, limits.searchMsMin));
  const events = newcomer.events.filter(({ event }) => event === "ready");
  assert.deepEqual(events, [{ event: "ready", reason: "in_sync", sessions: 1 }]);
});

test("a single server does not wait for peers again, however long it was off", () => {
  const site = new VirtualCluster({ seed: 1, nodes: 1, replica: { isOnNetwork: true } });
  site.startAll();
  site.node(0).replica.evidence.startsInPlace(false);
  site.node(0).replica.evidence.servedAlone(limits.discoveryMsDefault * 100);
  assert(site.advanceUntil(() => site.ready, limits.joinAloneMs + 100));
});

for (const agoMs of [1_000, limits.discoveryMsDefault * 100]) {
  test(`a copy of a single server's disk from ${agoMs} ms ago waits for its stalled original`, () => {
    const site = new VirtualCluster({ seed: 1, nodes: 2, replica: { isOnNetwork: true } });
    const original = site.node(0);
    const clone = site.node(1);
    original.start();
    assert(site.advanceUntil(() => site.ready, limits.searchMsMin + 100));
    original.replica.sessions.create("login", [], lifetime, original.now);
    original.pause(2_000, "both", 100);
    clone.start();
    clone.replica.evidence.servedAlone(agoMs);
    assert(site.advanceUntil(() => site.ready, limits.searchMsMin));
    assert.equal(clone.replica.store.live.size, 1);
  });
}

test("a node that served alone listens as long as a new one after a move, and no longer", () => {
  const pods = new Pods(2);
  const last = pods.node(0);
  pods.node(1).kill();
  last.start();
  last.replica.evidence.recall([{ name: "node-1" }], 0);
  last.replica.evidence.servedAlone(1_000);
  assert(!pods.advanceUntil(() => pods.ready, limits.searchMsMin - 100));
  assert(pods.advanceUntil(() => pods.ready, 200));
});
