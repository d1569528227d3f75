import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { type Peer, PeerEntry, type PeerState } from "../../../../src/core/membership/peer.ts";
import type { PathFault } from "../../../../src/core/membership/reachability.ts";
import {
  describeReachability,
  pathWarnings,
  unheardWarnings,
} from "../../../../src/daemon/health/peer-reachability.ts";

const words: Readonly<Record<PathFault, string>> = {
  never_any: "no multicast arrives here at all: wrong interface, a firewall, TTL or gossip.mode",
  stopped: "multicast arrived and stopped: IGMP or MLD snooping in a switch without a querier",
  not_this_peer: "only this peer's multicast does not arrive: its gossip.mode, TTL, or routing",
};
const faults = Object.keys(words) as PathFault[];

function peer(name: string, fault?: PathFault, state: PeerState = "up"): Peer {
  const made = new PeerEntry("00".repeat(12), "10.0.0.1:1", 0, new Prng(1));
  made.name = name;
  made.state = state;
  made.reachability.fault = fault;
  return made;
}

for (const fault of faults) {
  test(`missing multicast from a peer (${fault}) is shown with a hint on what to check`, () => {
    assert.deepEqual(describeReachability(peer("app-1", fault), 0), {
      multicast: false,
      multicastFault: words[fault],
      getsCopies: false,
    });
    const text = `app-1: using unicast, since ${words[fault]}`;
    const warning = { code: "multicast_lost", text, about: ["app-1"] };
    assert.deepEqual(pathWarnings([peer("app-1", fault)]), [warning]);
  });
}

test("working multicast shows no fault and raises no warning", () => {
  const well = peer("app-1");
  assert.deepEqual(describeReachability(well, 0), {
    multicast: true,
    multicastFault: undefined,
    getsCopies: false,
  });
  assert.deepEqual(pathWarnings([well]), []);
});

test("a peer gets copies until its lease ends", () => {
  const asker = peer("app-1");
  asker.reachability.copiesUntilMs = 10_000;
  assert.equal(describeReachability(asker, 9_999).getsCopies, true);
  assert.equal(describeReachability(asker, 10_000).getsCopies, false);
});

test("a peer that hears this node only by unicast copies raises a warning, unless that is mutual", () => {
  const asker = peer("app-1");
  const deaf = peer("app-2", "never_any");
  for (const each of [asker, deaf]) each.reachability.copiesUntilMs = 10_000;
  const [warning, ...others] = unheardWarnings([asker, deaf, peer("app-3")], 9_999);
  assert.deepEqual(others, []);
  assert.deepEqual(warning?.about, ["app-1"]);
  assert.match(warning?.text ?? "", /^app-1: using unicast, since this node's multicast/);
  assert.deepEqual(unheardWarnings([asker], 10_000), []);
});

test("peers with the same fault share a warning, and absent peers are in none", () => {
  const peers = [
    peer("app-1", "stopped"),
    peer("app-2", "not_this_peer"),
    peer("app-3", "stopped"),
    peer("app-4", "stopped", "down"),
    peer("app-5", "never_any", "left"),
  ];
  const texts = pathWarnings(peers).map(({ text }) => text);
  assert.deepEqual(texts, [
    `app-1, app-3: using unicast, since ${words.stopped}`,
    `app-2: using unicast, since ${words.not_this_peer}`,
  ]);
});
