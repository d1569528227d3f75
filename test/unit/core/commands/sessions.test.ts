import assert from "node:assert/strict";
import { test } from "node:test";
import type { Lifetime, ListQuery } from "../../../../src/core/commands/commands.ts";
import { touchOf } from "../../../../src/core/commands/next-expiry.ts";
import { PendingDestroys } from "../../../../src/core/commands/pending-destroys.ts";
import { Sessions } from "../../../../src/core/commands/sessions.ts";
import { Writer } from "../../../../src/core/commands/writer.ts";
import { Counters } from "../../../../src/core/counters.ts";
import {
  deadlinesOf,
  touchMarginMs,
  touchWindowMs,
  visibleUntilMs,
} from "../../../../src/core/store/expiry/lifetime.ts";
import { OlderCopies } from "../../../../src/core/store/expiry/older-copies.ts";
import type { Store } from "../../../../src/core/store/store.ts";
import { HybridClock } from "../../../../src/session/hybrid-clock.ts";
import { deltaSince, wholeDelta } from "../../../../src/session/record.ts";
import { compareStamps, type Stamp } from "../../../../src/session/stamp.ts";
import { limits } from "../../../support/limits.ts";
import { storeWith } from "../../../support/replica/store-model.ts";

const startMs = 1_800_000_000_000;
const idleMs = 1_800_000;
const nothingWritten = { applied: false, stamp: undefined, refusal: undefined };
const never = () => false;
const byDefault: Lifetime = { idleMs: undefined, absoluteMs: undefined };

/** One node: commands go in, what is to be sent comes out. */
class Node {
  readonly store: Store;
  readonly changes: { readonly id: string; readonly stamp: Stamp }[] = [];
  readonly writer: Writer;
  readonly sessions: Sessions;
  readonly tag: number;
  readonly moves: [string, string][] = [];
  wallMs = startMs;

  constructor(tag = 1, countMax = 100_000) {
    this.tag = tag;
    this.store = storeWith({ countMax });
    const [{ store }, counters] = [this, new Counters()];
    const partitions = { wasPartitioned: never };
    const pendingDestroys = new PendingDestroys({ tag, store, partitions, counters });
    const shared = { store, olderCopies: new OlderCopies(store, never), pendingDestroys };
    this.writer = new Writer(
      tag,
      { ...shared, clock: new HybridClock(limits.clockDriftMsMax) },
      {
        willChange: () => {},
        changed: ({ id }, stamp) => this.changes.push({ id, stamp }),
        movedTogether: (source, target) => this.moves.push([source.id, target.id]),
      },
    );
    this.sessions = new Sessions(
      { idleMsDefault: idleMs, absoluteMsDefault: 0, sessionBytesMax: limits.sessionBytesMax },
      {
        ...shared,
        writer: this.writer,
        counters,
        renewals: {
          isOpen: false,
          of: () => undefined,
          extend: never,
          access: never,
          noteReturn: never,
        },
        replication: { isOnAllPeers: never },
        time: { onMachine: (wallMs) => wallMs },
        mayBeBehind: never,
      },
    );
  }

  get now() {
    return { monotonicMs: this.wallMs - startMs, wallMs: this.wallMs };
  }

  create(id: string, values: Record<string, string> = {}, lifetime = byDefault) {
    return this.sessions.create(id, named(values), lifetime, this.now);
  }

  set(id: string, values: Record<string, string>, lifetime = byDefault) {
    return this.sessions.set(id, named(values), lifetime, this.now);
  }

  patch(
    id: string,
    values: Record<string, string>,
    unset: readonly string[] = [],
    ifStamp?: Stamp,
  ) {
    return this.sessions.patch(id, named(values), unset, this.now, { ifStamp });
  }

  touch(id: string, newIdleMs?: number) {
    return this.sessions.touch(id, newIdleMs, this.now);
  }

  destroy(id: string) {
    return this.sessions.destroy(id, this.now);
  }

  get(id: string) {
    return this.sessions.get(id, this.now);
  }

  /** The visible values; undefined: no session. */
  values(id: string): Record<string, string> | undefined {
    const view = this.get(id);
    if (view === undefined) return undefined;
    const shown = view.attributes.filter(({ value }) => value !== undefined);
    return Object.fromEntries(shown.map(({ name, value }) => [name, value ?? ""]));
  }

