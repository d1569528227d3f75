/** No login from before `logout --all` returns: by a new id, by a slow request, or from a disk. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createLog } from "../../../src/daemon/log/log.ts";
import {
  clusterLogouts,
  type LogoutReport,
} from "../../../src/daemon/logout-all/cluster-logout.ts";
import { limits } from "../../../src/daemon/logout-all/limits.ts";
import { type Order, Participant } from "../../../src/daemon/logout-all/participant.ts";
import { SessionDisk } from "../../../src/daemon/storage/session-disk.ts";
import { Directory } from "../../../src/disk/directory.ts";
import { kindOf, LogoutRules } from "../../../src/local/redis/key-facts.ts";
import { limits as redisLimits } from "../../../src/local/redis/limits.ts";
import type { Driver } from "../../../src/net/driver.ts";
import { stampsPerMs, stampTimeOf } from "../../../src/session/stamp.ts";
import { testKey } from "../../support/generators/test-keys.ts";
import { virtualRedis } from "../../support/redis/virtual-redis.ts";
import { diskCluster } from "../../support/replica/disk-blocks.ts";
import { until } from "../../support/until.ts";
import type { VirtualNode } from "../../support/virtual-cluster.ts";

const log = createLog({ level: "error", write: assert.fail, now: Date.now });
const uuid = "3f2c9a1e-7b5d-4046-af91-8d2e6c0b7a54";
/** Keys with a random id in this namespace are sessions, and have no logout rule. */
const unruled = "satoken:login:session:";
const lifetime = { idleMs: 0, absoluteMs: 0 };

function driverOf(node: VirtualNode): Driver {
  const wake = () => node.wake();
  const host = { replica: node.replica, now: () => node.now, wake, wakeForWrites: wake };
  return host as unknown as Driver;
}

/** Two virtual nodes. `diskOf` gives the second one a disk. */
function site(t: TestContext, diskOf?: (driver: Driver) => SessionDisk) {
  const made = virtualRedis(t);
  const { cluster, sides } = made;
  const partsOf = ({ node, service }: (typeof sides)[0], disk?: SessionDisk) => {
    const driver = driverOf(node);
    const participant = new Participant({ driver, disk, rules: new LogoutRules() });
    return { node, driver, participant, service: participant.guard(service) };
  };
  const [first, second] = [partsOf(sides[0]), partsOf(sides[1], diskOf?.(driverOf(sides[1].node)))];
  const ask = clusterLogouts({ ...first, node: "node-1", log });
  async function logOutAll(): Promise<LogoutReport> {
    let report: LogoutReport | undefined;
    const follow = async (): Promise<void> => {
      while (!report?.isOver) report = await ask(report?.job ?? 0);
    };
    for (void follow(); !report?.isOver; await turn()) cluster.advance(0.05);
    return report;
  }
  /** A cutoff that both nodes have passed, without the wait of a whole run. */
  function cutOff(...ids: string[]): void {
    const cutoff = first.node.replica.writer.stamp(first.node.now.wallMs).time;
    first.participant.follow({ cutoff });
    for (const id of ids) first.service.check(id);
    cluster.advance(100);
  }
  return { ...made, first, second, logOutAll, cutOff };
}

test("a session gets no id that begins after an announced cutoff, though no order has come", (t) => {
  const { cluster, first, second } = site(t);
  first.service.create("id-0", [], lifetime);
  cluster.advance(100);
  const cutoff = stampTimeOf(cluster.now.wallMs + 250);
  for (const { participant } of [first, second]) participant.expect(cutoff);
  let moves = 0;
  for (const side of Array.from({ length: 10 }, () => [first, second]).flat()) {
    side.service.check(`id-${moves}`);
    // The cutoff passes within this command.
    const now = { ...side.node.now, wallMs: side.node.now.wallMs + 50 };
    const { stamp } = side.node.replica.sessions.rotate(`id-${moves}`, `id-${moves + 1}`, now);
    if (stamp === undefined) break;
    assert(stamp.time < cutoff);
    moves += 1;
    side.node.wake();
    cluster.advance(40);
  }
  assert(moves > 2 && moves < 20, `${moves} moves`);
  first.participant.follow({ cutoff });
  first.service.create("new", [], lifetime);
  cluster.advance(100);
  second.service.check("new");
  assert.notEqual(second.service.get("new"), undefined);
});

