import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Counters } from "../../../../src/core/counters.ts";
import { Coordinator } from "../../../../src/core/leases/coordinator.ts";
import type { Peer } from "../../../../src/core/membership/peer.ts";
import type { PeerTable } from "../../../../src/core/membership/peer-table.ts";
import { type BootId, Tag } from "../../../../src/protocol/frames.ts";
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
  const tick = () => coordinator.tick({ coordinator: self, peers: [peer], untilMs: 1_000 }, 0);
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
