import { strict as assert } from "node:assert";
import { test } from "node:test";
import { merge } from "../../../src/migration/three-way.ts";

const nowMs = 100_000;
/** A value and its end in seconds, such as "a 200". */
function versionOf(text: string) {
  const [digest = "", seconds] = text.split(" ");
  return text === "" ? undefined : { digest, endMs: Number(seconds) * 1_000 };
}

for (const [what, source, target, base, outcome] of [
  ["a new key", "a 200", "", "", "copied"],
  ["a key of the target's own", "a 200", "b 200", "", "kept"],
  ["a change in the source", "b 200", "a 300", "a 200", "copied"],
  ["a change on both sides", "b 200", "c 200", "a 200", "kept"],
  ["a logout in the source", "", "a 200", "a 200", "removed"],
  ["a logout in the target", "b 300", "", "a 200", "kept"],
  ["a key without an end that was deleted", "", "a Infinity", "a Infinity", "removed"],
  [
    "a session that has expired in the source, and is used in the target",
    "",
    "a 200",
    "a 50",
    "unchanged",
  ],
  [
    "a session that has expired in the target, and is used in the source",
    "a 200",
    "",
    "a 50",
    "copied",
  ],
  ["a use in the source", "a 300", "a 200", "a 200", "prolonged"],
  ["a TTL that the target has shortened", "a 200", "a 110", "a 200", "unchanged"],
  ["a TTL that the source has shortened", "a 110", "a 120", "a 120", "shortened"],
  ["a first TTL in the source", "a 200", "a Infinity", "a Infinity", "shortened"],
  ["a TTL that the source has removed", "a Infinity", "a 200", "a 200", "prolonged"],
  ["a TTL that the target has shortened more", "a 150", "a 110", "a 200", "unchanged"],
  ["a shortening in the source, and a use in the target", "a 110", "a 900", "a 200", "shortened"],
  ["a use in the source, and a shortening in the target", "a 900", "a 110", "a 200", "kept"],
  ["a late reply, and a use in the target", "a 197", "a 900", "a 200", "unchanged"],
  ["a shorter TTL without an earlier run", "a 110", "a 200", "", "unchanged"],
] as const) {
  test(`${what} is ${outcome}`, () => {
    const versions = {
      source: versionOf(source),
      target: versionOf(target),
      base: versionOf(base),
    };
    assert.equal(merge(versions, nowMs), outcome);
  });
}
