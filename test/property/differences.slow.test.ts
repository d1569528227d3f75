import assert from "node:assert/strict";
import { test } from "node:test";
import { isKeepMark } from "../../src/session/keep-mark.ts";
import { copyOf, type SessionDelta } from "../../src/session/record.ts";
import { ByteWriter } from "../../src/wire/byte-writer.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { runScript, writeScript } from "../../src/wire/edit-script.ts";
import { edited, edits, noise } from "../support/generators/edited-values.ts";
import { fc, tries } from "../support/generators/seeded-fast-check.ts";
import {
  attributeLists,
  canonical,
  everything,
  fields,
  joinOf,
} from "../support/generators/session-arbitraries.ts";
import { limits } from "../support/limits.ts";
import { commandCluster } from "../support/replica/virtual-commands.ts";

const bytesOf = (text: string) => Buffer.from(text, "latin1");

function scriptOf(base: string, target: string, bytesMax = Number.POSITIVE_INFINITY) {
  const writer = new ByteWriter();
  return writeScript(writer, bytesOf(base), bytesOf(target), bytesMax) && writer.written();
}

/** Few letters make many chance matches. */
const texts = fc
  .tuple(fc.nat(), fc.oneof(fc.nat(40), fc.nat(20_000)), fc.constantFrom(1, 2, 16, 256))
  .map(([seed, bytes, letters]) => noise(seed, bytes, letters));

test("an edit script turns any base into its target", async () => {
  const pairs = fc.oneof(
    fc.tuple(texts, texts),
    fc.tuple(texts, edits(12)).map(([base, changes]) => [base, edited(base, changes)] as const),
  );
  await fc.assert(
    fc.property(pairs, fc.nat(5_000), ([base, target], bytesMax) => {
      for (const most of [Number.POSITIVE_INFINITY, bytesMax]) {
        const script = scriptOf(base, target, most);
        if (script === false && most === bytesMax) continue;
        assert(script !== false && script.length <= most);
        const result = new ByteWriter();
        assert(runScript(result, bytesOf(base), script));
        assert(result.written().equals(bytesOf(target)));
      }
    }),
    tries(1_000),
  );
});

test("an edit script's size follows the edits, not the value", async () => {
  await fc.assert(
    fc.property(
      fc.nat(),
      fc.integer({ min: 200, max: 70_000 }),
      edits(3),
      (seed, bytes, changes) => {
        const base = noise(seed, bytes);
        const touched = changes.reduce((sum, { cut, added }) => sum + cut + added.length + 16, 0);
        const script = scriptOf(base, edited(base, changes));
        assert(script !== false && script.length <= 8 + 6 * touched);
      },
    ),
    tries(300),
  );
});

test("a list of similar entries that move by one has a short script", () => {
  const entry = (index: number) => `{"page":"/products/${noise(index, 30, 26)}","seen":true},`;
  const list = (first: number) =>
    Array.from({ length: 100 }, (_, at) => entry(first + at)).join("");
  assert.notEqual(scriptOf(list(0), list(1), 2 * entry(0).length), false);
  assert.notEqual(scriptOf(list(1), list(0), 2 * entry(0).length), false);
});

test("the attributes of a difference round-trip in order", async () => {
  const base = [{ name: "kept", stamp: { time: 1, tag: 1 }, value: noise(1, 20_000) }];
  const name = { names: ["kept", "é"], version: { high: -1, low: 5 } };
  await fc.assert(
    fc.property(
      attributeLists(everything),
      everything.stamp,
      fc.nat(999),
      (others, stamp, index) => {
        const attributes = [...others, { name: "kept", stamp, value: base[0]?.value }];
        const table = deltaCodec.differences.table();
        assert(table.add(index, name, base, attributes) > 0);
        const { bytes } = table;
        const joined = table.join(Buffer.of(1, 2, 3));
        assert.equal(joined.length, bytes + 3);
        const { block, differences } = deltaCodec.differences.split(joined) ?? assert.fail();
        const difference = differences.get(index) ?? assert.fail();
        assert.deepEqual(
          [[...block], difference.names, difference.version],
          [[1, 2, 3], name.names, name.version],
        );
        assert.deepEqual(deltaCodec.differences.rebuild(base, difference)?.map(copyOf), attributes);
        const other = base.map((each) => ({
          ...each,
          value: `${each.value.slice(0, 999)}!!!!${each.value.slice(1_003)}`,
        }));
        assert.equal(deltaCodec.differences.rebuild(other, difference), undefined);
      },
    ),
  );
});

