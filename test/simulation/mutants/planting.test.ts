import { strict as assert } from "node:assert";
import { test } from "node:test";
import { plant } from "./planting.ts";

const bug = { find: "Math.max(sinceMs, nowMs)", replace: "$&" };

test("a bug fits its code wherever the formatter breaks the lines", () => {
  const layouts = ["Math.max(sinceMs, nowMs)", "Math\n  .max(\n    sinceMs,\n    nowMs,\n  )"];
  for (const code of layouts) {
    assert.equal(plant(`return ${code};`, bug), "return $&;");
    assert.equal(plant(`return ${bug.find};`, { ...bug, find: code }), "return $&;");
  }
});

test("a bug does not fit code that has changed, or that occurs twice", () => {
  assert.equal(plant("Math.max(sinceMs, nowMs, 0)", bug), undefined);
  assert.equal(plant("Math.max(sinceMs nowMs)", bug), undefined);
  assert.equal(plant(`${bug.find} + ${bug.find}`, bug), undefined);
});
