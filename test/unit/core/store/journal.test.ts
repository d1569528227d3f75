import { strict as assert } from "node:assert";
import { test } from "node:test";
import { announcement } from "../../../../src/protocol/features.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { stampsPerMs } from "../../../../src/session/stamp.ts";
import { tombstone } from "../../../../src/session/tombstone.ts";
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

/** A replica whose journal notes the ids and values of its deltas. */
function journaling() {
  const lone = withReadyPeer();
  const noted: string[] = [];
  const values: (string | undefined)[] = [];
  lone.replica.store.journal.attach((change) => {
    noted.push(change.id);
    const deltas = deltaCodec.decode(blockOf([change])) ?? [];
    values.push(...deltas.flatMap(({ attributes }) => attributes.map(({ value }) => value)));
  });
  const save = (id: string, value = id) =>
    lone.replica.sessions.set(id, [{ name: "a", value }], lifetime, lone.now);
  const sent = () => lone.outbox.framesOf(Tag.delta).map(({ block }) => block);
  return { lone, noted, values, save, sent, login: (id: string) => created(id, lone.peerTime) };
}

test("the journal gets all deltas of a block except known and refused ones", () => {
  const { lone, noted, login } = journaling();
  const future = created("future", lone.peerTime + dayMs * stampsPerMs);
  lone.receiveDeltas(1, login("a"), login("a"), login("b"));
  lone.receiveDeltas(2, future, login("c"));
  assert.deepEqual(noted.sort(), ["a", "b", "c"]);
});

test("writes that the stream has merged keep their order, and each is there once", () => {
  const { lone, noted, values, save } = journaling();
  const [first, second, other] = ["1".repeat(1_000), "2".repeat(1_000), "3".repeat(1_000)];
  save("twice", first);
  save("twice", second);
  save("once", other);
  lone.tick();
  assert.deepEqual(noted, ["twice", "twice", "once"]);
  assert.deepEqual(values, [first, second, other]);
});

test("the journal gets the full value of a save that is sent as a difference", () => {
  const { lone, values, save } = journaling();
  const peer = lone.replica.peers.get(peerBoot);
  assert(peer !== undefined);
  peer.announceFeatures(announcement().index);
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

test("an old copy that has renewed a tombstone stays ended if the earlier block is lost", () => {
  const lone = withReadyPeer();
  const { store } = lone.replica;
  const { wallMs } = lone.now;
  const journal: Uint8Array[] = [];
  store.journal.attach((change) => void journal.push(blockOf([change])));
  const stamp = { time: lone.peerTime - 1, tag: 2 };
  const expiry = { stamp, idleMs: 7 * dayMs, idleDeadlineMs: wallMs + 7 * dayMs };
  store.apply(tombstone("ended", { time: lone.peerTime, tag: 2 }), wallMs);
  store.apply({ ...created("ended", stamp.time), expiry }, wallMs);

  const loaded = withReadyPeer().replica.store;
  assert.equal(journal.length, 2);
  for (const delta of deltaCodec.decode(journal[1] as Uint8Array) ?? [])
    loaded.apply(delta, wallMs);
  assert.equal(loaded.peek("ended")?.life.alive, false);
});
