import { strict as assert } from "node:assert";
import { test } from "node:test";
import { inquiryOf } from "../../../../src/core/latency/inquiry.ts";
import { framed } from "../../../../src/core/reconcile/block-assembler.ts";
import { endOfTransfer } from "../../../../src/core/reconcile/incoming-transfer.ts";
import { type Fetch, Tag } from "../../../../src/protocol/frames.ts";
import { tagOf } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerAddress,
  peerBoot,
  peerHeartbeat,
  withReadyPeer,
} from "../../../support/replica/lone-replica.ts";
import { onlyOf } from "../../../support/replica/recording-outbox.ts";

const peerTag = tagOf(peerBoot);
const nothing = { life: undefined, floor: undefined, expiry: undefined };

function fetch(lone: LoneReplica, write: { time: number; tag: number }): Fetch {
  lone.resolve("s", write);
  lone.tick();
  return onlyOf(lone.outbox.framesOf(Tag.fetch));
}

/** A whole transfer that brings the session, in a state that shows no write of the peer. */
function wholeTransfer(lone: LoneReplica) {
  const bytes = framed({ kind: "records", bytes: blockOf([created("s", lone.peerTime)]) });
  return { tag: Tag.chunk, index: 0, last: true, bytes } as const;
}

function ended(lone: LoneReplica): boolean | undefined {
  lone.tick();
  return lone.resolved[0];
}

test("an id that looks like the key of another fetch gets its own fetch", () => {
  const lone = withReadyPeer();
  const write = { time: lone.peerTime, tag: peerTag };
  fetch(lone, write);
  lone.outbox.takeSent();
  const other = `s ${write.time} ${write.tag}`;
  lone.resolve(other, "linked");
  assert.equal(lone.replica.buffers.fetches, 2);
});

test("a record includes a write if it carries that write's stamp", () => {
  const lone = withReadyPeer();
  const write = { time: lone.peerTime, tag: 2 };
  assert.equal(lone.replica.reads.check("s"), undefined, "it is ready");
  assert.notEqual(lone.replica.reads.check("s", write), undefined);
  lone.receiveDeltas(1, created("s", write.time));
  assert.equal(lone.replica.reads.check("s", write), undefined);
  assert.notEqual(lone.replica.reads.check("s", { ...write, tag: 3 }), undefined);
});

test("a later write of the same node does not show that an earlier one has arrived", () => {
  const lone = withReadyPeer();
  const early = { time: lone.peerTime, tag: 2 };
  const stamp = { time: lone.peerTime + 1, tag: 2 };
  const attributes = [{ name: "a", stamp, value: "later" }];
  lone.receiveDeltas(2, { ...nothing, id: "s", attributes });
  assert.notEqual(lone.replica.reads.check("s", early), undefined);
});

test("a destroy includes all writes before it", () => {
  const lone = withReadyPeer();
  const stamp = { time: lone.peerTime + 5, tag: 2 };
  const life = { stamp, alive: false, absoluteDeadlineMs: 0 };
  lone.receiveDeltas(1, { id: "s", life, floor: stamp, attributes: [], expiry: undefined });
  assert.equal(lone.replica.reads.check("s", { time: lone.peerTime, tag: 7 }), undefined);
});

test("a node's own writes need no fetch", () => {
  const lone = withReadyPeer();
  const own = { time: lone.peerTime, tag: tagOf("00000000aaaa000000000001") };
  assert.equal(lone.replica.reads.check("s", own), undefined);
});

test("the writer's reply ends the fetch, even if the write is no longer visible", () => {
  const lone = withReadyPeer();
  const { nonce } = fetch(lone, { time: lone.peerTime, tag: peerTag });
  const block = blockOf([created("s", lone.peerTime + 9)]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.store.has("s"), true);
});

test("a negative answer from the writer also ends the fetch", () => {
  const lone = withReadyPeer();
  const { nonce } = fetch(lone, { time: lone.peerTime, tag: peerTag });
  lone.receive({ tag: Tag.absent, nonce });
  assert.equal(ended(lone), true);
});

