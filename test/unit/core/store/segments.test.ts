/** Who gives way in a full store. An id begins with its class, or with the number of its database. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import type { Classifier } from "../../../../src/core/store/eviction/eviction-class.ts";
import { storeWarnings } from "../../../../src/daemon/health/store-warnings.ts";
import { stampTimeOf } from "../../../../src/session/stamp.ts";
import { fc } from "../../../support/generators/seeded-fast-check.ts";
import { created, LoneReplica, startWallMs } from "../../../support/replica/lone-replica.ts";
import { VirtualCluster } from "../../../support/virtual-cluster.ts";

const room = 200;
const classify: Classifier = ({ id }) => {
  const [kind] = id.split("-");
  if (kind === "kept" || kind === "lock" || kind === "probable") return kind;
  return kind === "user" || kind === "visit" ? "session" : Number(kind);
};

/** A store with room for 200 records, by their number or by their size. */
function smallStore(bound: "countMax" | "bytesMax") {
  const { replica } = new LoneReplica({
    classify,
    [bound]: bound === "countMax" ? room : room * 220,
  });
  const { store } = replica;
  let made = 0;
  const next = (kind: string) => {
    const id = `${kind}-${made++}`;
    return created(id, stampTimeOf(startWallMs), "v".repeat(98 - id.length));
  };
  return {
    replica,
    next,
    add(kind: string, count: number, isRead = kind === "user"): void {
      for (let left = count; left > 0; left--) {
        const delta = next(kind);
        store.apply(delta, startWallMs);
        if (isRead) store.protect(delta.id);
      }
    },
    held: (...kinds: string[]) => kinds.map((kind) => store.live.countWith(`${kind}-`)),
  };
}

for (const bound of ["countMax", "bytesMax"] as const) {
  test(`${bound}: the largest database is evicted first, and no user, token, lock or login`, () => {
    const { replica, add, held } = smallStore(bound);
    for (const kind of ["user", "kept", "visit", "0"]) add(kind, 30);
    add("lock", 5);
    add("1", 3 * room, true);
    assert.deepEqual(held("user", "kept", "visit", "0", "lock", "1"), [30, 30, 30, 30, 5, 75]);
    const [warning] = storeWarnings(replica);
    assert.match(
      warning?.text ?? "",
      / 0 were of returning users and 0 of a single visit, 525 were keys/,
    );
  });

  test(`${bound}: probable sessions outlast a cache and a crawler, and evict no user [slow]`, () => {
    const { add, held } = smallStore(bound);
    add("user", 50);
    add("probable", 120);
    add("0", 3 * room, true);
    add("visit", 3 * room);
    assert.deepEqual(held("user", "probable"), [50, 120]);
    add("user", 125);
    add("probable", 3 * room);
    add("0", 5);
    const [users, probable = 0, keys = 0] = held("user", "probable", "0");
    assert.equal(users, 175);
    assert(probable >= 10 && keys >= 5, `${probable} probable sessions, ${keys} keys`);
  });

  test(`${bound}: a cache that looks like sessions leaves new visitors their room`, () => {
    const { add, held } = smallStore(bound);
    add("visit", 60);
    add("probable", 140);
    for (let key = 0; key < 30; key++) {
      add("0", 1);
      add("probable", 10);
    }
    assert.deepEqual(held("visit"), [60]);
  });

  test(`${bound}: a crawler evicts its own sessions, and no key in use`, () => {
    const { add, held } = smallStore(bound);
    add("lock", 5);
    add("0", 150, true);
    add("visit", 3 * room);
    assert.deepEqual(held("lock", "0", "visit"), [5, 150, 45]);
  });

  test(`${bound}: single-visit sessions are evicted before keys, and users leave keys a tenth [slow]`, () => {
    const { add, held } = smallStore(bound);
    add("visit", room);
    add("1", 80);
    assert.deepEqual(held("visit", "1"), [120, 80]);
    const full = smallStore(bound);
    full.add("user", room);
    full.add("1", room);
    assert.deepEqual(full.held("user", "1"), [180, 20]);
  });

  test(`${bound}: a flood of keys that look like locks evicts no user and no smaller database`, () => {
    const { add, held } = smallStore(bound);
    add("user", 100);
    add("0", 30);
    add("lock", 3 * room);
    assert.deepEqual(held("user", "0", "lock"), [100, 30, 70]);
  });
}

