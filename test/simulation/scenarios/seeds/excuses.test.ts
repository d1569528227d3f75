/** Each excuse is a row of the manual, and ends where that row does. */
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { zeroStamp } from "../../../../src/session/stamp.ts";
import { inCheckout } from "../../../support/checkout.ts";
import { limits } from "../../../support/limits.ts";
import { excuses } from "../../judges/excuses.ts";
import { Issued } from "../../judges/issued.ts";
import { expiryKey, ModelSession } from "../../judges/model.ts";
import { summaryOf, Tally } from "../../judges/tally.ts";
import { type AppOptions, drawOptions } from "../../options.ts";
import { Apps } from "../../workloads/apps.ts";
import { BackedWrites } from "../../workloads/backed-writes.ts";
import { CheckedClient } from "../../workloads/checked-client.ts";
import { ConditionalKeys } from "../../workloads/conditional-keys.ts";
import type { SimBacking } from "../../world/sim-backing.ts";
import type { Life, SimNode } from "../../world/sim-node.ts";
import { CalmCluster } from "../calm-cluster.ts";

const sections = readFileSync(inCheckout("config/manual/reference/failure-cases.md"), "utf8").split(
  /^## /m,
);
const names = sections
  .filter((section) => /^When an .* can be /.test(section))
  .flatMap((section) => section.match(/(?<=^\| )(?!name |---)\S+/gm) ?? []);

test("each row of the manual's tables has its own name, and each excuse is one of them", () => {
  for (const name of names) assert.match(name, /^`[a-z-]+`$/);
  assert.deepEqual([...new Set(names)], names);
  assert.deepEqual(
    excuses.filter((excuse) => !names.includes(`\`${excuse}\``)),
    [],
  );
});

test("the list of undone logouts names only rows, and each row that loses a logout", () => {
  const list = sections.find((section) => section.startsWith("A logout can be undone if")) ?? "";
  const listed = new Set(list.match(/`[a-z-]+`/g));
  assert.deepEqual(
    [...listed].filter((name) => !names.includes(name)),
    [],
  );
  // `reused-id` mentions a logout only because `why` seems to deny it.
  const losing = sections.join("").match(/(?<=^\| )`[a-z-]+`(?= \|[^|]*\|[^|]*\blogouts?\b)/gm);
  assert.deepEqual(
    losing?.filter((name) => name !== "`reused-id`" && !listed.has(name)),
    [],
  );
});

test("the summary counts the excuses of all runs by name", () => {
  const tally = new Tally();
  for (const excuse of [undefined, "evicted", "sole-holder", "evicted"] as const)
    tally.count("reads", excuse);
  assert.deepEqual(summaryOf([tally, tally]), [
    "reads: 2 judged, 6 excused (evicted 4, sole-holder 2)",
  ]);
});

/** Two nodes whose stores are watched, with one session. `waits` is the share of writes that wait. */
function watchedSession(waits: number) {
  const workload = { ...drawOptions(1).workload, waits };
  const cluster = new CalmCluster(2, {}, 1, { apps: null, workload });
  const client = new CheckedClient(cluster);
  const [writer, peer] = [cluster.node(0), cluster.node(1)];
  const send = () => {
    writer.wake();
    cluster.pass(100);
  };
  client.create(writer, "user", [], { idleMs: 0, absoluteMs: 0 });
  send();
  return { cluster, client, writer, peer, send };
}

test("a step of the time does not excuse a stale read", () => {
  const { cluster, client, writer, peer, send } = watchedSession(1);
  const save = () => {
    for (let count = 0; count < 20; count++) {
      client.patch(writer, "user", [{ name: "value", value: `${count}` }], []);
      peer.timeMovedMs = cluster.nowMs;
      send();
    }
  };
  save();
  (writer.life as Life).service.replicate = (_ack, done) => {
    done(0, true);
    return true;
  };
  assert.throws(save, { rule: "reads-include-answered-writes" });
});

test("writes keep their order when a step of the time moves their stamps", () => {
  const issued = new Issued();
  const cellAt = (time: number) => [expiryKey, { time, tag: 1, content: "" }] as const;
  const stateAt = (time: number) => {
    const state = new ModelSession();
    state.joinCells([cellAt(time)]);
    return state;
  };
  for (const time of [100, 200]) issued.add("user", [cellAt(time)]);
  issued.restamped("user", stateAt(200), [cellAt(20)]);
  issued.add("user", [cellAt(30)]);
  const included = [100, 20, 30].map((time) =>
    issued.isIncluded("user", cellAt(200), stateAt(time)),
  );
  assert.deepEqual(included, [false, true, true]);
});

test("a burst of losses is a cut only if it lasts", () => {
  const cluster = new CalmCluster(2);
  const [writer, peer] = [cluster.node(0), cluster.node(1)];
  cluster.network.lossy.set(cluster.network.linkOf(0, 1), 1);
  cluster.send(writer, "user", "plain", () => "1");
  cluster.pass(100);
  assert(cluster.network.lostNumbered >= 4);
  assert(!cluster.reach.wereCut(writer, peer, cluster.nowMs));
  cluster.pass(100);
  assert(cluster.reach.wereCut(writer, peer, cluster.nowMs));
});

