/** The verbs `load`, `replace` and `end`, from the client to a replica. */
import assert from "node:assert/strict";
import { subscribe, unsubscribe } from "node:diagnostics_channel";
import { type TestContext, test } from "node:test";
import { inspect } from "node:util";
import {
  aliasNotePrefix,
  cutoffName,
  cutoffNoteId,
  endName,
  returnedMarkName,
} from "../../../../src/base/stored-names.ts";
import { type Client, connect } from "../../../../src/client/connect.ts";
import { parseStamp } from "../../../../src/client/stamp-text.ts";
import {
  end,
  isSession,
  load,
  type OldSession,
  replace,
} from "../../../../src/client/store-calls.ts";
import { asLoad } from "../../../../src/client/store-switches.ts";
import { startServer } from "../../../../src/local/native/server.ts";
import { socketPathFor } from "../../../support/client/local-server.ts";
import { served } from "../../../support/client/served-client.ts";
import { MemoryBacking } from "../../../support/replica/memory-backing.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import { virtualService } from "../../../support/replica/virtual-service.ts";

const conflict = { code: "SESSIONCAST_CONFLICT" };
const idleMs = 60_000;

const read = (client: Client, id: string, renews = false) =>
  load(client, id, { [asLoad]: { renews } } as object);

function login(client: Client, oldId: string, id: string, old: Partial<OldSession> = {}) {
  const none = { ifMark: undefined, ifStamp: undefined, alias: undefined };
  const usual = { oldId, loadedStamp: undefined, needs: "user", ...none } as const;
  return replace(client, id, {}, {}, { ...usual, ...old });
}

test("a load renews if it is asked to, but not past the session's fixed end", async (t) => {
  const { client, lone } = await served(t);
  const beganMs = lone.now.wallMs;
  await client.create("s", { [endName]: beganMs + idleMs + 25_000 }, { idleMs });
  const lastsMs = async (renews: boolean) => {
    lone.pass(10_000);
    const found = await read(client, "s", renews);
    assert(isSession(found));
    return Number(found.expiresAt) - beganMs;
  };
  const found = [await lastsMs(false), await lastsMs(true), await lastsMs(true)];
  assert.deepEqual(found, [idleMs, idleMs + 20_000, idleMs + 20_000]);
});

test("the reason of an end decides what a miss tells, and whether successors end", async (t) => {
  const { client, lone } = await served(t);
  const miss = (replacedAgoMs?: number) => ({ replacedAgoMs, mayBeImported: false });
  for (const reason of ["revocation", "logout", "replacement"] as const) {
    await client.create(reason, {});
    assert.equal((await end(client, reason, reason, {})).applied, true);
    lone.pass(700);
    assert.deepEqual(await read(client, reason), miss(reason === "replacement" ? 700 : undefined));

    await client.create("old", {});
    await login(client, "old", `after ${reason}`);
    assert.equal((await end(client, "old", reason, {})).applied, false);
    assert.equal(isSession(await read(client, `after ${reason}`)), reason !== "logout");
  }
});

test("a login whose session was loaded before the cutoff writes nothing", async (t) => {
  const { client } = await served(t);
  const [before, after] = [await client.create("old", {}), await client.create("later", {})];
  await client.create(cutoffNoteId, { [cutoffName]: parseStamp("", after.stamp ?? "").time });
  const alias = { id: `${aliasNotePrefix}a`, idleMs };
  const terms = { needs: "nothing", alias } as const;
  const late = await login(client, "old", "new", { ...terms, loadedStamp: before.stamp });
  assert.deepEqual(
    [late.applied, await client.get("new"), await client.get(alias.id)],
    [false, undefined, undefined],
  );
  assert((await login(client, "later", "a", { ...terms, loadedStamp: after.stamp })).applied);
  assert((await login(client, "none", "b", terms)).applied);
});

