import assert from "node:assert/strict";
import { once } from "node:events";
import { type TestContext, test } from "node:test";
import { type ClientOptions, createClient, isUnavailable } from "../../../src/client/connect.ts";
import { ackRequest } from "../../../src/client/request-arguments.ts";
import type { Lease } from "../../../src/local/service.ts";
import { serveFake, socketPathFor } from "../../support/client/local-server.ts";
import { served } from "../../support/client/served-client.ts";
import { limits } from "../../support/limits.ts";
import { eventually } from "../../support/until.ts";

const invalid = { code: "SESSIONCAST_INVALID" };
const notDone = { code: "SESSIONCAST_NOT_DONE", status: 503 };
const uncertain = { code: "SESSIONCAST_UNCERTAIN" };

function clientOf(t: TestContext, socket: string, options: ClientOptions = {}) {
  const client = createClient({ socket, timeoutMs: 60_000, ...options });
  t.after(() => client.close());
  return client;
}

async function faked(t: TestContext, options: ClientOptions = {}) {
  const fake = await serveFake(t);
  return { ...fake, client: clientOf(t, fake.path, options) };
}

function leaseWith(release: Lease["release"]) {
  return (_ids: readonly string[], done: (lease: Lease) => void) =>
    done({ isValid: () => true, release });
}

test("a counter is an integer whose lifetime is set only at creation", async (t) => {
  const { client } = await served(t, { nearCache: { maxCount: 9, maxBytes: "1MB" } });
  assert.equal(await client.increment("c", "n", { idleMs: 0, absoluteMs: "1m" }), 1);
  const { expiresAt } = (await client.get("c")) ?? {};
  assert.equal(await client.increment("c", "n", { by: -40, absoluteMs: "1h" }), -39);
  assert.equal(await client.increment("c", "n", { by: 2 ** 40 }), 2 ** 40 - 39);
  const counter = await client.get("c");
  assert.deepEqual([counter?.attributes, counter?.expiresAt], [{ n: 2 ** 40 - 39 }, expiresAt]);
  const unfit = { text: "1", half: 0.5, full: Number.MAX_SAFE_INTEGER };
  await client.set("c", unfit);
  for (const name of Object.keys(unfit)) await assert.rejects(client.increment("c", name), invalid);
  await assert.rejects(client.increment("c", "n", { by: 1.5 }), invalid);
  assert.deepEqual((await client.get("c"))?.attributes, unfit);
});

test("take returns a session once, and does not destroy a missing one", async (t) => {
  const { client, service } = await faked(t);
  await client.create("code", { user: "ada" }, { owner: "ada" });
  const [first, second] = await Promise.all([client.take("code"), client.take("code")]);
  assert.deepEqual([first?.attributes, first?.owner, second], [{ user: "ada" }, "ada", undefined]);
  assert.equal(service.calls.filter((call) => call === "destroy").length, 1);
});

test("a lock has one holder until it expires, and only the holder can extend or release it", async (t) => {
  const { client, service } = await faked(t);
  const ttlMs = 600_000;
  const first = await client.lock("job", { ttlMs });
  service.nowMs += ttlMs - 1;
  assert.equal(await first?.extend(), true);
  service.nowMs += ttlMs - 1;
  assert.equal(await client.lock("job", { waitMs: 10 }), undefined);
  service.nowMs += 2;
  const second = await client.lock("job", { ttlMs });
  assert.deepEqual([await first?.extend(), await first?.release()], [false, false]);
  assert.deepEqual([first?.signal.aborted, second?.signal.aborted], [true, false]);
  assert.deepEqual([await second?.release(), await second?.release()], [true, false]);
  const short = await client.lock("job", { ttlMs: 5 });
  await eventually(() => short?.signal.aborted === true, "the holder hears of the end");
});

test("withLock releases after an error, and reports a taken or lost lock", async (t) => {
  const { client, service } = await faked(t);
  const options = { ttlMs: 600_000, waitMs: 0 };
  await assert.rejects(
    client.withLock("job", () => Promise.reject(new RangeError()), options),
    RangeError,
  );
  const nested = () => client.withLock("job", () => assert.fail(), options);
  await assert.rejects(client.withLock("job", nested, options), { code: "SESSIONCAST_CONFLICT" });
  assert.equal(await client.withLock("job", () => 7, options), 7);
  const overrun = () => {
    service.nowMs += 600_001;
  };
  await assert.rejects(client.withLock("job", overrun, options), uncertain);
});