test("a command of Redis that has waited finds its key ended", async (t) => {
  const { first, one } = site(t);
  await one("SET", uuid, "ada");
  first.participant.follow({ cutoff: first.node.replica.writer.stamp(0).time });
  assert.equal(first.service.keys.lookUp(uuid, true)?.isVisible, false);
});

/** Lets a node give a session a new id just after a cutoff that it has yet to hear of. */
function moveAfter({ replica, now }: VirtualNode, cutoff: number): void {
  const wallMs = now.wallMs + (cutoff - stampTimeOf(now.wallMs)) / stampsPerMs + 1;
  assert(replica.sessions.rotate("old", "moved", { ...now, wallMs }).applied);
}

test("if a node hears of the cutoff too late, a later one is chosen", async (t) => {
  const { first, second, logOutAll } = site(t);
  first.service.create("old", [], lifetime);
  const { participant } = second;
  const expect = participant.expect.bind(participant);
  t.mock.method(participant, "expect").mock.mockImplementationOnce((cutoff) => {
    moveAfter(second.node, cutoff);
    expect(cutoff);
  });
  assert.equal((await logOutAll()).complete, true);
  assert.deepEqual(
    [first.service.get("moved"), second.service.get("moved")],
    [undefined, undefined],
  );
});

test("a node that hears of every cutoff too late is unfinished", async (t) => {
  const { second, logOutAll } = site(t);
  t.mock.property(limits, "logoutAllLeadsMs", [1, 2]);
  t.mock.method(second.node.replica.writer, "expectCutoff", () => false);
  const { complete, unfinished } = await logOutAll();
  assert.deepEqual([complete, unfinished.length], [false, 1]);
});

test("a node that turns out late after the walk is unfinished, and nobody is logged out twice", async (t) => {
  const { first, second, logOutAll } = site(t);
  const { participant } = second;
  const follow = participant.follow.bind(participant);
  t.mock.method(participant, "follow", (order: Order) => {
    if (order.walker === undefined) return follow(order);
    first.service.create("since", [], lifetime);
    return { ...follow(order), isLate: true };
  });
  const expect = t.mock.method(participant, "expect");
  const { complete, unfinished } = await logOutAll();
  assert.deepEqual([complete, unfinished.length, expect.mock.callCount()], [false, 1, 1]);
  assert.notEqual(first.service.get("since"), undefined);
});

test("it is complete once a peer has synced the logouts, and not if that disk fails", async (t) => {
  const path = mkdtempSync(join(tmpdir(), "logout-all-"));
  let disk: SessionDisk | undefined;
  const { cluster, first, second, logOutAll } = site(t, (driver) => {
    disk = new SessionDisk({
      path,
      access: { mode: 0o600, directoryMode: 0o700, insecureDirectory: false, key: "directory" },
      flushMs: 3_600_000,
      driver,
      cluster: diskCluster,
      keys: { identity: testKey(0), use: testKey(1), open: [] },
      log,
    });
    return disk;
  });
  t.after(async () => {
    await disk?.close();
    rmSync(path, { recursive: true });
  });
  disk?.open();
  await until(() => disk?.isKeeping === true);
  first.service.create("one", [], lifetime);
  cluster.advance(100);
  assert.equal((await logOutAll()).complete, true);
  assert.deepEqual([disk?.stats.pendingBytes, disk?.stats.pendingMs], [0, 0]);

  first.service.create("two", [], lifetime);
  cluster.advance(100);
  t.mock.method(Directory.prototype, "perform", async () => {
    throw Object.assign(new Error("full"), { code: "ENOSPC", errno: -28, syscall: "write" });
  });
  const { complete, unfinished, otherKeys } = await logOutAll();
  assert.deepEqual([complete, unfinished.length, otherKeys], [false, 1, 1]);
  assert.equal(second.service.get("two"), undefined);
});

