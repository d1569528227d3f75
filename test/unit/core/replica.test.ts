import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { roundsOf } from "../../../src/core/reconcile/rounds.ts";
import { leafLevel } from "../../../src/core/store/digest/digest-trie.ts";
import { streamOf } from "../../../src/core/stream/peer-stream.ts";
import { type Digest, type Frame, Tag } from "../../../src/protocol/frames.ts";
import { fragmentBytesMax } from "../../../src/protocol/limits.ts";
import { stampTimeOf, stampWallMs } from "../../../src/session/stamp.ts";
import { limits } from "../../support/limits.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerAddress,
  peerBoot,
  peerHeartbeat,
  startWallMs,
  withReadyPeer,
} from "../../support/replica/lone-replica.ts";
import { onlyOf } from "../../support/replica/recording-outbox.ts";
import { VirtualCluster } from "../../support/virtual-cluster.ts";

const byDefault = { idleMs: undefined, absoluteMs: undefined };
const value = [{ name: "a", value: "v" }];

test("a replica that hears nobody says hello four times and starts alone", () => {
  const lone = new LoneReplica();
  assert.equal(lone.replica.phase, "joining");
  const hellosMs: number[] = [];
  while (lone.replica.phase === "joining") {
    lone.tick();
    const heartbeats = lone.outbox.framesOf(Tag.heartbeat);
    if (heartbeats.some(({ hello }) => hello)) hellosMs.push(lone.nowMs);
    lone.outbox.takeSent();
    lone.nowMs = Math.max(lone.nowMs, lone.replica.deadline());
  }
  assert.deepEqual(hellosMs, limits.helloMs);
  assert(lone.nowMs >= limits.joinAloneMs);
  assert.deepEqual(lone.outbox.takeEvents(), [{ event: "ready", reason: "alone", sessions: 0 }]);
});

/** A heartbeat of one of two peers that a joining node may choose from. */
function donorBeats(lone: LoneReplica, digit: string, count: number): void {
  const heartbeat = peerHeartbeat({ name: `donor-${digit}`, count });
  lone.receiveFrom(digit.repeat(24), `donor:${digit}`, "unicast", heartbeat);
}

test("a joiner pulls from the fullest peer, and from another if that one dies", () => {
  for (const order of [
    ["1", "2"],
    ["2", "1"],
  ]) {
    const lone = new LoneReplica();
    for (; lone.nowMs < limits.transferSilenceMs + 2 * limits.transferPauseMs; lone.nowMs += 10) {
      for (const digit of order) donorBeats(lone, digit, digit === "1" ? 10 : 5);
      lone.tick();
    }
    const wants = lone.outbox.sent.filter(({ frames }) => frames[0]?.tag === Tag.want);
    assert.equal(wants[0]?.to, "donor:1");
    assert.equal(wants.at(-1)?.to, "donor:2");
  }
});

test("a refused joiner pauses before it asks again", () => {
  const lone = new LoneReplica();
  let wants = 0;
  for (; lone.nowMs < 1_000; lone.nowMs += 1) {
    donorBeats(lone, "1", 10);
    lone.tick();
    for (const { transfer } of lone.outbox.framesOf(Tag.want)) {
      wants += 1;
      const refusal = { tag: Tag.credit, transfer, next: 0, window: 0, missing: [] };
      lone.receiveFrom("1".repeat(24), "donor:1", "unicast", refusal);
    }
    lone.outbox.takeSent();
  }
  assert.equal(wants, 3, "at 0, 200 and 600 ms");
});

test("a session that grew beyond any single write on both sides of a partition reaches a joiner [slow]", () => {
  const cluster = new VirtualCluster({ seed: 1, nodes: 3 });
  cluster.node(0).start();
  cluster.node(1).start();
  cluster.advance(1_000);
  cluster.node(0).replica.sessions.create("s", [], byDefault, cluster.now);
  cluster.node(0).wake();
  cluster.advance(100);
  cluster.linked = () => false;
  for (const side of [0, 1]) {
    const many = Array.from({ length: limits.attributesPerSessionMax }, (_, index) => ({
      name: `${side}-${index}`,
      value: "v".repeat(3_000),
    }));
    cluster.node(side).replica.sessions.patch("s", many, [], cluster.now);
    cluster.node(side).wake();
  }
  cluster.advance(2_000);
  cluster.linked = () => true;
  assert(cluster.advanceUntil(() => cluster.converged, 60_000));
  cluster.node(2).start();
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 30_000));
  const view = cluster.node(2).replica.sessions.get("s", cluster.now);
  assert.equal(view?.attributes.length, 2 * limits.attributesPerSessionMax);
});

