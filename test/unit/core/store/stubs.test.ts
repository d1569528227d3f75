import { strict as assert } from "node:assert";
import { test } from "node:test";
import { framed } from "../../../../src/core/reconcile/block-assembler.ts";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { packStubs, readStubs } from "../../../../src/core/reconcile/stub-block.ts";
import { slotOf } from "../../../../src/core/store/expiry/expiry-wheel.ts";
import { announcement } from "../../../../src/protocol/features.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { type Hash64, hashId } from "../../../../src/session/fingerprint.ts";
import { tagOf } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import { hashKey } from "../../../support/replica/hash-key.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerBoot,
  peerHeartbeat,
  startWallMs,
  withReadyPeer,
} from "../../../support/replica/lone-replica.ts";
import { onlyOf } from "../../../support/replica/recording-outbox.ts";

/** Room for two sessions; of "old" there is only a stub. */
function withStub(): LoneReplica {
  const lone = new LoneReplica({ countMax: 2 });
  lone.settle();
  lone.receive(peerHeartbeat());
  const [old, ...others] = ["old", "a", "b"].map((id) => created(id, lone.peerTime));
  assert(old);
  lone.receiveDeltas(1, old);
  lone.receiveDeltas(2, ...others);
  lone.tick();
  lone.outbox.takeSent();
  assert.equal(lone.replica.store.has("old"), false);
  assert.equal(lone.replica.store.hasStub("old"), true);
  return lone;
}

function asked(lone: LoneReplica): number {
  lone.resolve("old");
  lone.tick();
  return onlyOf(lone.outbox.framesOf(Tag.fetch)).nonce;
}

function ended(lone: LoneReplica): boolean | undefined {
  lone.tick();
  return lone.resolved[0];
}

const rootOf = ({ replica }: LoneReplica) => ({ ...replica.store.trie.root });

test("an evicted record does not count as absent, and stays in the digest", () => {
  const lone = withStub();
  assert.notEqual(lone.replica.reads.check("old"), undefined);
  assert.equal(lone.replica.reads.check("never heard of"), undefined);
  const roomy = new LoneReplica();
  roomy.settle();
  roomy.receiveDeltas(1, ...["old", "a", "b"].map((id) => created(id, lone.peerTime)));
  assert.deepEqual(rootOf(lone), rootOf(roomy));
});

test("a stub takes the fingerprint of a later record that does not fit", () => {
  const lone = withStub();
  const later = created("old", lone.peerTime + 1);
  assert.equal(lone.replica.store.eviction.storeAsStub(later, lone.now.wallMs), true);
  const roomy = new LoneReplica();
  roomy.settle();
  roomy.receiveDeltas(1, later, ...["a", "b"].map((id) => created(id, lone.peerTime)));
  assert.deepEqual(rootOf(lone), rootOf(roomy));
});

test("changes by peers are reported even for a session that has no room here", () => {
  const lone = withStub();
  const told: string[] = [];
  lone.replica.store.observe((id, change) => told.push(`${id} ${change}`));
  const stamp = { time: lone.peerTime + 1, tag: 2 };
  const patch = { id: "old", life: undefined, floor: undefined, expiry: undefined };
  lone.receiveDeltas(3, { ...patch, attributes: [{ name: "a", stamp, value: "w" }] });
  const expiry = { stamp, idleMs: 1_000, idleDeadlineMs: lone.now.wallMs + 1_000 };
  lone.receiveDeltas(4, { ...patch, attributes: [], expiry });
  assert.deepEqual(told, ["old changed", "old touched"]);
  const life = { stamp: { ...stamp, time: stamp.time + 1 }, alive: false, absoluteDeadlineMs: 0 };
  lone.receiveDeltas(5, { ...patch, attributes: [], life, floor: life.stamp });
  assert.deepEqual(told.slice(2), ["old destroyed"]);
});

test("stubs of destroyed sessions expire earlier when the tombstone retention shrinks", () => {
  const { store } = new LoneReplica({ tombstoneRetentionMs: 1_000_000 }).replica;
  const [wallMs, day] = [startWallMs, 86_400_000];
  const stub = (high: number, bytes: number) => ({
    idHash: { high, low: 1 },
    fingerprint: { high: 1, low: high },
    endSlot: slotOf(wallMs + 30 * day),
    bytes,
    version: 0,
  });
  const endOf = ({ idHash }: { idHash: Hash64 }) => store.stubs.find(idHash)?.endSlot;
  store.retainTombstones(30 * day, wallMs);
  const [dead, live, late] = [stub(1, 0), stub(2, 100), stub(3, 0)];
  for (const each of [dead, live]) assert.equal(store.eviction.mergeStub(each, wallMs), true);
  assert.deepEqual([endOf(dead), endOf(live)], [dead.endSlot, live.endSlot]);
  store.retainTombstones(day, wallMs);
  assert.deepEqual([endOf(dead), endOf(live)], [slotOf(wallMs + day), live.endSlot]);
  store.eviction.mergeStub(dead, wallMs);
  assert.equal(store.eviction.mergeStub(late, wallMs), true);
  assert.deepEqual([endOf(dead), endOf(late)], Array(2).fill(slotOf(wallMs + day)));
  store.sweep(wallMs + day);
  assert.deepEqual([endOf(dead), endOf(late)], [undefined, undefined]);
  assert.equal(endOf(live), live.endSlot);
  store.sweep(wallMs + 30 * day);
  assert.equal(endOf(live), undefined);
});

