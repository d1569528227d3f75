/** Which of its large and small sessions a full store evicts. An id begins with its kind. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import type { Classifier } from "../../../../src/core/store/eviction/eviction-class.ts";
import { storeWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { created, LoneReplica, startWallMs } from "../../../support/replica/lone-replica.ts";

const classify: Classifier = ({ id }) => (id.startsWith("cache") ? 0 : "session");
/** A small record takes about a hundredth of the store, and a large one about a twentieth. */
const [bytesMax, small, large] = [26_000_000, 250_000, 1_250_000];

function fullStore(options: Partial<ReplicaOptions> = {}) {
  const { replica } = new LoneReplica({ classify, bytesMax, ...options });
  const { store } = replica;
  const counts = new Map<string, number>();
  const next = (kind: string) => {
    const at = counts.get(kind) ?? 0;
    counts.set(kind, at + 1);
    const value = "v".repeat(kind.includes("large") ? large : small);
    return created(`${kind}:${at}`, stampTimeOf(startWallMs), value);
  };
  return {
    replica,
    store,
    next,
    add(kind: string, count: number): void {
      for (let left = count; left > 0; left--) {
        const delta = next(kind);
        store.apply(delta, startWallMs);
        if (kind.includes("user")) store.protect(delta.id);
      }
    },
    held: (...kinds: string[]) => kinds.map((kind) => store.live.countWith(`${kind}:`)),
  };
}

for (const kind of ["user", "visit"]) {
  test(`${kind}: large sessions go before small ones, the least recently used first`, () => {
    const { store, add, held } = fullStore();
    add(kind, 45);
    add(`large_${kind}`, 8);
    store.find(`large_${kind}:0`);
    add(`large_${kind}`, 6);
    assert.deepEqual(held(kind), [45]);
    assert.deepEqual(
      [0, 1].map((at) => store.has(`large_${kind}:${at}`)),
      [true, false],
    );
    add(`large_${kind}`, 40);
    assert.deepEqual(held(kind), [45]);
  });

  test(`${kind}: small sessions that fill half of the store push out no large one in use`, () => {
    const { store, add, held } = fullStore();
    add(`large_${kind}`, 4);
    for (let count = 0; count < 200; count++) {
      add(kind, 1);
      for (let at = 0; at < 4; at++) store.find(`large_${kind}:${at}`);
    }
    assert.deepEqual(held(`large_${kind}`), [4]);
  });
}

test("in a node that is always full, a large login outlasts the next visitors", () => {
  for (const [size, logins] of [
    [bytesMax, 1],
    [4 * bytesMax, 3],
  ] as const) {
    const { add, held } = fullStore({ bytesMax: size });
    add("user", size / small);
    add("visit", size / small / 10);
    add("large_visit", logins);
    add("visit", 3);
    assert.deepEqual(held("large_visit"), [logins]);
  }
});

test("in a node full of users, large logins keep the room that is reserved for visitors", () => {
  const { add, held } = fullStore({ bytesMax: 4 * bytesMax });
  add("user", 420);
  add("visit", 60);
  add("large_visit", 6);
  add("visit", 3);
  assert.deepEqual(held("large_visit"), [6]);
  const users = Number(held("user"));
  add("large_visit", 20);
  assert(Number(held("user")) >= users - large / small, "further ones evict each other");
});

test("large logins at the same time outlast a crawler's older sessions", () => {
  const { add, held } = fullStore();
  add("user", 60);
  add("visit", 60);
  add("large_visit", 3);
  add("visit", 3);
  assert.deepEqual(held("large_visit"), [3]);
});

test("neither a cache nor a crawler evicts the large sessions of returning users", () => {
  const { add, held } = fullStore();
  add("user", 10);
  add("large_user", 12);
  add("cache", 200);
  add("visit", 200);
  assert.deepEqual(held("user", "large_user"), [10, 12]);
});

test("large sessions get no other place where evicting them frees no more", () => {
  const counted = fullStore({ countMax: 20 });
  counted.add("visit", 10);
  counted.add("large_visit", 15);
  assert.deepEqual(counted.held("visit", "large_visit"), [5, 15]);
  // A backing store has whatever its cache evicts.
  const cache = fullStore({ backingStore: { send() {} } });
  cache.add("visit", 10);
  cache.add("large_visit", 40);
  assert.deepEqual(cache.held("visit"), [0]);
});

test("a large session that a command has loaded stays until the command has run", () => {
  const { store, add, held } = fullStore();
  add("visit", 10);
  add("large_visit", 1);
  store.inUse.begin().add(["large_visit:0"]);
  add("large_visit", 40);
  assert.deepEqual([store.has("large_visit:0"), ...held("visit")], [true, 10]);
});

test("a node that large sessions have filled takes small ones from its peers", () => {
  const { store, next } = fullStore();
  const pull = (kind: string) => {
    const delta = next(kind);
    return store.eviction.admits(delta, startWallMs) && Boolean(store.apply(delta, startWallMs));
  };
  while (pull("large_visit"));
  for (let count = 0; count < 45; count++) assert(pull("visit"));
});

test("the warning says that large sessions have filled the node, and its counts agree", () => {
  const { replica, store, add } = fullStore();
  add("user", 10);
  add("large_user", 30);
  store.nobodyHas("large_user:0");
  const { evicted } = replica.counters.store;
  assert.notEqual(store.stubs.size, evicted);
  const text = storeWarnings(replica)[0]?.text ?? "";
  const [, all, users, visits] =
    /^(\d+) sessions .* (\d+) were of .* and (\d+) of a/.exec(text) ?? [];
  assert.deepEqual([Number(all), Number(users) + Number(visits)], [evicted, evicted]);
  assert.match(
    text,
    /lost unless a peer .* Large sessions have filled 8\d % .*large_user:\* with up to 1.2 MiB/,
  );
  assert.doesNotMatch(text, /bytesMax by/);
  add("user", 200);
  assert.match(storeWarnings(replica)[0]?.text ?? "", /single visit: raise sessions.bytesMax by/);
});
