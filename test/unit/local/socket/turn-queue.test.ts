import assert from "node:assert/strict";
import { test } from "node:test";
import { TurnQueue } from "../../../../src/local/socket/turn-queue.ts";

/** An event loop that goes round when the test says so, and whose time turns take. */
class FakeLoop {
  nowMs = 0;
  readonly deferred: (() => void)[] = [];

  now(): number {
    return this.nowMs;
  }

  defer(run: () => void): void {
    this.deferred.push(run);
  }

  goRound(): void {
    for (const run of this.deferred.splice(0)) run();
  }
}

test("long turns run in order, one per pass of the event loop", () => {
  const loop = new FakeLoop();
  const queue = new TurnQueue(loop);
  const taken: string[] = [];
  const long = (name: string) => () => {
    taken.push(name);
    loop.nowMs += 5;
  };
  const turns = ["a", "b", "c"].map(long);
  for (const turn of turns) queue.add(turn);
  loop.goRound();
  assert.deepEqual(taken, ["a"]);
  queue.add(turns[0] as () => void);
  loop.goRound();
  loop.goRound();
  loop.goRound();
  assert.deepEqual(taken, ["a", "b", "c", "a"]);
  assert.equal(loop.deferred.length, 0);
});

test("short turns share one pass of the event loop, and repeated turns wait for the next", () => {
  const loop = new FakeLoop();
  const queue = new TurnQueue(loop);
  const taken: string[] = [];
  const again = () => {
    taken.push("again");
    if (taken.length < 4) queue.add(again);
  };
  const other = () => taken.push("other");
  queue.add(again);
  queue.add(again);
  queue.add(other);
  loop.goRound();
  assert.deepEqual(taken, ["again", "other"]);
  queue.delete(again);
  loop.goRound();
  assert.deepEqual(taken, ["again", "other"]);
});
