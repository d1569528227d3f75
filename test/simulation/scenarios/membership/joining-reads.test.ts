import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

/** What clients of a node are told while it does not have the whole state yet. */

const lifetime = { idleMs: undefined, absoluteMs: undefined };

/** Two complete nodes with many sessions on slow links, and a third that has just been started. */
function joining(sizes: Readonly<Record<string, number>> = {}) {
  const cluster = new VirtualCluster({ seed: 3, nodes: 3, faults: { delayMs: 5, jitterMs: 2 } });
  const [one, , late] = cluster.nodes;
  assert(one && late);
  cluster.startAll();
  late.kill();
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  const create = (id: string, bytes: number) =>
    one.replica.sessions.create(
      id,
      [{ name: "a", value: "v".repeat(bytes) }],
      lifetime,
      cluster.now,
    );
  for (let number = 0; number < 5_000; number++) create(`session-${number}`, 100);
  for (const [id, bytes] of Object.entries(sizes)) create(id, bytes);
  one.wake();
  assert(cluster.advanceUntil(() => cluster.converged, 20_000));
  late.start();
  // By then it has met its peers.
  cluster.advance(40);
  return { cluster, one, late };
}

test("a session that has not arrived yet is fetched long before the state is complete", () => {
  const { cluster, late } = joining();
  const missing = Array.from({ length: 5_000 }, (_, number) => `session-${number}`).filter(
    (id) => late.replica.reads.check(id) !== undefined,
  );
  assert.equal(missing.length > 100, true);
  const outcomes = missing.slice(0, 100).map((id) => late.resolve(id));
  cluster.advance(30);
  assert.equal(late.replica.phase, "joining");
  assert.deepEqual(new Set(outcomes.map((outcome) => outcome())), new Set(["known"]));
  for (const id of missing.slice(0, 100)) assert(late.replica.sessions.get(id, cluster.now), id);
});

test("a session too large for a datagram is fetched with its leaf, and the join goes on", () => {
  const { cluster, late } = joining({ large: 50_000 });
  assert.notEqual(late.replica.reads.check("large"), undefined);
  const outcome = late.resolve("large");
  assert(cluster.advanceUntil(() => outcome() !== undefined, 2_000));
  assert.equal(outcome(), "known");
  assert(late.replica.sessions.get("large", cluster.now));
  assert(cluster.advanceUntil(() => cluster.ready && cluster.converged, 20_000));
});

test("a complete node reports a missing session at once", () => {
  const { cluster, late } = joining();
  const outcome = late.resolve("nobody's");
  cluster.advance(30);
  assert.equal(late.replica.phase, "joining");
  assert.equal(outcome(), "known");
  assert.equal(late.replica.sessions.get("nobody's", cluster.now), undefined);
});

test("a 'not found' is cached only briefly", () => {
  const { cluster, late } = joining();
  late.resolve("nobody's");
  cluster.advance(30);
  assert.equal(late.replica.reads.check("nobody's"), undefined);
  cluster.linked = () => false;
  cluster.advance(limits.absenceMs);
  assert.equal(late.replica.phase, "joining");
  assert.notEqual(late.replica.reads.check("nobody's"), undefined);
});

test("if no peer answers, the read ends in bounded time without reporting 'not found'", () => {
  const { cluster, late } = joining();
  cluster.linked = () => false;
  const outcome = late.resolve("nobody's");
  // The node first waits to learn whether it is awaited, and then for the session.
  const boundMs = limits.meetingMs + limits.fetchMsMax + limits.questionRetryMs;
  assert(cluster.advanceUntil(() => outcome() !== undefined, boundMs));
  assert.equal(outcome(), "joining");
});

test("many clients that wait for one session share one fetch", () => {
  const { cluster, late } = joining();
  const before = late.replica.counters.reconcile.fetches;
  const outcomes = Array.from({ length: 50 }, () => late.resolve("nobody's"));
  cluster.advance(30);
  assert.equal(late.replica.counters.reconcile.fetches - before, 1);
  for (const outcome of outcomes) assert.equal(outcome(), "known");
});

test("a node without peers reports sessions as missing once it starts alone", () => {
  const cluster = new VirtualCluster({ seed: 4, nodes: 1 });
  cluster.startAll();
  const node = cluster.node(0);
  const outcome = node.resolve("nobody's");
  assert(cluster.advanceUntil(() => outcome() !== undefined, 2_000));
  assert.equal(outcome(), "known");
  assert.equal(node.replica.reads.check("anything"), undefined);
});
