import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { BlockOpener, BlockSealer, newSalt } from "../../../src/disk/block-seal.ts";
import { Directory } from "../../../src/disk/directory.ts";
import { MemberFile } from "../../../src/disk/member-file.ts";
import { SmallFile } from "../../../src/disk/small-file.ts";
import { clusterIdentity, Keyring, keyBytes } from "../../../src/wire/keyring.ts";

function place(t: TestContext) {
  const path = mkdtempSync(join(tmpdir(), "sessioncast-members-"));
  t.after(() => rmSync(path, { recursive: true }));
  const identity = Buffer.alloc(keyBytes, 1);
  const ring = new Keyring({ identity, use: Buffer.alloc(keyBytes, 2), open: [] });
  const cluster = clusterIdentity("test", identity);
  const seal = (content: Buffer) =>
    new BlockSealer(ring.use, cluster, newSalt(), { machineAheadMs: 0 }).seal(content, 5_000, true);
  const directory = new Directory(path);
  return {
    file: new MemberFile(directory, seal),
    /** The file as release 0.11.0 reads and writes it. */
    older: new SmallFile(directory, "members", seal),
    opener: new BlockOpener(ring, cluster),
  };
}

const a = { name: "a", boot: "0a", address: "host-a:1" };
const b = { name: "b", boot: "0b", address: "host-b:1", formerTag: 7, sawLeave: true };
const namesake = { name: "a", boot: "0c", address: "host-c:1" };

test("the members file ends with a block of names and line feeds, which 0.11.0 reads", async (t) => {
  const { file, older, opener } = place(t);
  for (const [text, survivors, successors, isAlone] of [
    ["a\nb", [a, b], [a, b], false],
    ["a\n\nb\na", [a, b, namesake], [a], false],
    ["\n\na\nb", [{ name: "a" }, b], [], false],
    ["\n\na\n", [a], [], true],
    ["\n", [], [], true],
    ["", [], [], false],
  ] as const) {
    await file.write({ survivors, successors, isAlone });
    assert.equal((await older.read(opener))?.content.toString(), text);
    assert.deepEqual(await file.read(opener), { survivors, successors, isAlone, writtenMs: 5_000 });
  }
});

test("the members file of 0.11.0 gives names", async (t) => {
  const { file, older, opener } = place(t);
  await older.write(Buffer.from("a\n\nb\n"));
  assert.deepEqual(await file.read(opener), {
    survivors: [{ name: "a" }, { name: "b" }],
    successors: [{ name: "a" }],
    isAlone: true,
    writtenMs: 5_000,
  });
});
