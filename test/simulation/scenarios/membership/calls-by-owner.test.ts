/** "Log out everywhere" and a user's list of sessions, on nodes that do not hold all sessions. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { SessioncastStore } from "../../../../src/adapters/koa.ts";
import { askPage } from "../../../../src/cli/operator-requests.ts";
import { connect } from "../../../../src/client/connect.ts";
import { Topic } from "../../../../src/core/messages/questions.ts";
import type { ReplicaOptions } from "../../../../src/core/replica.ts";
import { clusterLogouts } from "../../../../src/daemon/logout-all/cluster-logout.ts";
import { Participant } from "../../../../src/daemon/logout-all/participant.ts";
import { walkState } from "../../../../src/disk/state-walk.ts";
import { startServer } from "../../../../src/local/native/server.ts";
import { LogoutRules } from "../../../../src/local/redis/key-facts.ts";
import type { Driver } from "../../../../src/net/driver.ts";
import { socketPathFor } from "../../../support/client/local-server.ts";
import { limits } from "../../../support/limits.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import { virtualService } from "../../../support/replica/virtual-service.ts";
import { VirtualCluster, type VirtualNode } from "../../../support/virtual-cluster.ts";

const unavailable = { code: "SESSIONCAST_UNAVAILABLE" };
const all = { ack: "all" } as const;
const timeoutMs = 60_000;

function site(t: TestContext, each: readonly Partial<ReplicaOptions>[]) {
  const cluster = new VirtualCluster({ seed: 2, nodes: each.length, each });
  cluster.startAll();
  cluster.advance(3_000 + limits.cautionMs);
  return clientsOf(t, cluster);
}

/** Real clients of virtual nodes. Virtual time passes while a call is under way. */
function clientsOf(t: TestContext, cluster: VirtualCluster) {
  // The clients' timers would measure the speed of the host. `run` limits a call in virtual time.
  t.mock.timers.reset();
  t.mock.timers.enable({ apis: ["setTimeout"] });
  async function clientOf(node: VirtualNode, path = socketPathFor(t)) {
    const server = await startServer({ path, service: virtualService(cluster, node) });
    const client = await connect({ socket: path, timeoutMs });
    t.after(() => client.close().then(() => server.close()));
    return client;
  }
  async function run<Result>(call: Promise<Result>): Promise<Result> {
    let isOver = false;
    const end = () => {
      isOver = true;
    };
    call.then(end, end);
    for (let waitedMs = 0; !isOver; waitedMs++) {
      assert.ok(waitedMs < timeoutMs, "the call has not ended");
      await new Promise(setImmediate).then(() => cluster.advance(1));
    }
    return call;
  }
  async function logIn(node: VirtualNode, owner: string, ids: readonly string[]) {
    const client = await clientOf(node);
    for (let at = 0; at < ids.length; at += 1_000) {
      const some = ids.slice(at, at + 1_000);
      await run(Promise.all(some.map((id) => client.create(id, {}, { owner, ...all }))));
    }
  }
  const liveOn = ({ replica, now }: VirtualNode, ids: readonly string[]) =>
    ids.filter((id) => replica.sessions.get(id, now) !== undefined);
  return { cluster, clientOf, run, logIn, liveOn };
}

const idsOf = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, number) => `${prefix}-${number}`);

/** The first node has room for 50 sessions, and has evicted all of Ada's. */
async function fullSite(t: TestContext, ids: readonly string[], peers = 1) {
  const made = site(t, [{ countMax: 50 }, ...Array(peers).fill({})]);
  const [full, roomy] = [made.cluster.node(0), made.cluster.node(1)];
  await made.logIn(full, "ada", ids.slice(0, 2));
  await made.logIn(roomy, "ada", ids.slice(2));
  await made.logIn(roomy, "bob", idsOf("bob", 200));
  assert.deepEqual(made.liveOn(full, ids), []);
  const path = socketPathFor(t);
  const client = await made.clientOf(full, path);
  /** Asks as `sessioncast list --owner ada` does. */
  async function listed(limit: number, cursor?: string) {
    const { sessions } = await made.run(askPage(path, { owner: "ada", limit, cursor }));
    return sessions.map(({ id }) => id);
  }
  return { ...made, full, roomy, client, listed };
}

