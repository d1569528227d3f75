import { strict as assert } from "node:assert";
import { test } from "node:test";
import { withoutLongTests } from "../../../support/long-tests.ts";
import { type Outcome, runSeed } from "../../run.ts";
import { testSeeds } from "./demand-passed.ts";

const replayedTwice = withoutLongTests ? [2, 8] : [2, 8, 19, 36, 42];
const outcomes = new Map<number, Outcome>();
const firstRunOf = (seed: number) => outcomes.getOrInsertComputed(seed, () => runSeed(seed));

testSeeds(20);
if (!withoutLongTests) testSeeds(1, { nodes: 20 });
// A joining node sets its time back, and its answer to the ping about that is overtaken.
testSeeds(7_712_081, {}, 7_712_081);
// A node loses its only donor, from which the nodes that it still hears have just joined.
testSeeds(53_000_105, {}, 53_000_105);

test("a seed replays to the last datagram", () => {
  for (const seed of replayedTwice) {
    const [first, second] = [firstRunOf(seed), runSeed(seed)];
    assert.equal(second.hash, first.hash, `seed ${seed}`);
    assert.equal(second.datagrams, first.datagrams, `seed ${seed}`);
  }
});

test("the seeds send differences, some of them to nodes without their base", () => {
  const all = [...replayedTwice, 313].map((seed) => firstRunOf(seed).statistics);
  assert(all.some(({ differences, baseMisses }) => differences > baseMisses && baseMisses > 0));
});

test("different seeds leave different traces", () => {
  const hashes = new Set(replayedTwice.map((seed) => firstRunOf(seed).hash));
  assert.equal(hashes.size, replayedTwice.length);
});