  /** Gives a peer all that this node knows of a session. */
  sendTo(peer: Node, id: string): void {
    const record = this.store.find(id);
    assert(record !== undefined);
    const delta = wholeDelta(record);
    peer.store.apply({ ...delta, attributes: [...delta.attributes] }, peer.wallMs);
  }

  list(query: Partial<ListQuery>) {
    return this.sessions.list(
      { prefix: "", owner: undefined, limit: 1_000, cursor: "", ...query },
      this.now,
    );
  }
}

function named(values: Record<string, string>) {
  return Object.entries(values).map(([name, value]) => ({ name, value }));
}

test("a created session keeps its values until its idle timeout", () => {
  const node = new Node();
  const outcome = node.create("s", { user: "u", cart: "" });
  assert.deepEqual([outcome.applied, outcome.refusal], [true, undefined]);
  assert.deepEqual(node.values("s"), { user: "u", cart: "" });
  assert.equal(node.get("s")?.expiresAtMs, startMs + idleMs);
  assert.deepEqual(node.get("s")?.stamp, outcome.stamp);
});

test("an id that is taken is refused, and the session is left as it was", () => {
  const node = new Node();
  node.create("s", { a: "1" });
  assert.equal(node.create("s", { a: "2" }).refusal, "exists");
  assert.deepEqual(node.values("s"), { a: "1" });
  assert.equal(node.changes.length, 1);
});

test("an id is free again once its session is destroyed or expired", () => {
  const node = new Node();
  node.create("s", { a: "1", b: "1" });
  node.destroy("s");
  assert.equal(node.create("s", { a: "2" }).applied, true);
  assert.deepEqual(node.values("s"), { a: "2" });
  node.wallMs += idleMs + touchWindowMs(idleMs);
  assert.equal(node.create("s", { c: "3" }).applied, true);
  assert.deepEqual(node.values("s"), { c: "3" });
});

test("set creates a missing session", () => {
  const node = new Node();
  assert.equal(node.set("s", { a: "1" }).applied, true);
  assert.deepEqual(node.values("s"), { a: "1" });
});

test("set replaces all values, and the old ones do not come back", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { a: "1", b: "1" });
  node.sendTo(peer, "s");
  node.wallMs += 10;
  node.set("s", { b: "2" });
  node.sendTo(peer, "s");
  assert.deepEqual(node.values("s"), { b: "2" });
  assert.deepEqual(peer.values("s"), { b: "2" });
  assert.equal(node.store.find("s")?.attributes.length, 1, "without removal markers");
});

test("set does not recreate a destroyed session, so a slow request cannot undo a logout", () => {
  const node = new Node();
  node.create("s", { a: "1" });
  node.destroy("s");
  const before = node.changes.length;
  const outcome = node.set("s", { a: "2" });
  assert.deepEqual(outcome, nothingWritten);
  assert.equal(node.values("s"), undefined);
  assert.equal(node.changes.length, before);
});

test("patch and touch write nothing to a missing, destroyed or expired session", () => {
  const node = new Node();
  node.create("gone");
  node.destroy("gone");
  node.create("over", {}, { idleMs: undefined, absoluteMs: 1_000 });
  node.wallMs += 1_000;
  const before = node.changes.length;
  for (const id of ["never", "gone", "over"]) {
    for (const outcome of [node.patch(id, { a: "1" }), node.touch(id)]) {
      assert.deepEqual(outcome, nothingWritten);
    }
  }
  assert.equal(node.changes.length, before);
});

test("destroy writes nothing if the session is known to be missing or dead", () => {
  const node = new Node();
  node.create("gone");
  node.destroy("gone");
  const before = node.changes.length;
  for (const id of ["never", "gone"]) assert.deepEqual(node.destroy(id), nothingWritten);
  assert.equal(node.changes.length, before);
});