test("a full node ends the sessions that it has evicted, however many, but the one to keep", async (t) => {
  // The order of these letters in UTF-16 is not the one of the store's index.
  const ids = [...idsOf("\u{1f511}", limits.ownerPageIds), ...idsOf("\uff21", 300)];
  const { client, run, roomy, liveOn } = await fullSite(t, ids);
  const except = ids[7];
  const { count, complete } = await run(client.destroyAll({ owner: "ada", except, ...all }));
  assert.deepEqual([count, complete], [ids.length - 1, true]);
  assert.deepEqual(liveOn(roomy, ids), [except]);
  assert.equal(liveOn(roomy, idsOf("bob", 200)).length, 200);
});

/** Stalls a node for longer than a fetch waits, as soon as the full node fetches. */
function stallAtFetch(cluster: VirtualCluster, full: VirtualNode, holder: VirtualNode, ms: number) {
  const { counters } = full.replica;
  const before = counters.reconcile.fetches;
  const look = () => {
    if (counters.reconcile.fetches > before) holder.pause(ms, "both");
    else cluster.at(cluster.nowMs + 0.1, look);
  };
  look();
}

test("a full node lists and ends all sessions although their holder stalls", async (t) => {
  const ids = idsOf("ada", 300).sort();
  const { cluster, client, run, full, roomy, listed, liveOn } = await fullSite(t, ids);
  stallAtFetch(cluster, full, roomy, limits.fetchMsMax + 100);
  assert.deepEqual(await listed(1_000), ids);
  cluster.advance(limits.cautionMs);
  stallAtFetch(cluster, full, roomy, limits.fetchMsMax + 100);
  await run(client.destroyAll({ owner: "ada", ...all }));
  assert.deepEqual(liveOn(roomy, ids), []);
});

test("a full node refuses a list whose holder dies, and does not show a part as all", async (t) => {
  for (const isAtFetch of [false, true]) {
    const { cluster, full, roomy, listed } = await fullSite(t, idsOf("ada", 300));
    if (isAtFetch) stallAtFetch(cluster, full, roomy, 3_600_000);
    else roomy.kill();
    await assert.rejects(listed(1_000), unavailable);
  }
});

test("a full node lists and ends the logins that it has evicted, and says if their holder is gone [slow]", async (t) => {
  const ids = idsOf("ada", 120);
  const { client, run, roomy, liveOn } = await fullSite(t, ids);
  const store = new SessioncastStore({ client, owner: (session) => session.user });
  const { logins, complete } = await run(store.listLogins("ada"));
  assert.deepEqual([logins.length, complete], [120, true]);
  const ended = await run(store.destroyLogin("ada", logins[0]?.handle ?? ""));
  assert.deepEqual([ended, liveOn(roomy, ids).length], [{ count: 1, complete: true }, 119]);
  roomy.kill();
  assert.equal((await run(store.listLogins("ada"))).complete, false);
});

test("the end of a login is not complete if a peer has just died", async (t) => {
  const { cluster, clientOf, run, logIn } = site(t, [{}, {}]);
  await logIn(cluster.node(0), "ada", ["phone"]);
  const client = await clientOf(cluster.node(0));
  const store = new SessioncastStore({ client, owner: (session) => session.user });
  const { logins, complete } = await run(store.listLogins("ada"));
  cluster.node(1).kill();
  const ended = await run(store.destroyLogin("ada", logins[0]?.handle ?? ""));
  assert.deepEqual([complete, ended], [true, { count: 1, complete: false }]);
});

test("logins are listed from the backing store, and from memory while that is down", async (t) => {
  const backing = new MemoryBacking();
  const { cluster, nodes } = commandCluster({ backing });
  const { clientOf, run, logIn } = clientsOf(t, cluster);
  await logIn(nodes[0], "ada", ["phone", "laptop"]);
  const store = new SessioncastStore({
    client: await clientOf(nodes[0]),
    owner: (session) => session.user,
  });
  const stored = await run(store.listLogins("ada"));
  assert.deepEqual([stored.logins.length, stored.complete], [2, true]);
  backing.reaches = () => false;
  const held = await run(store.listLogins("ada"));
  assert.deepEqual(held, { ...stored, complete: false });
});

test("a short list fetches only a page, from its cursor on", async (t) => {
  const ids = idsOf("ada", 600).sort();
  const { full, listed } = await fullSite(t, ids);
  assert.deepEqual(await listed(3, ids[299]), ids.slice(300, 303));
  assert.ok(full.replica.counters.reconcile.fetches <= limits.ownerPageIds);
});

