import assert from "node:assert/strict";
import { test } from "node:test";
import type { Peer } from "../../../../src/core/membership/peer.ts";
import { roundsOf } from "../../../../src/core/reconcile/rounds.ts";
import { type BootId, Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { bootAt, heartbeatOf, Neighbours } from "../../../support/replica/neighbours.ts";
import { onlyOf } from "../../../support/replica/recording-outbox.ts";

/** What a former start of a node is called here: it still speaks, but answers nothing. */
function late(table: Neighbours, name: string, start: number, nowMs: number): Peer {
  const peer = table.peers.hear(bootAt(start), `${name}:${start}`, nowMs);
  assert(peer !== undefined);
  table.peers.introduce(peer, heartbeatOf(name), nowMs);
  return peer;
}

function proofsAsked(table: Neighbours, nowMs: number): { to: string; nonce: number }[] {
  table.outbox.takeSent();
  table.peers.tick(nowMs);
  return table.outbox.takeSent().map(({ to, frames }) => {
    const ping = onlyOf(frames);
    assert(ping.tag === Tag.ping && to !== undefined);
    return { to, nonce: ping.nonce };
  });
}

test("a peer that sends its name and answers a ping is up, with the details that it sent", () => {
  const table = new Neighbours();
  const peer = late(table, "app-1", 100, 0);
  assert.equal(peer.state, "unproven");
  assert.deepEqual(table.told, [], "nobody is told of one that may be dead");
  const { to, nonce } = onlyOf(proofsAsked(table, 0));
  assert.equal(to, "app-1:100");
  table.peers.onAck(peer, nonce, 0);
  assert.equal(peer.state, "up");
  assert.deepEqual(table.told, ["peer_up"]);
  assert.deepEqual([peer.name, peer.phase, peer.count, peer.stubs], ["app-1", "ready", 3, 4]);
  assert.deepEqual(peer.digest, { high: 1, low: 2 });
  assert.equal(table.peers.get(bootAt(100)), peer);
});

test("a peer gets no requests until it has sent its name", () => {
  const table = new Neighbours();
  const peer = table.peers.hear(bootAt(100), "app-1:100", 0);
  assert(peer !== undefined);
  assert.deepEqual(proofsAsked(table, 0), []);
  assert.equal(table.peers.onAck(peer, peer.challenge, 0), false);
  assert.equal(peer.state, "unproven", "that may be late, and it dead when its name comes");
  table.peers.introduce(peer, heartbeatOf("app-1"), 1);
  assert.equal(table.peers.onAck(peer, onlyOf(proofsAsked(table, 1)).nonce, 1), true);
  assert.equal(peer.state, "up");
});

test("a reply to another ping proves nothing", () => {
  const table = new Neighbours();
  const peer = late(table, "app-1", 100, 0);
  const { nonce } = onlyOf(proofsAsked(table, 0));
  table.peers.onAck(peer, nonce + 1, 0);
  assert.equal(peer.state, "unproven");
  assert.equal(table.counters.guard.badProofs, 1);
});

test("a known peer is asked for proof when it is heard, at a limited rate", () => {
  const table = new Neighbours();
  table.peers.markDown(table.beat("app-1", 100, 0));
  assert.deepEqual(proofsAsked(table, 1_000), [], "the silent are left alone");
  late(table, "app-1", 100, 5_000);
  const { nonce } = onlyOf(proofsAsked(table, 5_000));
  late(table, "app-1", 100, 5_001);
  assert.deepEqual(proofsAsked(table, 5_001), []);
  assert.equal(table.peers.dueMs, 5_000 + limits.proveEveryMs);
  const again = onlyOf(proofsAsked(table, 5_000 + limits.proveEveryMs));
  assert.equal(again.nonce, nonce, "the first answer counts still");
  for (const nowMs of [9_000, 9_900]) assert.equal(proofsAsked(table, nowMs).length, 1);
  assert.deepEqual(proofsAsked(table, 20_000), []);
  assert.equal(table.counters.membership.proofsAsked, 5, "with the one at its start");
});

test("each heartbeat from a peer that is not up triggers three pings, at doubling intervals", () => {
  const table = new Neighbours();
  late(table, "app-1", 100, 0);
  const asked: number[] = [];
  for (let nowMs = 0; table.names.length > 0; nowMs = table.peers.dueMs) {
    if (proofsAsked(table, nowMs).length > 0) asked.push(nowMs);
  }
  assert.deepEqual(asked, [0, 100, 300]);
});

test("a reply that comes late, or from another address, proves nothing", () => {
  const table = new Neighbours();
  const peer = late(table, "app-1", 100, 0);
  const { nonce } = onlyOf(proofsAsked(table, 0));
  assert.equal(table.peers.onAck(peer, nonce, limits.freshMs + 1), false);
  table.peers.hear(bootAt(100), "elsewhere:1", 5);
  assert.equal(table.peers.onAck(peer, nonce, 5), false);
  assert.equal(table.counters.guard.badProofs, 2);
  table.peers.hear(bootAt(100), "app-1:100", 6);
  assert.equal(table.peers.onAck(peer, nonce, 6), true);
});

test("a nonce is replaced after a while, so it cannot be answered late", () => {
  const table = new Neighbours();
  const peer = late(table, "app-1", 100, 0);
  const { nonce } = onlyOf(proofsAsked(table, 0));
  late(table, "app-1", 100, limits.freshMs - 1);
  assert.equal(onlyOf(proofsAsked(table, limits.freshMs - 1)).nonce, nonce);
  late(table, "app-1", 100, limits.freshMs + 100);
  const next = onlyOf(proofsAsked(table, limits.freshMs + 100)).nonce;
  assert.notEqual(next, nonce);
  assert.equal(table.peers.onAck(peer, nonce, limits.freshMs + 101), false);
  assert.equal(table.peers.onAck(peer, next, limits.freshMs + 101), true);
});

test("a departing peer is heard to the end, but is not up", () => {
  const table = new Neighbours();
  const brief = table.beat("app-1", 100, 0, "leaving");
  assert.deepEqual([brief.state, brief.trusted], ["unproven", true]);
  table.peers.leave(brief);
  assert.equal(brief.trusted, false);
  // A new start at its address comes meanwhile.
  const old = table.beat("app-2", 101, 0);
  table.beat("app-2", 201, 10, "ready", old.address);
  assert.deepEqual([old.state, old.trusted], ["down", false]);
  table.beat("app-2", 101, 100, "leaving");
  assert.deepEqual([old.state, old.trusted], ["down", true]);
  table.peers.leave(old);
  assert.equal(old.trusted, false);
});

test("a peer is gone once another boot of any name answers from its address", () => {
  const table = new Neighbours();
  const former = table.beat("container-1", 100, 0);
  const next = table.peers.hear(bootAt(200), former.address, 10);
  assert(next !== undefined);
  table.peers.introduce(next, heartbeatOf("container-2"), 10);
  assert.equal(former.state, "up", "the name alone proves nothing");
  assert(table.peers.onAck(next, onlyOf(proofsAsked(table, 10)).nonce, 10));
  assert.deepEqual([former.state, former.replaced, next.state], ["down", true, "up"]);
  assert.deepEqual(table.told, ["peer_up", "peer_up"]);
  table.peers.tick(limits.peerForgetUnprovenMs);
  assert.deepEqual(table.names, ["container-2 200"]);
});

test("a peer that never proves that it is alive is soon forgotten", () => {
  const table = new Neighbours();
  late(table, "app-1", 100, 0);
  table.peers.tick(limits.peerForgetUnprovenMs - 1);
  assert.deepEqual(table.names, ["app-1 100"]);
  table.peers.tick(limits.peerForgetUnprovenMs);
  assert.deepEqual(table.names, []);
});

test("a second heartbeat updates the peer's state without an event", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0, "joining");
  table.outbox.takeEvents();
  assert.equal(table.beat("app-1", 100, 500), peer);
  assert.deepEqual([peer.phase, peer.lastHeardMs], ["ready", 500]);
  assert.deepEqual(table.told, []);
});

