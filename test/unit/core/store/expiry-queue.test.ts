import assert from "node:assert/strict";
import { test } from "node:test";
import { Tag } from "../../../../src/protocol/frames.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { deltaCodec } from "../../../../src/wire/delta-codec.ts";
import { limits } from "../../../support/limits.ts";
import { LoneReplica, peerHeartbeat } from "../../../support/replica/lone-replica.ts";

const { sweptPerTurnMax, expirySlotMs } = limits;
const count = 2 * sweptPerTurnMax + 1;
const unlimited = { idleMs: undefined, absoluteMs: undefined };

function withSessions(options: { tombstoneRetentionMs?: number } = {}): LoneReplica {
  const lone = new LoneReplica({ tombstonesMax: 10 * count, ...options });
  lone.settle();
  for (let index = 0; index < count; index++) {
    lone.replica.sessions.create(`s${index}`, [], { idleMs: 0, absoluteMs: 60_000 }, lone.now);
  }
  return lone;
}

test("sessions that expire together are swept in batches, in consecutive turns", () => {
  const lone = withSessions();
  const { store } = lone.replica;
  lone.pass(60_000);
  assert.equal(store.recordCount, count);
  lone.nowMs += expirySlotMs;
  const left: number[] = [];
  while (store.recordCount > 0) {
    lone.tick();
    left.push(store.recordCount);
    if (store.recordCount > 0) assert(lone.replica.deadline() <= lone.nowMs, "there is more to do");
  }
  assert.deepEqual(left, [count - sweptPerTurnMax, 1, 0]);
  assert(lone.replica.deadline() > lone.nowMs);
  assert.equal(lone.replica.counters.store.expired, count);
});

test("a shorter retention expires all tombstones earlier, also in batches", () => {
  const lone = withSessions({ tombstoneRetentionMs: 4 * expirySlotMs });
  const { replica } = lone;
  // As if a peer that is gone now had asked for it.
  replica.store.retainTombstones(3_600_000, lone.now.wallMs);
  for (let index = 0; index < count; index++) replica.sessions.destroy(`s${index}`, lone.now);
  replica.sessions.create("live", [], unlimited, lone.now);
  lone.pass(limits.retentionFallsAfterMs);
  assert.equal(replica.store.tombstoneCount, count);
  lone.pass(3 * expirySlotMs);
  assert.deepEqual([replica.store.tombstoneCount, replica.store.live.size], [0, 1]);
});

test("a node compares no digests while it sweeps, since peers may be further along", () => {
  const lone = withSessions();
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 } }));
  lone.nowMs += 60_000 + expirySlotMs;
  const { replica } = lone;
  const { reconcile } = replica.counters;
  const children = Array<number>(32).fill(1);
  const compared = () => {
    lone.outbox.takeSent();
    lone.receive({ tag: Tag.digest, level: 0, nodes: [{ prefix: 0, children }] });
    return lone.outbox.framesOf(Tag.digest).length;
  };
  assert.notEqual(compared(), 0);
  lone.tick();
  assert(replica.store.isSweeping);
  assert.equal(compared(), 0);
  assert.deepEqual([reconcile.rounds, reconcile.roundsPutOff], [0, 1]);
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 }, phase: "leaving" }));
  assert.notEqual(compared(), 0, "who leaves cannot wait");
  lone.receive(peerHeartbeat({ digest: { high: 1, low: 1 } }));
  while (replica.store.isSweeping) lone.tick();
  lone.tick();
  assert.equal(reconcile.rounds, 1);
});

/** Restores `count` sessions each that expired before the stop, expired since, and still live. */
function withDisk(): LoneReplica {
  const lone = new LoneReplica();
  const { restoration } = lone.replica;
  const spanMs = count * expirySlotMs;
  const createdMs = lone.now.wallMs - 2 * spanMs;
  const stamp = { time: stampTimeOf(createdMs), tag: 1 };
  const packer = deltaCodec.packer();
  restoration.begin();
  lone.settle();
  for (let slot = 1; slot <= 3 * count; slot++) {
    const life = { stamp, alive: true, absoluteDeadlineMs: createdMs + slot * expirySlotMs };
    const delta = { id: `s${slot}`, life, floor: stamp, attributes: [], expiry: undefined };
    packer.add(delta, Number.POSITIVE_INFINITY);
    assert(restoration.take(packer.take(), createdMs + (slot > count ? spanMs : 0), lone.now));
  }
  restoration.end();
  return lone;
}

for (const [node, turnMs] of [
  ["a fast node", 0],
  ["a node that is short of CPU", expirySlotMs],
] as const) {
  test(`${node} finishes the sweep of its disk while writes arrive`, () => {
    const lone = withDisk();
    const { store, sessions, counters, announcer } = lone.replica;
    for (let turn = 0; turn < (2 * count) / sweptPerTurnMax; turn++) {
      sessions.create(`new${turn}`, [], unlimited, lone.now);
      lone.tick();
      lone.nowMs += turnMs;
    }
    assert.equal(store.isSweeping, false);
    // Those that expired before the stop are not counted again. The others may wait for subscribers.
    const expired = counters.store.expired + announcer.waiting;
    assert(expired >= count && expired < count + 10, `${expired} have expired`);
  });
}
