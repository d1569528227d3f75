/** Examples of the law in property/restart.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { storedValue } from "../../../src/local/redis/resp/stored-value.ts";
import { limits } from "../../support/limits.ts";
import { LoneReplica } from "../../support/replica/lone-replica.ts";
import { RestartingReplica } from "../../support/replica/restarting-replica.ts";

const idleMs = 60_000;

function create({ lone }: RestartingReplica, id: string, ms = idleMs, bytes = 0): void {
  const attributes = bytes > 0 ? [{ name: "cart", value: storedValue("x".repeat(bytes)) }] : [];
  lone.replica.sessions.create(id, attributes, { idleMs: ms, absoluteMs: 0 }, lone.now);
}

function pass(node: RestartingReplica, ms: number): void {
  node.pass(0);
  node.write();
  node.pass(ms);
  node.write();
}

test("sessions that had expired make room in a restart, and a renewed one stays", () => {
  const node = new RestartingReplica({ countMax: 10, deferRenewals: false });
  create(node, "remembered", 0);
  create(node, "renewed");
  for (let wave = 0; wave < 6; wave++) {
    for (let index = 0; index < 7; index++) create(node, `visitor ${wave} ${index}`, 5_000);
    pass(node, idleMs / 2);
    node.lone.replica.sessions.touch("renewed", undefined, node.lone.now);
  }
  pass(node, 0);
  node.restart(false, 1_000);
  const { store, counters } = node.lone.replica;
  assert.deepEqual([...store.live.ids("", "", undefined)], ["remembered", "renewed"]);
  assert.deepEqual([counters.store.evicted, counters.store.expired], [0, 0]);
});

test("a full node keeps the sessions that were renewed just before their end [slow]", () => {
  const node = new RestartingReplica({ bytesMax: 8 << 20, deferRenewals: false });
  const users = Array.from({ length: 100 }, (_, index) => `user ${index}`);
  for (let index = 0; index < 12_000; index++) create(node, `crawler ${index}`, 0, 1_000);
  for (const id of users) create(node, id);
  pass(node, idleMs - 300);
  // The renewals are in a later block of a flush that comes after the sessions' former end.
  for (let index = 0; index < 150; index++) create(node, `more ${index}`, 0, 1_000);
  for (const id of users) node.lone.replica.sessions.touch(id, undefined, node.lone.now);
  node.lone.nowMs += 30_000;
  node.restart(true, 1_000);
  const { live } = node.lone.replica.store;
  assert.equal([...live.ids("user", "", undefined)].length, users.length);
});

test("a disk that no longer fits is evicted down to the limit", () => {
  const options = { countMax: 100 };
  const node = new RestartingReplica(options);
  for (let index = 0; index < 100; index++) create(node, `user ${index}`);
  node.log.renew();
  pass(node, 0);
  options.countMax = 30;
  node.restart(true, 1_000);
  const { live, stubs } = node.lone.replica.store;
  assert.deepEqual([live.size, stubs.size], [30, 70]);
});

test("an expiry is not announced again after a kill, although nothing was written since", () => {
  const expired: string[] = [];
  const node = new RestartingReplica({}, (id, change) => change === "expired" && expired.push(id));
  create(node, "before");
  create(node, "meanwhile", 3 * idleMs);
  pass(node, 2 * idleMs);
  node.restart(false, 2 * idleMs);
  node.pass(limits.expiriesAfterStartMs);
  assert.deepEqual(expired, ["before", "meanwhile"]);
});

test("a full node keeps its latest sessions through a restart, not those that it had evicted", () => {
  const node = new RestartingReplica({ countMax: 200 });
  const ids = () => [...node.lone.replica.store.live.ids("", "", undefined)].sort();
  for (let round = 0; round < 30; round++) {
    const { replica, now } = node.lone;
    for (let each = 0; each < 25; each++)
      replica.sessions.create(`${round}-${each}`, [], { idleMs: 3_600_000, absoluteMs: 0 }, now);
    node.pass(600);
    if (round === 25) node.log.renew();
    node.write();
  }
  const had = ids();
  node.restart(false, 100);
  node.pass(3_000);
  assert.deepEqual(ids(), had);
});

test("a restore evicts a large excess in several turns [slow]", (t) => {
  const countMax = 3 * limits.replayEvictionsMax;
  const node = new RestartingReplica({ countMax });
  for (let each = 0; each < 1.9 * countMax; each++) create(node, `visitor ${each}`);
  node.write(1);
  const { tick } = LoneReplica.prototype;
  let most = 0;
  t.mock.method(LoneReplica.prototype, "tick", function (this: LoneReplica) {
    const { store } = this.replica.counters;
    const before = store.evicted;
    tick.call(this);
    most = Math.max(most, store.evicted - before);
  });
  node.restart(false, 100);
  node.pass(0);
  assert.deepEqual(
    [most, node.lone.replica.store.live.size],
    [limits.replayEvictionsMax, countMax],
  );
});
