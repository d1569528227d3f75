/** A login replaces an id in one step, and the old id's tombstone names its successors. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ownerMarkPrefix,
  returnedMarkName,
  successorPrefix,
} from "../../../../src/base/stored-names.ts";
import type { NamedValue, Replacement } from "../../../../src/core/commands/commands.ts";
import { needsByNumber } from "../../../../src/local/protocol/messages.ts";
import { unnamedSuccessor } from "../../../../src/session/tombstone.ts";
import { limits } from "../../../support/limits.ts";
import { LoneReplica } from "../../../support/replica/lone-replica.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { RestartingReplica } from "../../../support/replica/restarting-replica.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";

type Node = Pick<LoneReplica, "replica" | "now">;
type Terms = Partial<Replacement> & { readonly user?: string };
type Step = (node: Node) => unknown;

const lifetime = { idleMs: 600_000, absoluteMs: 0 };
const markOf = (user: string) => ownerMarkPrefix + user;
const valuesOf = (user: string): NamedValue[] => [{ name: markOf(user), value: "\xc3" }];

function create({ replica, now }: Node, id: string, user = "ada") {
  return replica.sessions.create(id, valuesOf(user), lifetime, now);
}

/** Returns "done", or the refusal. By default the request has loaded a session of Ada's. */
function login({ replica, now }: Node, oldId: string, id: string, terms: Terms = {}): string {
  const { user = "ada", ...given } = terms;
  const usual = {
    loadedTime: 1,
    needs: "user",
    ifMark: markOf("ada"),
    ifStamp: undefined,
  } as const;
  const replacement = { oldId, ...usual, ...given };
  const outcome = replica.replacements.replace(id, valuesOf(user), lifetime, replacement, now);
  return outcome.refusal ?? "done";
}

const logOut = ({ replica, now }: Node, id: string) => replica.replacements.logOut(id, now);
const liveIds = ({ replica }: Node) => [...replica.store.live.ids("", "", undefined)];
const successorsOf = ({ replica }: Node, id: string) =>
  replica.replacements.successorsOf(id).sort();
const agoMs = ({ replica, now }: Node, id: string) => replica.replacements.replacedAgoMs(id, now);

function withOld(): LoneReplica {
  const lone = new LoneReplica({ tombstoneRetentionMs: 86_400_000 });
  lone.settle();
  create(lone, "old");
  return lone;
}

const endUnnamed: Step = ({ replica, now }) =>
  replica.sessions.destroy("old", now, { successors: [unnamedSuccessor] });

/** The outcomes are in the order of `needsByNumber`: nothing, noLogout, user, session. */
// biome-ignore format: one case on each line
const states: readonly (readonly [state: string, before: (lone: LoneReplica) => unknown, outcomes: string])[] = [
  ["lives", () => {}, "done done done done"],
  ["has another user", ({ replica, now }) => replica.sessions.set("old", valuesOf("bob"), lifetime, now), "done other_owner other_owner other_owner"],
  ["has expired", (lone) => lone.pass(2 * lifetime.idleMs), "done ended ended ended"],
  ["was logged out", (lone) => logOut(lone, "old"), "done ended ended ended"],
  ["has a successor", (lone) => login(lone, "old", "first"), "done done done ended"],
  ["has a successor's successor", (lone) => [login(lone, "old", "first"), login(lone, "first", "next")], "done done done ended"],
  ["has a successor of another user", (lone) => login(lone, "old", "first", { user: "bob" }), "done done other_owner ended"],
  ["has successors of two users", (lone) => [login(lone, "old", "first"), login(lone, "old", "second", { user: "bob", needs: "noLogout" }), login(lone, "first", "next")], "done done other_owner ended"],
  ["has a successor that was logged out", (lone) => [login(lone, "old", "first"), logOut(lone, "first")], "done done ended ended"],
  ["was logged out after its replacement", (lone) => [login(lone, "old", "first"), logOut(lone, "old")], "done ended ended ended"],
  ["has an unnamed successor", endUnnamed, "done done ended ended"],
];

for (const [state, before, outcomes] of states) {
  test(`a login does all or nothing, by what it needs, if the old session ${state}`, () => {
    const found = needsByNumber.map((needs) => {
      const lone = withOld();
      before(lone);
      const [ids, { writes }] = [liveIds(lone), lone.replica.writer];
      const outcome = login(lone, "old", "new", { needs });
      if (outcome !== "done") assert.equal(lone.replica.writer.writes, writes, needs);
      else assert.deepEqual(liveIds(lone), [...ids.filter((id) => id !== "old"), "new"].sort());
      return outcome;
    });
    assert.equal(found.join(" "), outcomes);
  });
}