test("destroy of a session that may be elsewhere leaves a tombstone, but reports no removal", () => {
  const evicting = new Node(2, 1);
  evicting.create("evicted");
  evicting.create("other");
  const over = new Node(3);
  over.create("over", {}, { idleMs: undefined, absoluteMs: 1_000 });
  over.wallMs += 1_000;
  const cases = [
    [evicting, "evicted"],
    [over, "over"],
  ] as const;
  for (const [node, id] of cases) {
    const outcome = node.destroy(id);
    assert.equal(outcome.applied, false, id);
    assert.deepEqual(node.changes.at(-1), { id, stamp: outcome.stamp });
    assert.equal(node.store.find(id)?.place, "tombstones");
  }
});

test("patch changes only the named attributes", () => {
  const node = new Node();
  node.create("s", { a: "1", b: "1", c: "1" });
  const outcome = node.patch("s", { b: "2", d: "2" }, ["c", "unknown"]);
  assert.equal(outcome.applied, true);
  assert.deepEqual(node.values("s"), { a: "1", b: "2", d: "2" });
  assert.deepEqual(node.changes.at(-1), { id: "s", stamp: outcome.stamp });
});

test("a removed attribute leaves a marker, so that an older write cannot undo it", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { a: "1" });
  node.sendTo(peer, "s");
  peer.patch("s", { a: "2" });
  node.wallMs += 10;
  node.patch("s", {}, ["a"]);
  peer.sendTo(node, "s");
  node.sendTo(peer, "s");
  assert.deepEqual([node.values("s"), peer.values("s")], [{}, {}]);
});

test("all changes of one request share one stamp, later than all earlier stamps", () => {
  const node = new Node();
  node.create("s", { a: "1" });
  const { stamp } = node.patch("s", { b: "1", c: "1" }, ["a"]);
  assert(stamp !== undefined);
  for (const attribute of node.store.find("s")?.attributes ?? []) {
    assert.deepEqual(attribute.stamp, stamp);
  }
  const [first, second] = node.changes;
  assert(first !== undefined && second !== undefined);
  assert(compareStamps(second.stamp, first.stamp) > 0);
});

test("a session that would be too large is refused and left as it was", () => {
  const node = new Node();
  assert.equal(node.create("s", { a: "v".repeat(limits.sessionBytesMax) }).refusal, "too_large");
  assert.equal(node.values("s"), undefined);
  const half = "v".repeat(limits.sessionBytesMax / 2);
  node.create("s", { a: half });
  assert.equal(node.patch("s", { b: half }).refusal, "too_large");
  assert.equal(node.set("s", { b: half, c: half }).refusal, "too_large");
  assert.deepEqual(Object.keys(node.values("s") ?? {}), ["a"]);
  assert.equal(node.patch("s", { b: half }, ["a"]).applied, true);
});

test("too many attributes are refused", () => {
  const node = new Node();
  const many = (count: number) =>
    Object.fromEntries(Array.from({ length: count }, (_, index) => [`a${index}`, "v"]));
  const max = limits.attributesPerSessionMax;
  assert.equal(node.create("s", many(max + 1)).refusal, "too_many_attributes");
  assert.equal(node.create("s", many(max)).applied, true);
  assert.equal(node.patch("s", { more: "v" }).refusal, "too_many_attributes");
  assert.equal(node.patch("s", { more: "v" }, ["a0"]).applied, true);
});

test("an empty id is refused", () => {
  assert.equal(new Node().create("", {}).refusal, "bad_id");
});

test("old removal markers are dropped without harming a concurrent write", () => {
  const [node, peer] = [new Node(), new Node(2)];
  node.create("s", { kept: "k", changed: "1" });
  for (let number = 0; number <= limits.removalsPerSessionMax; number++) {
    node.patch("s", { [`a${number}`]: "v" });
    node.patch("s", {}, [`a${number}`]);
  }
  node.sendTo(peer, "s");
  peer.wallMs = node.wallMs + limits.redisTogetherMs + 1;
  node.wallMs = peer.wallMs + 1;
  peer.patch("s", { changed: "2" });
  node.patch("s", { added: "3" });
  node.sendTo(peer, "s");
  assert.deepEqual(peer.values("s"), { kept: "k", changed: "2", added: "3" });
  assert((peer.store.find("s")?.attributes.length ?? 0) < limits.removalsPerSessionMax);
});

