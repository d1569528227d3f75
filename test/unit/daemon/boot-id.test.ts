import assert from "node:assert/strict";
import { test } from "node:test";
import { bootIdOf, newBootId } from "../../../src/daemon/boot-id.ts";
import { stampTimeOf, tagOf } from "../../../src/session/stamp.ts";
import { conditionalStamp } from "../../../src/session/write-stamps.ts";

const startedMs = Date.UTC(2026, 0, 2, 3, 4, 5, 678);

test("a boot id is 12 bytes in lower-case hex, and begins with the start time", () => {
  const id = newBootId(startedMs);
  assert.match(id, /^[0-9a-f]{24}$/);
  assert.equal(Number.parseInt(id.slice(0, 12), 16), startedMs);
});

test("boot ids of the same millisecond differ in each of six bytes", () => {
  const ids = Array.from({ length: 1_000 }, () => newBootId(startedMs));
  assert.equal(new Set(ids).size, ids.length);
  for (let at = 12; at < 24; at += 2) {
    const bytes = new Set(ids.map((id) => id.slice(at, at + 2)));
    assert(bytes.size > 100, `byte ${at / 2} is drawn`);
  }
});

test("a later boot has a greater id, even if the time has fewer digits", () => {
  const ids = [0, 1, 255, 256, startedMs, startedMs + 1].map(newBootId);
  assert.deepEqual([...ids].sort(), ids);
});

test("after a write with the highest tag, 300 conditional writes leave the next time to a plain one", () => {
  const tag = tagOf(bootIdOf(startedMs, Buffer.alloc(6, 0xff)));
  const time = stampTimeOf(startedMs);
  const wallMs = startedMs + 199;
  let stamp = { time, tag };
  for (let count = 1; count <= 300; count++) {
    stamp = conditionalStamp(stamp, { time: stampTimeOf(wallMs) + count, tag }, wallMs);
    assert.equal(stamp.time, time, `conditional write ${count}`);
  }
});