test("a write makes a tick due at once, and that tick sends it", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  assert.equal(lone.replica.deadline(), Number.NEGATIVE_INFINITY);
  lone.tick();
  assert.equal(onlyOf(lone.outbox.framesOf(Tag.delta)).sequence, 1);
  assert(lone.replica.deadline() > lone.nowMs);
});

test("after data, heartbeats back off to two per second", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  lone.tick();
  const sentMs = lone.nowMs;
  lone.outbox.takeSent();
  const beatsMs: number[] = [];
  while (beatsMs.length < 40 && lone.nowMs < sentMs + 6_000) {
    lone.nowMs = lone.replica.deadline();
    lone.tick();
    for (const { sequence } of lone.outbox.framesOf(Tag.heartbeat)) {
      assert.equal(sequence, 1);
      beatsMs.push(lone.nowMs - sentMs);
    }
    lone.outbox.takeSent();
  }
  let stepMs = 0;
  for (const rungMs of limits.heartbeatLadderMs) {
    stepMs += rungMs;
    assert(beatsMs.includes(stepMs), `${rungMs} ms after the one before, of ${beatsMs}`);
  }
  const later = beatsMs.filter((beatMs) => beatMs > stepMs);
  assert(later.length >= 8 && later.length <= 11, `${later}`);
});

/** Every kind of trouble that keeps a replica busy, in any order. */
function disturb(lone: LoneReplica, prng: Prng, sequence: number): number {
  const draw = prng.fraction();
  const id = `session-${prng.below(30)}`;
  if (draw < 0.2) {
    lone.replica.sessions.create(
      id,
      value,
      { idleMs: 1 + prng.below(9_000), absoluteMs: 0 },
      lone.now,
    );
  } else if (draw < 0.4) {
    const next = sequence + 1 + prng.below(prng.chance(0.2) ? 40 : 1);
    lone.receiveDeltas(next, created(id, lone.peerTime));
    return next;
  } else if (draw < 0.6) {
    const digest = { high: prng.below(3), low: prng.below(3) };
    lone.receive(peerHeartbeat({ sequence, digest, count: 3 }));
  } else if (draw < 0.7) {
    lone.receive({ tag: Tag.offer, ranges: [{ level: 0, prefix: 0 }] });
  } else if (draw < 0.8) {
    lone.receive({ tag: Tag.nakMiss, oldest: sequence });
  } else if (draw < 0.85) {
    lone.receive({ tag: Tag.leave });
  } else {
    const transfer = lone.outbox.framesOf(Tag.want).at(-1)?.transfer ?? 1;
    const index = prng.below(40);
    lone.receive({ tag: Tag.chunk, transfer, index, last: false, bytes: new Uint8Array(9) });
  }
  return sequence;
}

test("the next deadline is always in the future after a tick [slow]", () => {
  for (let seed = 1; seed <= 20; seed++) {
    const prng = new Prng(seed);
    const lone = new LoneReplica();
    let sequence = 1;
    for (let step = 0; step < 2_000; step++) {
      if (prng.chance(0.2)) sequence = disturb(lone, prng, sequence);
      else lone.nowMs = Math.max(lone.nowMs, lone.replica.deadline());
      lone.tick();
      const dueMs = lone.replica.deadline();
      assert(dueMs > lone.nowMs, `seed ${seed}, step ${step}: due ${dueMs} at ${lone.nowMs}`);
    }
    assert(lone.nowMs > 1_000, "time passed");
  }
});

test("a loss too large for one NAK is requested in several spaced NAKs", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ sequence: 1 }));
  lone.receive(peerHeartbeat({ sequence: 1 + 4 * limits.nakSequencesMax }));
  lone.pass(limits.nakDelayMs + limits.nakJitterMs);
  assert.equal(lone.outbox.framesOf(Tag.nak).length, 1);
  lone.pass(2 * limits.nakPauseMs);
  assert.equal(lone.outbox.framesOf(Tag.nak).length, 3);
});

test("a hello is answered at once by a heartbeat to its sender only", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ hello: true, phase: "joining" }));
  const { to, frames } = onlyOf(lone.outbox.takeSent());
  assert.equal(to, peerAddress);
  const answer = onlyOf(frames);
  assert(answer.tag === Tag.heartbeat);
  assert.deepEqual([answer.name, answer.hello, answer.phase], ["self", false, "ready"]);
});

