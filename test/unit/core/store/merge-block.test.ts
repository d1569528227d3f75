import { strict as assert } from "node:assert";
import { test } from "node:test";
import { stampsPerMs } from "../../../../src/session/stamp.ts";
import { blockOf, created, withReadyPeer } from "../../../support/lone-replica.ts";

const dayMs = 86_400_000;

/** A replica whose journal notes the bytes of blocks, and the ids of single deltas. */
function journaling() {
  const lone = withReadyPeer();
  const noted: (string | Buffer)[] = [];
  lone.replica.store.journal = (change) =>
    noted.push("deltas" in change ? Buffer.from(change.bytes) : change.id);
  return { lone, noted, login: (id: string) => created(id, lone.peerTime) };
}

test("the journal gets a block as the peer has packed it", () => {
  const { lone, noted, login } = journaling();
  const deltas = [login("a"), login("b")];
  lone.receiveDeltas(1, ...deltas);
  assert.deepEqual(noted, [Buffer.from(blockOf(deltas))]);
});

test("it gets no delta that is known or refused, and all others of that block", () => {
  const { lone, noted, login } = journaling();
  const future = created("future", lone.peerTime + dayMs * stampsPerMs);
  lone.receiveDeltas(1, login("a"), login("a"), login("b"));
  lone.receiveDeltas(2, future, login("c"));
  assert.deepEqual(noted.sort(), ["a", "b", "c"]);
});