test("another peer's answer ends the fetch only if it includes the write", () => {
  const lone = withReadyPeer();
  const write = { time: lone.peerTime, tag: 2 };
  assert.notEqual(write.tag, peerTag);
  const { nonce } = fetch(lone, write);
  lone.receive({ tag: Tag.absent, nonce });
  assert.equal(ended(lone), undefined);
  // Attribute "a" of the asked write may be what was replaced, and "b" be missing.
  const stamp = { time: write.time + 9, tag: 2 };
  const patched = { ...nothing, id: "s", attributes: [{ name: "a", stamp, value: "later" }] };
  const block = blockOf([created("s", write.time - 9), patched]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), undefined);
  lone.receive(peerHeartbeat());
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
  assert.equal(lone.replica.counters.reconcile.fetchesFailed, 1);
});

test("a fetch also ends when the write arrives by the stream", () => {
  const lone = withReadyPeer();
  const write = { time: lone.peerTime, tag: 2 };
  fetch(lone, write);
  lone.receiveDeltas(1, created("s", write.time));
  assert.equal(ended(lone), true);
});

test("a session too large for a datagram is pulled once, not on every retry", () => {
  const lone = withReadyPeer();
  const { nonce } = fetch(lone, { time: lone.peerTime, tag: peerTag });
  for (let answers = 0; answers < 3; answers++) {
    lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array(0) });
  }
  const { transfer } = onlyOf(lone.outbox.framesOf(Tag.want));
  assert.equal(ended(lone), undefined);
  lone.receive({ ...wholeTransfer(lone), transfer });
  assert.equal(ended(lone), true, "the writer has answered");
  assert.equal(lone.outbox.framesOf(Tag.want).length, 1, "nothing else was waiting");
});

test("a transfer without the session does not end the fetch, since the donor has evicted it", () => {
  const lone = withReadyPeer();
  const { nonce } = fetch(lone, { time: lone.peerTime, tag: peerTag });
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array(0) });
  const { transfer } = onlyOf(lone.outbox.framesOf(Tag.want));
  lone.receive({ ...wholeTransfer(lone), bytes: new Uint8Array(0), transfer });
  assert.equal(ended(lone), undefined);
  lone.receive({ tag: Tag.absent, nonce });
  assert.equal(ended(lone), true, "asked again, the writer has nothing");
});

test("a transfer that began before the fetch of a write does not end that fetch", () => {
  const lone = withReadyPeer();
  const tooLarge = { tag: Tag.found, kept: true, block: new Uint8Array(0) } as const;
  const last = wholeTransfer(lone);
  const early = fetch(lone, { time: lone.peerTime, tag: peerTag });
  lone.receive({ ...tooLarge, nonce: early.nonce });
  const before = onlyOf(lone.outbox.framesOf(Tag.want));
  lone.outbox.takeSent();
  lone.nowMs += 1;
  const late = fetch(lone, { time: lone.peerTime, tag: peerTag });
  lone.receive({ ...tooLarge, nonce: late.nonce });
  lone.receive({ ...last, transfer: before.transfer });
  lone.tick();
  assert.equal(lone.resolved.length, 1);
  const after = onlyOf(lone.outbox.framesOf(Tag.want));
  assert.notEqual(after.transfer, before.transfer);
  lone.receive({ ...last, transfer: after.transfer });
  lone.tick();
  assert.deepEqual(lone.resolved, [true, true]);
});

test("fetch retries back off, so requests for unknown writes cannot cause a flood", () => {
  const lone = withReadyPeer();
  fetch(lone, { time: lone.peerTime, tag: 2 });
  lone.receive(peerHeartbeat());
  lone.pass(limits.fetchMsMax);
  assert.equal(lone.outbox.framesOf(Tag.fetch).length, 5);
  assert.equal(ended(lone), false);
});

/** A node that joins, from a complete peer that gives nothing. */
function joiningWithPeer(): LoneReplica {
  const lone = new LoneReplica();
  lone.receive(peerHeartbeat({ count: 10 }));
  lone.tick();
  return lone;
}