test("a ping's ack has its nonce, and also the time if the peer is verified", () => {
  const ping = { tag: Tag.ping, nonce: 77 } as const;
  const ack = { tag: Tag.ack, nonce: 77 };
  const lone = new LoneReplica();
  lone.receiveUnproven(ping);
  assert.deepEqual(lone.outbox.takeSent(), [{ to: peerAddress, frames: [ack] }]);
  lone.receive(ping);
  const { to, frames } = onlyOf(lone.outbox.takeSent());
  assert.deepEqual([to, frames[0], frames[1]?.tag], [peerAddress, ack, Tag.heartbeat]);
});

test("a replica ignores its own datagrams", () => {
  const lone = new LoneReplica();
  const boot = "00000000aaaa000000000001";
  const datagram = {
    boot,
    counter: 1,
    tail: 0,
    clock: 1,
    frames: [peerHeartbeat({ hello: true })],
  };
  lone.replica.receive(datagram, "self:1", lone.now);
  assert.deepEqual([lone.outbox.sent, [...lone.replica.peers.all()]], [[], []]);
});

test("a peer's delta is applied when it arrives, and only once", () => {
  const lone = new LoneReplica();
  lone.receiveDeltas(5, created("s", lone.peerTime, "first"));
  assert.equal(lone.replica.sessions.get("s", lone.now)?.attributes[0]?.value, "first");
  lone.receiveDeltas(5, created("s", lone.peerTime + 1, "never looked at"));
  assert.equal(lone.replica.sessions.get("s", lone.now)?.attributes[0]?.value, "first");
  assert.equal(lone.replica.counters.stream.duplicates, 1);
});

test("gaps in a peer's stream are requested from that boot by unicast", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ sequence: 0 }));
  lone.receiveDeltas(1, created("one", lone.peerTime));
  lone.receiveDeltas(4, created("four", lone.peerTime));
  lone.pass(limits.nakDelayMs + limits.nakJitterMs);
  const { to, frames } = onlyOf(lone.outbox.takeSent());
  assert.equal(to, peerAddress);
  assert.deepEqual(frames, [{ tag: Tag.nak, boot: peerBoot, ranges: [{ first: 2, count: 2 }] }]);
});

test("a loss that the sender can no longer repair starts a round of anti-entropy at once", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ sequence: 1 }));
  lone.receiveDeltas(4, created("four", lone.peerTime));
  lone.receive({ tag: Tag.nakMiss, oldest: 4 });
  lone.tick();
  const digest = onlyOf(lone.outbox.framesOf(Tag.digest));
  assert.deepEqual([digest.level, digest.nodes.length], [0, 1]);
  const { naks, reconcile } = lone.replica.counters;
  assert.deepEqual([naks.sequencesLost, reconcile.rounds], [2, 1]);
});

test("gaps of a departed peer are counted apart from those that repair gave up", () => {
  const lone = withReadyPeer();
  lone.receive(peerHeartbeat({ sequence: 1 }));
  lone.receiveDeltas(4, created("four", lone.peerTime));
  lone.receive({ tag: Tag.leave });
  lone.pass(100);
  const { naks } = lone.replica.counters;
  assert.deepEqual([naks.sent, naks.sequencesAbandoned, naks.sequencesLost], [0, 3, 0]);
});

test("a lasting digest mismatch starts a round, but one that repair fixes in time does not", () => {
  const lone = new LoneReplica();
  lone.settle();
  const different = peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 });
  lone.receive(different);
  lone.pass(limits.mismatchMs - 1);
  lone.receive(peerHeartbeat());
  lone.pass(limits.mismatchMs - 1);
  assert.equal(lone.replica.counters.reconcile.rounds, 0);
  lone.receive(different);
  lone.pass(limits.mismatchMs);
  assert.equal(lone.replica.counters.reconcile.rounds, 1);
});

test("a leaving node soon starts a round with a peer that lacks records", () => {
  const lone = withReadyPeer();
  lone.replica.leave(lone.now);
  lone.tick();
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 }));
  lone.pass(limits.leaveMismatchMs - 1);
  assert.equal(lone.replica.counters.reconcile.rounds, 0);
  lone.pass(1);
  assert.deepEqual([lone.replica.counters.reconcile.rounds, lone.replica.hasLeft], [1, false]);
});

/** One of several peers, and it does not hold the same. */
function differs(lone: LoneReplica, number: number): void {
  const heartbeat = peerHeartbeat({ name: `peer-${number}`, digest: { high: 1, low: number } });
  lone.receiveFrom(`00000000aaaa00000000001${number}`, `p:${number}`, "unicast", heartbeat);
}

