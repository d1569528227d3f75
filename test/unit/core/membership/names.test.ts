/** Names that mean something to the language are names like any other, wherever they stand. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfiguration, resolveNodeName } from "../../../../src/configuration/configuration.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { served } from "../../../support/client/served-client.ts";
import { created, peerHeartbeat, withReadyPeer } from "../../../support/replica/lone-replica.ts";

const names = ["constructor", "toString", "hasOwnProperty", "valueOf", "prototype", "__proto__"];
const shared = [Object.prototype, Array.prototype, Function.prototype];
const before = shared.map((each) => Object.getOwnPropertyNames(each).join());

function named<T>(value: (name: string) => T): Record<string, T> {
  return Object.fromEntries(names.map((name) => [name, value(name)]));
}

test.afterEach(() => {
  const after = shared.map((each) => Object.getOwnPropertyNames(each).join());
  assert.deepEqual(after, before, "no prototype has changed");
});

for (const nearCache of [undefined, { maxCount: 100, maxBytes: 100_000 }]) {
  const kept = nearCache === undefined ? "" : ", also where copies are kept";

  test(`sessions, attributes and owners may have any name${kept}`, async (t) => {
    const { client } = await served(t, { nearCache });
    const attributes = named((name) => ({ of: name }));
    for (const id of names) {
      assert.equal(await client.get(id), undefined);
      await client.create(id, attributes, { owner: id });
      for (const mutable of [false, true]) {
        const session = await client.get(id, { mutable });
        assert(session !== undefined);
        assert.deepEqual([session.id, session.owner], [id, id]);
        assert.deepEqual(Object.entries(session.attributes), Object.entries(attributes));
        assert.equal(Object.getPrototypeOf(session.attributes), Object.prototype);
      }
    }
    const listed = await client.list();
    const ids = listed.sessions.map(({ id }) => id);
    assert.deepEqual(ids, names.toSorted());
  });

  test(`sessions with unusual names are changed, rotated and destroyed independently${kept} [slow]`, async (t) => {
    const { client } = await served(t, { nearCache });
    for (const id of names) {
      await client.create(id, {});
      await client.patch(id, { set: named(() => 1) });
      for (const [index, name] of names.entries()) {
        await client.patch(id, { unset: [name] });
        const { attributes = {} } = (await client.get(id)) ?? {};
        assert.deepEqual(Object.keys(attributes), names.slice(index + 1));
      }
      await client.patch(id, { set: JSON.parse('{"__proto__":7}') });
      await client.rotate(id, `${id}2`);
      assert.equal(await client.get(id), undefined);
      assert.equal((await client.destroy(`${id}2`)).applied, true);
    }
    assert.equal(await client.count(), 0);
  });
}

test("watches and lists by prefix and by owner find unusual names", async (t) => {
  const { client } = await served(t);
  for (const name of names) {
    const events: string[] = [];
    const watch = await client.watch({ prefix: name }, ({ type, id }) => events.push(type + id));
    await client.create(name, {}, { owner: name });
    await client.create("other", {});
    for (const query of [{ prefix: name }, { owner: name }]) {
      const { sessions } = await client.list(query);
      assert.deepEqual(
        sessions.map(({ id }) => id),
        [name],
      );
    }
    assert.equal((await client.destroyAll({ owner: name })).count, 1);
    await client.ping();
    await watch.close();
    assert.deepEqual(events, [`created${name}`, `destroyed${name}`]);
    await client.destroy("other");
  }
});

test("nodes and clusters may have unusual names, in the configuration and as peers", () => {
  for (const name of names) {
    const { configuration } = loadConfiguration({
      environment: { SESSIONCAST_NODE: name, SESSIONCAST_CLUSTER: name },
      flags: {},
    });
    assert.deepEqual([configuration.node, configuration.cluster], [name, name]);
    assert.equal(resolveNodeName("", name), name);
    const lone = withReadyPeer();
    lone.receive(peerHeartbeat({ name }));
    assert.deepEqual(
      [...lone.replica.peers.all()].map((peer) => [peer.name, peer.state]),
      [[name, "up"]],
    );
  }
});

test("peers' writes with unusual names are merged and passed on", () => {
  const lone = withReadyPeer();
  for (const [index, id] of names.entries()) {
    const delta = created(id, lone.peerTime);
    const stamp = { time: lone.peerTime, tag: 2 };
    const attributes = names.map((name) => ({ name, stamp, value: name }));
    lone.receiveDeltas(1 + index, { ...delta, attributes });
    lone.receive({ tag: Tag.fetch, nonce: index, id });
  }
  const shown = names.map((id) => lone.replica.sessions.get(id, lone.now)?.attributes.length);
  assert.deepEqual(
    shown,
    names.map(() => names.length),
  );
  assert.equal(lone.outbox.framesOf(Tag.found).length, names.length);
});
