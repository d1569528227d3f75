/** A restore copies records and joins deltas. Both must give what merging each delta gives. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { keepPrefix, ownerName } from "../../src/base/stored-names.ts";
import { RecordCopier } from "../../src/core/store/record-copier.ts";
import type { Store } from "../../src/core/store/store.ts";
import { walkState } from "../../src/disk/state-walk.ts";
import { joinDeltas } from "../../src/session/join-deltas.ts";
import { stampTimeOf } from "../../src/session/stamp.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { OutOfLine } from "../../src/wire/delta-layout.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import { crowded, deltas, fields, joinOf } from "../support/generators/session-arbitraries.ts";
import { storeWith } from "../support/replica/store-model.ts";

const startMs = 1_800_000_000_000;
const large = (bytes: number) => "v".repeat(OutOfLine.bytesMin + bytes);
const ranges = {
  ...crowded,
  id: fc.constantFrom("a", "b", "c", "é", "sess:".repeat(20)),
  name: fc.constantFrom("a", "ß", ownerName, `${keepPrefix}0000zz`),
  stamp: fields({
    time: fc.nat(6).map((seconds) => stampTimeOf(startMs + seconds * 1_000)),
    tag: fc.integer({ min: 1, max: 2 }),
  }),
  value: fc.constantFrom("", "x", large(-1), large(0), large(700)),
  deadlineMs: fc.constantFrom(0, 0, 1, startMs + 30_000, startMs + 900_000),
};

/** Everything that the store derives from its records. */
function describe(store: Store) {
  const records = [...store.records.all()].map(
    ({ id, place, life, floor, expiry, attributes, charge }) => {
      const sorted = attributes.toSorted((left, right) => (left.name < right.name ? -1 : 1));
      return { id, place, life, floor, expiry, sorted, charge };
    },
  );
  const digest = store.trie.root;
  store.trie.omitsAged = true;
  const withoutAged = store.trie.root;
  store.trie.omitsAged = false;
  return {
    records: records.sort((left, right) => (left.id < right.id ? -1 : 1)),
    digests: [digest, withoutAged],
    bytes: store.bytes,
    live: [undefined, "x", large(0)].map((owner) => [...store.live.ids("", "", owner)]),
  };
}

test("copying a snapshot gives the store that merging it gives, now and after later changes", async () => {
  let copies = 0;
  const history = fc.array(deltas(ranges), { maxLength: 12 });
  const law = fc.property(history, history, fc.constantFrom(0, 100_000), (before, after, ageMs) => {
    const [source, merged, copied] = [storeWith(), storeWith(), storeWith()];
    for (const delta of before) source.apply(delta, startMs);
    const copier = new RecordCopier(copied, deltaCodec);
    const wallMs = startMs + ageMs;
    for (const block of walkState(source)) {
      const all = deltaCodec.open(block) ?? [];
      for (const delta of all) merged.apply(delta, wallMs);
      const rest = deltaCodec.open(block, (reader) => !copier.copy(reader, wallMs)) ?? [];
      for (const delta of rest) copied.apply(delta, wallMs);
      copies += all.length - rest.length;
    }
    assert.deepEqual(describe(copied), describe(merged));
    for (const store of [merged, copied]) {
      for (const delta of after) store.apply(delta, wallMs);
      store.sweep(wallMs + 200_000);
    }
    assert.deepEqual(describe(copied), describe(merged));
  });
  await fc.assert(law, tries(150));
  assert(copies > 0);
});

test("joined deltas have the effect of all of them", async () => {
  const id = fc.constantFrom("one", "two");
  const law = fc.property(fc.array(deltas({ ...crowded, id }), { maxLength: 20 }), (all) => {
    const stateOf = (some: typeof all, id: string) => {
      const { state, fingerprint } = joinOf(
        some.filter((delta) => delta.id === id),
        id,
      );
      state.attributes.sort((left, right) => (left.name < right.name ? -1 : 1));
      return { state, fingerprint };
    };
    const joined = joinDeltas(all);
    assert.equal(joined.length, new Set(all.map((delta) => delta.id)).size);
    for (const { id } of joined) assert.deepEqual(stateOf(joined, id), stateOf(all, id));
  });
  await fc.assert(law, tries(2_000));
});