test("a leaving node compares with every peer that lacks records, even after a recent round", () => {
  const lone = withReadyPeer();
  differs(lone, 1);
  lone.pass(limits.mismatchMs);
  assert.equal(lone.replica.counters.reconcile.rounds, 1);
  for (const number of [1, 2, 3]) differs(lone, number);
  lone.replica.leave(lone.now);
  lone.pass(limits.leaveMismatchMs + 2 * limits.leaveHelloMs);
  const asked = lone.outbox.sent.filter(({ frames }) => frames.some((f) => f.tag === Tag.digest));
  assert.deepEqual(
    asked.map(({ to }) => to),
    ["p:1", "p:1", "p:2", "p:3"],
  );
});

/** Rounds for so many seconds with a peer whose state is not taken in; when they began. */
function fruitlessRounds(lone: LoneReplica, seconds: number): number[] {
  const roundsMs: number[] = [];
  for (const endMs = lone.nowMs + seconds * 1_000; lone.nowMs < endMs;) {
    lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 }));
    lone.pass(1_000);
    // The peer offers what it has; its transfer brings a record that this node does not take in.
    for (const _ of lone.outbox.framesOf(Tag.digest)) {
      roundsMs.push(lone.nowMs);
      lone.receive({ tag: Tag.offer, ranges: [{ level: 4, prefix: 7 }] });
    }
    for (const { transfer } of lone.outbox.framesOf(Tag.want)) {
      lone.receive({ tag: Tag.chunk, transfer, index: 0, last: true, bytes: new Uint8Array(0) });
    }
    lone.outbox.takeSent();
  }
  return roundsMs;
}

test("fruitless rounds with a peer back off, but never stop", () => {
  const lone = new LoneReplica();
  lone.settle();
  const roundsMs = fruitlessRounds(lone, 600);
  const pauses = roundsMs.slice(1).map((atMs, index) => atMs - (roundsMs[index] ?? 0));
  assert(pauses.length >= 10 && pauses.length <= 20, `${pauses}`);
  assert(pauses.every((pauseMs) => pauseMs <= limits.roundEveryMsMax + 2_000));
  assert((pauses.at(-1) ?? 0) >= limits.roundEveryMsMax - 2_000);
});

test("the next round starts soon after the obstacle to rounds has gone [slow]", () => {
  const lone = new LoneReplica();
  lone.settle();
  /** Until one has just begun, and the next is far. */
  const rarely = () => {
    fruitlessRounds(lone, 300);
    while (fruitlessRounds(lone, 1).length === 0);
  };
  const nextMs = () => {
    const fromMs = lone.nowMs;
    return (fruitlessRounds(lone, 60)[0] ?? Number.POSITIVE_INFINITY) - fromMs;
  };
  lone.peerAheadMs = 3_600_000;
  rarely();
  lone.peerAheadMs = 0;
  const heartbeat = peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 });
  lone.receive(heartbeat);
  const { nonce } = onlyOf(lone.outbox.framesOf(Tag.ping));
  lone.receive({ tag: Tag.ack, nonce }, heartbeat);
  assert(nextMs() <= 3_000, "after the peer's clock was set right");
  rarely();
  lone.receiveDeltas(1, created("s", lone.peerTime));
  lone.receiveDeltas(9, created("t", lone.peerTime));
  while (lone.replica.counters.naks.sequencesLost === 0) lone.pass(100);
  assert(nextMs() <= 3_000, "after a loss");
});

test("disjoint stores exchange a limited number of leaf digests per second, and pull the rest [slow]", () => {
  const lone = withReadyPeer();
  for (let number = 0; number < 60_000; number++) {
    lone.replica.sessions.create(`s${number}`, [], byDefault, lone.now);
  }
  const talk = (nodes = 4_096) => {
    lone.outbox.takeSent();
    for (let prefix = 0; prefix < nodes; prefix++) {
      const children = new Array<number>(32).fill(1);
      lone.receive({ tag: Tag.digest, level: 3, nodes: [{ prefix, children }] });
    }
    const told = lone.outbox.framesOf(Tag.leaves).flatMap(({ leaves }) => leaves).length;
    return { told, offered: lone.outbox.framesOf(Tag.offer).flatMap(({ ranges }) => ranges) };
  };
  const first = talk();
  assert.equal(first.told, limits.leavesToldPerRoundMax);
  // Sixteen leaves under one name: all that differs fits the peer's queue.
  assert(first.offered.length < limits.rangesWaitingMax, `${first.offered.length}`);
  const whole = first.offered.filter(({ level }) => level === 3);
  assert(whole.length >= 4_096 - limits.leavesToldPerRoundMax / 8, `${whole.length}`);
  assert.deepEqual(talk(1), { told: 0, offered: [{ level: 3, prefix: 0 }] });
  assert(lone.replica.counters.reconcile.rangesDropped === 0);
  lone.pass(limits.roundEveryMs);
  assert.equal(talk().told, limits.leavesToldPerRoundMax);
});