test("a fetched session is stored again, and evicts another", () => {
  const lone = withStub();
  const before = rootOf(lone);
  const nonce = asked(lone);
  const block = blockOf([created("old", lone.peerTime)]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true);
  assert.notEqual(lone.replica.sessions.get("old", lone.now), undefined);
  assert.deepEqual(
    ["a", "b"].map((id) => lone.replica.reads.check(id) === undefined),
    [false, true],
  );
  assert.deepEqual(rootOf(lone), before);
});

test("a session counts as missing once all live peers say so", () => {
  const lone = withStub();
  lone.receive({ tag: Tag.evicted, nonce: asked(lone) });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("old"), undefined);
  assert.equal(lone.replica.sessions.get("old", lone.now), undefined);
  assert.equal(lone.replica.store.stubs.size, 0);
});

test("a session does not count as missing until every live peer has answered", () => {
  const lone = withStub();
  const other = ["00000000aaaa000000000004", "other:1", "unicast"] as const;
  lone.receiveFrom(...other, peerHeartbeat({ name: "other" }));
  lone.resolve("old");
  lone.tick();
  const nonce = lone.outbox.framesOf(Tag.fetch)[0]?.nonce as number;
  lone.receive({ tag: Tag.evicted, nonce });
  assert.equal(ended(lone), undefined);
  const block = blockOf([created("old", lone.peerTime)]);
  lone.receiveFrom(...other, { tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.store.has("old"), true);
});

test("peers are asked again if the holder of a large session evicts it during the fetch", () => {
  const lone = withStub();
  const other = ["00000000aaaa000000000004", "other:1", "unicast"] as const;
  lone.receiveFrom(...other, peerHeartbeat({ name: "other" }));
  lone.resolve("old");
  lone.tick();
  const lastNonce = () => lone.outbox.framesOf(Tag.fetch).at(-1)?.nonce as number;
  const nonce = lastNonce();
  lone.receiveFrom(...other, { tag: Tag.evicted, nonce });
  lone.receive({ tag: Tag.found, nonce, kept: true, block: new Uint8Array() });
  lone.receive({ tag: Tag.evicted, nonce });
  assert.equal(ended(lone), undefined);
  lone.pass(limits.fetchRetryMs);
  const block = blockOf([created("old", lone.peerTime)]);
  lone.receiveFrom(...other, { tag: Tag.found, nonce: lastNonce(), kept: false, block });
  assert.deepEqual([ended(lone), lone.replica.store.has("old")], [true, true]);
});

test("a peer's earlier miss no longer counts once the session has arrived, even without room here", () => {
  const large = { bytesMax: 4_000, values: ["v".repeat(5_000)] };
  const many = { countMax: 2, values: ["v", "v", "v"] };
  for (const { values, ...room } of [large, many]) {
    const lone = withReadyPeer(room);
    const stamp = { time: lone.peerTime, tag: tagOf(peerBoot) };
    lone.resolve("old", stamp);
    lone.tick();
    const { nonce } = onlyOf(lone.outbox.framesOf(Tag.fetch));
    lone.receive({ tag: Tag.evicted, nonce });
    assert.equal(ended(lone), undefined);
    const ids = ["old", "a", "b"];
    lone.receiveDeltas(1, ...values.map((value, at) => created(`${ids[at]}`, stamp.time, value)));
    assert.equal(ended(lone), undefined);
    assert.equal(lone.replica.store.hasStub("old"), true);
    // What was asked before says nothing now; asked again, it says that it has not got it since.
    lone.receive({ tag: Tag.evicted, nonce });
    assert.equal(ended(lone), undefined);
    lone.outbox.takeSent();
    lone.pass(limits.fetchRetryMs);
    const again = onlyOf(lone.outbox.framesOf(Tag.fetch));
    lone.receive({ tag: Tag.evicted, nonce: again.nonce });
    assert.equal(ended(lone), true);
    assert.equal(lone.replica.store.hasStub("old"), false);
  }
});

test("a miss from all doubted peers settles a fetch, even if one may have evicted the session", () => {
  const lone = withReadyPeer();
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, count: 1 }));
  for (const peer of lone.replica.peers.all()) roundsOf(peer).markOutOfSync();
  assert.notEqual(lone.replica.reads.check("nobody's"), undefined);
  lone.resolve("nobody's");
  lone.tick();
  const { nonce } = onlyOf(lone.outbox.framesOf(Tag.fetch));
  lone.receive({ tag: Tag.evicted, nonce });
  assert.equal(ended(lone), true);
});

