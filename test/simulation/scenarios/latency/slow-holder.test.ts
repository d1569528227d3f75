import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { holdsMore, isCutOff, isSlow, mayKnowMore } from "../../../../src/core/peer-view.ts";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { syncEventsOf } from "../../../../src/core/stream/peer-stream.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { CalmCluster } from "../calm-cluster.ts";

/** The last node is the holder: it takes sessions in a partition, and returns over 2 Mbit/s. */
class Site extends CalmCluster {
  readonly holder = this.node(this.nodes.length - 1);
  readonly others = this.nodes.slice(0, -1);
  #writes = 0;

  get peer() {
    return this.node(0).life?.replica.peers.get(this.holder.life?.boot ?? "");
  }

  splitAndReturn(sessions: number, bytes: number, isAcknowledged = false): void {
    const { holder, others } = this;
    const prng = new Prng(1);
    for (const node of others) this.cut(node, holder);
    this.pass(4_000);
    if (isAcknowledged) this.save(holder, "acknowledged", "v");
    for (let number = 0; number < sessions; number++) {
      const value = Buffer.from(Array.from({ length: bytes / 2 }, () => prng.below(256)));
      const attributes = [{ name: "value", value: value.toString("hex") }];
      holder.whenRunning(() =>
        holder.life?.service.create(`held-${number}`, attributes, { idleMs: 0, absoluteMs: 0 }),
      );
      this.pass(1);
    }
    this.network.uplinks.set(holder.index, { bytesPerMs: 250, queueMs: 440 });
    for (const node of others) this.mend(node, holder);
  }

  /** Writes go on, so the digest in a late heartbeat is never equal. */
  busy(ms: number): void {
    for (let passedMs = 0; passedMs < ms; passedMs += 50) {
      const value = `${this.#writes++}`;
      this.send(this.node(this.others.length - 1), "busy", "plain", () => value);
      this.pass(50);
    }
  }

  makeDistant(): void {
    for (const { index } of this.others)
      this.network.slow.set(this.network.linkOf(this.holder.index, index), 100);
    this.busy(6_000);
    assert(this.peer && isSlow(this.peer));
  }

  /** Reads held sessions on the first node, four a second. None may be missing, and most are found. */
  checkReads(count = 60): void {
    this.until(() => this.peer?.state === "up");
    const reads = Array.from({ length: count }, (_, number) => {
      this.busy(250);
      return this.send(this.node(0), `held-${number}`, "plain", (value) => value);
    });
    const done = reads.map((read) => this.answerOf(read)).filter(({ reply }) => reply === "done");
    assert.equal(done.filter(({ value }) => value === undefined).length, 0, "none is missing");
    assert(done.length > count / 2, `${done.length} of ${count} are found`);
  }
}

for (const [nodes, sessions, bytes, isAcknowledged] of [
  [2, 600, 20_000, false],
  [3, 300, 20_000, false],
  [3, 600, 20_000, true],
  [3, 6_000, 1_000, false],
  [16, 300, 20_000, false],
] as const) {
  const skip = (nodes > 3 || sessions > 600) && withoutLongTests;
  test(`one of ${nodes} nodes gives its ${sessions} sessions of ${bytes} bytes over a narrow link [slow]`, {
    skip,
  }, () => {
    const site = new Site(nodes);
    site.splitAndReturn(sessions, bytes, isAcknowledged);
    site.checkReads();
  });
}

test("a joining node finds the sessions that its fast donors have yet to get [slow]", () => {
  const site = new Site(4);
  // With these, all peers count as full donors.
  for (let number = 0; number < 3_000; number++) site.save(site.node(1), `shared-${number}`, "v");
  site.node(0).crash();
  site.splitAndReturn(250, 20_000);
  site.busy(6_000);
  site.node(0).start();
  site.checkReads();
});

test("a slow peer is asked for unknown ids while it holds more, and then no longer [slow]", () => {
  const site = new Site(3);
  site.makeDistant();
  site.splitAndReturn(60, 20_000);
  site.checkReads();
  site.busy(20_000);
  assert(site.peer && isSlow(site.peer));
  assert.equal(site.node(0).life?.replica.reads.check("new"), undefined);
});

test("a slow peer that was only silent is not asked, and a round without differences clears it", () => {
  const site = new Site(3);
  site.makeDistant();
  assert(site.peer);
  roundsOf(site.peer).markOutOfSync();
  site.busy(600);
  assert.equal(site.node(0).life?.replica.reads.check("new"), undefined);
  site.busy(5_000);
  assert.equal(mayKnowMore(site.peer), false);
});

test("a gap in the stream of a slow peer that was never away holds up no new visitor", () => {
  const site = new Site(3);
  site.makeDistant();
  assert(site.peer);
  syncEventsOf(site.peer).lost();
  roundsOf(site.peer).markOutOfSync();
  syncEventsOf(site.peer).differs(false);
  assert.equal(site.node(0).life?.replica.reads.check("new"), undefined);
});

test("a node that has just joined logs out no user of a busy peer that falls silent", () => {
  const site = new Site(3);
  const { holder } = site;
  const [joiner, donor] = [site.node(0), site.node(1)];
  joiner.crash();
  site.cut(donor, holder);
  site.pass(8_000);
  site.save(holder, "held", "v");
  // With these the holder is no full donor, so the join takes nothing from it.
  for (let number = 0; number < 60; number++) site.save(donor, `other-${number}`, "v");
  site.pass(3_000);
  site.network.slow.set(site.network.linkOf(holder.index, joiner.index), 2);
  site.network.slow.set(site.network.linkOf(donor.index, joiner.index), 3);
  joiner.start();
  site.until(() => {
    site.send(holder, "busy", "plain", () => `${site.nowMs}`);
    site.pass(1);
    return joiner.life?.replica.phase === "ready";
  });
  site.cut(joiner, holder);
  assert.equal(site.read(joiner, "held").reply, "refused");
  site.pass(limits.downAfterMs);
  assert.equal(site.read(joiner, "new").reply, "done");
});

test("a miss asks only the peer that holds more [slow]", (t) => {
  const site = new Site(3);
  site.makeDistant();
  site.splitAndReturn(100, 20_000);
  site.busy(2_000);
  assert(site.peer && holdsMore(site.peer));
  const spies = site.nodes.map(({ life }) => life && t.mock.method(life.replica, "receive"));
  assert.equal(site.read(site.node(0), "new").reply, "done");
  const wereAsked = spies.map((spy) =>
    spy?.mock.calls.some((call) => call.arguments[0].frames.some(({ tag }) => tag === Tag.fetch)),
  );
  assert.deepEqual(wereAsked, [false, false, true]);
});

test("a holder that seems cut off is waited for, but not for good [slow]", () => {
  const site = new Site(3);
  site.splitAndReturn(300, 20_000);
  site.busy(2_000);
  for (const { index } of site.others)
    site.network.blocked.add(site.network.linkOf(index, site.holder.index));
  site.busy(4_000);
  assert(site.peer && isCutOff(site.peer));
  assert.notEqual(site.read(site.node(0), "held-299").reply, "done");
  site.busy(10_000);
  assert.equal(site.read(site.node(0), "new").reply, "done");
});
