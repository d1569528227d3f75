/** What nodes do, and the ledger allows, if a directory is read by another clock than wrote it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { drawOptions, type SimulationOptions } from "../../options.ts";
import { Simulation } from "../../simulation.ts";
import { CheckedClient } from "../../workloads/checked-client.ts";
import { Trace } from "../../world/trace.ts";

const aheadMs = 60_000;
const idleMs = { short: 50_000, long: 90_000 };
const hiddenEarly = { rule: "uses-elsewhere-are-granted" };

/** Two hosts without faults. The clock of the second is ahead. */
function options(): SimulationOptions {
  let drawn = drawOptions(1);
  for (let seed = 2; drawn.profile !== "gentle"; seed++) drawn = drawOptions(seed);
  // That a run may step clocks excuses nothing by itself.
  const step = { everyMs: 1e12, forMs: 0, stepMs: 0 };
  return {
    ...drawn,
    profile: "swarm",
    nodes: 2,
    chaosMs: 10_000,
    network: { ...drawn.network, loss: 0, sharedLoss: 0 },
    clocks: { offsetMs: 0, driftPpm: 0, wrongMs: [0, aheadMs], step },
    node: { ...drawn.node, crash: null },
    workload: { ...drawn.workload, operations: 1 },
    disks: { flushMs: 100, lies: 0, loses: 0, ages: 0, strays: 0 },
  };
}

interface Restart {
  readonly moves: boolean;
  readonly allOff: boolean;
  /** The clocks of the stopped nodes are set forward by this much. */
  readonly setMs?: number;
  /** A planted fault: the time of the second node jumps by this much before it is asked. */
  readonly jumpMs?: number;
}

/** Returns the sessions that each node shows after the restart. */
function shownAfter({ moves, allOff, setMs = 0, jumpMs = 0 }: Restart): string[][] {
  const simulation = new Simulation(options(), new Trace());
  const client = new CheckedClient(simulation);
  const [first, second] = simulation.nodes;
  assert(first?.disk && second?.disk);
  const { disk } = first;
  const restarted = allOff ? [first, second] : [second];
  const shown: string[][] = [];
  simulation.at(3_000, () => {
    for (const [id, ms] of Object.entries(idleMs)) {
      client.create(first, id, [], { idleMs: ms, absoluteMs: undefined });
    }
    first.wake();
  });
  simulation.at(4_000, () => {
    for (const node of restarted) node.crash();
    for (const { clock } of restarted) clock.offsetMs += setMs;
    if (moves) second.disk?.copyFrom(disk);
    second.start();
  });
  if (allOff) simulation.at(6_000, () => first.start());
  simulation.at(9_000, () => {
    second.life?.replica.time.move(jumpMs);
    for (const node of simulation.nodes) {
      shown.push(Object.keys(idleMs).filter((id) => node.life?.replica.sessions.get(id, node.now)));
    }
  });
  // The ledger judges a hidden session only until its node forgets it, which is a moment later.
  for (let atMs = 4_000; atMs <= 9_000; atMs++) {
    simulation.at(atMs, () => {
      for (const node of simulation.nodes) {
        for (const id of Object.keys(idleMs))
          if (node.running && node.life?.service.check(id) === undefined) client.get(node, id);
      }
    });
  }
  simulation.run();
  return shown;
}

test("moving directories while all nodes are off ages sessions by the clock difference", () => {
  assert.deepEqual(shownAfter({ moves: true, allOff: true }), [["long"], ["long"]]);
  assert.throws(() => shownAfter({ moves: true, allOff: true, jumpMs: aheadMs }), hiddenEarly);
});

test("setting clocks while all nodes are off ages sessions by that much, and no more", () => {
  const restart = { moves: false, allOff: true, setMs: aheadMs };
  assert.deepEqual(shownAfter(restart), [["long"], ["long"]]);
  assert.throws(() => shownAfter({ ...restart, jumpMs: aheadMs }), hiddenEarly);
});

for (const [name, restart] of [
  ["directories stay on their hosts", { moves: false, allOff: true }],
  ["a node runs while a directory moves", { moves: true, allOff: false }],
] as const) {
  test(`no session ends early if ${name}`, () => {
    const all = Object.keys(idleMs);
    assert.deepEqual(shownAfter(restart), [all, all]);
    assert.throws(() => shownAfter({ ...restart, jumpMs: aheadMs }), hiddenEarly);
  });
}