test("a user with very many sessions leaves fetches for the other users [slow]", async (t) => {
  const ids = idsOf("ada", 2 * limits.fetchAsksPerSecondMax);
  const { client, run, full, roomy, liveOn } = await fullSite(t, ids);
  const { complete } = await run(client.destroyAll({ owner: "ada", ...all }));
  const { fetchesThrottled } = full.replica.counters.reconcile;
  assert.deepEqual([complete, liveOn(roomy, ids).length, fetchesThrottled], [true, 0, 0]);
});

test("many calls by owner all complete, and leave fetches for other users [slow]", async (t) => {
  const { client, clientOf, run, full, roomy, liveOn } = await fullSite(t, ["ada"]);
  const owners = idsOf("user", limits.ownerCallsPerClientMax + 2);
  // The calls of the first turn have more sessions than may be fetched at once.
  const sessionsOf = (owner: string) =>
    idsOf(owner, limits.fetchesMax / limits.ownerCallsPerClientMax + 2);
  const writer = await clientOf(roomy);
  const logIns = owners.flatMap((owner) =>
    sessionsOf(owner).map((id) => writer.create(id, {}, { owner, ...all })),
  );
  await run(Promise.all(logIns));
  const calls = Promise.all(owners.map((owner) => client.destroyAll({ owner })));
  assert.equal((await run(client.get("ada")))?.owner, "ada");
  const incomplete = (await run(calls)).filter(({ complete }) => !complete);
  const { fetchesRefused, fetchesThrottled } = full.replica.counters.reconcile;
  assert.deepEqual([incomplete.length, fetchesRefused, fetchesThrottled], [0, 0, 0]);
  assert.deepEqual(liveOn(roomy, owners.flatMap(sessionsOf)), []);
});

test("a logout ends what is in memory before it waits for its turn, and counts it", async (t) => {
  const { client, run, logIn, full, roomy, liveOn } = await fullSite(t, ["evicted"]);
  const ids = ["evicted", "held", "kept"];
  await logIn(full, "ada", ["held", "kept"]);
  const others = idsOf("user", limits.ownerCallsPerClientMax);
  const earlier = Promise.all(others.map((owner) => client.destroyAll({ owner })));
  const call = client.destroyAll({ owner: "ada", except: "kept", ...all });
  // No virtual time passes, so no peer has answered.
  await client.ping();
  assert.deepEqual(liveOn(full, ids), ["kept"]);
  const [{ count, complete }] = await run(Promise.all([call, earlier]));
  assert.deepEqual([count, complete, liveOn(roomy, ids)], [2, true, ["kept"]]);
});

/** Starts a search, which adds the ids that it visits and then its outcome to the log. */
function search(node: VirtualNode, owner: string, log: string[]) {
  const note = (text: string) => void log.push(text);
  node.replica.ownerSearch.start({ owner }, node.now.monotonicMs, note, note);
  node.wake();
}

test("a short search overtakes the fetches of a long one", async (t) => {
  const { cluster, logIn, full, roomy } = await fullSite(t, idsOf("ada", limits.ownerPageIds));
  await logIn(roomy, "eve", ["eve"]);
  await logIn(roomy, "bob", idsOf("later", 100));
  const log: string[] = [];
  for (const owner of ["ada", "eve"]) search(full, owner, log);
  assert.ok(cluster.advanceUntil(() => log.length === limits.ownerPageIds + 3, 10_000));
  assert.ok(log.indexOf("eve") <= 2 * limits.ownerFetchesMax, log.join());
});

test("the fetches that wait for a dead peer fail with the first that has tried it", async (t) => {
  const { cluster, full, roomy } = await fullSite(t, idsOf("ada", limits.ownerPageIds));
  stallAtFetch(cluster, full, roomy, 3_600_000);
  const log: string[] = [];
  for (let count = 0; count < 3; count++) search(full, "ada", log);
  const { reconcile } = full.replica.counters;
  assert.ok(cluster.advanceUntil(() => log.length === 3, 60_000));
  assert.deepEqual(log, ["failed", "failed", "failed"]);
  assert.ok(reconcile.fetchesFailed <= limits.ownerFetchesMax, `${reconcile.fetchesFailed}`);
});