test("withLock extends its lock while the work goes on", async (t) => {
  const { client, service } = await faked(t);
  t.mock.timers.enable({ apis: ["setInterval"] });
  const work = async () => {
    for (let third = 0; third < 6; third++) {
      service.nowMs += 200_000;
      t.mock.timers.tick(200_000);
      await client.ping();
    }
    return client.lock("job");
  };
  assert.equal(await client.withLock("job", work, { ttlMs: 600_000 }), undefined);
});

test("errors distinguish a call that did nothing from one with an uncertain outcome", async (t) => {
  await assert.rejects(clientOf(t, socketPathFor(t)).increment("c", "n"), notDone);
  const { client, service } = await faked(t);
  service.lease = (_ids, done) => done(undefined);
  await assert.rejects(client.create("c", {}, { atomic: true }), notDone);
  assert.deepEqual(service.calls, []);
  service.lease = leaseWith((done) => done(false, 0));
  await assert.rejects(client.take("c"), notDone);
  await assert.rejects(client.increment("c", "n"), uncertain);
});

test("a call that did nothing is an outage, but no balancer is asked to repeat an uncertain one", async (t) => {
  await assert.rejects(clientOf(t, socketPathFor(t)).take("c"), isUnavailable);
  const { client, service } = await faked(t);
  service.lease = leaseWith((done) => done(false, 0));
  const error = await client.increment("c", "n").catch((thrown) => thrown);
  assert.deepEqual(
    [error.code, error.status, isUnavailable(error)],
    [uncertain.code, undefined, false],
  );
});

test("no balancer is asked to repeat the work that was done under a lock", async (t) => {
  const { client, service } = await faked(t);
  const lock = (await client.lock("job")) ?? assert.fail();
  service.lease = (_ids, done) => done(undefined);
  for (const call of [() => lock.extend(), () => lock.release()]) {
    const { code, status, statusCode } = await call().catch((thrown) => thrown);
    assert.deepEqual([code, status, statusCode], [notDone.code, undefined, undefined]);
  }
});

test("a call whose connection breaks is uncertain, and is not sent again", async (t) => {
  const { client, service, server, path } = await faked(t);
  service.lease = leaseWith(() => {});
  const rejected = assert.rejects(client.increment("c", "n"), uncertain);
  await eventually(() => service.count() === 1, "the increment has run");
  await server.close();
  await rejected;
  const connected = once(client, "connect");
  const next = await serveFake(t, { path });
  await Promise.all([connected, client.ping()]);
  assert.deepEqual(next.service.calls, []);
});

test("an atomic call outlasts the timeout of the client", async (t) => {
  const { client, service } = await faked(t, { timeoutMs: 300 });
  await eventually(() => client.ping().then(() => true), "the client is connected");
  const held: (() => void)[] = [];
  service.lease = leaseWith((done) => held.push(() => done(true, 1)));
  service.unknown.set("far", () => {});
  const sum = client.increment("c", "n");
  const plain = assert.rejects(client.get("far"), { code: "SESSIONCAST_TIMEOUT" });
  // The answer to this shows that the sidecar is alive.
  await Promise.all([client.ping().catch(() => {}), plain]);
  await eventually(() => held.length === 1, "the increment has run");
  held[0]?.();
  assert.equal(await sum, 1);
});

test("requests overtake writes that wait for peers, until too many wait [slow]", async (t) => {
  const { client, service } = await faked(t);
  const waiting: ((peers: number) => void)[] = [];
  service.replicate = (_ack, done) => waiting.push((peers) => done(peers, true)) > 0;
  const first = client.create("s", { a: 1 }, { ack: "all" });
  assert.deepEqual((await client.get("s"))?.attributes, { a: 1 });
  const countMax = limits.localWaitingBytesMax / limits.localWaitingBytes + 1;
  const more = Array.from({ length: countMax + 99 }, () => client.touch("s", { ack: "all" }));
  await eventually(() => waiting.length >= countMax, "the limit is reached");
  assert.equal(waiting.length, countMax);
  service.replicate = (_ack, done) => {
    done(2, true);
    return true;
  };
  for (const done of waiting) done(2);
  const results = await Promise.all([first, ...more]);
  assert(results.every(({ confirmations }) => confirmations === 2));
});

