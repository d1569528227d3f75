import assert from "node:assert/strict";
import { test } from "node:test";
import { problemsOf } from "../../../src/cli/commands/doctor/peer-problems.ts";

test("doctor shows once what several peers have refused", () => {
  const answers = Object.entries({
    a: "XADD (1)",
    b: "XADD (20)",
    c: "LPOP (1)",
    d: "XADD (3)",
  }).map(([node, text]) => ({ node, warnings: [{ code: "commands_refused", text }] }));
  assert.deepEqual(
    problemsOf(answers).map(({ text }) => text),
    ["on a, XADD (1). The same holds on b, d", "on c, LPOP (1)"],
  );
});