/** A client reads the id: whether the network was asked. The peer says that it has not. */
function readAbsent(lone: LoneReplica, id: string): boolean {
  if (lone.replica.reads.check(id) === undefined) return false;
  lone.resolve(id);
  lone.tick();
  const asked = lone.outbox.framesOf(Tag.fetch).filter((frame) => frame.id === id);
  lone.receive({ tag: Tag.absent, nonce: onlyOf(asked).nonce });
  lone.outbox.takeSent();
  return true;
}

test("a joining node briefly caches a 'not found' from a complete node", () => {
  const lone = joiningWithPeer();
  assert.equal(readAbsent(lone, "nobody"), true);
  for (let reads = 0; reads < 50; reads++) assert.equal(readAbsent(lone, "nobody"), false);
  lone.receive(peerHeartbeat({ count: 10 }));
  lone.pass(limits.absenceMs - 1);
  assert.equal(readAbsent(lone, "nobody"), false);
  lone.pass(1);
  assert.equal(readAbsent(lone, "nobody"), true, "it may have been created meanwhile");
});

test("a joining node drops a cached absence as soon as it hears of the session", () => {
  const lone = joiningWithPeer();
  readAbsent(lone, "s");
  lone.receiveDeltas(1, created("s", lone.peerTime));
  assert.equal(lone.replica.reads.check("s"), undefined);
  assert.notEqual(lone.replica.sessions.get("s", lone.now), undefined);
});

test("a miss on a ready node with far fewer records does not prove absence", () => {
  const lone = joiningWithPeer();
  const [small, address] = ["2".repeat(24), "peer:2"];
  const heartbeat = peerHeartbeat({ name: "small", count: 5, phase: "ready" });
  lone.receiveFrom(small, address, "unicast", heartbeat);
  lone.outbox.takeSent();
  lone.resolve("s");
  lone.tick();
  const [first, second] = lone.outbox.takeSent().filter(({ frames: [f] }) => f?.tag === Tag.fetch);
  assert(first && second);
  assert.deepEqual([first.to, second.to], [peerAddress, address], "who can have all comes first");
  const { nonce } = first.frames[0] as Fetch;
  lone.receiveFrom(small, address, "unicast", { tag: Tag.absent, nonce });
  assert.equal(ended(lone), undefined);
  assert.notEqual(lone.replica.reads.check("s"), undefined);
  lone.receive({ tag: Tag.absent, nonce });
  assert.equal(ended(lone), true);
});

/** Two peers may know more. After `prepare`, a fetch begins, and one of them answers absent. */
function fetchWithOneAbsent(prepare: (lone: LoneReplica) => void) {
  const lone = new LoneReplica();
  lone.settle();
  const [other, address] = ["2".repeat(24), "peer:2"];
  const differing = { digest: { high: 1, low: 1 }, count: 1 };
  lone.receive(peerHeartbeat(differing));
  lone.receiveFrom(other, address, "unicast", peerHeartbeat({ ...differing, name: "other" }));
  prepare(lone);
  lone.resolve("s");
  lone.tick();
  const nonce = lone.outbox.framesOf(Tag.fetch)[0]?.nonce ?? 0;
  lone.receiveFrom(other, address, "unicast", { tag: Tag.absent, nonce });
  return { lone, nonce };
}

test("a pause of this node does not count as the silence of a peer that may have the session", () => {
  const { lone, nonce } = fetchWithOneAbsent((each) => each.pass(limits.pingAfterMs / 2));
  lone.pause(limits.pingAfterMs / 2);
  assert.equal(ended(lone), undefined);
  lone.receive({
    tag: Tag.found,
    nonce,
    kept: true,
    block: blockOf([created("s", lone.peerTime)]),
  });
  assert.equal(ended(lone), true);
});

/** One peer lacks the session. The other is silent, and the retry budget allows no question to it. */
function fetchBesideSilentPeer(): { lone: LoneReplica; nonce: number } {
  return fetchWithOneAbsent((lone) => {
    for (const peer of lone.replica.peers.all()) inquiryOf(peer).budgetMs = lone.nowMs + 1_000;
  });
}