test("owner marks count only with ifMark, and the login's own mark is no other user's", () => {
  const asBob = { ifMark: markOf("guest"), user: "bob" };
  assert.equal(login(withOld(), "old", "new", asBob), "other_owner");
  assert.equal(login(withOld(), "old", "new", { ...asBob, ifMark: undefined }), "done");
  assert.equal(login(withOld(), "old", "new", { ...asBob, user: "ada" }), "done");
});

test("ifStamp must name the last write of a live session, and does not count for a second click", () => {
  const lone = withOld();
  const { sessions } = lone.replica;
  const loaded = sessions.get("old", lone.now)?.stamp;
  const { stamp } = sessions.patch("old", [{ name: "cart", value: "a" }], [], lone.now);
  assert.equal(login(lone, "old", "new", { ifStamp: loaded }), "changed");
  assert.equal(login(lone, "old", "new", { ifStamp: stamp }), "done");
  assert.equal(login(lone, "old", "second", { ifStamp: loaded }), "done");
});

test("the old session stays if the new one is refused", () => {
  const lone = withOld();
  create(lone, "taken");
  assert.equal(login(lone, "old", "taken"), "exists");
  assert.equal(login(lone, "old", "old"), "exists");
  assert.deepEqual(liveIds(lone), ["old", "taken"]);
});

test("an id that has ended may replace itself", () => {
  const lone = withOld();
  logOut(lone, "old");
  assert.equal(login(lone, "old", "old", { needs: "nothing" }), "done");
  assert.deepEqual(liveIds(lone), ["old"]);
});

test("a late save under a replaced id is dropped, and the mark stays", () => {
  const lone = withOld();
  login(lone, "old", "new");
  const { sessions } = lone.replica;
  assert.equal(sessions.set("old", valuesOf("ada"), lifetime, lone.now).applied, false);
  assert.equal(sessions.patch("old", valuesOf("ada"), [], lone.now).applied, false);
  assert.deepEqual([liveIds(lone), successorsOf(lone, "old")], [["new"], ["new"]]);
});

test("only the successor of a loaded session is protected from eviction", () => {
  const lone = new LoneReplica({ countMax: 20 });
  lone.settle();
  create(lone, "old");
  login(lone, "old", "returned");
  login(lone, "none", "new", { needs: "nothing", loadedTime: 0 });
  assert(lone.replica.store.peek("returned")?.has(returnedMarkName));
  for (let count = 0; count < 60; count++) {
    lone.pass(100);
    create(lone, `crawler ${count}`);
  }
  const left = liveIds(lone).filter((id) => !id.startsWith("crawler"));
  assert.deepEqual(left, ["returned"]);
});

test("a logout ends all that have succeeded its id, and a plain destroy ends none", () => {
  const lone = withOld();
  login(lone, "old", "first");
  login(lone, "old", "second");
  login(lone, "first", "step");
  lone.replica.sessions.destroy("old", lone.now);
  assert.deepEqual(liveIds(lone), ["second", "step"]);
  assert.equal(logOut(lone, "old").applied, false);
  assert.deepEqual(liveIds(lone), []);
  assert.equal(login(lone, "first", "late", { needs: "noLogout" }), "ended");
});

test("a logout spares the other session of a double click", () => {
  const lone = withOld();
  login(lone, "old", "first");
  login(lone, "old", "second");
  assert.equal(logOut(lone, "second").applied, true);
  assert.deepEqual(liveIds(lone), ["first"]);
});

test("a login that has not loaded the replaced id is no successor of it", () => {
  const lone = withOld();
  login(lone, "old", "first");
  login(lone, "old", "stranger", { needs: "nothing", loadedTime: 0, user: "bob" });
  logOut(lone, "old");
  assert.deepEqual(liveIds(lone), ["stranger"]);
});

test("a named successor takes the place of the unnamed one", () => {
  const lone = withOld();
  endUnnamed(lone);
  assert.equal(agoMs(lone, "old"), 0);
  login(lone, "old", "new", { needs: "nothing" });
  assert.deepEqual(successorsOf(lone, "old"), ["new"]);
  logOut(lone, "new");
  assert.equal(agoMs(lone, "old"), undefined);
});

