import assert from "node:assert/strict";
import { test } from "node:test";
import { connect } from "../../../src/client/connect.ts";
import { limits } from "../../support/limits.ts";
import { virtualSidecars } from "../../support/replica/virtual-service.ts";

test("a patch with touch: false changes a session on all nodes, and leaves its end alone [slow]", async (t) => {
  const { sockets, pass } = await virtualSidecars(t);
  const [one, two] = await Promise.all(
    sockets.map((socket) => connect({ socket, timeoutMs: 60_000 })),
  );
  assert(one && two);
  t.after(() => Promise.all([one.close(), two.close()]));
  for (const id of ["left", "used"]) await one.create(id, {}, { idleMs: "10s", ack: "all" });
  const { expiresAt } = (await two.get("left")) ?? {};
  for (const changes of [{ set: { role: "editor" } }, {}, { set: { seen: 1 }, atomic: true }]) {
    pass(2_500);
    assert((await one.patch("left", { ...changes, touch: false })).applied);
    await one.patch("used", changes);
  }
  // So many removals make the sidecar replace the whole session.
  for (let removed = 0; removed <= limits.recentRemovalsMax; removed += 250) {
    const unset = Array.from({ length: 250 }, (_, at) => `key${removed + at}`);
    await two.patch("left", {
      set: Object.fromEntries(unset.map((name) => [name, 1])),
      touch: false,
    });
    await two.patch("left", { unset, touch: false });
  }
  const left = await two.get("left");
  assert.deepEqual([left?.attributes, left?.expiresAt], [{ role: "editor", seen: 1 }, expiresAt]);
  pass(4_000);
  for (const client of [one, two])
    assert.deepEqual(
      (await client.list()).sessions.map(({ id }) => id),
      ["used"],
    );
  await assert.rejects(one.patch("used", { touch: "no" as never }), /touch/);
});
