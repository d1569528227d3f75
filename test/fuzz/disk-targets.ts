import assert from "node:assert/strict";
import { blockStep, headBytes, readHead } from "../../src/disk/block-head.ts";
import {
  diskCluster,
  diskRing,
  scan,
  scannerOf,
  sealerOf,
} from "../support/replica/disk-blocks.ts";
import { type FuzzTarget, sized } from "./target.ts";

const contents = [0, 1, 400, 409, 900].map((length) => Buffer.alloc(length, length + 1));
const sealed = new Set(contents.map((content) => content.toString("hex")));

function fileOf(salt: number): Buffer {
  const sealer = sealerOf(salt);
  const isLast = (index: number) => index === contents.length - 1;
  return Buffer.concat(contents.map((content, index) => sealer.seal(content, 1, isLast(index))));
}

/** An empty snapshot under another key or of another cluster is no loss, and is not reported. */
function emptySnapshotBytes(input: Buffer): number {
  let bytes = 0;
  for (let at = 0; at + headBytes <= input.length; at += blockStep) {
    const head = readHead(input.subarray(at));
    if (typeof head === "string" || !head.isLast || head.number + head.length > 0) continue;
    const isOurs =
      head.key === diskRing.use.fingerprint && head.clusterTag === diskCluster.clusterTag;
    if (!isOurs) bytes += blockStep;
  }
  return bytes;
}

const file: FuzzTarget = {
  name: "disk",
  about: "files of sessions: every block that is read was sealed, and every byte is accounted for",
  bytesMax: 8_192,
  executions: 4_000,
  corpus: () => [fileOf(1), fileOf(2), fileOf(3).subarray(blockStep), Buffer.alloc(600)],
  /** Whole blocks change places, so that more than damage is tried. */
  breed(input, other, prng, anyhow) {
    if (prng.chance(0.5)) return anyhow(input, other, prng);
    const from = prng.below(Math.ceil(other.length / blockStep)) * blockStep;
    const to = prng.below(Math.ceil(input.length / blockStep) + 1) * blockStep;
    const moved = other.subarray(from, from + blockStep * (1 + prng.below(3)));
    return Buffer.concat([input.subarray(0, to), moved, input.subarray(to)]);
  },
  run(input) {
    const scanner = scannerOf();
    const blocks = scan(input, scanner, 700);
    let bytes = 0;
    for (const { content } of blocks) {
      assert(
        sealed.has(Buffer.from(content).toString("hex")),
        "nothing is read that was not sealed",
      );
      bytes += Math.ceil((headBytes + content.length + 16) / blockStep) * blockStep;
    }
    const { missingKey, tornBytes, ...lost } = scanner.faults;
    const lostBytes = Object.values(lost).reduce((sum, each) => sum + each, 0);
    // The zeros behind the last block may be missing.
    assert(
      bytes + lostBytes >= input.length - emptySnapshotBytes(input),
      "each byte was read, or is reported",
    );
    assert(bytes + lostBytes < input.length + blockStep, "and none of them twice");
    const kinds = Object.entries(lost).map(([kind, size]) => sized(kind, size));
    return [...kinds, sized("blocks", blocks.length), `whole ${scanner.isWhole}`];
  },
};

export const diskTargets: readonly FuzzTarget[] = [file];