test("a full node does not wait for a dead peer for as long as a client would", async (t) => {
  const ids = idsOf("ada", 5);
  const { cluster, full, roomy, liveOn } = await fullSite(t, ids, 2);
  const owner = roomy.replica.store.peek("ada-0")?.attribute("")?.value;
  cluster.node(2).kill();
  const [visited, outcomes]: [string[], string[]] = [[], []];
  const { ownerSearch } = full.replica;
  ownerSearch.start(
    { owner },
    full.now.monotonicMs,
    (id) => visited.push(id),
    (is) => outcomes.push(is),
  );
  full.wake();
  cluster.advance(limits.confirmMsDefault);
  assert.deepEqual([visited.sort(), outcomes], [liveOn(roomy, ids), ["all"]]);
});

test("a call is not complete if the peer is of an earlier release, or answers nonsense", async (t) => {
  const ids = idsOf("ada", 5);
  const { client, run, roomy, liveOn } = await fullSite(t, ids);
  const page = (named: unknown) => JSON.stringify({ ids: named, isCurrent: true, holdsAll: true });
  for (const text of ["", "null", "[", page(1), page([1]), page([""]), page(["x".repeat(256)])]) {
    roomy.replica.messages.questions.answerWith(Topic.owner, () => Buffer.from(text));
    const { count, complete } = await run(client.destroyAll({ owner: "ada", ...all }));
    assert.deepEqual([count, complete], [0, false], text);
  }
  roomy.replica.messages.questions.answerWith(Topic.owner, () => Buffer.from(page(["bob-0"])));
  await run(client.destroyAll({ owner: "ada", ...all }));
  assert.deepEqual(liveOn(roomy, ["bob-0"]), ["bob-0"], "a named session of another user stays");
});

test("among full nodes a call ends what any of them holds, and is not complete", async (t) => {
  const { cluster, clientOf, run, logIn, liveOn } = site(t, [{ countMax: 50 }, { countMax: 150 }]);
  const [caller, holder, ids] = [cluster.node(0), cluster.node(1), idsOf("ada", 5)];
  await logIn(holder, "eve", idsOf("eve", 200));
  await logIn(holder, "ada", ids);
  await logIn(holder, "bob", idsOf("bob", 100));
  assert.deepEqual([liveOn(caller, ids), liveOn(holder, ids)], [[], ids]);
  const client = await clientOf(caller);
  const { count, complete } = await run(client.destroyAll({ owner: "ada", ...all }));
  assert.deepEqual([count, complete, liveOn(holder, ids)], [5, false, []]);
});

test("a scan saves again what a peer has changed, but not what is being saved", () => {
  const backing = new MemoryBacking();
  const { cluster, nodes, save } = commandCluster({ backing });
  const [node, peer] = nodes;
  const counters = node.replica.counters.backing;
  /** Returns how often the node saves "ada", if `act` and a scan come while the first save runs. */
  function savesAround(act: () => void): number {
    const before = counters.writes + counters.writesNeedless;
    backing.delayMs = 3 * limits.backingRoundMs;
    save(node, "ada", `${cluster.nowMs}`);
    cluster.advance(2 * limits.backingRoundMs);
    act();
    const query = { owner: "ada", cursor: "", count: 10 };
    node.replica.backing?.scans.scan(
      query,
      () => node.now,
      () => {},
    );
    node.wake();
    cluster.advance(limits.backingSaveMsMax);
    return counters.writes + counters.writesNeedless - before;
  }
  const change = () => {
    save(peer, "ada", "changed");
    cluster.advance(10);
  };
  assert.deepEqual([savesAround(() => {}), savesAround(change)], [1, 2]);
});

/** The first node restarts, and has read only the part of its disk from before a logout. */
async function loadingSite(t: TestContext, hasSuccessor: boolean) {
  const made = site(t, [{}, {}]);
  const { cluster, logIn } = made;
  const [loading, peer] = [cluster.node(0), cluster.node(1)];
  await logIn(peer, "ada", ["ended", "old"]);
  const { store, successors, histories } = loading.replica;
  const { wallMs } = loading.now;
  const [blocks, names] = [[...walkState(store)], successors.toRecall()];
  const { contacts } = histories.excerpt(wallMs);
  loading.kill();
  peer.replica.sessions.destroy("ended", peer.now);
  await logIn(peer, "ada", ["new"]);
  cluster.advance(2 * limits.cautionMs + limits.isolatedDownAfterMs);
  loading.start();
  const { restoration } = loading.replica;
  restoration.begin();
  if (hasSuccessor) loading.replica.successors.recall(names, contacts);
  for (const block of blocks) restoration.take(block, wallMs, loading.now);
  return { ...made, loading, peer, client: await made.clientOf(loading) };
}

