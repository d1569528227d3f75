import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Feature } from "../../../../src/protocol/features.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { stampsPerMs } from "../../../../src/session/stamp.ts";
import { deltaCodec } from "../../../../src/wire/delta-codec.ts";
import { noise } from "../../../support/generators/edited-values.ts";
import { limits } from "../../../support/limits.ts";
import {
  blockOf,
  created,
  peerBoot,
  withReadyPeer,
} from "../../../support/replica/lone-replica.ts";

const dayMs = 86_400_000;
const lifetime = { idleMs: 60_000, absoluteMs: 0 };

/** A replica whose journal notes the bytes of blocks and the ids of single deltas, and all values. */
function journaling() {
  const lone = withReadyPeer();
  const noted: (string | Buffer)[] = [];
  const values: (string | undefined)[] = [];
  lone.replica.store.journal.attach((change) => {
    const isBlock = "deltas" in change;
    noted.push(isBlock ? Buffer.from(change.bytes) : change.id);
    const deltas = deltaCodec.decode(isBlock ? change.bytes : blockOf([change])) ?? [];
    values.push(...deltas.flatMap(({ attributes }) => attributes.map(({ value }) => value)));
  });
  const save = (id: string, value = id) =>
    lone.replica.sessions.set(id, [{ name: "a", value }], lifetime, lone.now);
  const sent = () => lone.outbox.framesOf(Tag.delta).map(({ block }) => block);
  return { lone, noted, values, save, sent, login: (id: string) => created(id, lone.peerTime) };
}

test("the journal gets a block as the peer has packed it", () => {
  const { lone, noted, login } = journaling();
  const deltas = [login("a"), login("b")];
  lone.receiveDeltas(1, ...deltas);
  assert.deepEqual(noted, [Buffer.from(blockOf(deltas))]);
});

test("the journal gets all deltas of a block except known and refused ones", () => {
  const { lone, noted, login } = journaling();
  const future = created("future", lone.peerTime + dayMs * stampsPerMs);
  lone.receiveDeltas(1, login("a"), login("a"), login("b"));
  lone.receiveDeltas(2, future, login("c"));
  assert.deepEqual(noted.sort(), ["a", "b", "c"]);
});

test("the peers, a repair and the writer's journal get the same bytes", () => {
  const { lone, noted, save, sent } = journaling();
  const { sessions } = lone.replica;
  const ids = ["saved", "patched", "touched", "destroyed", "rotated"];
  for (const id of ids) save(id);
  lone.pass(1);
  save("saved", "again");
  sessions.patch("patched", [{ name: "b", value: "new" }], ["a"], lone.now);
  sessions.touch("touched", 120_000, lone.now);
  sessions.destroy("destroyed", lone.now);
  sessions.rotate("rotated", "other", lone.now);
  lone.pass(1);
  assert.equal(noted.length, 3);
  assert.deepEqual(noted, sent());
  lone.outbox.takeSent();
  lone.receive({ tag: Tag.nak, boot: lone.replica.boot, ranges: [{ first: 1, count: 3 }] });
  assert.deepEqual(noted, sent());
});

test("a peer's block in the same turn does not make the writer pack twice", () => {
  const { lone, noted, save, sent, login } = journaling();
  save("own");
  lone.receiveDeltas(1, login("theirs"));
  lone.tick();
  assert.deepEqual(noted, [Buffer.from(blockOf([login("theirs")])), ...sent()]);
});

test("writes that the stream has merged keep their order, and each is there once", () => {
  const { lone, noted, values, save, sent } = journaling();
  const [first, second, other] = ["1".repeat(1_000), "2".repeat(1_000), "3".repeat(1_000)];
  save("twice", first);
  save("twice", second);
  save("once", other);
  lone.tick();
  assert.deepEqual(noted, ["twice", "twice", sent()[1]]);
  assert.deepEqual(values, [first, second, other]);
});

test("the journal gets the full value of a save that is sent as a difference", () => {
  const { lone, values, save } = journaling();
  const peer = lone.replica.peers.get(peerBoot);
  assert(peer !== undefined);
  peer.announceFeatures(Feature.differences);
  const pages = ["1", "2"].map((page) => page + noise(1, 8_192));
  for (const page of pages) {
    save("cart", page);
    lone.pass(5);
  }
  assert.equal(lone.replica.counters.stream.differencesSent, 1);
  assert.deepEqual(values, pages);
});

test("the journal does not wait for a stalled stream", () => {
  const { lone, noted, save, sent } = journaling();
  lone.outbox.sendQueueBytes = limits.sendQueuePauseBytes + 1;
  save("early");
  lone.tick();
  assert.deepEqual([noted, sent()], [["early"], []]);
  lone.outbox.sendQueueBytes = 0;
  save("late");
  lone.tick();
  assert.deepEqual([noted, sent().length], [["early", "late"], 1]);
});
