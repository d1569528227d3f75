/**
 * Shows limits that config/manual/reference/failure-cases.md admits. Each test is named after its row.
 * If one fails because the product has become better, correct the row.
 */
import assert from "node:assert/strict";
import type { Socket } from "node:net";
import { type TestContext, test } from "node:test";
import { setImmediate, setImmediate as turn } from "node:timers/promises";
import { formatStory } from "../../../../src/cli/commands/why/story.ts";
import { ackOfAll } from "../../../../src/core/consistency/write-barrier.ts";
import { StoryTeller } from "../../../../src/daemon/stats/session-story.ts";
import type { Driver } from "../../../../src/net/driver.ts";
import { FakeSocket } from "../../../support/client/fake-socket.ts";
import { noiseBytes } from "../../../support/generators/noise.ts";
import { encodeCommand } from "../../../support/redis/redis-replies.ts";
import { takeOverRenewals, virtualRedis } from "../../../support/redis/virtual-redis.ts";
import { virtualService } from "../../../support/replica/virtual-service.ts";

const session = "PHPREDIS_SESSION:qh5da4tfrtmump8h1tc2bvout8";
const lock = `${session}_LOCK`;

/** Three nodes, of which two are the minimum. A partition cuts off one that is not the coordinator. */
function majoritySite(t: TestContext) {
  const { cluster, sides, serve } = virtualRedis(t, {}, { nodes: 3, replica: { nodesMin: 2 } });
  const isCoordinator = ({ node: { replica } }: (typeof sides)[0]) =>
    replica.leases.coordinator === replica.boot;
  const [near, far] = isCoordinator(sides[1]) ? [sides[1], sides[0]] : sides;
  const { node, server } = far;

  /** The partition begins when the node has run the commands, and before it has sent their writes. */
  async function cutOffDuring(...commands: string[][]): Promise<void> {
    const before = node.digest;
    cluster.linked = (from, to) => node.digest === before || ![from, to].includes(node.index);
    const socket = new FakeSocket(true, () => {});
    server.accept(socket as unknown as Socket);
    socket.emit("data", Buffer.concat(commands.map(encodeCommand)));
    for (let left = 500; left > 0; left--) {
      await turn();
      cluster.advance(10);
    }
    assert.notEqual(node.digest, before, "the commands have run");
    assert.equal(socket.writable, false, "the client is told that the outcome is unknown");
  }

  /** Ends the partition, and returns the values of these keys, on which all nodes have to agree. */
  async function merged(...keys: string[]) {
    cluster.linked = () => true;
    cluster.advance(10_000);
    assert(cluster.converged);
    return serve(cluster.node(2)).pipeline(keys.map((key) => ["GET", key]));
  }

  return { majority: near.connect(), cutOffDuring, merged };
}

test("half-transaction: a later write replaces one key of a transaction that was cut off", async (t) => {
  const { majority, cutOffDuring, merged } = majoritySite(t);
  await cutOffDuring(["MULTI"], ["DECRBY", "from", "10"], ["INCRBY", "to", "10"], ["EXEC"]);
  assert.equal(await majority("INCR", "from"), ":1");
  // The whole transaction would give -9 and 10, and none of it 1 and nothing.
  assert.deepEqual(await merged("from", "to"), ["1", "10"]);
});

for (const sentMax of [2, 4, 100]) {
  test(`a node that dies after ${sentMax} datagrams leaves all of a transaction or nothing`, async (t) => {
    const { cluster, sides, two } = virtualRedis(t);
    const { node, server } = sides[0];
    const keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
    const writes = keys.map((key, at) => ["SET", key, noiseBytes(at, 500).toString("hex")]);
    const before = node.digest;
    let sent = 0;
    cluster.linked = (from) => from !== node.index || node.digest === before || sent++ < sentMax;
    const socket = new FakeSocket(true, () => {});
    server.accept(socket as unknown as Socket);
    socket.emit("data", Buffer.concat([["MULTI"], ...writes, ["EXEC"]].map(encodeCommand)));
    for (let left = 20; left > 0; left--) {
      await turn();
      cluster.advance(1);
    }
    assert.notEqual(node.digest, before);
    node.kill();
    cluster.advance(10_000);
    assert.equal(await two("EXISTS", ...keys), sentMax === 100 ? ":8" : ":0");
  });
}

test("late-delete: a compare-and-delete that was cut off removes the value of a later swap", async (t) => {
  const { majority, cutOffDuring, merged } = majoritySite(t);
  await majority("SET", "token", "old");
  await cutOffDuring(["DELEX", "token", "IFEQ", "old"]);
  assert.equal(await majority("SET", "token", "new", "IFEQ", "old"), "+OK");
  assert.deepEqual(await merged("token"), [null]);
});

