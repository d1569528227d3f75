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
  test(`a bug in ${words.join(" ")} is reported with the names and places of its functions`, async () => {
    const settings = { NODE_OPTIONS: `--import data:text/javascript,${encodeURIComponent(bug)}` };
    const { code, stderr } = await runCommand(words, settings);
    assert.equal(code, 1);
    assert.match(stderr, /\(E_UNEXPECTED\)\nTypeError\n.* at startSidecar \(/s);
    const [, file = "", line] = /(\/[^(:]*dist\/programs\/[^:]*):(\d+):\d+/.exec(stderr) ?? [];
    const built = readFileSync(new URL(file, "file:"), "utf8");
    assert.match(built.split("\n")[Number(line) - 1] ?? "", /hostname/);
  });
}
