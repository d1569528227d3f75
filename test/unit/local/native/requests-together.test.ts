/** Requests that come in one piece are decoded together, and still served one after the other. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startServer } from "../../../../src/local/native/server.ts";
import { Verb } from "../../../../src/local/protocol/messages.ts";
import { serveFake, socketPathFor } from "../../../support/client/local-server.ts";
import { frameOf, helloFrame, RawClient } from "../../../support/client/raw-client.ts";
import { limits } from "../../../support/limits.ts";
import { LoneReplica } from "../../../support/replica/lone-replica.ts";
import { loneService } from "../../../support/replica/lone-service.ts";
import { until } from "../../../support/until.ts";

const get = (requestId: number, id: string) => frameOf([requestId, Verb.get, id]);
const creation = (id: string) => [Verb.create, id, {}, null, null];
const create = (requestId: number, id: string) => frameOf([requestId, ...creation(id)]);
const destroy = (requestId: number, id: string) => frameOf([requestId, Verb.destroy, id]);
const malformed = frameOf("no request");

async function replies(client: RawClient, count: number): Promise<unknown[][]> {
  const all: unknown[][] = [];
  while (all.length < count) all.push((await client.reply()) as unknown[]);
  return all;
}

test("each pipelined request sees the effects of earlier ones", async (t) => {
  const lone = new LoneReplica();
  lone.settle();
  const path = socketPathFor(t);
  const server = await startServer({ path, service: loneService(lone) });
  t.after(() => server.close());
  const client = await RawClient.greet(t, path);
  client.send(get(2, "a"), create(3, "a"), get(4, "a"), destroy(5, "a"), get(6, "a"));
  const isThere = (reply: unknown[] | undefined) => reply?.[2] !== null;
  const [before, , between, , after] = await replies(client, 5);
  assert.deepEqual([before, between, after].map(isThere), [false, true, false]);
});

test("requests after malformed bytes are not run", async (t) => {
  const { path, service } = await serveFake(t);
  const client = await RawClient.greet(t, path);
  await client.ask([2, ...creation("a")]);
  client.send(get(3, "a"), malformed, destroy(4, "a"));
  const [served, refused] = await replies(client, 2);
  assert.equal(served?.[0], 3);
  assert.deepEqual(refused?.slice(0, 3), [0, 1, "SESSIONCAST_PROTOCOL"]);
  await client.closed;
  assert.notEqual(service.get("a"), undefined);
});

test("an oversized frame is refused after the earlier requests are read", async (t) => {
  const { path, server } = await serveFake(t, { unsentBytesMax: 100_000 });
  const client = await RawClient.greet(t, path);
  await client.ask([2, Verb.create, "large", { a: Buffer.alloc(500_000) }, null, null]);
  const oversize = Buffer.alloc(4);
  oversize.writeUInt32BE(limits.localFrameBytesMax + 1);
  client.socket.pause();
  client.send(get(3, "large"), oversize);
  await until(() => server.counters.clientsPaused === 1);
  assert.equal(server.counters.refusals.oversizeFrame, 0);
  client.socket.resume();
  const [served, refused] = await replies(client, 2);
  assert.deepEqual([served?.[0], refused?.[0]], [3, 0]);
  assert.equal(server.counters.refusals.oversizeFrame, 1);
});

test("a hello may be pipelined with other requests", async (t) => {
  const { path } = await serveFake(t);
  const client = await RawClient.connect(t, path);
  client.send(helloFrame, create(2, "a"), get(3, "a"));
  const all = await replies(client, 3);
  assert.deepEqual(
    all.map(([requestId, status]) => [requestId, status]),
    [
      [1, 0],
      [2, 0],
      [3, 0],
    ],
  );
});