const steps = fields({
  node: fc.nat(2),
  id: fc.constantFrom("one", "one", "two"),
  action: fc.constantFrom("set", "set", "set", "patch", "patch", "patch", "unset", "touch", "anew"),
  names: fc.shuffledSubarray(["a", "b", "c"], { minLength: 1 }),
  changes: edits(2),
  /** Undefined: the next write is in the same turn. */
  pauseMs: fc.constantFrom(undefined, 0, 0.1, 1, 20),
});

/** The oracle is the merge of all writes with their whole values. */
test("differences give each node the same state as full values would", async () => {
  const seen = { differencesReceived: 0, baseMisses: 0 };
  const run = fc.tuple(
    fc.nat(),
    fc.constantFrom(0, 0.1),
    fc.array(steps, { minLength: 10, maxLength: 40 }),
  );
  await fc.assert(
    fc.property(run, ([seed, loss, all]) => {
      const { cluster, nodes, replicate } = commandCluster({ seed });
      Object.assign(cluster.faults, { loss, duplicate: loss, jitterMs: 2 });
      const writes: SessionDelta[] = [];
      for (const { replica } of nodes) {
        const write = replica.writer.write.bind(replica.writer);
        replica.writer.write = (delta, ...rest) => {
          writes.push(structuredClone(delta));
          return write(delta, ...rest);
        };
      }
      const lifetime = { idleMs: 60_000, absoluteMs: 0 };
      for (const { node, id, action, names, changes, pauseMs } of all) {
        const { replica, now } = cluster.node(node);
        const { sessions } = replica;
        const values = names.map((name) => ({
          name,
          value: edited(noise(name.charCodeAt(0), 900), changes),
        }));
        if (action === "anew") sessions.destroy(id, now);
        if (action === "anew") sessions.create(id, values, lifetime, now);
        else if (action === "set") sessions.set(id, values, lifetime, now);
        else if (action === "patch") sessions.patch(id, values, [], now);
        else if (action === "unset") sessions.patch(id, [], names.slice(0, 1), now);
        else sessions.touch(id, 120_000, now);
        if (pauseMs === undefined) continue;
        cluster.node(node).wake();
        cluster.advance(pauseMs);
      }
      cluster.faults.loss = 0;
      for (const node of nodes) replicate(node);
      // Without loss nothing is left for later once the writes are confirmed.
      if (loss > 0) cluster.advance(limits.mismatchMs / 2);
      for (const { replica } of nodes) {
        for (const id of new Set(writes.map((delta) => delta.id))) {
          const expected = joinOf(
            writes.filter((delta) => delta.id === id),
            id,
          ).state;
          const held = replica.store.peek(id) ?? assert.fail();
          // Keep marks are added after the oracle has seen a write.
          const attributes = held.attributes.filter((each) => !isKeepMark(each));
          assert.equal(canonical({ ...held, attributes }), canonical(expected));
        }
        const { stream } = replica.counters;
        assert.deepEqual([stream.baseMissesLost, replica.buffers.differenceBaseBytes], [0, 0]);
        seen.differencesReceived += stream.differencesReceived;
        seen.baseMisses += stream.baseMisses;
      }
    }),
    { numRuns: 60 },
  );
  assert(seen.baseMisses > 10 && seen.differencesReceived > seen.baseMisses + 10);
});
