/**
 * Files of every version that was ever written, opened whole by this one. A file here never
 * changes: a new version of the format brings a new file.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { BlockSealer } from "../../src/disk/block-seal.ts";
import { deltaCodec } from "../../src/wire/delta-codec.ts";
import { clusterIdentity, Keyring } from "../../src/wire/keyring.ts";
import { deltaFromJson, deltaToJson, readVectors } from "../support/golden-form.ts";
import { deltasIn, scan, scannerOf } from "../support/replica/disk-blocks.ts";

const folder = join(process.cwd(), "test", "conformance");
/** Version 1 was sealed in this way; each golden block of deltas is one of its blocks. */
const identity = Buffer.alloc(32, 1);
const cluster = clusterIdentity("golden", identity);
const ring = new Keyring({ identity, use: Buffer.alloc(32, 2), open: [] });
const salt = Buffer.alloc(16, 3);
const wallMs = 1_800_000_000_000;

test("the version 1 fixture is read completely", () => {
  const scanner = scannerOf(ring, cluster);
  const blocks = scan(readFileSync(join(folder, "disk-1.sessions")), scanner);
  assert.equal(scanner.isWhole, true);
  const expected = readVectors().blocks.flatMap(({ deltas }) => deltas);
  assert.deepEqual(deltasIn(blocks).map(deltaToJson), expected);
  assert(blocks.every((block) => block.wallMs === wallMs && block.machineMs === wallMs + 1_000));
});

test("version 1 output matches its fixture", () => {
  const sealer = new BlockSealer(ring.use, cluster, salt, { machineAheadMs: 1_000 });
  const blocks = readVectors().blocks.map(({ deltas }) => {
    const packer = deltaCodec.packer();
    for (const delta of deltas) packer.add(deltaFromJson(delta), Number.POSITIVE_INFINITY);
    return sealer.seal(packer.take(), wallMs);
  });
  const file = Buffer.concat([...blocks, sealer.seal(Buffer.alloc(0), wallMs, true)]);
  assert.deepEqual(file, readFileSync(join(folder, "disk-1.sessions")));
});