test("removal markers that pile up within seconds are dropped by rewriting the session [slow]", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { kept: "k" });
  for (let number = 0; number <= limits.recentRemovalsMax; number++) {
    node.wallMs += 1;
    node.patch("s", { [`a${number}`]: "v" });
    node.patch("s", {}, [`a${number}`]);
    assert((node.store.find("s")?.attributes.length ?? 0) <= limits.recentRemovalsMax + 2);
  }
  assert.deepEqual(
    node.store.find("s")?.attributes.map(({ name }) => name),
    ["kept"],
  );
  node.sendTo(peer, "s");
  assert.deepEqual(peer.values("s"), { kept: "k" });
});

test("a touch within the margin extends the session locally and is not replicated", () => {
  const node = new Node();
  node.create("s");
  node.wallMs += touchMarginMs(idleMs);
  const outcome = node.touch("s");
  assert.deepEqual(outcome, { applied: true, stamp: undefined, refusal: undefined });
  assert.equal(node.changes.length, 1);
  assert.equal(node.get("s")?.expiresAtMs, node.wallMs + idleMs);
  node.wallMs += idleMs - 1;
  assert.notEqual(node.get("s"), undefined);
  node.wallMs += 1;
  assert.equal(node.get("s"), undefined);
});

test("a node that touched a session allows for unreplicated touches on other nodes", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s");
  node.sendTo(peer, "s");
  node.wallMs += 100;
  node.touch("s");
  peer.wallMs += touchMarginMs(idleMs);
  assert.equal(peer.touch("s").stamp, undefined);
  node.wallMs = peer.wallMs + idleMs - 1;
  assert.notEqual(node.get("s"), undefined);
});

test("a touch beyond the margin is replicated", () => {
  const node = new Node();
  node.create("s");
  node.wallMs += touchMarginMs(idleMs) + 1;
  assert.notEqual(node.touch("s").stamp, undefined);
  assert.equal(node.changes.length, 2);
  const peer = new Node(2);
  peer.store.apply(wholeDelta(node.store.find("s") ?? assert.fail()), node.wallMs);
  assert.equal(peer.get("s")?.expiresAtMs, node.wallMs + idleMs);
});

test("a session of an older release keeps its touch window until a use reaches beyond that", () => {
  const node = new Node();
  node.create("s");
  node.wallMs += 1_000;
  const stamp = node.writer.stamp(node.wallMs);
  const timeoutMs = node.wallMs + idleMs;
  node.store.apply(touchOf("s", { stamp, idleMs, idleDeadlineMs: timeoutMs }), node.wallMs);
  const endMs = () => visibleUntilMs(deadlinesOf(node.store.find("s") ?? assert.fail()));
  assert.equal(node.get("s")?.expiresAtMs, timeoutMs);
  node.wallMs += touchWindowMs(idleMs);
  node.touch("s");
  node.patch("s", { a: "1" });
  assert.equal(node.get("s")?.expiresAtMs, node.wallMs + idleMs);
  assert.equal(endMs(), timeoutMs + touchWindowMs(idleMs));
  node.wallMs += 1;
  node.touch("s");
  assert.equal(endMs(), node.wallMs + idleMs + touchMarginMs(idleMs));
});

test("a touch that changes the idle time is replicated at once", () => {
  const node = new Node();
  node.create("s");
  assert.notEqual(node.touch("s", 60_000).stamp, undefined);
  assert.equal(node.get("s")?.expiresAtMs, startMs + 60_000);
  assert.notEqual(node.touch("s", 0).stamp, undefined);
  assert.equal(node.get("s")?.expiresAtMs, 0);
});

test("a peer ends a session within a second after its idle timeout, and never before", () => {
  for (const idle of [1_000, 20_000, 60_000, idleMs, 86_400_000]) {
    const node = new Node();
    const peer = new Node(2);
    node.create("s", {}, { idleMs: idle, absoluteMs: undefined });
    node.sendTo(peer, "s");
    for (let step = 0; step < 40; step++) {
      node.wallMs += Math.floor((step % 8 < 6 ? touchMarginMs : touchWindowMs)(idle) / 3);
      if (node.touch("s").stamp !== undefined) node.sendTo(peer, "s");
      const record = peer.store.find("s");
      assert(record !== undefined);
      const exact = node.get("s")?.expiresAtMs ?? 0;
      const granted = visibleUntilMs(deadlinesOf(record));
      assert(granted >= exact, `idle ${idle}: ${granted - exact}`);
      assert(granted < exact + 1_000);
    }
  }
});