test("delete-wins: a DEL beats the other side's later SET, unless that SET creates the key", async (t) => {
  const { cluster, sides, one, two } = virtualRedis(t);
  const keys = ["deleted", "overwritten", "recreated"];
  for (const key of keys) await one("SET", key, "old");
  cluster.linked = () => false;
  cluster.advance(4_000);
  await one("DEL", "deleted", "recreated");
  await one("SET", "overwritten", "earlier");
  cluster.advance(2_000);
  await two("DEL", "recreated");
  for (const key of keys) assert.equal(await two("SET", key, "later"), "+OK");
  cluster.linked = () => true;
  cluster.advance(10_000);
  for (const { pipeline } of sides)
    assert.deepEqual(await pipeline(keys.map((key) => ["GET", key])), [null, "later", "later"]);
});

for (const [askedS, leftS] of [
  [10, 7],
  [30, 30],
  [300, 300],
  [3_600, 600],
] as const) {
  test(`lapsed-lock: a lock that was taken for ${askedS} s ends ${leftS} s after a planned stop [slow]`, async (t) => {
    const { cluster, sides, one, two } = virtualRedis(t);
    const { node, server } = sides[1];
    const renew = takeOverRenewals(server);
    await two("SET", lock, "container|7", "NX", "EX", askedS);
    for (const _ of [1, 2]) {
      cluster.advance(1_500);
      renew();
    }
    await server.close();
    node.leave();
    cluster.advance(3_000);
    node.start();
    cluster.advance(1_000 * leftS - 3_500);
    assert.equal(await one("SET", lock, "rival", "NX", "EX", askedS), null);
    cluster.advance(1_000);
    assert.equal(await one("SET", lock, "rival", "NX", "EX", askedS), "+OK");
  });
}

test("slow-restart: while a starved node restarts, another refuses ids that it does not know [slow]", (t) => {
  const { cluster } = virtualRedis(t, {}, { nodes: 3 });
  const [writer, reader, starved] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  let count = 0;
  const logIn = (node: typeof writer) => {
    const service = virtualService(cluster, node);
    const id = `user-${count++}`;
    service.create(id, [{ name: "v", value: "\x01" }], { idleMs: 600_000, absoluteMs: 0 });
    service.replicate(ackOfAll, () => {});
    return id;
  };
  const known = logIn(writer);
  // The starved node reads its datagrams late. Only those that waited in a pause have an arrival time.
  const deliver = starved.deliver.bind(starved);
  starved.deliver = (bytes, from, via, arrivalMs) => {
    if (arrivalMs !== undefined) deliver(bytes, from, via, arrivalMs);
    else cluster.at(cluster.nowMs + 800, () => deliver(bytes, from, via));
  };
  /** The starved node runs for a tenth of the time. Returns how the reader's lookups have failed. */
  const failuresIn = (seconds: number) => {
    const lookups: Record<"held" | "unknown", () => string | undefined>[] = [];
    for (let left = 10 * seconds; left > 0; left--) {
      if (!starved.isPaused) {
        logIn(starved);
        cluster.advance(20);
        starved.pause(290, "both", 1_000);
      }
      logIn(writer);
      lookups.push({ held: reader.resolve(known), unknown: reader.resolve(`visitor-${count}`) });
      cluster.advance(100);
    }
    const failuresOf = (ends: (string | undefined)[]) => [
      ...new Set(ends.filter((end) => end !== undefined && end !== "known")),
    ];
    return {
      held: failuresOf(lookups.map(({ held }) => held())),
      unknown: failuresOf(lookups.map(({ unknown }) => unknown())),
    };
  };
  assert.deepEqual(failuresIn(12), { held: [], unknown: [] });
  starved.start();
  assert.deepEqual(failuresIn(20), { held: [], unknown: ["maybe_elsewhere"] });
});

test("reused-id: after a logout, why shows the session that PHP starts under the same id", async (t) => {
  const { cluster, sides } = virtualRedis(t);
  const { node } = sides[1];
  const driver = { replica: node.replica, now: () => node.now, wake() {} } as Driver;
  const self = { name: "app-2", boot: node.replica.boot };
  const teller = new StoryTeller(driver, self, { note: () => {}, isSession: () => true });
  const why = async () => {
    const told = teller.tell(session);
    let isTold = false;
    void told.then(() => {
      isTold = true;
    });
    // The answer takes several rounds with the peers.
    while (!isTold) {
      cluster.advance(10);
      await setImmediate();
    }
    const story = await told;
    const text = formatStory({ ...story }, { id: session, isFull: true, nowMs: node.now.wallMs });
    return { text, createdMs: story.created?.atMs ?? 0 };
  };
  const request = (...last: string[]) => sides[0].pipeline([["GET", session], last]);
  await request("SETEX", session, "1440", "user|ada");
  cluster.advance(2_000);
  const logoutMs = node.now.wallMs;
  await request("DEL", session);
  assert.match((await why()).text, /was destroyed/);
  // The browser still has its cookie, and the login form stores a token.
  await request("SETEX", session, "1440", "csrf|1");
  const { text, createdMs } = await why();
  assert.match(text, /is active/);
  assert(createdMs > logoutMs, "the time of creation shows that it is a new session");
});
