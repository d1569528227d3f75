import assert from "node:assert/strict";
import { crc32 } from "node:zlib";
import { limits } from "../../src/protocol/limits.ts";
import { type Attribute, copyOf } from "../../src/session/record.ts";
import { ByteWriter } from "../../src/wire/byte-writer.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { runScript } from "../../src/wire/edit-script.ts";
import { edited, edits, noise } from "../support/generators/edited-values.ts";
import { type FuzzTarget, sized } from "./target.ts";
import { encodedBlock, sampled } from "./wire-targets.ts";

const stamp = { time: 1_000, tag: 7 };
const value = noise(1, 100);
const base: Attribute[] = [{ name: "a", stamp, value }];
const head = { id: "id", life: undefined, floor: stamp, expiry: undefined };
const baseBlock = encodedBlock([{ ...head, id: "-", floor: undefined, attributes: base }]);

const differences: FuzzTarget = {
  name: "differences",
  about:
    "blocks with differences: refused, or rebuilt to attributes of bounded size that can be sent on",
  bytesMax: 1_024,
  executions: 20_000,
  corpus: async () =>
    (await sampled(edits(2), 40)).map((changes, index) => {
      const table = deltaCodec.differences.table();
      const attributes = [
        { name: "a", stamp, value: edited(value, changes) },
        { name: "b", stamp: { ...stamp, time: 999 - index }, value: undefined },
      ];
      const name = { names: index % 2 === 0 ? [] : ["a", "b"], version: { high: 1, low: 2 } };
      for (const place of [0, 2]) table.add(place, name, base, attributes);
      return Buffer.from(table.join(encodedBlock([{ ...head, attributes: [] }])));
    }),
  run(input) {
    const split = deltaCodec.differences.split(input);
    if (split === undefined) return ["refused"];
    return [...split.differences.values()].map((difference) => {
      const { names, script } = difference;
      assert(
        names.length <= limits.attributesPerSessionMax && new Set(names).size === names.length,
      );
      const block = new ByteWriter();
      if (!runScript(block, baseBlock, script)) {
        assert.equal(deltaCodec.differences.rebuild(base, difference), undefined);
        return "bad script";
      }
      assert(block.position <= baseBlock.length + script.length);
      // By chance the checksum would hardly ever hold, and nothing behind it be seen.
      const checksum = crc32(block.written());
      const attributes = deltaCodec.differences
        .rebuild(base, { ...difference, checksum })
        ?.map(copyOf);
      if (attributes === undefined) return "bad block";
      const delta = { ...head, attributes };
      assert.deepEqual(deltaCodec.decode(encodedBlock([delta])), [delta]);
      return `${sized("attributes", attributes.length)} ${sized("bytes", block.position)}`;
    });
  },
};

export const differenceTargets: readonly FuzzTarget[] = [differences];