const saves: readonly (readonly string[])[] = [
  ["SET KEY ada EX 600"],
  ["SETEX KEY 600 ada"],
  ["MSET KEY ada"],
  ["GETSET KEY ada"],
  ["APPEND KEY ada"],
  ["HSET KEY user ada", "EXPIRE KEY 600", "HSET KEY role admin"],
  ["MULTI", "DEL KEY", "HSET KEY user ada", "EXEC"],
  ["SET temporary ada", "RENAME temporary KEY"],
  ["EVAL return(redis.call('set',KEYS[1],'{user:7}')) 1 KEY"],
];

test("a write to a session without a rule is dropped until a client has found it missing [slow]", async (t) => {
  const { one, two, sides, cutOff } = site(t);
  const keys = saves.map((_, at) => `${unruled}${uuid.slice(0, -2)}${at + 10}`);
  const save = async (at: number) => {
    for (const line of saves[at] ?? [])
      await two(...line.replace(/\bKEY\b/, keys[at] ?? "").split(" "));
  };
  for (const at of keys.keys()) await save(at);
  cutOff(...keys);
  for (const [at, key] of keys.entries()) {
    await save(at);
    assert.equal(await one("EXISTS", key, "temporary"), ":0", saves[at]?.join());
    assert.equal(await sides[1].connect()("EXISTS", key), ":0");
    await save(at);
    assert.equal(await one("EXISTS", key), ":1", saves[at]?.join());
  }
  cutOff(...keys);
  await save(0);
  assert.equal(await one("EXISTS", ...keys), ":0", "a miss counts for one logout");
  assert.equal(sides[1].server.parts.sessions.dropped.all[0]?.rule, "logout --all");
});

test("a key that is a session only by a guess takes the write of a new login at once", async (t) => {
  const { cluster, one, two, first, cutOff } = site(t);
  const keys = { probableSession: uuid, possibleSession: `otp:${uuid}`, token: `reset:${uuid}` };
  await one("SET", keys.probableSession, "ada", "EX", 3_600);
  await one("SET", keys.possibleSession, "ada", "EX", 300);
  await one("SET", keys.token, "ada", "NX", "EX", 900);
  cluster.advance(60_000);
  await one("SET", keys.probableSession, "ada again", "EX", 3_600);
  for (const [kind, key] of Object.entries(keys)) {
    const record = first.node.replica.store.peek(key) ?? assert.fail();
    assert.equal(kindOf(record, new LogoutRules()), kind);
    cutOff(key);
    assert.equal(await one("EXISTS", key), ":0", kind);
    await two("SET", key, "new", "EX", 300);
    assert.equal(await one("GET", key), "new", kind);
  }
});

test("other writes go on: to other keys, to an index or a counter, of a new key, and after a slow request's time", async (t) => {
  const { cluster, two, cutOff } = site(t);
  const writes = [
    ["SET", "cache:home", "page"],
    ["HSET", `user:${uuid}`, "token", "new"],
    ["SADD", `user_sessions:${uuid}`, "7"],
    ["SADD", `${unruled}tokens:${uuid}`, uuid],
    ["RPUSH", `${unruled}logins:${uuid}`, uuid],
    ["HSET", `${unruled}refresh_tokens:${uuid}`, uuid, "firefox"],
    ["HINCRBY", `${unruled}usage:${uuid}`, "requests", "1"],
    ["ZADD", `${unruled}window:${uuid}`, "1", "1"],
    ["SET", `${unruled}once:${uuid}`, "{}", "NX"],
    ["INCR", `${unruled}tries:${uuid}`],
  ] as const;
  const keys = writes.map(([, key]) => key);
  const late = unruled + uuid;
  const deleted = `${unruled}deleted:${uuid}`;
  for (const write of [...writes, ["SET", late, "ada"], ["SET", deleted, "ada"]])
    await two(...write);
  await two("DEL", deleted);
  cutOff(...keys, late, deleted);
  for (const write of [...writes, ["SET", deleted, "ada"]]) await two(...write);
  assert.equal(await two("EXISTS", ...keys, deleted), `:${keys.length + 1}`);
  cluster.advance(redisLimits.redisSlowRequestMsMax);
  await two("SET", late, "bob");
  assert.equal(await two("GET", late), "bob");
});