test("the alias names the last successor, and a refused login leaves it alone", async (t) => {
  const { client, lone, server } = await served(t);
  const terms = { needs: "session", alias: { id: `${aliasNotePrefix}a`, idleMs } } as const;
  await client.create("old", {});
  await login(client, "old", "first", terms);
  await login(client, "first", "second", terms);
  assert(lone.replica.store.peek(terms.alias.id)?.has(returnedMarkName));
  await assert.rejects(login(client, "old", "refused", terms), conflict);
  assert.equal(server.counters.refusals.sessionEnded, 1);
  const note = await client.get(terms.alias.id);
  assert.deepEqual(
    [note?.attributes, note?.expiresAt],
    [{ id: "second" }, lone.now.wallMs + idleMs],
  );
  assert.equal(await client.count(), 1);
});

test("after logging out everywhere else, the id from before cannot log in again", async (t) => {
  const { client } = await served(t);
  const { stamp: loadedStamp } = await client.create("old", {});
  await login(client, "old", "new", { loadedStamp });
  await client.destroyAll({ owner: "ada", except: "new" });
  await assert.rejects(login(client, "old", "thief", { loadedStamp }), conflict);
  assert(await client.get("new"));
});

test("no reply, error or trace about a replaced id has its successor", async (t) => {
  const { client } = await served(t);
  const seen: unknown[] = [];
  const note = (message: unknown) => void seen.push(message);
  for (const event of ["start", "end", "asyncEnd", "error"]) {
    subscribe(`tracing:sessioncast:request:${event}`, note);
    t.after(() => unsubscribe(`tracing:sessioncast:request:${event}`, note));
  }
  await client.create("old", {});
  await login(client, "old", "the successor");
  await login(client, "old", "the successor").catch(note);
  await login(client, "old", "other", { needs: "session" }).catch(note);
  seen.push(await read(client, "old"), await end(client, "old", "logout", {}));
  const text = inspect(seen, { depth: 9, showHidden: true, maxArrayLength: null });
  assert.match(text, /operation: 'create'.*the session to replace has ended/s);
  assert.doesNotMatch(text, /the successor/);
});

/** Ada has logged in twice. Then all nodes have restarted, so that only the backing store knows of that. */
async function coldCache(t: TestContext): Promise<Client> {
  const { cluster, nodes } = commandCluster({ backing: new MemoryBacking() });
  const [{ replica, now }, cache] = nodes;
  const lifetime = { idleMs: 0, absoluteMs: 0 };
  const terms = { loadedTime: 1, needs: "user", ifMark: undefined, ifStamp: undefined } as const;
  replica.sessions.create("old", [], lifetime, now);
  replica.replacements.replace("first", [], lifetime, { oldId: "old", ...terms }, now);
  replica.replacements.replace("step", [], lifetime, { oldId: "first", ...terms }, now);
  nodes[0].wake();
  cluster.advance(5_000);
  for (const node of nodes) node.kill();
  cluster.startAll();
  cluster.advance(10_000);
  assert.equal(cache.replica.store.recordCount, 0);

  const path = socketPathFor(t);
  const server = await startServer({ service: virtualService(cluster, cache), path });
  const client = await connect({ socket: path, timeoutMs: 60_000 });
  const clock = setInterval(() => cluster.advance(1), 1);
  t.after(() => client.close().then(() => server.close()));
  t.after(() => clearInterval(clock));
  return client;
}

test("a cache loads the chain of successors for a second click", async (t) => {
  assert((await login(await coldCache(t), "old", "second")).applied);
});

test("a cache loads the chain of successors for a logout", async (t) => {
  const client = await coldCache(t);
  await end(client, "old", "logout", {});
  assert.equal(await client.get("step"), undefined);
});

test("a cache tells that an id was replaced, although it does not hold the successor", async (t) => {
  const found = await read(await coldCache(t), "old");
  assert(!isSession(found) && found.replacedAgoMs !== undefined);
});