test("over the leaf digest budget, the few differing leaves of a trie node are pulled [slow]", () => {
  const lone = withReadyPeer();
  for (let number = 0; number < 60_000; number++) {
    lone.replica.sessions.create(`s${number}`, [], byDefault, lone.now);
  }
  const { trie } = lone.replica.store;
  const talk = (prefix: number, differing: number) => {
    lone.outbox.takeSent();
    const children = trie.children(3, prefix);
    for (let child = 0; child < differing; child++) children[child * 2] = 1;
    lone.receive({ tag: Tag.digest, level: 3, nodes: [{ prefix, children }] });
    return lone.outbox.framesOf(Tag.offer).flatMap(({ ranges }) => ranges);
  };
  for (let prefix = 0; prefix < limits.leavesToldPerRoundMax / 8; prefix++) talk(prefix, 16);
  assert(talk(4_095, 8).every(({ level }) => level === leafLevel));
  assert.deepEqual(talk(4_094, 9), [{ level: 3, prefix: 4_094 }]);
});

test("a range that is queued for a pull is not requested twice", () => {
  const lone = withReadyPeer();
  const ranges = Array.from({ length: 600 }, (_, prefix) => ({ level: 4, prefix }));
  const asked: number[] = [];
  const give = () => {
    for (const { transfer, ranges } of lone.outbox.framesOf(Tag.want)) {
      asked.push(...ranges.map(({ prefix }) => prefix));
      lone.outbox.takeSent();
      lone.receive({ tag: Tag.chunk, transfer, index: 0, last: true, bytes: new Uint8Array(0) });
    }
  };
  for (let frame = 0; frame < 6; frame++) {
    const offered = ranges.slice(100 * frame, 100 * frame + 100);
    lone.receive({ tag: Tag.offer, ranges: offered });
    lone.receive({ tag: Tag.offer, ranges: offered });
  }
  for (let turn = 0; turn < 10; turn++) give();
  // The first hundred were under way already when they were named again.
  assert.equal(asked.length, 700);
  assert.equal(new Set(asked).size, 600);
});

const slowSender = { rateBytesPerSecondMax: limits.rateBytesPerSecondMin, differences: false };

/** A node that gets so many writes for so many seconds, and a peer that differs all the time. */
function overloaded(lone: LoneReplica, seconds: number, writesPerSecond: number) {
  const text = "v".repeat(1_000);
  const children = new Array<number>(32).fill(0);
  const begun: Digest[] = [];
  let answered = 0;
  for (let second = 0; second < seconds; second++) {
    for (let write = 0; write < writesPerSecond; write++) {
      const attribute = { name: "text", value: text + second };
      lone.replica.sessions.set(`s-${write}`, [attribute], byDefault, lone.now);
    }
    lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 }));
    lone.pass(1_000);
    begun.push(...lone.outbox.framesOf(Tag.digest));
    lone.outbox.takeSent();
    lone.receive({ tag: Tag.digest, level: 0, nodes: [{ prefix: 0, children }] });
    answered += lone.outbox.framesOf(Tag.offer).length;
    lone.outbox.takeSent();
  }
  return { begun, answered };
}

test("a node with a send backlog compares one sixteenth at a time until it catches up [slow]", () => {
  const lone = new LoneReplica(slowSender);
  lone.settle();
  overloaded(lone, 3, 200);
  const before = { ...lone.replica.counters.reconcile };
  const seconds = (16 * limits.sliceEveryMs) / 1_000;
  const busy = overloaded(lone, seconds, 200);
  assert.equal(busy.answered, 0);
  assert(busy.begun.every(({ level }) => level === 2));
  const prefixes = busy.begun.flatMap(({ nodes }) => nodes.map(({ prefix }) => prefix));
  assert.equal(new Set(prefixes).size, 256, "in so many rounds it comes to every part");
  assert.equal(prefixes.length, 256, "and to none twice");
  const { rounds, slices, roundsPutOff } = lone.replica.counters.reconcile;
  assert.deepEqual([rounds - before.rounds, slices - before.slices], [0, 16]);
  assert(roundsPutOff - before.roundsPutOff >= seconds);
  overloaded(lone, 3, 0);
  const calm = overloaded(lone, 10, 0);
  assert(calm.begun.length >= 4 && calm.answered >= 7);
  assert(calm.begun.every(({ level }) => level === 0));
});

