/** The judges of the simulator neither pass empty, nor blame the product for a stated limit. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { seedsPerVerdict, Tally, whyUnproven } from "../../judges/tally.ts";
import { findingOfRun, findingOfTests } from "../../mutants/finding.ts";
import type { AppOptions } from "../../options.ts";
import { Apps } from "../../workloads/apps.ts";
import { latestTime } from "../../workloads/conditional-keys.ts";
import { type Action, RenewedKeys } from "../../workloads/renewed-keys.ts";
import { CalmCluster } from "../calm-cluster.ts";

test("seeds prove nothing if they judge too few answers, or excuse too many", () => {
  const why = (counts: Partial<Tally>) => {
    const tally = Object.assign(
      new Tally(),
      { reads: 500, commands: 400, renewals: 5, races: 20, reuses: 100 },
      counts,
    );
    return whyUnproven(Array(seedsPerVerdict).fill(tally), { consistency: true });
  };
  assert.equal(why({ excused: { reads: { evicted: 5 }, commands: { evicted: 40 } } }), undefined);
  assert.match(String(why({ reads: 0 })), /judged 0 reads/);
  assert.match(String(why({ commands: 0 })), /judged 0 commands/);
  assert.match(String(why({ renewals: 0 })), /judged 0 renewals/);
  assert.match(String(why({ races: 0 })), /judged 0 races/);
  assert.match(String(why({ reuses: 0 })), /judged 0 reuses/);
  assert.match(String(why({ excused: { reads: { evicted: 100 } } })), /reads, and excused 2000/);
  assert.match(
    String(why({ excused: { commands: { evicted: 400 } } })),
    /commands, and excused 8000/,
  );
  assert.match(String(why({ excused: { renewals: { evicted: 2 } } })), /renewals, and excused 40/);
});

test("a few seeds have wider bounds, and only a replay has none", () => {
  const why = (seeds: number, counts: Partial<Tally>, single = false) => {
    const tally = Object.assign(
      new Tally(),
      { reads: 500, commands: 400, renewals: 5, races: 20, reuses: 100 },
      counts,
    );
    return whyUnproven(Array(seeds).fill(tally), { consistency: true, single });
  };
  assert.equal(why(5, { excused: { renewals: { evicted: 2 } } }), undefined);
  assert.match(
    String(why(5, { excused: { renewals: { evicted: 5 } } })),
    /renewals, and excused 25/,
  );
  assert.match(String(why(1, { reads: 1 })), /judged 1 reads/);
  assert.match(
    String(why(1, { excused: { commands: { evicted: 4_000 } } })),
    /commands, and excused 4000/,
  );
  assert.equal(why(1, { reads: 1 }, true), undefined);
});

for (const backing of [false, true]) {
  test(`seeds for races have to judge most of them, ${backing ? "with" : "without"} a backing store`, () => {
    const why = (seeds: number, counts: Partial<Tally>) => {
      const tally = Object.assign(
        new Tally(),
        { reads: 500, commands: 400, renewals: 5, reuses: 100 },
        counts,
      );
      return whyUnproven(Array(seeds).fill(tally), { races: true, backing });
    };
    assert.equal(
      why(seedsPerVerdict, { races: 50, excused: { races: { evicted: 5 } } }),
      undefined,
    );
    assert.match(
      String(why(seedsPerVerdict, { races: 50, excused: { races: { evicted: 40 } } })),
      /races, and excused/,
    );
    assert.match(String(why(4, { races: 5 })), /judged 20 races/);
  });
}

test("a planted bug is caught by a broken rule or a failed assertion, and not by a crash", () => {
  const verdictOf = (kind: string) => {
    const failure = { kind, rule: "any", detail: "TypeError: x is not a function" };
    return findingOfRun(JSON.stringify({ options: { seed: 1 }, failure }))?.verdict;
  };
  assert.deepEqual(["invariant", "liveness", "crash"].map(verdictOf), [
    "caught",
    "caught",
    "CRASHED",
  ]);
  assert.equal(findingOfTests("  code: 'ERR_ASSERTION'")?.verdict, "caught");
  assert.equal(findingOfTests("  name: 'Violation'")?.verdict, "caught");
  assert.equal(findingOfTests("  name: 'TypeError'"), undefined);
});

test("a node that has only an update of a counter does not count as having the counter", () => {
  const cluster = new CalmCluster(2);
  const [writer, other] = [cluster.node(0), cluster.node(1)];
  cluster.cut(writer, other);
  cluster.save(writer, "count", "1");
  cluster.mend(writer, other);
  writer.life?.service.patch("count", [{ name: "value", value: "2" }], [], undefined);
  cluster.until(() => other.life?.replica.store.isPartial("count") === true);
  assert.deepEqual([latestTime(writer, "count") > 0, latestTime(other, "count")], [true, 0]);
});

test("a failover is timed from the last replay that kept a dead node alive", () => {
  const cluster = new CalmCluster(3, { replay: { everyMs: 1 } });
  for (let count = 0; count < 100; count++) cluster.increment(cluster.node(1), "count");
  cluster.node(0).crash();
  cluster.pass(1_000);
  const replayedMs = cluster.nowMs;
  for (let count = 0; count < 200; count++) cluster.network.replay();
  cluster.pass(1);
  assert.equal(cluster.faults.lostMs, replayedMs);
});

/** One user of `RenewedKeys` on three nodes, with a session that is old enough to defer renewals. */
function renewingUser() {
  const cluster = new CalmCluster(3);
  const apps = new Apps(cluster, cluster.options.apps as AppOptions, () => true);
  const judge = new RenewedKeys(apps, 1);
  const user = judge.newUser();
  const writer = cluster.node(0);
  const ask = (action: Action) => {
    let isDone = false;
    judge.send(user, action, writer, (done) => {
      isDone = done;
    });
    cluster.until(() => isDone);
  };
  ask("save");
  cluster.pass(limits.cautionMs);
  const crash = () => {
    judge.onEnd(writer);
    writer.crash();
  };
  const verdict = () => {
    cluster.pass(limits.cautionMs);
    judge.check(cluster.node(1));
    return cluster.tally.renewals === 1
      ? "judged"
      : Object.keys(cluster.tally.excused.renewals ?? {})[0];
  };
  return { cluster, writer, ask, crash, verdict };
}

for (const action of ["log out", "shorten", "renew"] as const) {
  test(`"${action}" is judged although its writer restarts afterwards`, () => {
    const { cluster, writer, ask, crash, verdict } = renewingUser();
    ask(action);
    cluster.pass(1_000);
    crash();
    writer.start();
    assert.equal(verdict(), "judged");
  });
}

test("a crash excuses the renewals of its last second", () => {
  const { ask, crash, verdict } = renewingUser();
  ask("renew");
  crash();
  assert.equal(verdict(), "unsent-renewal");
});

test("a crash does not excuse an older renewal that was never sent", () => {
  const { cluster, writer, ask, crash, verdict } = renewingUser();
  Object.assign(writer.life?.replica.renewals ?? {}, { beginBatch: () => {} });
  ask("renew");
  cluster.pass(1_001);
  crash();
  assert.throws(verdict, { rule: "no-session-ends-early" });
});

test("a logout is excused if its writer dies while it is cut off from all others", () => {
  const { cluster, writer, ask, crash, verdict } = renewingUser();
  for (const peer of cluster.nodes.slice(1)) cluster.cut(writer, peer);
  ask("log out");
  crash();
  assert.equal(verdict(), "sole-holder");
});
