/** A session that several nodes start at the same time, as clients of Redis do with hashes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Tag } from "../../../src/protocol/frames.ts";
import { wholeDelta } from "../../../src/session/record.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { created, type LoneReplica, withReadyPeer } from "../../support/replica/lone-replica.ts";

function start(lone: LoneReplica, name = "own"): string[] {
  const { keyCommands } = lone.replica;
  const attributes = [{ name, value: "1" }];
  const expiresAtMs = lone.now.wallMs + 1_000;
  const edit = { begins: true, keeps: "concurrent", attributes, expiresAtMs } as const;
  keyCommands.edit("s", keyCommands.lookUp("s", true, lone.now), edit, lone.now);
  return namesOf(lone);
}

function namesOf(lone: LoneReplica): string[] {
  const { attributes = [] } = lone.replica.sessions.get("s", lone.now) ?? {};
  return attributes
    .filter(({ value }) => value !== undefined)
    .map(({ name }) => name)
    .sort();
}

const late = (lone: LoneReplica) => created("s", lone.peerTime - 4_096);

test("a create keeps attributes that a peer wrote just before, in any order of arrival", () => {
  const lone = withReadyPeer();
  const session = late(lone);
  assert.deepEqual(start(lone), ["own"]);
  lone.receiveDeltas(1, session);
  assert.deepEqual(namesOf(lone), ["a", "own"]);

  const other = withReadyPeer();
  const whole = late(other);
  other.receiveDeltas(1, { ...whole, life: undefined, floor: undefined });
  assert.deepEqual(namesOf(other), []);
  assert.deepEqual(start(other), ["a", "own"]);
});

test("peers receive the whole record, so nothing needs repair", () => {
  const lone = withReadyPeer();
  start(lone);
  lone.tick();
  const sent = lone.outbox.framesOf(Tag.delta).flatMap(({ block }) => deltaCodec.decode(block));
  const held = lone.replica.store.peek("s");
  assert.deepEqual(sent, [held && wholeDelta(held)]);
});

test("a create does not keep destroyed or expired content", () => {
  const lone = withReadyPeer();
  const session = late(lone);
  start(lone);
  lone.replica.sessions.destroy("s", lone.now);
  start(lone);
  lone.receiveDeltas(1, session);
  assert.deepEqual(namesOf(lone), ["own"]);

  const other = withReadyPeer();
  start(other, "old");
  other.nowMs += 1_000;
  assert.deepEqual(start(other), ["own"]);
});
