/** The last release announces the feature bits 0 to 11, and relies on each of them in its peers. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { announcement, isTooOld } from "../../src/protocol/features.ts";

const featuresOfLastRelease = 0xfff;

test("a node announces every feature of the last release, and requires no other", () => {
  assert.equal(announcement().index & featuresOfLastRelease, featuresOfLastRelease);
  assert.equal(isTooOld(featuresOfLastRelease), false);
});

test("a peer that lacks any feature of the last release is too old", () => {
  for (let bit = 0; bit <= 11; bit++) {
    assert(isTooOld(featuresOfLastRelease ^ (1 << bit)), `bit ${bit}`);
  }
});
