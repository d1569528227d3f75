import assert from "node:assert/strict";
import { test } from "node:test";
import { splitWarnings } from "../../../../src/daemon/health/split-warnings.ts";
import { limits } from "../../../support/limits.ts";

const split = { atMs: 0, apartMs: 50 * 3_600_000, other: "app-2", ended: 7, wasUsed: true };

test("each side of a long split says for an hour which side has kept its sessions", () => {
  const [yielding] = splitWarnings(split, limits.longSplitWarningMs - 1);
  assert.match(`${yielding?.text}`, /app-2 were apart for 50 hours.*this node has ended 7 older/);
  assert.match(`${yielding?.text}`, /logouts on this side may be undone/);
  const [prevailing] = splitWarnings({ ...split, ended: undefined }, 0);
  assert.match(`${prevailing?.text}`, /This side has kept.*logouts on the side of app-2/);
  assert.deepEqual(splitWarnings(split, limits.longSplitWarningMs), []);
});

test("a long split that has cost nothing is only a remark", () => {
  assert.equal(splitWarnings({ ...split, ended: 0, wasUsed: false }, 0)[0]?.isRemark, true);
  assert.equal(splitWarnings({ ...split, wasUsed: false }, 0)[0]?.isRemark, false);
});
