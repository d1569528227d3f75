import { strict as assert } from "node:assert";
import { test } from "node:test";
import type { IncomingStream } from "../../../../src/core/stream/incoming-stream.ts";
import { PeerSync } from "../../../../src/core/stream/peer-sync.ts";
import { Tag } from "../../../../src/protocol/frames.ts";

test("only the first question after a COMMIT adds its wait for the budget to the echo", () => {
  const sync = new PeerSync({ contiguous: 0, announce() {} } as unknown as IncomingStream);
  const commit = { tag: Tag.commit, nonce: 0, isAwaited: false, committed: 0, settled: 0 };
  sync.committed({ ...commit, sentMs: 7_000 }, 1, false, 100);
  // A receipt that only confirms writes is no question.
  sync.takeReceipt(false, 0);
  assert.equal(sync.takeReceipt(true, 350).echoMs, 7_250);
  assert.equal(sync.takeReceipt(true, 600).echoMs, 7_000);
});