test("a node that reads its disk lists and ends a user's sessions with its peer's help", async (t) => {
  const { client, run, loading, peer, liveOn } = await loadingSite(t, true);
  const { sessions } = await run(client.list({ owner: "ada" }));
  assert.deepEqual(
    sessions.map(({ id }) => id),
    ["new", "old"],
  );
  const { count } = await run(client.destroyAll({ owner: "ada", ...all }));
  assert.deepEqual([count, liveOn(peer, ["new", "old"])], [2, []]);
  assert.equal(loading.replica.phase, "joining");
});

test("without a successor, calls by owner fail as reads do, or wait for the end of the join", async (t) => {
  const { cluster, client, run, loading } = await loadingSite(t, false);
  await assert.rejects(run(client.list({ owner: "ada" })), unavailable);
  await assert.rejects(run(client.destroyAll({ owner: "ada" })), unavailable);
  await assert.rejects(run(client.count()), unavailable);
  const calls = Promise.all([client.count(), client.list(), client.list({ owner: "ada" })]);
  await client.ping();
  loading.replica.restoration.end();
  loading.wake();
  cluster.advance(limits.fetchMsMax - 1);
  const [count, { sessions: listed }, { sessions: owned }] = await run(calls);
  assert.deepEqual([count, listed.length, owned.length], [2, 2, 2]);
});

/** The first node has just restarted. It reaches the second, which alone reaches the third. */
async function unmetSite(t: TestContext) {
  const made = site(t, [{}, {}, {}]);
  const { cluster } = made;
  const [started, unmet] = [cluster.node(0), cluster.node(2)];
  await made.logIn(unmet, "ada", ["laptop"]);
  started.kill();
  cluster.linked = (from, to) => from === 1 || to === 1;
  started.start();
  assert.ok(cluster.advanceUntil(() => started.replica.discovery.hasStrangers, 1_000));
  return { ...made, started, unmet };
}

test("a call is not complete while peers list a member that the node has not met", async (t) => {
  const { cluster, clientOf, run, started, unmet } = await unmetSite(t);
  const client = await clientOf(started);
  const call = () => run(client.destroyAll({ owner: "ada", ...all }));
  const { count, complete } = await call();
  assert.deepEqual([count, complete], [1, false]);
  cluster.linked = () => true;
  assert.ok(cluster.advanceUntil(() => started.knows(unmet) && cluster.converged, 10_000));
  assert.equal((await call()).complete, true);
});

test("a call is complete once a member that peers listed after its crash is back", async (t) => {
  const { cluster, clientOf, run } = site(t, [{}, {}, {}]);
  const [caller, crashed] = [cluster.node(0), cluster.node(2)];
  for (const node of [caller, crashed]) node.kill();
  caller.start();
  assert.ok(cluster.advanceUntil(() => caller.replica.discovery.hasStrangers, 1_000));
  crashed.start();
  assert.ok(cluster.advanceUntil(() => cluster.ready && cluster.converged, 10_000));
  const client = await clientOf(caller);
  const { complete } = await run(client.destroyAll({ owner: "ada", ...all }));
  assert.deepEqual([complete, caller.replica.discovery.hasStrangers], [true, true]);
});

/** Lets a virtual node take part in `logout --all`. Virtual time passes only when it has work. */
function logoutPartsOf(cluster: VirtualCluster, node: VirtualNode) {
  const wake = () => {
    node.wake();
    setImmediate(() => cluster.advance(10));
  };
  const host = { replica: node.replica, now: () => node.now, wake, wakeForWrites: wake };
  const driver = host as unknown as Driver;
  const participant = new Participant({ driver, disk: undefined, rules: new LogoutRules([]) });
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  return { driver, participant, log, node: `node-${node.index}` };
}

test("logout --all names a member that peers list and that the node has not met", async (t) => {
  const { cluster, started } = await unmetSite(t);
  assert.ok(cluster.advanceUntil(() => started.replica.state === "ready", 10_000));
  // A participant begins the logout by a real timer.
  t.mock.timers.reset();
  logoutPartsOf(cluster, cluster.node(1));
  const logOutAll = clusterLogouts(logoutPartsOf(cluster, started));
  let report = await logOutAll(0);
  while (report?.isOver === false) report = await logOutAll(report.job);
  assert.ok(report);
  assert.deepEqual([report.nodes, report.unreachable, report.complete], [2, ["node-2"], false]);
});