test("a peer that dies as a fetch begins does not fail it, even if the retry budget is used up", () => {
  const { lone } = fetchBesideSilentPeer();
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), true);
});

test("a peer that cannot be questioned has until the end of the fetch to bring the session", () => {
  const { lone, nonce } = fetchBesideSilentPeer();
  lone.pass(limits.fetchMsMax - 1);
  assert.equal(ended(lone), undefined);
  const block = blockOf([created("s", lone.peerTime)]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true);
});

test("a peer that falls silent while a large session is pulled from it fails the fetch", () => {
  const { lone, nonce } = fetchBesideSilentPeer();
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array() });
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
});

test("a peer that refuses the pull of its large session, and falls silent, fails the fetch", () => {
  const { lone, nonce } = fetchBesideSilentPeer();
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array() });
  lone.receive(endOfTransfer(onlyOf(lone.outbox.framesOf(Tag.want)).transfer));
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
});

test("a large session is absent once its holder says so, even if a pull is open", () => {
  const { lone, nonce } = fetchBesideSilentPeer();
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array() });
  lone.receive({ tag: Tag.absent, nonce });
  assert.equal(ended(lone), true);
});

test("a peer that is heard during a fetch, and does not answer it, fails it", () => {
  const { lone } = fetchBesideSilentPeer();
  lone.pass(limits.fetchMsMax / 2);
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 }));
  lone.pass(limits.fetchMsMax / 2);
  assert.equal(ended(lone), false);
});

test("a miss on another joining node does not prove absence", () => {
  const lone = joiningWithPeer();
  lone.receive(peerHeartbeat({ count: 10, phase: "joining" }));
  readAbsent(lone, "nobody");
  assert.notEqual(lone.replica.reads.check("nobody"), undefined);
});

test("a ready node asks a joining node only for records restored from its disk", () => {
  for (const [count, isAsked] of [
    [0, false],
    [5, true],
  ] as const) {
    const lone = new LoneReplica();
    lone.settle();
    lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count, phase: "joining" }));
    assert.equal(lone.replica.reads.check("s") === undefined, !isAsked);
  }
});

test("the cache of absences is bounded, and unused once the node is ready [slow]", () => {
  const lone = joiningWithPeer();
  for (let id = 0; id <= limits.absencesMax; id++) {
    if (id % 1_000 === 0) lone.nowMs += 1;
    readAbsent(lone, `nobody-${id}`);
  }
  assert.equal(lone.replica.buffers.absences, limits.absencesMax);
  assert.notEqual(lone.replica.reads.check("nobody-0"), undefined);
  lone.receive({ tag: Tag.leave });
  lone.pass(limits.joinAloneMs);
  assert.equal(lone.replica.phase, "ready");
  assert.equal(lone.replica.buffers.absences, 0);
});

test("fetches over the rate limit are refused at once, until the rate drops [slow]", () => {
  const lone = joiningWithPeer();
  const ask = (id: number) =>
    lone.replica.reads.resolve([`nobody-${id}`], "read", lone.nowMs, () => {});
  let asked = 0;
  for (let id = 0; id < 2 * limits.fetchAsksPerSecondMax; id++) {
    if (!ask(id)) break;
    asked += 1;
    lone.tick();
    for (const { nonce } of lone.outbox.framesOf(Tag.fetch))
      lone.receive({ tag: Tag.absent, nonce });
    lone.outbox.takeSent();
  }
  assert.equal(asked, limits.fetchAsksPerSecondMax);
  const { fetchesRefused, fetchesThrottled } = lone.replica.counters.reconcile;
  assert.deepEqual([fetchesRefused, fetchesThrottled], [1, 1]);
  lone.nowMs += 1;
  assert(ask(-1), "a few more every millisecond");
});

test("a large session is pulled by itself, while a bulk transfer from its holder runs", () => {
  const { lone, nonce } = fetchBesideSilentPeer();
  lone.receive({ tag: Tag.offer, ranges: [{ level: 1, prefix: 0 }] });
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array() });
  const levels = lone.outbox.framesOf(Tag.want).map(({ ranges }) => onlyOf(ranges).level);
  assert.deepEqual(levels, [1, 8]);
});