test("an isolated node does not report a session as missing", () => {
  const lone = withStub();
  lone.pass(limits.downAfterMs + 1_000);
  assert.equal(lone.replica.peers.get(peerBoot)?.state, "down");
  lone.resolve("old");
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
  assert.equal(lone.replica.store.stubs.size, 1);
});

test("a node without peers knows that a session it evicted is gone", () => {
  const lone = new LoneReplica({ countMax: 1 });
  lone.settle();
  for (const id of ["old", "new"]) {
    lone.replica.sessions.create(id, [], { idleMs: undefined, absoluteMs: undefined }, lone.now);
  }
  lone.resolve("old");
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("old"), undefined);
});

test("a session too large for this node is not reported as absent", () => {
  const lone = new LoneReplica({ bytesMax: 4_000 });
  lone.settle();
  lone.receive(peerHeartbeat());
  const large = created("old", lone.peerTime, "v".repeat(5_000));
  lone.receiveDeltas(1, large);
  const nonce = asked(lone);
  lone.receive({ tag: Tag.found, nonce, kept: true, block: blockOf([large]) });
  lone.receive(peerHeartbeat());
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
});

test("a fetch is answered with the session, 'evicted' or 'absent'", () => {
  const lone = withStub();
  for (const [nonce, id] of ["a", "old", "never heard of"].entries()) {
    lone.receive({ tag: Tag.fetch, nonce, id });
  }
  const answers = lone.outbox.sent.flatMap(({ frames }) => frames).map(({ tag }) => tag);
  assert.deepEqual(answers, [Tag.found, Tag.evicted, Tag.absent]);
});

test("a full node does not tell a joining node that a session is absent", () => {
  const lone = new LoneReplica();
  lone.receive(peerHeartbeat({ stubs: 1 }));
  lone.receive({ tag: Tag.evicted, nonce: asked(lone) });
  assert.equal(ended(lone), undefined);
});

test("a partial update of a stubbed session is neither stored nor confirmed", () => {
  const lone = withStub();
  const before = rootOf(lone);
  const stamp = { time: lone.peerTime + 1, tag: 2 };
  const attributes = [{ name: "b", stamp, value: "later" }];
  const patch = { life: undefined, floor: undefined, expiry: undefined, attributes };
  lone.receiveDeltas(3, { id: "old", ...patch });
  assert.equal(lone.replica.store.has("old"), false);
  assert.notDeepEqual(rootOf(lone), before);
  assert.equal(lone.replica.counters.stream.stubDeltas, 1);
  lone.receive(announcement(), { tag: Tag.confirm, first: 3, last: 3 });
  lone.receiveDeltas(4, { id: "b", ...patch });
  lone.receive({ tag: Tag.confirm, first: 4, last: 4 });
  lone.tick();
  assert.equal(onlyOf(lone.outbox.framesOf(Tag.receipt)).first, 4);
});

test("destroying a stubbed session leaves a tombstone", () => {
  const lone = withStub();
  const stamp = { time: lone.peerTime + 1, tag: 2 };
  const life = { stamp, alive: false, absoluteDeadlineMs: 0 };
  lone.receiveDeltas(3, { id: "old", life, floor: stamp, attributes: [], expiry: undefined });
  assert.equal(lone.replica.reads.check("old"), undefined);
  assert.equal(lone.replica.store.find("old")?.place, "tombstones");
  assert.equal(lone.replica.store.stubs.size, 0);
});

test("a peer with an equal digest but with stubs has not confirmed a write", () => {
  for (const [stubs, confirmed] of [
    [1, undefined],
    [0, 1],
  ] as const) {
    const lone = new LoneReplica();
    lone.settle();
    lone.receive(peerHeartbeat());
    lone.replica.sessions.create("s", [], { idleMs: undefined, absoluteMs: undefined }, lone.now);
    lone.replicate({ peers: 1, timeoutMs: 5_000 });
    lone.tick();
    lone.receive(peerHeartbeat({ digest: rootOf(lone), stubs }));
    lone.tick();
    assert.equal(lone.holders[0], confirmed);
  }
});