test("a node with a send backlog does not report unsent changes as differences", () => {
  const lone = new LoneReplica(slowSender);
  lone.settle();
  lone.receiveDeltas(1, created("sent", lone.peerTime));
  overloaded(lone, 4, 200);
  const { store } = lone.replica;
  const waiting = Array.from({ length: 200 }, (_, index) => `s-${index}`).find(
    (id) => store.peek(id)?.dirtySince !== undefined,
  );
  const leaves = ["sent", waiting ?? ""].map((id) => store.leafOf(id));
  const askedOf = (leaf: number) => {
    const node = { prefix: leaf >> 4, children: new Array<number>(32).fill(1) };
    lone.receive({ tag: Tag.digest, level: 3, nodes: [node] });
    const told = lone.outbox.framesOf(Tag.leaves).flatMap((frame) => frame.leaves);
    lone.receive({ tag: Tag.leaves, leaves: [{ leaf, records: [{ key: 1, high: 1, low: 1 }] }] });
    const offered = lone.outbox.framesOf(Tag.offer).flatMap(({ ranges }) => ranges);
    lone.outbox.takeSent();
    return [told.some((one) => one.leaf === leaf), offered.length > 0];
  };
  assert.deepEqual(leaves.map(askedOf), [
    [true, true],
    [false, false],
  ]);
  lone.replica.leave(lone.now);
  assert.deepEqual(askedOf(leaves[1] ?? 0), [true, true], "unless nobody else would have it then");
});

test("a node with a send backlog still answers a leaving peer", () => {
  const lone = new LoneReplica(slowSender);
  lone.settle();
  overloaded(lone, 4, 200);
  const children = new Array<number>(32).fill(0);
  const digest: Digest = { tag: Tag.digest, level: 0, nodes: [{ prefix: 0, children }] };
  lone.receive(digest);
  assert.equal(lone.outbox.framesOf(Tag.offer).length, 0);
  lone.receive(peerHeartbeat({ phase: "leaving", digest: { high: 1, low: 1 }, count: 1 }));
  lone.receive(digest);
  assert(lone.outbox.framesOf(Tag.offer).length > 0);
});

test("a peer that always differs does not starve another peer of rounds", () => {
  const lone = withReadyPeer();
  differs(lone, 1);
  lone.pass(1_000);
  const asked: string[] = [];
  for (let second = 0; second < 8; second++) {
    for (const number of [1, 2]) differs(lone, number);
    lone.pass(1_000);
    for (const { to, frames } of lone.outbox.takeSent()) {
      if (frames.some(({ tag }) => tag === Tag.digest)) asked.push(`${to}`);
    }
  }
  assert(asked.filter((to) => to === "p:2").length >= 3, `${asked}`);
});

test("a fragmented session is reassembled", () => {
  const lone = new LoneReplica();
  const block = blockOf([created("large", lone.peerTime, "v".repeat(5_000))]);
  const count = Math.ceil(block.length / fragmentBytesMax);
  for (const index of [2, 0, 3, 1]) {
    const bytes = block.subarray(index * fragmentBytesMax, (index + 1) * fragmentBytesMax);
    lone.receive({ tag: Tag.fragment, sequence: 10 + index, index, count, bytes });
  }
  assert.equal(lone.replica.sessions.get("large", lone.now)?.attributes[0]?.value?.length, 5_000);
});

test("a peer whose clock is too far ahead is reported, and its writes are refused", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = limits.clockDriftMsMax + 2_000;
  lone.receiveDeltas(1, created("s", lone.peerTime));
  lone.receiveDeltas(2, created("s", lone.peerTime));
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
  assert.equal(lone.replica.counters.stream.skewedDeltas, 2);
  assert.equal(Array.from(lone.replica.peers.all(), streamOf)[0]?.skewMs, lone.peerAheadMs);
});

test("a peer that is ahead does not drag this node's clock with it", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = 3_600_000;
  lone.receiveDeltas(1, created("s", lone.peerTime));
  const { stamp } = lone.replica.sessions.create("mine", value, byDefault, lone.now);
  assert.equal(stampWallMs(stamp?.time ?? 0), startWallMs);
});

test("a peer whose clock was corrected is accepted again", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = 2_000;
  lone.receiveDeltas(1, created("s", lone.peerTime));
  lone.peerAheadMs = limits.clockDriftMsMax;
  lone.receiveDeltas(2, created("s", lone.peerTime));
  assert.notEqual(lone.replica.sessions.get("s", lone.now), undefined);
  assert.equal(Array.from(lone.replica.peers.all(), streamOf)[0]?.skewMs, 0);
});

test("writes of a peer whose clock is behind are accepted as old writes", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = -59_000;
  lone.receiveDeltas(1, created("s", lone.peerTime));
  assert.notEqual(lone.replica.sessions.get("s", lone.now), undefined);
});

test("the stream rejects a create that is older than the tombstone retention", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = -61_000;
  lone.receiveDeltas(1, created("s", lone.peerTime));
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
  assert.equal(lone.replica.counters.stream.ancientDeltas, 1);
});

