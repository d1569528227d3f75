import assert from "node:assert/strict";
import { test } from "node:test";
import { Prng } from "../../../src/base/prng.ts";
import { Counters } from "../../../src/core/counters.ts";
import { PeerEntry } from "../../../src/core/membership/peer.ts";
import { Donor } from "../../../src/core/reconcile/donor.ts";
import { measureBytes } from "../../../src/core/store/stored-record.ts";
import { IncomingStream } from "../../../src/core/stream/incoming-stream.ts";
import { Tag } from "../../../src/protocol/frames.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { deltaCodec } from "../../../src/wire/delta-codec.ts";
import { created } from "../../support/replica/lone-replica.ts";
import { RecordingOutbox } from "../../support/replica/recording-outbox.ts";
import { recordsOf, storeWith } from "../../support/replica/store-model.ts";

/** Bounds that once did not hold. */

const time = 1_000_000_000_000;

test("the byte count matches the records, even after a session grew", () => {
  const store = storeWith({ bytesMax: 10_000 });
  for (let n = 0; n < 10; n++) store.apply(created(`s${n}`, time, ""), 0);
  for (let n = 0; n < 10; n++) store.apply(created(`s${n}`, time + 1, "v".repeat(5_000)), 0);
  const held = recordsOf(store).reduce((sum, record) => sum + measureBytes(record), 0);
  assert.equal(store.bytes, held);
  assert.equal(held <= 10_000, true, `${held} bytes held`);
});

test("a donor sends at most one window, whatever a credit claims [slow]", () => {
  const outbox = new RecordingOutbox();
  const store = storeWith();
  for (let n = 0; n < 5_000; n++) store.apply(created(`s${n}`, time, "v".repeat(200)), 0);
  const donor = new Donor({
    peers: { *up() {} },
    isSlow: () => false,
    store,
    codec: deltaCodec,
    outbox,
    counters: new Counters(),
    restoringUntilMs: () => undefined,
    isDispensable: () => true,
    isCatchingUp: () => false,
  });
  const peer = new PeerEntry("e".repeat(24), "p:1", 0, new Prng(1));
  const want = { tag: Tag.want, transfer: 1, ranges: [{ level: 0, prefix: 0 }] };
  donor.onWant(peer, want, { monotonicMs: 0, wallMs: 0 });
  outbox.takeSent();
  const claim = { tag: Tag.credit, transfer: 1, next: 4_000_000_000, window: 64, missing: [] };
  donor.onCredit(peer, claim, 5);
  assert.equal(outbox.sent.length <= limits.transferWindowChunks, true);
});

test("a late frame counts as new even if a heartbeat announced its number first", () => {
  const stream = new IncomingStream(new Prng(1));
  stream.announce(5, 0);
  assert.equal(stream.accept(5, 1), true);
});
