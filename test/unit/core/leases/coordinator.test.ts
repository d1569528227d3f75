import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Counters } from "../../../../src/core/counters.ts";
import { Coordinator } from "../../../../src/core/leases/coordinator.ts";
import type { Peer } from "../../../../src/core/membership/peer.ts";
import type { PeerTable } from "../../../../src/core/membership/peer-table.ts";
import { type BootId, Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { newBudget } from "../../../support/replica/retry-budget.ts";

const [self, member] = ["self", "member"] as [BootId, BootId];

test("a term ends only on a termless request that is newer than the member's other requests", () => {
  const counters = new Counters();
  const peer = { boot: member, phase: "ready", state: "up" } as Peer;
  const peers = { get: () => peer } as unknown as PeerTable;
  const coordinator = new Coordinator(
    { ...newBudget(), boot: self, nodesMin: 1, peers, counters },
    () => {},
  );
  const tick = () =>
    coordinator.tick({ coordinator: self, peers: [peer], cutOff: [], untilMs: 1_000 }, 0);
  const termsAfter = (term: number, sentMs: number) => {
    const acquire = { tag: Tag.acquire, term, sentMs, isPartial: false, wanted: [], released: [] };
    coordinator.onAcquire(member, acquire, 0);
    tick();
    return counters.leases.terms;
  };
  tick();
  coordinator.onConsent(member, { tag: Tag.consent, term: 1, isGiven: true }, 0);
  assert.deepEqual([termsAfter(1, 7), termsAfter(0, 6), termsAfter(0, 8)], [1, 1, 2]);
});

test("a grant is repeated soon only if it is asked for again, or another lease waits for it", () => {
  const peer = { boot: member, phase: "ready", state: "up" } as Peer;
  const peers = { get: () => peer } as unknown as PeerTable;
  let grants = 0;
  const coordinator = new Coordinator(
    { ...newBudget(), boot: self, nodesMin: 1, peers, counters: new Counters() },
    (_, { tag }) => (grants += Number(tag === Tag.grant)),
  );
  const grantsAt = (nowMs: number, ...tickets: number[]) => {
    const wanted = tickets.map((ticket) => ({ ticket, slots: [7] }));
    const acquire = { tag: Tag.acquire, term: 1, sentMs: nowMs, isPartial: false, released: [] };
    coordinator.onAcquire(member, { ...acquire, wanted }, nowMs);
    coordinator.tick({ coordinator: self, peers: [peer], cutOff: [], untilMs: 1_000 }, nowMs);
    return grants;
  };
  grantsAt(0);
  for (const boot of [self, member]) {
    coordinator.onConsent(boot, { tag: Tag.consent, term: 1, isGiven: true }, 0);
  }
  assert.deepEqual([grantsAt(0, 1), grantsAt(50), grantsAt(51, 1)], [1, 1, 2]);
  assert.equal(grantsAt(200), 3, "a lost release is repaired even if nobody waits");
  assert.deepEqual([grantsAt(230), grantsAt(231, 2)], [3, 4]);
});

test("with a minimum, a new term waits for the lease that a cut-off member has from the last", () => {
  const boots = [member, "other"] as BootId[];
  const [holder, other] = boots.map((boot) => ({ boot, phase: "ready", state: "up" }) as Peer);
  assert(holder && other);
  const peers = { get: () => other } as unknown as PeerTable;
  const granted: BootId[] = [];
  const coordinator: Coordinator = new Coordinator(
    { ...newBudget(), boot: self, nodesMin: 2, peers, counters: new Counters() },
    (to, frame) => {
      if (frame.tag === Tag.grant) granted.push(to);
      else coordinator.onConsent(to, { tag: Tag.consent, term: frame.term, isGiven: true }, nowMs);
    },
  );
  let nowMs = 0;
  const ask = (from: BootId, term: number, cutOff: Peer[]) => {
    const members = [holder, other].filter((peer) => !cutOff.includes(peer));
    const view = { coordinator: self, peers: members, cutOff, untilMs: 10_000 };
    const acquire = { tag: Tag.acquire, term, sentMs: nowMs, isPartial: false, released: [] };
    coordinator.tick(view, nowMs);
    coordinator.onAcquire(from, { ...acquire, wanted: [{ ticket: 1, slots: [7] }] }, nowMs);
    coordinator.tick(view, nowMs);
    return granted.includes(from);
  };
  assert(ask(holder.boot, 1, []));
  coordinator.resign();
  nowMs = limits.leaseMs - 1;
  assert.equal(ask(other.boot, 2, [holder]), false);
  nowMs = limits.leaseMs;
  assert(ask(other.boot, 2, [holder]));
});
