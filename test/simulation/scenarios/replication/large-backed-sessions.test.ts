/** Large sessions on the one connection to a backing store. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { BackingWarnings } from "../../../../src/daemon/health/backing-warnings.ts";
import type { BackingLink } from "../../../../src/daemon/storage/backing-link.ts";
import { limits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

const large = "v".repeat(2_000_000);

/** A cluster of which only the first node runs, so that no peer takes its saves over. */
function loneNode() {
  const backing = new MemoryBacking();
  const all = commandCluster({ backing });
  const { cluster, nodes, read } = all;
  const [node, ...others] = nodes;
  for (const other of others) other.leave();
  cluster.advance(limits.cautionMs);
  /** The request and its reply each take as long as a read may. */
  const slowly = <T>(act: () => T): T => {
    const { delayMs } = backing;
    backing.delayMs = limits.backingReadMsMax;
    const result = act();
    cluster.advance(4 * limits.backingReadMsMax);
    backing.delayMs = delayMs;
    return result;
  };
  return {
    ...all,
    backing,
    node,
    slowly,
    readSlowly: (id: string) => slowly(() => read(node, id)),
  };
}

test("a read of a backing store may take longer only while a large session is on its way", () => {
  const { cluster, node, save, read, slowly, readSlowly } = loneNode();
  const readBehindSave = (value: string, id: string) =>
    slowly(() => {
      save(node, "admin", value);
      cluster.advance(limits.backingRoundMs);
      return read(node, id);
    });
  assert.equal(readBehindSave("small", "first visitor"), false, "without one, the read fails");
  assert.equal(readBehindSave(large, "second visitor"), undefined);
  assert.equal(readSlowly("third visitor"), false, "the session is stored, and still in memory");
});

test("a read waits behind a large session that only the backing store knew of", (t) => {
  const { cluster, backing, node, save, read, slowly } = loneNode();
  const run = t.mock.method(backing, "run");
  const visitor = slowly(() => {
    save(node, "admin", "small, in place of a large one");
    cluster.advanceUntil(() => run.mock.callCount() > 0, 1_000);
    const outcome = node.resolve("visitor");
    cluster.advance(10);
    node.replica.backing?.metLarge(run.mock.calls[0]?.arguments[0].ticket ?? 0);
    return outcome;
  });
  assert.equal(visitor(), "known");
  assert.equal(
    slowly(() => read(node, "later visitor")),
    false,
  );
});

test("on a slow link, a large session that no node holds can be read", () => {
  const { cluster, backing, node, save, read } = loneNode();
  save(node, "admin", large);
  cluster.advance(1_000);
  node.start();
  assert(cluster.advanceUntil(() => cluster.ready, 60_000));
  const run = backing.run.bind(backing);
  backing.run = (request, wallMs) => {
    const reply = run(request, wallMs);
    backing.delayMs = reply.block.length > large.length ? 2 * limits.backingReadMsMax : 1;
    return reply;
  };
  assert(read(node, "admin") === large);
});

test("a large session that a backing store refuses is retried sparingly, and alone", (t) => {
  const { cluster, backing, node, save, write } = loneNode();
  const saves: { bytes: number }[] = [];
  const { run } = MemoryBacking.prototype;
  let freeBytes = 1_000_000;
  // Like a script in a Redis that is nearly full, a save fails as a whole.
  t.mock.method(backing, "run", (...[request, wallMs]: Parameters<typeof run>) => {
    const bytes = request.kind === "save" ? request.block.length : 0;
    if (bytes > large.length) saves.push({ bytes });
    backing.fails = () => bytes > freeBytes;
    return run.call(backing, request, wallMs);
  });
  write(node, "beside it", "v");
  for (let click = 0; click < 60; click++) {
    save(node, "admin", `${click}${large}`);
    save(node, `user-${click}`, "v");
    // The garbage collector keeps asking.
    const query = { owner: undefined, cursor: "", count: 10, isBackground: true };
    node.replica.backing?.scans.scan(
      query,
      () => node.now,
      () => {},
    );
    cluster.advance(2 * limits.backingRoundMs);
    assert(backing.records.has("beside it") && backing.records.has(`user-${click}`));
    cluster.advance(800);
  }
  assert(saves.length >= 6 && saves.length <= 12, `${saves.length} tries in a minute`);

  const error = "OOM command not allowed";
  const status = { error, unreadable: { foreign: 0, damaged: 0 }, shardsDown: [] };
  const link = { status, strangers: [] } as unknown as BackingLink;
  const [warning] = new BackingWarnings().look(node.replica, link, "url", node.now.monotonicMs);
  assert.match(warning?.text ?? "", /fails requests \(OOM command not allowed\).*its maxmemory/);

  freeBytes = Number.POSITIVE_INFINITY;
  cluster.advance(limits.backingLargeRetryMsMax + 2 * limits.backingRoundMs);
  assert(backing.records.get("admin")?.attributes[0]?.value === `59${large}`);
});

test("the back-off of a large session delays no logout, no scan, and no store that is back", () => {
  const { cluster, backing, node, save } = loneNode();
  const failLong = (id: string) => {
    backing.fails = () => true;
    save(node, id, large);
    cluster.advance(9_000);
    backing.fails = () => false;
  };
  failLong("ada");
  node.replica.sessions.destroy("ada", node.now);
  node.wake();
  cluster.advance(2 * limits.backingRoundMs);
  assert.equal(backing.records.get("ada")?.life.alive, false);

  failLong("eve");
  const outcomes: unknown[] = [];
  const query = { owner: undefined, cursor: "", count: 10, isKept: false };
  node.replica.backing?.scans.scan(
    query,
    () => node.now,
    (outcome) => outcomes.push(outcome),
  );
  node.wake();
  cluster.advance(2 * limits.backingRoundMs);
  assert.equal(typeof outcomes[0], "object");

  failLong("bob");
  backing.reaches = () => false;
  node.wake();
  cluster.advance(10);
  backing.reaches = () => true;
  node.wake();
  cluster.advance(2 * limits.backingRoundMs);
  assert(backing.records.has("bob"));
});

test("large sessions come from a backing store one at a time, and no small one waits for them", () => {
  const backing = new MemoryBacking();
  const { cluster, nodes, save } = commandCluster({ backing });
  const [node] = nodes;
  const ids = ["large-1", "large-2", "large-3", "small"];
  for (const id of ids) save(node, id, id === "small" ? "v" : "v".repeat(2_000_000));
  cluster.advance(1_000);
  for (const each of nodes) each.kill();
  node.start();
  assert(cluster.advanceUntil(() => cluster.ready, 60_000));
  backing.delayMs = 50;
  const outcomes = ids.map((id) => node.resolve(id));
  cluster.advance(10);
  const known = ids.map(() => {
    cluster.advance(2 * backing.delayMs);
    return ids.filter((_, at) => outcomes[at]?.() === "known").join();
  });
  assert.deepEqual(known.slice(0, 3), ["small", "large-1,small", "large-1,large-2,small"]);
  assert.equal(known[3], ids.join());
});