test("a peer's address changes only when it answers from the new one", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0);
  table.peers.hear(bootAt(100), "elsewhere:1", 1);
  assert.equal(peer.address, "app-1:100");
  table.peers.markDown(peer);
  table.peers.hear(bootAt(100), "elsewhere:1", 100);
  table.peers.introduce(peer, heartbeatOf("app-1"), 100);
  assert.equal(peer.address, "app-1:100");
  const { to, nonce } = onlyOf(proofsAsked(table, 100));
  assert.equal(to, "elsewhere:1");
  table.peers.onAck(peer, nonce, 100);
  assert.equal(peer.address, "elsewhere:1");
});

test("a peer that was down must prove again that it is alive", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0);
  const { challenge } = peer;
  table.peers.markDown(peer);
  late(table, "app-1", 100, 9_000);
  table.peers.onAck(peer, challenge, 9_000);
  assert.equal(peer.state, "down", "the answer of before does not count");
  table.peers.onAck(peer, onlyOf(proofsAsked(table, 9_000)).nonce, 9_000);
  assert.equal(peer.state, "up");
  assert.deepEqual(table.told, ["peer_up", "peer_down", "peer_up"]);
});

test("a peer that went down is no longer compared by its digest", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0);
  roundsOf(peer).mismatchSinceMs = 5;
  table.peers.markDown(peer);
  assert.equal(roundsOf(peer).mismatchSinceMs, Number.POSITIVE_INFINITY);
});

test("a peer that says goodbye is marked as left and reported once", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0);
  for (let times = 0; times < 3; times++) table.peers.leave(peer);
  table.peers.tick(10_000);
  assert.equal(peer.state, "left");
  assert.deepEqual(table.outbox.sent, []);
  assert.deepEqual(table.told, ["peer_up", "peer_left"]);
});

