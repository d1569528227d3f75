/** A wrong glob in `.biome.json` would turn a rule off in silence, so each meets a planted fault. */
import { deepEqual } from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";
import { test } from "node:test";
import { readText } from "./tree.ts";

const biome = createRequire(import.meta.url).resolve("@biomejs/biome/bin/biome");

const faults: Readonly<Record<string, string>> = {
  "src/core/store/date.ts": "Date.now();",
  "src/core/buffer.ts": "export let bytes: Buffer;",
  "src/core/global.ts": "globalThis.x;",
  "src/base/random.ts": "Math.random();",
  "src/base/crypto.ts": "crypto.getRandomValues(bytes);",
  "src/session/timeout.ts": "setTimeout(expire, 10);",
  "src/session/interval.ts": "setInterval(expire, 10);",
  "src/session/immediate.ts": "setImmediate(expire);",
  "src/session/microtask.ts": "queueMicrotask(expire);",
  "src/protocol/performance.ts": "performance.now();",
  "src/protocol/process.ts": "process.env;",
  "src/net/sockets.ts": "setTimeout(again, 10);",
  "src/net/probes.ts": "setInterval(again, 10);",
  "src/net/multicast/joins.ts": "setImmediate(again);",
  "src/core/ReplicaState.ts": "",
  "test/replica_state.test.ts": "",
  "test/static.test.ts": 'export { assert } from "fast-check";',
  "test/dynamic.test.ts": 'await import("fast-check");',
};

const fine: Readonly<Record<string, string>> = {
  "src/net/driver.ts": "setTimeout(tick, Date.now());",
  "src/client/connect.ts": "setTimeout(again, Math.random());",
  "test/support/generators/seeded-fast-check.ts": 'await import("fast-check");',
};

test("Biome reports impure code, a stray timer, an unseeded property and a wrong file name", (t) => {
  const cwd = mkdtempSync(join(tmpdir(), "sessioncast-test-"));
  t.after(() => rmSync(cwd, { recursive: true }));
  const files = { ...faults, ...fine, ".biome.json": readText(".biome.json") };
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(join(cwd, dirname(path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
  const argv = [biome, "lint", "--reporter=github", "--max-diagnostics=none", "src", "test"];
  const { stdout } = spawnSync(process.execPath, argv, { cwd, encoding: "utf8" });
  const reported = stdout.match(/(?<=^::error .*,file=)[^,]+/gm) ?? [];
  const namesOf = (paths: readonly string[]) => paths.map((path) => basename(path)).sort();
  deepEqual(namesOf(reported), namesOf(Object.keys(faults)), stdout);
});
