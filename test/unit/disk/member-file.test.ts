import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { BlockOpener, BlockSealer, newSalt } from "../../../src/disk/block-seal.ts";
import { Directory } from "../../../src/disk/directory.ts";
import { MemberFile } from "../../../src/disk/member-file.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";

test("the members file has only names and line feeds, which earlier releases can read", async (t) => {
  const path = mkdtempSync(join(tmpdir(), "sessioncast-members-"));
  t.after(() => rmSync(path, { recursive: true }));
  const identity = Buffer.alloc(keyBytes, 1);
  const ring = new Keyring({ identity, use: Buffer.alloc(keyBytes, 2), open: [] });
  const cluster = clusterIdentity("test", identity);
  let written = "";
  const file = new MemberFile(new Directory(path), (content) => {
    written = content.toString();
    const sealer = new BlockSealer(ring.use, cluster, newSalt(), { machineAheadMs: 0 });
    return sealer.seal(content, 5_000, true);
  });
  for (const [text, names, successors, isAlone] of [
    ["a\nb", ["a", "b"], ["a", "b"], false],
    ["a\n\nb\nc", ["a", "b", "c"], ["a"], false],
    ["\n\na", ["a"], [], false],
    ["\n\na\n", ["a"], [], true],
    ["\n", [], [], true],
    ["", [], [], false],
  ] as const) {
    await file.write({ names, successors, isAlone });
    assert.equal(written, text);
    const read = await file.read(new BlockOpener(ring, cluster));
    assert.deepEqual(read, { names, successors, isAlone, writtenMs: 5_000 });
  }
});
