/**
 * Every release from 0.7.0 on shares a cluster with every later one. Nodes of 0.7.0 announce the
 * feature bits 0 to 9, and each release requires exactly those. Do not change these numbers.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { announcement, featureNames, isTooOld } from "../../src/protocol/features.ts";

const featuresOfOldestPeer = 0b11_1111_1111;

test("a node requires no feature that 0.7.0 lacks", () => {
  assert.equal(isTooOld(featuresOfOldestPeer), false);
});

test("a peer that lacks any feature of 0.7.0 is too old", () => {
  for (let bit = 0; bit <= 9; bit++) {
    assert(isTooOld(featuresOfOldestPeer ^ (1 << bit)), `bit ${bit}`);
  }
});

test("a node announces every feature of 0.7.0, under the same bit", () => {
  const names = Array.from({ length: 10 }, (_, bit) =>
    featureNames(announcement().index & (1 << bit)).join(),
  );
  assert.deepEqual(names, [
    "members",
    "consistency",
    "messages",
    "differences",
    "latency",
    "questions",
    "briefTombstones",
    "keepMarks",
    "history",
    "agedTombstones",
  ]);
});