test("a write counts as a use", () => {
  const node = new Node();
  node.create("s", { a: "1" });
  node.wallMs += 1_000;
  node.patch("s", { a: "2" });
  assert.equal(node.get("s")?.expiresAtMs, node.wallMs + idleMs);
  node.wallMs += 1_000;
  node.set("s", { a: "3" });
  assert.equal(node.get("s")?.expiresAtMs, node.wallMs + idleMs);
});

test("a peer's later touch replaces the locally known time of last use", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s");
  node.sendTo(peer, "s");
  node.wallMs += 1_000;
  node.touch("s");
  peer.wallMs += 2 * touchWindowMs(idleMs);
  peer.touch("s");
  peer.sendTo(node, "s");
  assert.equal(node.get("s")?.expiresAtMs, peer.wallMs + idleMs);
});

test("the absolute deadline ends a session however much it is used", () => {
  const node = new Node();
  node.create("s", {}, { idleMs: 60_000, absoluteMs: 100_000 });
  for (let step = 0; step < 9; step++) {
    node.wallMs += 10_000;
    assert.equal(node.touch("s").applied, true);
  }
  assert.equal(node.get("s")?.expiresAtMs, startMs + 100_000);
  node.wallMs = startMs + 99_999;
  assert.notEqual(node.get("s"), undefined);
  node.wallMs += 1;
  assert.equal(node.get("s"), undefined);
});

test("a new session with its own maximum lifetime gets no default idle timeout", () => {
  const node = new Node();
  const day = { idleMs: undefined, absoluteMs: 86_400_000 };
  node.create("link", {}, day);
  node.sessions.set("quota", [], day, node.now);
  node.create("unlimited", {}, { idleMs: undefined, absoluteMs: 0 });
  node.create("live", {});
  node.sessions.set("live", [], day, node.now);
  assert.deepEqual(
    ["link", "quota", "unlimited", "live"].map((id) => node.get(id)?.expiresAtMs),
    [day.absoluteMs, day.absoluteMs, idleMs, idleMs].map((ms) => startMs + ms),
  );
});

test("a session without limits never expires", () => {
  const node = new Node();
  node.create("s", {}, { idleMs: 0, absoluteMs: 0 });
  assert.equal(node.get("s")?.expiresAtMs, 0);
  node.wallMs += 10 ** 12;
  node.store.sweep(node.wallMs);
  assert.notEqual(node.get("s"), undefined);
});

test("destroy removes the values and leaves a tombstone for the peers", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { a: "1" });
  node.sendTo(peer, "s");
  node.destroy("s");
  node.sendTo(peer, "s");
  for (const each of [node, peer]) {
    assert.equal(each.values("s"), undefined);
    assert.deepEqual(each.store.find("s")?.attributes, []);
    assert.equal(each.store.tombstoneCount, 1);
  }
});

test("an update that races with a destroy stays invisible, whichever arrives first", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { a: "1" });
  node.sendTo(peer, "s");
  node.destroy("s");
  peer.wallMs += 5_000;
  peer.patch("s", { a: "late" });
  peer.sendTo(node, "s");
  node.sendTo(peer, "s");
  assert.deepEqual([node.values("s"), peer.values("s")], [undefined, undefined]);
});

test("concurrent writes to different attributes on different nodes all survive", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("s", { a: "1", b: "1" });
  node.sendTo(peer, "s");
  node.patch("s", { a: "2" });
  peer.patch("s", { b: "2" });
  node.sendTo(peer, "s");
  peer.sendTo(node, "s");
  assert.deepEqual(node.values("s"), { a: "2", b: "2" });
  assert.deepEqual(peer.values("s"), { a: "2", b: "2" });
});

