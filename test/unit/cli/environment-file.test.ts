import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ignoredSettings,
  parseVariables,
  withVariables,
} from "../../../src/cli/service/environment-file.ts";

test("an environment file is read as systemd reads it", () => {
  const text = `# A=no\n;B=no\n C = a b # c \r\nD="a\\"\nE=b" 'c'd"\nF=a\\\nb\nexport G=no\nH=1\nH=\n`;
  assert.deepEqual(parseVariables(text), { C: "a b # c", D: 'a"\nE=bcd"', F: "ab", H: "" });
});

test("an edit keeps comments, quotes and line ends", () => {
  const edited = withVariables("# für\r\nA=1\r\nB='2'", { A: "3", B: "2", C: "4" });
  assert.equal(edited, "# für\r\nA=3\r\nB='2'\r\nC=4\r\n");
});

test("settings that systemd would not see are named", () => {
  const line = "SESSIONCAST_NODE=a\n";
  assert.deepEqual(ignoredSettings(Buffer.from(`export ${line}`)), ["SESSIONCAST_NODE"]);
  for (const encoding of ["utf8", "utf16le"] as const) {
    const bytes = Buffer.from(`\uFEFF${line}`, encoding);
    assert.deepEqual(ignoredSettings(bytes), ["SESSIONCAST_NODE"]);
  }
});
