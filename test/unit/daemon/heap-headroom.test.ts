import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { growingPercent } from "../../../src/daemon/memory/heap-headroom.ts";

const mebi = 1_048_576;

test("a small heap gets fixed headroom, and a large one keeps V8's default", () => {
  const percents = [8, 16, 64, 65, 400].map((size) => growingPercent(size * mebi));
  assert.deepEqual(percents, [400, 200, 50, 0, 0]);
});

test("this Node version accepts the flag without a warning in the log", () => {
  const url = new URL("../../../src/daemon/memory/heap-headroom.ts", import.meta.url);
  // The tag is made of the flags of V8.
  const script = `
    import { cachedDataVersionTag } from "node:v8";
    import { keepHeapHeadroom } from "${url}";
    const before = cachedDataVersionTag();
    keepHeapHeadroom();
    console.log(cachedDataVersionTag() !== before);`;
  const options = { encoding: "utf8", env: {} } as const;
  const { stdout, stderr } = spawnSync(
    process.execPath,
    ["--input-type=module", "-e", script],
    options,
  );
  assert.deepEqual({ stdout, stderr }, { stdout: "true\n", stderr: "" });
});