test("only the changes of a write are queued for sending", () => {
  const node = new Node(9);
  node.create("s", { a: "1" });
  node.wallMs += 1;
  const { stamp } = node.patch("s", { b: "2" });
  const record = node.store.find("s");
  assert(record !== undefined && stamp !== undefined);
  const sent = deltaSince(record, stamp);
  assert.deepEqual([sent.life, sent.floor, sent.expiry], [undefined, undefined, undefined]);
  assert.deepEqual(sent.attributes, [{ name: "b", stamp, value: "2" }]);
});

test("list returns each visible session once, with any page size", () => {
  const node = new Node();
  const ids = Array.from({ length: 100 }, (_, index) => `session-${index}`);
  for (const id of ids) node.create(id);
  node.destroy("session-3");
  node.create("short", {}, { idleMs: 1, absoluteMs: undefined });
  node.wallMs += 1;
  for (const limit of [1, 7, 99, 100, 1_000]) {
    const seen: string[] = [];
    let cursor = "";
    do {
      const page = node.list({ limit, cursor });
      assert(page.sessions.length <= limit);
      seen.push(...page.sessions.map(({ id }) => id));
      cursor = page.cursor;
    } while (cursor !== "");
    assert.deepEqual(seen.toSorted(), ids.filter((id) => id !== "session-3").toSorted());
  }
});

test("list with a prefix returns only matching ids, with their expiry", () => {
  const node = new Node();
  for (const id of ["a-1", "a-2", "b-1", "xa-1"]) node.create(id);
  const { sessions, cursor } = node.list({ prefix: "a-" });
  assert.deepEqual(sessions.map(({ id }) => id).sort(), ["a-1", "a-2"]);
  assert.deepEqual(
    sessions.map(({ expiresAtMs }) => expiresAtMs),
    [startMs + idleMs, startMs + idleMs],
  );
  assert.equal(cursor, "");
});

test("a cursor stays valid when its session is removed and others are added", () => {
  const node = new Node();
  const ids = Array.from({ length: 50 }, (_, index) => `session-${index}`);
  for (const id of ids) node.create(id);
  const first = node.list({ limit: 20 });
  node.destroy(first.cursor);
  for (let number = 0; number < 50; number++) node.create(`new-${number}`);
  const rest = node.list({ cursor: first.cursor });
  const seen = [...first.sessions, ...rest.sessions].map(({ id }) => id);
  assert.equal(new Set(seen).size, seen.length);
  assert(ids.every((id) => seen.includes(id)));
});

test("one list call scans a bounded number of sessions and returns a cursor [slow]", () => {
  const node = new Node();
  const count = limits.listScanMax + 10;
  for (let number = 0; number < count; number++) node.create(`s${number}`);
  // They are over, and have not been swept.
  node.wallMs += idleMs + touchWindowMs(idleMs);
  const page = node.list({});
  assert.deepEqual(page.sessions, []);
  assert.notEqual(page.cursor, "");
  assert.equal(node.list({ cursor: page.cursor }).cursor, "");
});

test("list is ordered by id, and scans only the prefix [slow]", () => {
  const node = new Node();
  for (let number = 0; number < limits.listScanMax + 10; number++) node.create(`s${number}`);
  for (const id of ["t-b", "t-", "t-a", "t", "u"]) node.create(id);
  const page = node.list({ prefix: "t-", limit: 2 });
  assert.deepEqual(
    page.sessions.map(({ id }) => id),
    ["t-", "t-a"],
  );
  const rest = node.list({ prefix: "t-", cursor: page.cursor });
  assert.deepEqual([rest.sessions.map(({ id }) => id), rest.cursor], [["t-b"], ""]);
});

test("sessions are listed by owner, whichever node set it, and can change owner", () => {
  const node = new Node(1);
  const peer = new Node(2);
  const owned = (of: Node, owner: string) => of.list({ owner }).sessions.map(({ id }) => id);
  for (const id of ["s-2", "s-1", "s-3"]) node.create(id, { "": "ada" });
  node.create("other");
  for (const id of ["s-1", "s-2", "s-3"]) node.sendTo(peer, id);
  assert.deepEqual(owned(peer, "ada"), ["s-1", "s-2", "s-3"]);
  assert.deepEqual(owned(node, "bob"), []);
  node.patch("s-1", { "": "bob" });
  node.patch("s-2", {}, [""]);
  assert.deepEqual([owned(node, "ada"), owned(node, "bob")], [["s-3"], ["s-1"]]);
  const page = peer.list({ owner: "ada", limit: 2 });
  assert.deepEqual(
    page.sessions.map(({ id }) => id),
    ["s-1", "s-2"],
  );
  assert.deepEqual(peer.list({ owner: "ada", cursor: page.cursor }).sessions.length, 1);
  assert.deepEqual(peer.list({ owner: "ada", prefix: "s-3" }).sessions.length, 1);
});