test("an id counts as replaced until its last successor has ended", () => {
  const lone = withOld();
  assert.equal(agoMs(lone, "old"), undefined);
  login(lone, "old", "first");
  lone.pass(1_500);
  login(lone, "first", "step");
  assert.equal(agoMs(lone, "old"), 1_500);
  logOut(lone, "step");
  assert.equal(agoMs(lone, "old"), undefined);
});

test("the id from before a spared session passes for no second click, also after a further login", () => {
  const lone = withOld();
  login(lone, "old", "new");
  lone.replica.replacements.spared("new", lone.now);
  assert.equal(login(lone, "old", "thief"), "ended");
  login(lone, "new", "third");
  assert.equal(login(lone, "old", "thief"), "ended");
  assert.deepEqual(liveIds(lone), ["third"]);
});

test("a tombstone names the latest successors that it has room for", () => {
  const lone = withOld();
  const ids = Array.from({ length: limits.successorMarksMax + 2 }, (_, at) => `click ${at}`);
  for (const id of ids) assert.equal(login(lone, "old", id), "done");
  assert(successorsOf(lone, "old").includes(ids.at(-1) ?? ""));
  assert.equal(successorsOf(lone, "old").length, limits.successorMarksMax);
});

test("a logout follows a bounded chain, and a cycle ends", () => {
  const lone = withOld();
  const last = limits.successorsFollowedMax;
  for (let at = 0; at <= last; at++) login(lone, at === 0 ? "old" : `${at - 1}`, `${at}`);
  assert.equal(successorsOf(lone, "old").length, last);
  logOut(lone, "0");
  assert.deepEqual(liveIds(lone), []);

  create(lone, "a");
  login(lone, "a", "b");
  login(lone, "b", "a");
  login(lone, "a", "c");
  assert.deepEqual(successorsOf(lone, "b"), ["a", "c"]);
});

test("an id that is too long for a mark is an unnamed successor", () => {
  const room = limits.attributeNameBytesMax - successorPrefix.length;
  const fitting = "é".repeat(room / 2);
  for (const id of [fitting, `${fitting}x`]) {
    const lone = withOld();
    assert.equal(login(lone, "old", id), "done");
    assert.deepEqual(successorsOf(lone, "old"), id === fitting ? [id] : []);
    assert.equal(agoMs(lone, "old"), 0);
  }
});

test("marks, and their removal, survive restarts from the journal and from a snapshot", () => {
  const node = new RestartingReplica({});
  for (const id of ["old", "out"]) create(node.lone, id);
  login(node.lone, "old", "first");
  login(node.lone, "old", "sécond");
  login(node.lone, "out", "ended");
  node.write();
  logOut(node.lone, "out");
  for (let restarts = 0; restarts < 2; restarts++) {
    node.restart(true, 1_000);
    assert.deepEqual(successorsOf(node.lone, "old"), ["first", "sécond"]);
    assert.equal(login(node.lone, "out", "late", { needs: "noLogout" }), "ended");
  }
  logOut(node.lone, "old");
  assert.deepEqual(liveIds(node.lone), []);
});

const loginAs =
  (id: string): Step =>
  (node) =>
    assert.equal(login(node, "old", id), "done");
const logout: Step = (node) => logOut(node, "old");
const save: Step = ({ replica, now }) =>
  replica.sessions.set("old", [...valuesOf("ada"), { name: "cart", value: "a" }], lifetime, now);
const patch: Step = ({ replica, now }) =>
  replica.sessions.patch("old", [{ name: "cart", value: "a" }], [], now);
const withStep: Step = (node) => [loginAs("a")(node), login(node, "a", "step")];
const clicks = (name: string) => Array.from({ length: 6 }, (_, at) => name + at);
const clicking =
  (name: string): Step =>
  (node) =>
    clicks(name).map((id) => loginAs(id)(node));

interface Race {
  /** Each runs on a node of its own, unaware of the others. */
  readonly steps: readonly Step[];
  readonly live: readonly string[];
  /** The successors of the old id, if these are not the live sessions. */
  readonly named?: readonly string[];
}