test("a delta of an expired session is counted and not applied", () => {
  const lone = new LoneReplica();
  const over = created("s", lone.peerTime);
  const expiry = { stamp: over.life?.stamp ?? { time: 1, tag: 1 }, idleMs: 1, idleDeadlineMs: 1 };
  lone.receiveDeltas(1, { ...over, expiry });
  assert.equal(lone.replica.counters.stream.lateDeltas, 1);
  assert.equal(lone.replica.store.recordCount, 0);
});

test("a node without peers leaves at once, after sending unsent writes and a goodbye", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  lone.replica.leave(lone.now);
  assert.equal(lone.replica.phase, "leaving");
  lone.tick();
  const tags = lone.outbox.sent.map(({ to, frames }) => [to, onlyOf(frames).tag]);
  assert.deepEqual(tags, [
    [undefined, Tag.delta],
    [undefined, Tag.heartbeat],
    [undefined, Tag.leave],
    [undefined, Tag.leave],
    [undefined, Tag.leave],
  ]);
  assert.equal(lone.replica.hasLeft, true);
  assert.equal(lone.replica.deadline(), Number.POSITIVE_INFINITY);
});

test("a node leaves once its peers hold all its records", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ hello: true }));
  lone.replica.sessions.create("s", value, byDefault, lone.now);
  lone.replica.leave(lone.now);
  lone.pass(250);
  assert.equal(lone.replica.hasLeft, false);
  const hellos = lone.outbox.framesOf(Tag.heartbeat).filter(({ hello }) => hello);
  assert.equal(hellos.length, 3, "asked again and again");
  const equal = peerHeartbeat({ digest: lone.replica.store.trie.root, count: 1 });
  lone.receive(equal);
  lone.pass(limits.leaveHelloMs);
  assert.equal(lone.replica.hasLeft, false, "the peer may be about to leave, too");
  lone.receive(equal);
  lone.tick();
  assert.equal(lone.replica.hasLeft, true);
  assert.equal(lone.outbox.framesOf(Tag.leave).length, 3);
});

test("a node leaves after a second even if a peer never catches up", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ digest: { high: 5, low: 5 }, count: 9 }));
  lone.replica.leave(lone.now);
  lone.pass(limits.leaveMsMax - 1);
  assert.equal(lone.replica.hasLeft, false);
  lone.pass(1);
  assert.equal(lone.replica.hasLeft, true);
});

test("the last writes of a departing node reach its peers despite heavy loss [slow]", () => {
  for (let seed = 1; seed <= 10; seed++) {
    const cluster = new VirtualCluster({ seed, nodes: 3, faults: { loss: 0.3 } });
    cluster.startAll();
    cluster.advance(3_000);
    cluster.node(0).replica.sessions.create("s", value, byDefault, cluster.now);
    cluster.node(0).leave();
    cluster.advance(1_500);
    assert.equal(cluster.node(0).running, false);
    assert.notEqual(
      cluster.node(1).replica.sessions.get("s", cluster.now),
      undefined,
      `seed ${seed}`,
    );
  }
});

const garbage: readonly (readonly [string, Frame])[] = [
  ["an empty block", { tag: Tag.delta, sequence: 2, block: new Uint8Array(0) }],
  ["a block of noise", { tag: Tag.delta, sequence: 2, block: new Uint8Array(99).fill(0xa5) }],
  [
    "a chunk of no transfer",
    { tag: Tag.chunk, transfer: 1, index: 0, last: true, bytes: blockOf([created("s", 1)]) },
  ],
  ["a credit of no transfer", { tag: Tag.credit, transfer: 1, next: 9, window: 9, missing: [9] }],
  ["an end of no transfer", { tag: Tag.credit, transfer: 1, next: 0, window: 0, missing: [] }],
  ["a NAK for another start", { tag: Tag.nak, boot: peerBoot, ranges: [{ first: 1, count: 9 }] }],
  ["an unasked acknowledgement", { tag: Tag.ack, nonce: 1 }],
  ["a miss of nothing", { tag: Tag.nakMiss, oldest: 2 ** 48 - 1 }],
  [
    "a piece of a block",
    { tag: Tag.fragment, sequence: 2, index: 1, count: 3, bytes: new Uint8Array(1) },
  ],
];

