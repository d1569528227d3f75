/** The client's writes that wait for all nodes, and its atomic calls, on sealed sidecars with loss. */
import { strict as assert } from "node:assert";
import { after, before, test } from "node:test";
import type { Client, SessioncastError } from "../../../src/client/connect.ts";
import { ProcessCluster } from "../../support/processes/sidecar-process.ts";

const all = { ack: "all" } as const;
let cluster: ProcessCluster;
let clients: Client[];

before(async () => {
  cluster = await ProcessCluster.sealed();
  const lossy = { SESSIONCAST_GOSSIP_FAULT_DROP_RATE: "0.05" };
  clients = [];
  for (const name of ["a", "b", "c"]) {
    clients.push(await (await cluster.add(name, lossy).start()).client());
  }
  await cluster.converged();
});
after(() => cluster.close());

function on(turn: number): Client {
  return clients[turn % clients.length] as Client;
}

function everywhere<T>(call: (client: Client) => Promise<T>): Promise<T[]> {
  return Promise.all(clients.map(call));
}

function isApplied(write: Promise<unknown>): Promise<boolean> {
  const refused = (error: SessioncastError) => {
    assert.equal(error.code, "SESSIONCAST_CONFLICT");
    return false;
  };
  return write.then(() => true, refused);
}

test('after each kind of write with ack: "all", every node shows it', async () => {
  const shown = async (id: string, expected: object | undefined) => {
    const found = await everywhere(async (client) => (await client.get(id))?.attributes);
    assert.deepEqual(found, [expected, expected, expected]);
  };
  for (let turn = 0; turn < 20; turn++) {
    const [id, newId, other] = [`old-${turn}`, `new-${turn}`, `other-${turn}`];
    await on(turn).create(id, { a: 1 }, all);
    await shown(id, { a: 1 });
    await on(turn + 1).patch(id, { set: { b: 2 }, ...all });
    await shown(id, { a: 1, b: 2 });
    await on(turn + 2).rotate(id, newId, all);
    await Promise.all([shown(id, undefined), shown(newId, { a: 1, b: 2 })]);
    await on(turn).destroy(newId, all);
    await shown(newId, undefined);
    await on(turn + 1).set(other, { c: 3 }, { owner: other, ...all });
    await shown(other, { c: 3 });
    await on(turn + 2).destroyAll({ owner: other, ...all });
    await shown(other, undefined);
  }
});

test("increments on all nodes at once give each number once", async () => {
  const sums: number[] = [];
  await everywhere(async (client) => {
    for (let turn = 0; turn < 30; turn++) sums.push(await client.increment("counter", "n"));
  });
  const expected = Array.from({ length: 90 }, (_, index) => index + 1);
  assert.deepEqual(
    sums.toSorted((a, b) => a - b),
    expected,
  );
});

test("concurrent creates, conditional changes and takes each succeed on exactly one node", async () => {
  for (let turn = 0; turn < 15; turn++) {
    const id = `code-${turn}`;
    const created = await everywhere((each) => isApplied(each.create(id, {})));
    const ifStamp = (await on(turn).get(id))?.stamp;
    const change = { set: { turn }, ifStamp, atomic: true };
    const changed = await everywhere((each) => isApplied(each.patch(id, change)));
    const taken = await everywhere(async (each) => (await each.take(id))?.attributes);
    const winners = [created, changed, taken].map((results) => results.filter(Boolean));
    assert.deepEqual(winners, [[true], [true], [{ turn }]]);
  }
});

test("under a lock, nodes that read and then write lose nothing", async () => {
  await on(0).create("cart", { items: 0 }, all);
  const add = async (client: Client) => {
    const cart = await client.get<{ items: number }>("cart");
    await client.patch("cart", { set: { items: Number(cart?.attributes.items) + 1 }, ...all });
  };
  await everywhere(async (client) => {
    for (let turn = 0; turn < 10; turn++) {
      await client.withLock("cart", () => add(client), { ttlMs: "1m", waitMs: "1m" });
    }
  });
  assert.deepEqual((await on(1).get("cart"))?.attributes, { items: 30 });
});