const manyClicks = [...clicks("a"), ...clicks("b")];
// biome-ignore format: one case on each line
const races: Readonly<Record<string, Race>> = {
  "a logout and a login": { steps: [logout, loginAs("a")], live: [] },
  "a logout and a login with a further step": { steps: [logout, withStep], live: [] },
  "two logins": { steps: [loginAs("a"), loginAs("b")], live: ["a", "b"] },
  "a login and a regeneration": { steps: [loginAs("a"), endUnnamed], live: ["a"] },
  "more logins than a tombstone can name": { steps: [clicking("a"), clicking("b")], live: manyClicks, named: manyClicks.slice(0, limits.successorMarksMax) },
  "a whole save and a login": { steps: [save, loginAs("a")], live: ["a"] },
  "a patch and a login": { steps: [patch, loginAs("a")], live: ["a"] },
  "three logins": { steps: [loginAs("a"), loginAs("b"), loginAs("c")], live: ["a", "b", "c"] },
  "a logout and two logins": { steps: [logout, loginAs("a"), loginAs("b")], live: [] },
  "a whole save and two logins": { steps: [save, loginAs("a"), loginAs("b")], live: ["a", "b"] },
  "a whole save, a logout and a login": { steps: [save, logout, loginAs("a")], live: [] },
};

function ordersOf<T>(items: readonly T[]): T[][] {
  if (items.length < 2) return [[...items]];
  return items.flatMap((item, at) =>
    ordersOf(items.toSpliced(at, 1)).map((rest) => [item, ...rest]),
  );
}

/** Lets the steps cross. Their writes are delayed by `delaysMs`, or else are lost and then repaired. */
function cross(steps: readonly Step[], delaysMs: readonly number[] | undefined, isBacked: boolean) {
  const { cluster, nodes } = commandCluster(isBacked ? { backing: new MemoryBacking() } : {});
  const load = (ids: readonly string[]) => {
    for (const node of nodes) for (const id of ids) node.resolve(id);
    cluster.advance(100);
  };
  create(nodes[0], "old");
  nodes[0].wake();
  cluster.advance(100);
  load(["old"]);

  const { delayMs } = cluster.faults;
  cluster.linked = () => delaysMs !== undefined;
  for (const [at, step] of steps.entries()) {
    cluster.faults.delayMs = delaysMs?.[at] ?? delayMs;
    step(cluster.node(at));
    cluster.node(at).wake();
    cluster.advance(1);
  }
  cluster.faults.delayMs = delayMs;
  cluster.linked = () => true;
  cluster.advance(2_000);

  const writes = () => nodes.map(({ replica }) => replica.writer.writes);
  const settled = writes();
  cluster.advance(2_000);
  assert.deepEqual(writes(), settled, "the nodes go quiet");
  assert(isBacked || cluster.converged, "the nodes converge");
  load(["old", "a", "b", "c", "step", ...manyClicks]);
  return nodes;
}

for (const [name, { steps, live, named = live }] of Object.entries(races)) {
  test(`${name} cross in any order [slow]`, () => {
    const routes = [...ordersOf([4, 6, 8].slice(0, steps.length)), undefined];
    for (const isBacked of steps.length === 2 ? [false, true] : [false]) {
      for (const order of ordersOf(steps)) {
        for (const delaysMs of routes) {
          const what = `order ${order.map((step) => steps.indexOf(step))}, delays ${delaysMs}, backed ${isBacked}`;
          for (const node of cross(order, delaysMs, isBacked))
            assert.deepEqual([liveIds(node), successorsOf(node, "old")], [live, named], what);
        }
      }
    }
  });
}

test("a logout on another node ends a successor that is still on its way", () => {
  const { cluster, nodes } = commandCluster();
  const [one, two] = nodes;
  create(one, "old");
  one.replica.sessions.destroy("old", one.now, { successors: ["new"] });
  one.wake();
  cluster.advance(100);
  cluster.linked = () => false;
  create(one, "new");
  one.wake();
  logOut(two, "old");
  two.wake();
  cluster.advance(10);
  cluster.linked = () => true;
  cluster.advance(10_000);
  assert.deepEqual(nodes.map(liveIds), [[], [], []]);
});

test("a logout that a partition has hidden for long ends no later login [slow]", () => {
  const { cluster, nodes } = commandCluster();
  const [one, two] = nodes;
  create(one, "old");
  one.wake();
  cluster.advance(100);
  cluster.linked = (from, to) => (from === 0) === (to === 0);
  logOut(two, "old");
  two.wake();
  cluster.advance(limits.underWayMs + 100);
  login(one, "old", "new");
  one.wake();
  cluster.linked = () => true;
  cluster.advance(30_000);
  assert(cluster.converged);
  assert.deepEqual(nodes.map(liveIds), [["new"], ["new"], ["new"]]);
});