for (const [what, frame] of garbage) {
  test(`${what} changes no session and no digest`, () => {
    const lone = new LoneReplica();
    lone.replica.sessions.create("s", value, byDefault, lone.now);
    lone.receiveDeltas(1, created("t", lone.peerTime));
    lone.settle();
    const before = [lone.replica.store.trie.root, lone.replica.sessions.get("s", lone.now)];
    for (let times = 0; times < 3; times++) lone.receive(frame);
    lone.pass(100);
    assert.deepEqual(
      [lone.replica.store.trie.root, lone.replica.sessions.get("s", lone.now)],
      before,
    );
    assert.equal(lone.replica.store.recordCount, 2);
  });
}

test("blocks that cannot be read are counted", () => {
  const lone = new LoneReplica();
  lone.receive({ tag: Tag.delta, sequence: 1, block: new Uint8Array(50).fill(255) });
  assert.equal(lone.replica.counters.stream.badBlocks, 1);
});

test("invalid datagrams never reach the replica", () => {
  const cluster = new VirtualCluster({ seed: 2, nodes: 1 });
  cluster.startAll();
  cluster.advance(1_000);
  const node = cluster.node(0);
  node.replica.sessions.create("s", value, byDefault, cluster.now);
  node.wake();
  const shown = () => [
    node.digest,
    node.replica.counters,
    node.replica.sessions.get("s", cluster.now),
  ];
  const before = structuredClone(shown());
  const prng = new Prng(3);
  for (let count = 0; count < 2_000; count++) {
    const bytes = Buffer.from(Array.from({ length: prng.below(200) }, () => prng.below(256)));
    node.deliver(bytes, 0, "unicast");
  }
  assert.deepEqual(structuredClone(shown()), before);
  assert.deepEqual([...node.replica.peers.all()], []);
});

test("an expired session leaves the store and the digest on the shared schedule", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.replica.sessions.create("s", value, { idleMs: 1_000, absoluteMs: 0 }, lone.now);
  lone.pass(1_250);
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
  lone.pass(2 * limits.expirySlotMs);
  assert.equal(lone.replica.store.recordCount, 0);
  assert.deepEqual(lone.replica.store.trie.root, { high: 0, low: 0 });
  assert.equal(lone.replica.counters.store.expired, 1);
});

test("each datagram advances this node's clock, so its next write has a later stamp", () => {
  const lone = new LoneReplica();
  lone.peerAheadMs = limits.clockDriftMsMax;
  lone.receive(peerHeartbeat());
  const { stamp } = lone.replica.sessions.create("s", value, byDefault, lone.now);
  assert((stamp?.time ?? 0) > stampTimeOf(startWallMs + limits.clockDriftMsMax));
});

test("a reordered old heartbeat does not mark two nodes as in sync", () => {
  const lone = withReadyPeer();
  lone.receiveDeltas(1, created("s", lone.peerTime));
  const past = { ...lone.replica.store.trie.root };
  const counter = lone.nextCounter();
  lone.receive(peerHeartbeat({ sequence: 1, digest: { high: 1, low: 1 }, count: 2 }));
  const peer = lone.replica.peers.get(peerBoot) ?? assert.fail();
  roundsOf(peer).markOutOfSync();
  const beat = {
    ...peerHeartbeat({ sequence: 1, digest: past, count: 1 }),
    wallMs: lone.now.wallMs,
  };
  const datagram = { boot: peerBoot, tail: 0, clock: lone.peerTime, frames: [beat] };
  lone.replica.receive({ ...datagram, counter }, peerAddress, lone.now);
  assert.deepEqual([peer.count, streamOf(peer).sync.mayKnowMore], [2, true]);
  lone.replica.receive({ ...datagram, counter: lone.nextCounter() }, peerAddress, lone.now);
  assert.deepEqual([peer.count, streamOf(peer).sync.mayKnowMore], [1, false]);
});

test("a heartbeat that was queued during a suspension is not taken as current", () => {
  const lone = withReadyPeer();
  lone.receiveDeltas(1, created("s", lone.peerTime));
  lone.receive(peerHeartbeat({ sequence: 1, digest: { high: 1, low: 1 }, count: 2 }));
  const peer = lone.replica.peers.get(peerBoot) ?? assert.fail();
  const digest = { ...lone.replica.store.trie.root };
  const unread = { ...peerHeartbeat({ sequence: 1, digest, count: 1 }), wallMs: lone.now.wallMs };
  lone.pause(10 * limits.heartbeatMs);
  lone.receive({ ...unread, wallMs: unread.wallMs + 1 });
  assert.deepEqual([peer.count, streamOf(peer).sync.mayKnowMore], [2, true]);
  assert.equal(lone.replica.counters.guard.oldHeartbeats, 1);
  lone.receive(peerHeartbeat({ sequence: 1, digest, count: 1 }));
  assert.deepEqual([peer.count, streamOf(peer).sync.mayKnowMore], [1, false]);
});
