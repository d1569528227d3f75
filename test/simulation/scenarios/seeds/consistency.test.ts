import { testSeeds } from "./demand-passed.ts";

testSeeds(20, { consistency: true });
// A node starts just after the last question of a fetch.
testSeeds(8_900_600, { consistency: true }, 8_900_600);
// A node starts alone, and misses the heartbeat of a peer that has just joined a third one.
testSeeds(42_000_216, { consistency: true }, 42_000_216);
// Past both limits, one node has the stub of a deletion of which the other has the tombstone.
testSeeds(45_000_092, { consistency: true }, 45_000_092);
// Past both limits, only some nodes have dropped the oldest slot of stubs.
testSeeds(46_000_298, { consistency: true }, 46_000_298);
// A node asks for a lease, leaves and restarts, all while a new coordinator waits for a consent.
testSeeds(50_000_572, { consistency: true }, 50_000_572);
// A node joins from a donor that a writer does not reach.
testSeeds(52_000_021, { consistency: true }, 52_000_021);
// A node whose tag is near the greatest takes a key that it has just set.
testSeeds(55_100_699, { consistency: true }, 55_100_699);
// Three frozen nodes use up the retry budget, so a fetch cannot question one of them in time.
testSeeds(56_100_610, { consistency: true }, 56_100_610);
// A joining node has only an update of a counter when its one peer freezes.
testSeeds(140_014, { consistency: true }, 140_014);
// A coordinator that has slept through a crash is woken before its time.
testSeeds(140_480, { consistency: true }, 140_480);
