/** The advice on memory, against what a sidecar does with it, the manual and the shipped files. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { parseSize } from "../../../src/base/size.ts";
import { schema } from "../../../src/configuration/configuration-schema.ts";
import { memoryBudget, memoryWarnings } from "../../../src/daemon/memory/memory-budget.ts";
import { sizing } from "../../../src/daemon/memory/sizing.ts";
import { KeyCost } from "../../../src/local/redis/key-facts.ts";
import { inCheckout } from "../../support/checkout.ts";
import { limits } from "../../support/limits.ts";
import { environmentOf, sidecarSpec } from "../../support/pods/kubernetes-manifest.ts";
import { procedure } from "../../support/procedures.ts";
import { memorySettingsOf } from "../../support/processes/unit-file.ts";

const mebi = 1_048_576;
const read = (path: string) => readFileSync(inCheckout(`config/${path}`), "utf8");
const page = read("manual/sizing.md");
const limitFor = (bytesMax: number) => sizing({ bytesMax }).memoryLimit;
const sizeOf = (text = "") => parseSize(text.replace(/i$/, "iB")) ?? Number.NaN;

function found(text: string, pattern: RegExp): string[] {
  const match = pattern.exec(text);
  assert(match, `nothing matches ${pattern}`);
  return match.slice(1);
}

const numbers = (text: string, pattern: RegExp) => found(text, pattern).map(Number);

test("the advised memory holds sessions.bytesMax beside probes, with any heap", () => {
  for (let bytesMax = 2 * mebi; bytesMax < 25_000 * mebi; bytesMax = Math.ceil(bytesMax * 1.02)) {
    // Two probes and a command, or only the probes in the smallest containers. They share the
    // sidecar's copy of Node, so a probe adds 10 MiB and a command up to 30.
    const probeBytes = (bytesMax < 32 * mebi ? 20 : 60) * mebi;
    for (const stubsMax of [1, schema["sessions.stubsMax"].default, 16_000_000]) {
      for (const hasBridge of [false, true]) {
        const { memoryLimit } = sizing({ bytesMax }, { stubsMax, hasBridge });
        const totalBytes = memoryLimit - probeBytes - (hasBridge ? limits.bridgeBytes : 0);
        const memory = { heapBytes: Number.POSITIVE_INFINITY, totalBytes, freeBytes: totalBytes };
        const budget = memoryBudget(memory, { stubsMax: hasBridge ? 0 : stubsMax });
        assert.deepEqual(memoryWarnings(memory, budget, { bytesMax, stubsMax }), []);
      }
    }
  }
});

test("the manual's formula for sessions.bytesMax matches the advice, and causes no warning", () => {
  const [factor = 0, fixed = 0] = numbers(
    page,
    /^sessions.bytesMax = (\S+) × sessions × \((\d+) /m,
  );
  const [count, key] = [1_000_000, "sess:q7ZKx-4Tm_9BwEq7ZKx-4Tm_9BwE"];
  for (const data of [100, 2_048, 100_000]) {
    const sessionBytes = count * new KeyCost(0, key, "string").add("", data).bytes;
    const byManual = factor * count * (fixed + key.length + data);
    assert(Math.abs(byManual / sizing({ sessionBytes }).bytesMax - 1) < 0.01, `${data} bytes`);
    assert(sessionBytes < byManual * limits.nearlyFullShare);
  }
});

test("the manual's rule and table for the memory limit match the advice", () => {
  const term = "(\\S+) × sessions.bytesMax \\+ (\\d+) MiB";
  const rule = new RegExp(`^memory limit += the smaller of ${term} and ${term}$`, "m");
  const [a = 0, b = 0, c = 0, d = 0] = numbers(page, rule);
  const rows = [...page.matchAll(/^\| (\d+) MiB \| (\d+) MiB \|$/gm)];
  assert(rows.length > 0);
  for (const [, size = 0, limit = 0] of rows.map((row) => row.map(Number))) {
    assert.equal(limit * mebi, limitFor(size * mebi));
    assert.equal(limit, Math.ceil(Math.min(a * size + b, c * size + d)));
  }
  assert.deepEqual(numbers(page, /Add (\d+) MiB to the memory/), [limits.bridgeBytes / mebi]);
  assert.deepEqual(numbers(page, /add (\d+) bytes for each further stub/), [limits.stubBytes]);
});

test("the manifest and its page follow the memory rule", () => {
  const bytesMax = sizeOf(environmentOf(sidecarSpec).SESSIONCAST_SESSIONS_BYTES_MAX);
  assert.equal(sizeOf(sidecarSpec.resources.limits.memory), limitFor(bytesMax));
  const [factor = 0, fixed = 0] = numbers(
    page,
    /^memory in use += (\S+) × sessions.bytesMax \+ (\d+) MiB/m,
  );
  assert.equal(sizeOf(sidecarSpec.resources.requests.memory), factor * bytesMax + fixed * mebi);
  const said = /`sessions.bytesMax` of (\d+ MiB)\. The memory limit of\s+(\d+ MiB)/;
  assert.deepEqual(found(read("manual/kubernetes.md"), said).map(sizeOf), [
    bytesMax,
    limitFor(bytesMax),
  ]);
});

test("the files and pages for the default settings follow the memory rule", () => {
  for (const [path, pattern] of [
    ["compose.yaml", /mem_limit: (\S+)/],
    ["sessioncast.service", /^MemoryMax=(\S+)/m],
    ["manual/containers.md", /gives a memory limit of (\d+ .iB)/],
    ["manual/sizing.md", /give each sidecar \*\*(\d+ .iB)/],
  ] as const) {
    const [size] = found(read(path), pattern);
    const gibi = 1_024 * mebi;
    const roundedUp = Math.ceil(limitFor(schema["sessions.bytesMax"].default) / gibi) * gibi;
    assert.equal(sizeOf(size), roundedUp, path);
  }
});

test("the example with a backing store follows the memory rule", () => {
  const rows = /(\d+ MiB) per node \|\n\| memory limit .* (\d+ MiB) per node/;
  const example = read("manual/reference/backing-store.md");
  const [bytesMax = 0, limit] = found(example, rows).map(sizeOf);
  assert.equal(limit, sizing({ bytesMax }, { hasBridge: true }).memoryLimit);
});

test("the manual's variables for Node are those of the unit, with which the tests run sidecars", () => {
  const { shellBlocks } = procedure(
    "config/manual/reference/resource-use.md",
    "Node's memory options",
    [1, 0],
  );
  const lines = shellBlocks.join("").matchAll(/^(\w+)="?(.*?)"?$/gm);
  assert.deepEqual(
    Object.fromEntries(Array.from(lines, ([, name, value]) => [name, value])),
    memorySettingsOf(inCheckout("bin/sessioncast.js")),
  );
});