test("replace and rotate keep the owner", () => {
  const node = new Node();
  node.create("s", { "": "ada", a: "1" });
  node.set("s", { b: "2" });
  assert.deepEqual(node.values("s"), { "": "ada", b: "2" });
  node.set("s", { "": "bob" });
  assert.deepEqual(node.values("s"), { "": "bob" });
  node.sessions.rotate("s", "t", node.now);
  assert.deepEqual(
    node.list({ owner: "bob" }).sessions.map(({ id }) => id),
    ["t"],
  );
});

test("destroyAll can spare one of the owner's sessions, and leaves other owners alone", () => {
  const node = new Node(1);
  const peer = new Node(2);
  for (const id of ["s-1", "s-2", "s-3"]) node.create(id, { "": "ada" });
  node.create("other", { "": "bob" });
  const { count, stamp, complete } = node.sessions.destroyAll("ada", "s-2", node.now);
  assert.deepEqual([count, complete], [2, true]);
  assert.notEqual(stamp, undefined);
  for (const id of ["s-1", "s-2", "s-3", "other"]) node.sendTo(peer, id);
  for (const each of [node, peer]) {
    assert.deepEqual(
      each.list({}).sessions.map(({ id }) => id),
      ["other", "s-2"],
    );
  }
  const again = node.sessions.destroyAll("ada", "s-2", node.now);
  assert.deepEqual([again.count, again.stamp], [0, undefined]);
});

test("a node that has evicted sessions reports its results by owner as incomplete", () => {
  const node = new Node(1, 2);
  for (const id of ["s-1", "s-2", "s-3"]) node.create(id, { "": "ada" });
  const { count, complete } = node.sessions.destroyAll("ada", undefined, node.now);
  assert.deepEqual([count, complete], [2, false]);
});

test("one destroyAll call destroys a bounded number of sessions, and reports that more remain", () => {
  const node = new Node();
  const count = limits.destroyAllPerTurnMax + 5;
  for (let number = 0; number < count; number++) node.create(`s${number}`, { "": "ada" });
  const first = node.sessions.destroyAll("ada", "s7", node.now);
  assert.deepEqual([first.count, first.more], [limits.destroyAllPerTurnMax, true]);
  const second = node.sessions.destroyAll("ada", "s7", node.now);
  assert.deepEqual([second.count, second.more], [4, false]);
  assert.deepEqual(
    node.list({}).sessions.map(({ id }) => id),
    ["s7"],
  );
});

test("the owner does not count as an attribute", () => {
  const node = new Node();
  const most = Array.from({ length: limits.attributesPerSessionMax }, (_, index) => [
    `a${index}`,
    "",
  ]);
  assert.equal(node.create("s", { ...Object.fromEntries(most), "": "ada" }).refusal, undefined);
});

test("a patch that changes nothing returns no stamp for readers to wait for", () => {
  const node = new Node();
  const { stamp } = node.create("s", { a: "1" });
  const outcome = node.patch("s", {}, ["b"]);
  assert.deepEqual([outcome.applied, outcome.stamp], [true, undefined]);
  assert.equal(node.patch("s", { a: "2" }, [], stamp).applied, true);
});

test("an observer is notified of session changes and nothing else", () => {
  const node = new Node(1, 2);
  const told: string[] = [];
  node.store.observe((id, change) => told.push(`${change} ${id}`));
  node.create("s", { a: "1" }, { idleMs: 10, absoluteMs: undefined });
  node.patch("s", { a: "2" });
  node.touch("s", 20);
  node.destroy("s");
  node.create("s");
  node.create("t", {}, { idleMs: 1, absoluteMs: undefined });
  node.wallMs += 10_000;
  node.create("t");
  node.create("u");
  assert.deepEqual(told, [
    ...["created s", "changed s", "touched s", "destroyed s", "created s", "created t"],
    ...["created t", "created u", "evicted s"],
  ]);
});