test("a peer that is down is forgotten after an hour", () => {
  const table = new Neighbours();
  table.peers.markDown(table.beat("app-1", 100, 0));
  table.beat("app-2", 101, limits.peerForgetMs - 1);
  table.peers.tick(limits.peerForgetMs - 1);
  assert.deepEqual(table.names, ["app-1 100", "app-2 101"]);
  table.peers.tick(limits.peerForgetMs);
  assert.deepEqual(table.names, ["app-2 101"]);
});

test("a peer that has left is forgotten after a minute", () => {
  const table = new Neighbours();
  table.peers.leave(table.beat("app-1", 100, 0));
  table.peers.tick(200);
  assert.equal(table.peers.dueMs, limits.peerForgetLeftMs);
  table.peers.tick(limits.peerForgetLeftMs - 1);
  assert.deepEqual(table.names, ["app-1 100"]);
  table.peers.tick(limits.peerForgetLeftMs);
  assert.deepEqual(table.names, []);
});

test("a peer that has left but is still alive is up again, and is reported", () => {
  const table = new Neighbours();
  const peer = table.beat("app-1", 100, 0);
  table.peers.leave(peer);
  table.beat("app-1", 100, 100, "leaving");
  assert.equal(peer.state, "left");
  late(table, "app-1", 100, 200);
  assert.equal(peer.state, "left", "a late datagram from before says nothing");
  table.beat("app-1", 100, 300);
  assert.equal(peer.state, "up");
  assert.deepEqual(table.told, ["peer_up", "peer_left", "peer_up"]);
});

test("a restarted peer replaces its earlier boot at once", () => {
  const table = new Neighbours();
  const former = table.beat("app-1", 100, 0);
  assert.equal(table.beat("app-1", 200, 10, "ready", "app-1:100").state, "up");
  assert.equal(former.state, "down");
  assert.deepEqual(table.told, ["peer_up", "peer_restarted"]);
  table.peers.tick(limits.peerForgetUnprovenMs);
  assert.deepEqual(table.names, ["app-1 200"]);
});

test("late datagrams do not bring back an earlier boot", () => {
  const table = new Neighbours();
  table.beat("app-1", 100, 0);
  table.beat("app-1", 200, 10, "ready", "app-1:100");
  assert.equal(late(table, "app-1", 100, 20).state, "down");
  table.peers.tick(limits.peerForgetUnprovenMs + 20);
  assert.equal(late(table, "app-1", 100, 20_000).state, "unproven", "nor after it was forgotten");
  assert.deepEqual(table.told, ["peer_up", "peer_restarted"]);
});

test("the choice of the current boot does not depend on the clock in its boot id", () => {
  const table = new Neighbours();
  const former = table.beat("app-1", 200, 0);
  assert.equal(table.beat("app-1", 100, 10, "ready", former.address).state, "up");
  assert.equal(former.state, "down");
});

test("a newcomer replaces no peer that only has its name", () => {
  const table = new Neighbours();
  const [up, down] = [table.beat("app-1", 100, 0), table.beat("app-1", 200, 0)];
  table.peers.markDown(down);
  table.beat("app-1", 300, 100);
  assert.deepEqual([up.state, up.replaced, down.replaced], ["up", false, false]);
  assert.deepEqual(table.told, ["peer_up", "peer_up", "peer_down", "peer_up"]);
});

test("another node with this node's name is reported once it proves that it is alive", () => {
  const table = new Neighbours();
  late(table, "self", 100, 0);
  assert.deepEqual(table.told, [], "it may be a former start of this node");
  table.beat("self", 100, 1_000);
  table.beat("self", 100, 2_000);
  assert.deepEqual(table.told, ["peer_up"]);
  assert.equal(table.counters.membership.namesTaken, 1);
});

test("the table is bounded: one peer too many is refused and counted", () => {
  const table = new Neighbours();
  for (let number = 0; number < limits.peersMax; number++) {
    table.beat(`app-${number}`, 100 + number, 0);
  }
  assert.equal(table.peers.hear(bootAt(9_999), "late:1", 0), undefined);
  assert.equal(table.counters.membership.tableFull, 1);
  assert.equal(table.names.length, limits.peersMax);
  assert.equal(table.beat("app-7", 107, 1).state, "up", "those who are in are heard");
});

test("in a full table a newcomer replaces the least recently heard peer", () => {
  const table = new Neighbours();
  const peers: Peer[] = [];
  for (let number = 0; number < limits.peersMax; number++) {
    peers.push(table.beat(`app-${number}`, 100 + number, number));
  }
  for (const peer of peers) table.peers.markDown(peer);
  const boot: BootId = bootAt(9_999);
  assert.notEqual(table.peers.hear(boot, "late:1", 900), undefined);
  assert.equal(table.counters.membership.tableFull, 0);
  assert.equal(table.names.length, limits.peersMax);
  assert.equal(table.names.includes("app-0 100"), false);
  assert.equal(table.names.includes("app-1 101"), true);
});