test("users and locks stay while they fit in nine tenths, in any order of arrival [slow]", async () => {
  const kinds = fc.constantFrom("user", "kept", "lock", "visit", "0", "1", "15");
  const bursts = fc.array(fc.tuple(kinds, fc.integer({ min: 1, max: 120 }), fc.boolean()));
  const law = fc.property(fc.constantFrom("countMax", "bytesMax"), bursts, (bound, steps) => {
    const { add, held } = smallStore(bound);
    const left: Record<string, number> = { user: 100, kept: 59, lock: 20 };
    for (const [kind, wanted, isRead] of steps) {
      const count = Math.min(wanted, left[kind] ?? wanted);
      if (kind in left) (left[kind] as number) -= count;
      add(kind, count, kind === "user" || (isRead && kind !== "visit"));
    }
    const all = held("user", "kept", "lock").map(
      (count, at) => count + Number(Object.values(left)[at]),
    );
    assert.deepEqual(all, [100, 59, 20]);
  });
  await fc.assert(law, { numRuns: 60 });
});

test("a large key of a backing store may take more than a tenth, since users are safe there", () => {
  const { replica, add, next, held } = smallStore("countMax");
  add("user", room);
  for (let page = 0; page < 60; page++) replica.store.load(next("1"), startWallMs);
  assert.deepEqual(held("user", "1"), [140, 60]);
});

test("a key that is loaded does not evict itself as the only new one of a small database", () => {
  const { replica, add, next } = smallStore("countMax");
  for (let database = 0; database < 16; database++) add(String(database), 8, true);
  add("user", room - 16 * 8);
  const loaded = next("0");
  replica.store.load(loaded, startWallMs);
  assert(replica.store.has(loaded.id));
});

test("while the largest database is unsaved, another one is evicted before users", (t) => {
  const { replica, add, held } = smallStore("countMax");
  add("user", 60);
  add("0", 40);
  const isPinned = ({ id }: { id: string }) => id.startsWith("1-");
  const backing = { isInUse: () => false, isPinned, leaving() {}, freed() {} };
  t.mock.getter(replica.store, "backing", () => backing as never);
  add("1", 130);
  assert.deepEqual(held("user", "0", "1"), [60, 10, 130]);
  add("1", 20);
  assert.deepEqual(held("user", "0", "1"), [50, 0, 150]);
});

test("a small joining node takes users, locks and the smaller database, and then settles [slow]", () => {
  const each = [{ countMax: 10 * room }, { countMax: room }];
  const cluster = new VirtualCluster({ seed: 1, nodes: 1, replica: { classify }, each });
  cluster.startAll();
  cluster.advance(3_000);
  const counts = { kept: 60, lock: 10, visit: 15, 0: 30, 1: 1_000 };
  const { replica, now } = cluster.node(0);
  for (const [kind, count] of Object.entries(counts)) {
    for (let at = 0; at < count; at++) {
      replica.sessions.create(`${kind}-${at}`, [], { idleMs: 0, absoluteMs: 0 }, now);
    }
  }
  cluster.node(0).wake();
  cluster.advance(1_000);
  cluster.add().start();
  assert(cluster.advanceUntil(() => cluster.ready, 30_000));
  cluster.advance(5_000);
  const { store, counters } = cluster.node(1).replica;
  const held = ["kept", "lock", "visit", "0"].map((kind) => store.live.countWith(`${kind}-`));
  assert.deepEqual(held, [60, 10, 15, 30]);
  const work = () => [counters.store.evicted, counters.reconcile.recordsReceived];
  const before = work();
  cluster.advance(130_000);
  assert.deepEqual(work(), before);
  assert.deepEqual(store.trie.root, replica.store.trie.root);
});
