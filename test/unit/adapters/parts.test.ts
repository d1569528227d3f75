import { strict as assert } from "node:assert";
import { test } from "node:test";
import { framed } from "../../../src/core/reconcile/block-assembler.ts";
import { packStubs } from "../../../src/core/reconcile/stub-block.ts";
import { Tag } from "../../../src/protocol/frames.ts";
import { hashId } from "../../../src/session/fingerprint.ts";
import type { SessionDelta } from "../../../src/session/record.ts";
import { limits } from "../../support/limits.ts";
import { hashKey } from "../../support/replica/hash-key.ts";
import {
  blockOf,
  created,
  LoneReplica,
  peerBoot,
  peerHeartbeat,
  withReadyPeer,
} from "../../support/replica/lone-replica.ts";
import { onlyOf } from "../../support/replica/recording-outbox.ts";

/** What a node does about a session of which it holds an update without the create. */

function patched(time: number, id = "s"): SessionDelta {
  const attributes = [{ name: "b", stamp: { time, tag: 2 }, value: "later" }];
  return { id, life: undefined, floor: undefined, attributes, expiry: undefined };
}

/** A ready node that holds a part of "s". */
function withPart(): LoneReplica {
  const lone = withReadyPeer();
  lone.receiveDeltas(2, patched(lone.peerTime));
  lone.tick();
  lone.outbox.takeSent();
  return lone;
}

function asked(lone: LoneReplica): number {
  lone.resolve("s");
  lone.tick();
  return onlyOf(lone.outbox.framesOf(Tag.fetch)).nonce;
}

function ended(lone: LoneReplica): boolean | undefined {
  lone.tick();
  return lone.resolved[0];
}

/** What a peer that asks for it is told. */
function answerOf(lone: LoneReplica): number | undefined {
  lone.outbox.takeSent();
  lone.receive({ tag: Tag.fetch, nonce: 1, id: "s" });
  return onlyOf(lone.outbox.takeSent()).frames[0]?.tag;
}

test("a session whose update arrived without its create is fetched before it is read", () => {
  const lone = withPart();
  assert.notEqual(lone.replica.reads.check("s"), undefined);
  assert.equal(lone.replica.reads.check("never heard of"), undefined);
  const nonce = asked(lone);
  const block = blockOf([created("s", lone.peerTime - 1)]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("s"), undefined);
  const names = lone.replica.sessions.get("s", lone.now)?.attributes.map(({ name }) => name);
  assert.deepEqual(names?.toSorted(), ["a", "b"]);
});

test("a late create completes an incomplete record without a fetch", () => {
  const lone = withPart();
  asked(lone);
  lone.receiveDeltas(1, created("s", lone.peerTime - 1));
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("s"), undefined);
});

test("a joiner does not report a session as missing if it got an update and a stub of it", () => {
  const lone = new LoneReplica();
  lone.receive(peerHeartbeat({ stubs: 1 }));
  lone.receiveDeltas(1, patched(lone.peerTime));
  const fingerprint = { high: 0, low: 0 };
  const idHash = hashId(hashKey, "s");
  const stubs = packStubs([{ idHash, fingerprint, endSlot: 0, bytes: 900, version: 0 }]);
  const bytes = framed({ kind: "stubs", bytes: stubs });
  lone.tick();
  for (const { transfer } of lone.outbox.framesOf(Tag.want)) {
    lone.receive({ tag: Tag.chunk, transfer, index: 0, last: true, bytes });
  }
  lone.tick();
  assert.equal(lone.replica.phase, "ready");
  assert.equal(lone.replica.store.hasStub("s"), false);
  assert.notEqual(lone.replica.reads.check("s"), undefined);
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
});

test("an incomplete record that no peer can complete is missing, and is not fetched again", () => {
  const lone = withPart();
  const root = { ...lone.replica.store.trie.root };
  lone.receive({ tag: Tag.absent, nonce: asked(lone) });
  assert.equal(ended(lone), true);
  assert.equal(lone.replica.reads.check("s"), undefined);
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
  assert.equal(lone.replica.store.isIncomplete, false);
  assert.equal(lone.replica.store.has("s"), true, "it has its time, and counts in the digest");
  assert.deepEqual({ ...lone.replica.store.trie.root }, root);
});

