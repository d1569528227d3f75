import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { inBuild } from "../../support/checkout.ts";
import { procedure } from "../../support/procedures.ts";

/** Installs the completion as the manual says, and does what bash does at a tab after each line. */
async function complete(...lines: string[]): Promise<string[]> {
  const { shellBlocks } = procedure("config/manual/reference/commands.md", "completion", [1, 0]);
  const script = `
    sessioncast() { "$NODE" "$BIN" "$@"; }
    HOME=$(mktemp -d)
    ${shellBlocks[0]}
    source ~/.bashrc && rm -r "$HOME"
    [[ $(complete -p sessioncast) =~ -F\\ ([^ ]+) ]] && completer=\${BASH_REMATCH[1]}
    for line; do
      IFS=, read -ra COMP_WORDS <<< "sessioncast,\${line// /,},"
      COMP_CWORD=$((\${#COMP_WORDS[@]} - 1))
      $completer
      echo "\${COMPREPLY[*]}"
    done`;
  const env = {
    ...process.env,
    SHELL: "bash",
    NODE: process.execPath,
    BIN: inBuild("bin/sessioncast.js"),
  };
  const ended = await promisify(execFile)("bash", ["-c", script, "bash", ...lines], { env });
  assert.equal(ended.stderr, "");
  return ended.stdout.split("\n").slice(0, -1);
}

test("bash completes commands and their options, and leaves other words to files", async () => {
  assert.deepEqual(await complete("l", "logout --all --yes --e", "list --o", "import "), [
    "list logout",
    "--except",
    "--owner",
    "",
  ]);
});