function sharedCounter(nodes: number) {
  const cluster = new CalmCluster(nodes);
  const judge = new ConditionalKeys(
    new Apps(cluster, cluster.options.apps as AppOptions, () => true),
    1,
  );
  const increment = (index: number) => {
    judge.count(["counter"], () => {}, cluster.node(index));
    cluster.pass(limits.cautionMs);
  };
  const loseIncrements = () => cluster.save(cluster.node(0), "counter-0", "0");
  const check = () => judge.check(cluster.node(0), (node, id) => cluster.read(node, id).value);
  return { cluster, increment, loseIncrements, check };
}

test("a partition excuses a counter only until its sides have merged", () => {
  const { cluster, increment, loseIncrements, check } = sharedCounter(2);
  cluster.cut(cluster.node(0), cluster.node(1));
  for (const index of [0, 1]) increment(index);
  cluster.mend(cluster.node(0), cluster.node(1));
  cluster.pass(2 * limits.cautionMs);
  increment(0);
  check();
  assert.deepEqual(cluster.tally.excused, { commands: { "split-write": 2 } });
  loseIncrements();
  assert.throws(check, { rule: "conditional-commands-are-atomic" });
});

test("a cut between two other nodes does not excuse a counter", () => {
  const { cluster, increment, loseIncrements, check } = sharedCounter(3);
  cluster.cut(cluster.node(1), cluster.node(2));
  increment(0);
  loseIncrements();
  assert.throws(check, { rule: "conditional-commands-are-atomic" });
});

test("an unstored write may die with its writer only if no peer could take it", () => {
  const excuseAfter = (fault: (cluster: CalmCluster, peer: SimNode) => void) => {
    const cluster = new CalmCluster(2);
    const writes = new BackedWrites(cluster, { spoiled: new Set() } as SimBacking);
    const write = writes.add(cluster.node(0), {
      id: "user",
      names: [],
      stamp: zeroStamp,
      isLogin: false,
    });
    write.answeredMs = cluster.nowMs;
    fault(cluster, cluster.node(1));
    cluster.pass(1_000);
    writes.ending(cluster.node(0));
    return writes.excuseLoss(write);
  };
  assert.equal(
    excuseAfter(() => {}),
    undefined,
  );
  assert.equal(
    excuseAfter((cluster, peer) => cluster.cut(cluster.node(0), peer)),
    "sole-holder",
  );
  assert.equal(
    excuseAfter((_, peer) => peer.crash()),
    "unflushed",
  );
  assert.equal(
    excuseAfter((_, { life }) => (life as Life).replica.counters.backing.deltasRefused++),
    "full-backlog",
  );
});

test("a crash does not excuse a logout that a peer had", () => {
  const { cluster, client, writer, peer, send } = watchedSession(0);
  const alive = peer.life?.stores?.known("user")?.clone();
  client.destroy(writer, "user");
  send();
  writer.crash();
  Object.assign(peer.life?.stores ?? {}, { known: () => alive });
  assert.throws(() => cluster.logouts.check(), { rule: "a-logout-counts" });
});

test("a full node has no excuse for a pending logout that it never writes", () => {
  const { cluster, client, writer, peer, send } = watchedSession(0);
  cluster.cut(writer, peer);
  client.create(writer, "unseen", [], { idleMs: 0, absoluteMs: 0 });
  send();
  Object.defineProperty(peer, "tiny", { value: true });
  client.destroy(peer, "unseen");
  assert.throws(() => cluster.logouts.check(), { rule: "a-logout-counts" });
});

test("a crash excuses a logout that no peer had", () => {
  const { cluster, client, writer, peer, send } = watchedSession(0);
  cluster.cut(writer, peer);
  client.destroy(writer, "user");
  send();
  writer.crash();
  cluster.logouts.check();
  assert.deepEqual(cluster.tally.excused, { logouts: { "sole-holder": 1 } });
});

test("a donor that was cut off excuses a joiner only if it lacked the write", () => {
  const cluster = new CalmCluster(4);
  const [writer, donor, joiner] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  const writtenMs = cluster.nowMs;
  cluster.cut(writer, donor);
  cluster.save(writer, "user", "1");
  for (const node of [writer, joiner]) node.crash();
  joiner.start();
  cluster.until(() => joiner.life?.replica.phase === "ready");
  const excuseIf = (isAt: (node: SimNode) => boolean) => {
    const write = { writer, writtenMs, isAt, holders: cluster.reach.holdersOf(isAt) };
    return cluster.reach.excuseMiss(joiner, write, cluster.nowMs);
  };
  assert.equal(
    excuseIf((node) => node !== joiner && node !== donor),
    "stale-donor",
  );
  assert.equal(
    excuseIf((node) => node !== joiner),
    undefined,
  );
});