test("each write but touch waits for all nodes, unless its ack is local", async (t) => {
  const { client, service } = await faked(t);
  const [replicate, lease] = [t.mock.method(service, "replicate"), t.mock.method(service, "lease")];
  const writeAll = async (options: { ack?: "local" }) => {
    await client.create("s", { a: 1 }, { owner: "ada", ...options });
    await client.set("s", { a: 2 }, options);
    await client.patch("s", { set: { a: 3 }, ...options });
    await client.touch("s", options);
    await client.rotate("s", "next", options);
    await client.destroy("next", options);
    await client.destroyAll({ owner: "ada", ...options });
    return replicate.mock.calls.map((call) => call.arguments[0].peers);
  };
  assert.deepEqual(await writeAll({ ack: "local" }), []);
  // The create waits for all nodes when it releases its lease.
  assert.deepEqual(await writeAll({}), Array(5).fill("all"));
  assert.equal(lease.mock.callCount(), 1);
});

test("create checks the whole cluster, unless the caller names an ack or declines that", async (t) => {
  const { client, service } = await faked(t);
  const { mock } = t.mock.method(service, "lease");
  const plain = [
    { atomic: false },
    { ack: "local" },
    { ack: "all" },
    { ack: "all", ackTimeoutMs: 50 },
  ] as const;
  for (const [at, options] of plain.entries()) await client.create(`plain-${at}`, {}, options);
  await client.issue({}, "1h");
  assert.equal(mock.callCount(), 0);
  const atomic = [
    {},
    { ack: undefined },
    { ackTimeoutMs: 50 },
    { ack: "all", atomic: true },
  ] as const;
  for (const [at, options] of atomic.entries()) await client.create(`atomic-${at}`, {}, options);
  assert.equal(mock.callCount(), atomic.length);
});

test("in an outage, a create without options fails like any write, with status 503", async (t) => {
  const outage = { code: "SESSIONCAST_UNAVAILABLE", status: 503 };
  await assert.rejects(clientOf(t, socketPathFor(t)).create("s", {}), outage);
  const { client, service } = await faked(t);
  service.lease = (_ids, done) => done(undefined);
  await assert.rejects(client.create("s", {}), outage);
  service.lease = leaseWith((done) => done(false, 0));
  await assert.rejects(client.create("s", {}), outage);
});

test("ifStamp checks the whole cluster, unless the caller declines that", async (t) => {
  const { client, service } = await faked(t);
  const { mock } = t.mock.method(service, "lease");
  let { stamp } = await client.create("seat", { seats: 9 }, { atomic: false });
  const leases: number[] = [];
  for (const options of [{ atomic: false }, { ack: "local" }, {}, { ack: "all" }] as const) {
    const set = { seats: leases.length };
    ({ stamp } = await client.patch("seat", { set, ifStamp: stamp, ...options }));
    leases.push(mock.callCount());
  }
  assert.deepEqual(leases, [0, 0, 1, 2]);
});

test("the client's timeout bounds only a wait for a number of nodes", () => {
  assert.deepEqual(ackRequest("destroy()", {}, 1), {
    peers: "all",
    timeoutMs: limits.confirmMsMax,
  });
  assert.equal(ackRequest("destroy()", { ackTimeoutMs: 2_000 }, 1_000)?.timeoutMs, 2_000);
  assert.throws(() => ackRequest("destroy()", { ack: 1, ackTimeoutMs: 2_000 }, 1_000), invalid);
});

test("token writes wait for all nodes by default", async (t) => {
  const { client, service } = await faked(t);
  const { mock } = t.mock.method(service, "replicate");
  const token = await client.issue({}, "1h");
  await client.revoke((await client.renew(token, "1h")) ?? "");
  assert.equal(mock.callCount(), 4);
  await client.revoke(await client.issue({}, "1h", { ack: "local" }), { ack: "local" });
  assert.equal(mock.callCount(), 4);
});