test("a touch that arrives in a whole record is reported as a touch", () => {
  const node = new Node(1);
  const peer = new Node(2);
  const told: string[] = [];
  node.create("s", { a: "1" });
  node.sendTo(peer, "s");
  peer.store.observe((id, change) => told.push(`${change} ${id}`));
  node.touch("s", 20_000);
  node.sendTo(peer, "s");
  node.sendTo(peer, "s");
  node.patch("s", { a: "2" });
  node.touch("s", 30_000);
  node.sendTo(peer, "s");
  node.patch("s", {}, ["a"]);
  node.sendTo(peer, "s");
  assert.deepEqual(told, ["touched s", "changed s", "changed s"]);
});

test("a patch with an expected stamp is refused after another write", () => {
  const node = new Node(1);
  const peer = new Node(2);
  const { stamp } = node.create("s", { a: "1" });
  node.touch("s");
  assert.equal(node.patch("s", { a: "2" }, [], stamp).applied, true);
  assert.equal(node.patch("s", { a: "3" }, [], stamp).refusal, "changed");
  assert.deepEqual(node.values("s"), { a: "2" });
  node.sendTo(peer, "s");
  const shown = peer.get("s")?.stamp;
  peer.wallMs += 1;
  assert.equal(peer.patch("s", { b: "1" }, [], shown).applied, true);
  peer.sendTo(node, "s");
  assert.equal(node.patch("s", { a: "4" }, [], shown).refusal, "changed");
});

test("rotate moves a session's contents to a new id, and destroys the old id", () => {
  const node = new Node();
  const peer = new Node(2);
  node.create("old", { a: "1", b: "2" }, { idleMs: 60_000, absoluteMs: 100_000 });
  node.patch("old", {}, ["b"]);
  node.wallMs += 30_000;
  const outcome = node.sessions.rotate("old", "new", node.now);
  assert.equal(outcome.applied, true);
  assert.deepEqual(node.values("new"), { a: "1" });
  assert.equal(node.get("new")?.expiresAtMs, node.wallMs + 60_000, "it counts as a use");
  assert.equal(node.values("old"), undefined);
  assert.deepEqual(node.moves, [["old", "new"]]);
  const [old, moved] = [node.store.find("old"), node.store.find("new")];
  assert.equal(old?.place, "tombstones");
  assert.deepEqual(old?.life.stamp, moved?.life.stamp, "one write, one stamp");
  assert.equal(moved?.life.absoluteDeadlineMs, startMs + 100_000, "its absolute end stays");
  for (const id of ["old", "new"]) node.sendTo(peer, id);
  assert.deepEqual([peer.values("old"), peer.values("new")], [undefined, { a: "1" }]);
  assert.deepEqual(node.set("old", { late: "x" }), nothingWritten);
});

test("rotate requires the old id to exist and the new id to be free", () => {
  const node = new Node();
  const rotate = (id: string, newId: string) => node.sessions.rotate(id, newId, node.now);
  assert.deepEqual(rotate("never", "new"), nothingWritten);
  node.create("a", { of: "a" });
  node.create("b", { of: "b" });
  assert.equal(rotate("a", "b").refusal, "exists");
  assert.equal(rotate("a", "a").refusal, "exists");
  assert.deepEqual([node.values("a"), node.values("b")], [{ of: "a" }, { of: "b" }]);
  node.destroy("b");
  assert.equal(rotate("a", "b").applied, true);
  assert.deepEqual([node.values("a"), node.values("b")], [undefined, { of: "a" }]);
});

test("rotate in a full store keeps both the new session and the old id's tombstone", () => {
  const node = new Node(1, 1);
  node.create("a", { of: "a" });
  assert.equal(node.sessions.rotate("a", "b", node.now).applied, true);
  assert.deepEqual(node.values("b"), { of: "a" });
  assert.equal(node.store.find("a")?.place, "tombstones");
});