test("a session that was found missing is fetched again after a new write", () => {
  const lone = withPart();
  lone.receive({ tag: Tag.evicted, nonce: asked(lone) });
  assert.equal(ended(lone), true);
  lone.receiveDeltas(3, patched(lone.peerTime));
  assert.equal(lone.replica.reads.check("s"), undefined, "that is no news");
  lone.receiveDeltas(4, patched(lone.peerTime + 1));
  assert.notEqual(lone.replica.reads.check("s"), undefined);
});

test("an incomplete record expires, and is then no longer fetched", () => {
  const lone = withPart();
  lone.nowMs += limits.unbornRetentionMs + 2 * limits.expirySlotMs;
  lone.tick();
  assert.equal(lone.replica.store.has("s"), false);
  assert.equal(lone.replica.store.isIncomplete, false);
  // After so long without a turn it first hears whether the peer has anything new.
  lone.receive(peerHeartbeat());
  assert.equal(lone.replica.reads.check("s"), undefined);
});

test("an isolated node does not report an incomplete session as missing", () => {
  const lone = withPart();
  lone.pass(limits.downAfterMs + 1_000);
  assert.equal(lone.replica.peers.get(peerBoot)?.state, "down");
  lone.resolve("s");
  lone.pass(limits.fetchMsMax);
  assert.equal(ended(lone), false);
  assert.notEqual(lone.replica.reads.check("s"), undefined);
});

test("a peer's 'not found' from before a write to the session is ignored", () => {
  const lone = withPart();
  const other = "00000000bbbb000000000003";
  const name = "other";
  lone.receiveFrom(other, "other:1", "unicast", peerHeartbeat({ name }));
  lone.resolve("s");
  lone.outbox.takeSent();
  lone.tick();
  const { nonce } = lone.outbox.framesOf(Tag.fetch)[0] ?? {};
  assert(nonce !== undefined);
  lone.receiveFrom(other, "other:1", "unicast", { tag: Tag.absent, nonce });
  lone.receiveDeltas(3, patched(lone.peerTime + 1));
  // What was on its way meanwhile does not count either.
  lone.receive({ tag: Tag.absent, nonce });
  lone.receiveFrom(other, "other:1", "unicast", { tag: Tag.absent, nonce });
  assert.equal(ended(lone), undefined);
  lone.outbox.takeSent();
  lone.pass(limits.fetchRetryMs);
  const again = lone.outbox.framesOf(Tag.fetch)[0]?.nonce;
  assert(again !== undefined && again !== nonce);
  lone.receive({ tag: Tag.absent, nonce: again });
  assert.equal(ended(lone), undefined);
  lone.receiveFrom(other, "other:1", "unicast", { tag: Tag.absent, nonce: again });
  assert.equal(ended(lone), true);
});

test("an incomplete record from a peer does not end a fetch", () => {
  const lone = withPart();
  const nonce = asked(lone);
  const block = blockOf([patched(lone.peerTime + 1)]);
  lone.receive({ tag: Tag.found, nonce, kept: true, block });
  assert.equal(ended(lone), true, "it is alone, and has not got the rest");
  assert.equal(lone.replica.sessions.get("s", lone.now), undefined);
});

test("a node with an incomplete record reports the session as known until nobody has the rest", () => {
  const lone = withPart();
  assert.equal(answerOf(lone), Tag.evicted);
  lone.receive({ tag: Tag.absent, nonce: asked(lone) });
  assert.equal(ended(lone), true);
  assert.equal(answerOf(lone), Tag.absent);
  lone.receiveDeltas(1, created("s", lone.peerTime - 1));
  assert.equal(answerOf(lone), Tag.found);
});

test("destroyAll is not complete while the node holds an incomplete record", () => {
  const lone = withPart();
  assert.equal(lone.replica.sessions.destroyAll("ada", undefined, lone.now).complete, false);
  lone.receiveDeltas(1, created("s", lone.peerTime - 1));
  assert.equal(lone.replica.sessions.destroyAll("ada", undefined, lone.now).complete, true);
});
