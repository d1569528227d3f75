import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runCommand } from "../../support/processes/command-line.ts";

/** A sidecar fails with this before it opens a socket, when it asks for the host's name. */
const bug = `
  import os from "node:os";
  import { syncBuiltinESMExports } from "node:module";
  os.hostname = () => null.name;
  syncBuiltinESMExports();
`;

for (const words of [["start"], ["start", "--port", "1234"]]) {
  test(`a bug in ${words.join(" ")} is reported with names and lines of the source`, async () => {
    const settings = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(bug)}` };
    const { code, stderr } = await runCommand(words, settings);
    assert.equal(code, 1);
    assert.match(stderr, /\(E_UNEXPECTED\)\nTypeError\n.* at startSidecar \(/s);
    assert.doesNotMatch(stderr, /dist\/programs/);
    const [, file = "", line] = /\((\/.*\.ts):(\d+):\d+\)/.exec(stderr) ?? [];
    assert.match(readFileSync(file, "utf8").split("\n")[Number(line) - 1] ?? "", /hostname\(\)/);
  });
}
