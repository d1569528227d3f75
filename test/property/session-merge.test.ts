/** The laws of session state; their numbers are those of PROTOCOL.md, "State laws". */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isVisible } from "../../src/core/store/expiry/lifetime.ts";
import { deltaSince, type SessionDelta, wholeDelta } from "../../src/session/record.ts";
import { compareStamps } from "../../src/session/stamp.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import {
  canonical,
  crowded,
  deltas,
  type Joined,
  joinOf,
  mergeInto,
  snapshot,
} from "../support/generators/session-arbitraries.ts";

const delta = deltas(crowded);
const histories = fc.array(delta, { maxLength: 8 });
const runs = tries(600);

/** A copy, because merge changes a state in place and `wholeDelta` shares its attributes. */
function wholeOf(history: readonly SessionDelta[]): SessionDelta {
  return structuredClone(wholeDelta(joinOf(history).state));
}

function assertSame(left: Joined, right: Joined): void {
  assert.deepEqual(snapshot(left), snapshot(right));
}

test("law 1: merge is commutative", async () => {
  const law = fc.property(histories, histories, (left, right) => {
    assertSame(joinOf([...left, wholeOf(right)]), joinOf([...right, wholeOf(left)]));
  });
  await fc.assert(law, runs);
});

test("law 1: merge is associative", async () => {
  const law = fc.property(histories, histories, histories, (first, second, third) => {
    const lastTwo = structuredClone(wholeDelta(joinOf([...second, wholeOf(third)]).state));
    assertSame(joinOf([...first, wholeOf(second), wholeOf(third)]), joinOf([...first, lastTwo]));
  });
  await fc.assert(law, runs);
});

test("law 1: merge is idempotent, and says that nothing changed", async () => {
  const law = fc.property(histories, (history) => {
    const joined = joinOf(history);
    const before = snapshot(joined);
    assert.equal(mergeInto(joined, wholeOf(history)), false);
    for (const each of history) assert.equal(mergeInto(joined, each), false);
    assert.deepEqual(snapshot(joined), before);
  });
  await fc.assert(law, runs);
});

test("merge reports a change exactly when the state changed", async () => {
  const law = fc.property(histories, delta, (history, last) => {
    const joined = joinOf(history);
    const before = canonical(joined.state);
    const changed = mergeInto(joined, last);
    assert.equal(changed, canonical(joined.state) !== before);
  });
  await fc.assert(law, runs);
});

test("law 2: equal stamps with different contents merge alike in both orders", async () => {
  const stamp = fc.constant({ time: 3, tag: 1 });
  const tied = deltas({ ...crowded, stamp });
  const law = fc.property(tied, tied, tied, (first, second, third) => {
    assertSame(joinOf([first, second, third]), joinOf([third, second, first]));
    assertSame(joinOf([first, second, third]), joinOf([second, third, first]));
  });
  await fc.assert(law, runs);
});

test("law 3: the incrementally updated fingerprint equals one computed from scratch", async () => {
  const law = fc.property(histories, (history) => {
    const { kept, fromScratch } = snapshot(joinOf(history));
    assert.deepEqual(kept, fromScratch);
  });
  await fc.assert(law, runs);
});

test("law 4: order, repetition and loss do not matter once the whole state was resent", async () => {
  const deliveries = fc.array(fc.nat(), { maxLength: 20 });
  const law = fc.property(histories, deliveries, (history, picks) => {
    const delivered = picks.flatMap((pick) => history[pick % Math.max(1, history.length)] ?? []);
    assertSame(joinOf([...delivered, wholeOf(history)]), joinOf(history));
    assertSame(joinOf([wholeOf(history), ...delivered]), joinOf(history));
  });
  await fc.assert(law, runs);
});

test("law 4: any order of the same deltas gives the same record", async () => {
  const shuffled = fc
    .array(delta, { maxLength: 8 })
    .chain((history) =>
      fc.tuple(fc.constant(history), fc.shuffledSubarray(history, { minLength: history.length })),
    );
  const law = fc.property(shuffled, ([history, reordered]) => {
    assertSame(joinOf(history), joinOf(reordered));
  });
  await fc.assert(law, runs);
});

test("law 5: no update brings a destroyed session back, however late its stamp", async () => {
  const destroyed = { time: 4, tag: 2 };
  const destroy: SessionDelta = {
    id: "session",
    life: { stamp: destroyed, alive: false, absoluteDeadlineMs: 0 },
    floor: destroyed,
    attributes: [],
    expiry: undefined,
  };
  const isEarlier = ({ life }: SessionDelta) =>
    life === undefined || compareStamps(life.stamp, destroyed) < 0;
  const earlier = fc.array(delta.filter(isEarlier), { maxLength: 6 });
  const updates = fc.array(
    delta.map((each) => ({ ...each, life: undefined })),
    { maxLength: 6 },
  );
  const law = fc.property(earlier, updates, fc.nat(12), (before, after, position) => {
    const sequence = [...before, ...after];
    sequence.splice(position % (sequence.length + 1), 0, destroy);
    const { state } = joinOf(sequence);
    assert.equal(state.life.alive, false);
    assert.equal(isVisible(state, 0), false);
    for (const attribute of state.attributes) {
      assert(compareStamps(attribute.stamp, destroyed) >= 0, "what was before it is gone");
    }
  });
  await fc.assert(law, runs);
});

test("law 6: the deltas of all writers add up to the whole record", async () => {
  const law = fc.property(histories, (history) => {
    const { state } = joinOf(history);
    const parts = [3, 1, 2].map((tag) => structuredClone(deltaSince(state, { time: 0, tag })));
    assertSame(joinOf(parts), joinOf(history));
  });
  await fc.assert(law, runs);
});

test("law 6: a writer sends exactly its own writes since a given time", async () => {
  const law = fc.property(histories, crowded.stamp, (history, since) => {
    const { state } = joinOf(history);
    const sent = deltaSince(state, since);
    const stamps = [sent.life?.stamp, sent.floor, sent.expiry?.stamp]
      .concat(sent.attributes.map(({ stamp }) => stamp))
      .filter((stamp) => stamp !== undefined);
    const held = [state.life.stamp, state.floor, state.expiry.stamp].concat(
      state.attributes.map(({ stamp }) => stamp),
    );
    const own = held.filter(({ time, tag }) => tag === since.tag && time >= since.time);
    assert.deepEqual(stamps, own);
  });
  await fc.assert(law, runs);
});