test("stubs in a transfer are adopted, except for held or expired sessions", () => {
  const lone = withStub();
  lone.receive({ tag: Tag.offer, ranges: [{ level: 0, prefix: 0 }] });
  const { transfer } = onlyOf(lone.outbox.framesOf(Tag.want));
  const stubOf = (id: string, endSlot = 0) => {
    const fingerprint = { high: -1, low: 7 };
    return { idHash: hashId(hashKey, id), fingerprint, endSlot, bytes: 900, version: 0 };
  };
  const stubs = [stubOf("a"), stubOf("over", 5), stubOf("new"), stubOf("old")];
  const bytes = framed({ kind: "stubs", bytes: packStubs(stubs) });
  lone.receive({ tag: Tag.chunk, transfer, index: 0, last: true, bytes });
  assert.deepEqual(
    ["over", "new"].map((id) => lone.replica.reads.check(id) === undefined),
    [true, false],
  );
  assert.notEqual(lone.replica.sessions.get("a", lone.now), undefined);
  const { stubs: own } = lone.replica.store;
  const greatest = { high: -1, low: 7 };
  assert.deepEqual(own.find(hashId(hashKey, "old"))?.fingerprint, greatest);
  const lesser = { ...stubOf("old"), fingerprint: { high: 1, low: 9 } };
  assert.equal(lone.replica.store.eviction.mergeStub(lesser, lone.now.wallMs), false);
  assert.deepEqual(own.find(hashId(hashKey, "old"))?.fingerprint, greatest);
  lone.replica.store.eviction.mergeStub({ ...lesser, version: 1 }, lone.now.wallMs);
  assert.deepEqual(own.find(hashId(hashKey, "old"))?.fingerprint, lesser.fingerprint);
});

/** It joins with an older state of "old" than the only donor, which has evicted it since. */
function joiningWithOlder(): LoneReplica {
  const lone = new LoneReplica();
  const { wallMs } = lone.now;
  lone.receiveDeltas(1, created("old", lone.peerTime, "earlier"), created("same", lone.peerTime));
  lone.receive(peerHeartbeat({ count: 2, stubs: 2, digest: { high: 1, low: 1 } }));
  lone.tick();
  const { transfer } = onlyOf(lone.outbox.framesOf(Tag.want));
  const stubs = ["old", "same"].map((id) => {
    const { idHash, fingerprint } = lone.replica.store.peek(id) ?? assert.fail(id);
    const seen = id === "same" ? fingerprint : { high: 1, low: 7 };
    return { idHash, fingerprint: seen, endSlot: slotOf(wallMs + 60_000), bytes: 900, version: 0 };
  });
  const bytes = framed({ kind: "stubs", bytes: packStubs(stubs) });
  lone.receive({ tag: Tag.chunk, transfer, index: 0, last: true, bytes });
  lone.tick();
  lone.outbox.takeSent();
  assert.equal(lone.replica.phase, "ready");
  assert.equal(lone.replica.reads.check("same"), undefined);
  return lone;
}

test("a joiner whose record is older than a donor's stub asks all peers before serving it", () => {
  const lone = joiningWithOlder();
  assert.notEqual(lone.replica.reads.check("old"), undefined);
  // A further write does not bring what is missing.
  const attributes = [{ name: "b", stamp: { time: lone.peerTime + 2, tag: 2 }, value: "latest" }];
  const patch = { life: undefined, floor: undefined, expiry: undefined, attributes };
  lone.receiveDeltas(2, { id: "old", ...patch });
  assert.notEqual(lone.replica.reads.check("old"), undefined);
  lone.receive({ tag: Tag.evicted, nonce: asked(lone) });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("old"), undefined);
  assert.equal(lone.replica.sessions.get("old", lone.now)?.attributes.length, 2);
});

test("a fetch ends when a peer sends the newer state", () => {
  const lone = joiningWithOlder();
  const block = blockOf([created("old", lone.peerTime + 1, "later")]);
  lone.receive({ tag: Tag.found, nonce: asked(lone), kept: true, block });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("old"), undefined);
  assert.equal(lone.replica.sessions.get("old", lone.now)?.attributes[0]?.value, "later");
});

test("blocks of stubs round-trip, and malformed ones are rejected", () => {
  const fingerprint = { high: -2, low: 2 };
  const stub = { idHash: { high: -1, low: 1 }, fingerprint, endSlot: 3, bytes: 4, version: 5 };
  const block = packStubs([stub, stub]);
  assert.deepEqual(readStubs(block), [stub, stub]);
  assert.equal(readStubs(block.subarray(1)), undefined);
  const negative = packStubs([{ ...stub, endSlot: -1 }]);
  assert.equal(readStubs(negative), undefined);
});
