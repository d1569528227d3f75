/** How a node greets the addresses that it is given, and which of them count as answered. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { LoneReplica, peerHeartbeat } from "../../../support/replica/lone-replica.ts";

const absent = (count: number) => Array.from({ length: count }, (_, at) => `absent-${at}:1`);

function listing(addresses: readonly string[]): LoneReplica {
  const lone = new LoneReplica({ mode: "unicast", seeds: ["all"] });
  lone.replica.discovery.ownAddress = "self:1";
  lone.replica.discovery.resolved("all", addresses, 0);
  return lone;
}

function meet(lone: LoneReplica, index: number, address: string): void {
  const boot = (2 * index + 4).toString(16).padStart(24, "0");
  lone.receiveFrom(boot, address, "unicast", peerHeartbeat({ name: `node-${index}` }));
}

/** Lets time pass, and returns the addresses that were greeted. */
function greetedIn(lone: LoneReplica, ms: number): string[] {
  lone.pass(ms);
  const sent = lone.outbox.takeSent();
  const greetings = sent.filter(
    ({ frames: [first] }) => first?.tag === Tag.heartbeat && first.hello,
  );
  return greetings.flatMap(({ to }) => (to?.includes(":") ? to : []));
}

test("a long list is greeted in turns, quickly at first, and nobody is left out", () => {
  const lone = listing(absent(limits.seedsMax));
  const turns = (count: number) =>
    Array.from({ length: count }, () => greetedIn(lone, limits.greetingHeldMs));
  const first = [greetedIn(lone, 1), ...turns(3)];
  assert.deepEqual(first.flat(), absent(limits.seedsMax));
  assert(first.every(({ length }) => length === limits.greetingsAtStartMax));
  const later = turns(10);
  assert(later.every(({ length }) => length === limits.greetingsHeldMax));
  assert.equal(new Set(later.flat()).size, limits.seedsMax);
});

test("twenty absent addresses are each greeted every second", () => {
  const lone = listing(absent(20));
  greetedIn(lone, 10_000);
  assert.equal(greetedIn(lone, 10_000).length, 200);
});

test("a member that a peer reaches is greeted at once, however long the list is", () => {
  const lone = listing(absent(limits.seedsMax));
  greetedIn(lone, 100);
  lone.replica.membership.greeter.setSeeds(absent(1_000), lone.nowMs, ["absent-999:1"]);
  assert.deepEqual(greetedIn(lone, 1), ["absent-999:1"]);
});

test("addresses that answer make room for further greetings", () => {
  const lone = listing(absent(300));
  greetedIn(lone, 1);
  for (const [at, address] of absent(200).entries()) meet(lone, at, address);
  const greeted = greetedIn(lone, 1);
  assert(absent(300).every((address, at) => at < 256 || greeted.includes(address)));
});

test("members that have died are all greeted, within the budget", () => {
  const lone = new LoneReplica({ mode: "unicast" });
  for (const [at, address] of absent(200).entries()) meet(lone, at, address);
  greetedIn(lone, limits.isolatedDownAfterMs);
  const turns = Array.from({ length: 5 }, () => greetedIn(lone, limits.greetingHeldMs));
  assert.deepEqual([...lone.replica.peers.up()], []);
  const budget = limits.greetingsHeldMax + limits.greetingsReservedMax;
  assert(turns.every(({ length }) => length <= budget));
  assert.equal(new Set(turns.flat()).size, 200);
});

test("a node that is known under another port answers for its host's listed address", () => {
  const lone = listing(["a:1", "b:1", "c:1", "c:2", "self:2"]);
  const unanswered = () => lone.replica.discovery.unanswered();
  for (const [at, address] of ["a:50001", "c:50002", "self:3"].entries()) meet(lone, at, address);
  assert.deepEqual(unanswered(), ["b:1", "c:1", "c:2", "self:2"]);
  meet(lone, 3, "c:2");
  assert.deepEqual(unanswered(), ["b:1", "self:2"]);
});

test("such a node is missed until its address is no longer listed", () => {
  const lone = listing(["a:1"]);
  const { discovery } = lone.replica;
  meet(lone, 0, "a:50001");
  lone.pass(2 * limits.nodeMissingMs);
  assert.deepEqual(
    discovery.unreachable().map(({ address }) => address),
    ["a:50001"],
  );
  discovery.resolved("all", [], lone.nowMs);
  assert.deepEqual(discovery.unreachable(), []);
});

test("such a node is not missed once it is back under yet another port", () => {
  const lone = listing(["a:1"]);
  const { discovery } = lone.replica;
  meet(lone, 0, "a:50001");
  lone.pass(2 * limits.nodeMissingMs);
  meet(lone, 1, "a:50002");
  assert.deepEqual([discovery.unreachable(), discovery.unanswered()], [[], []]);
});
