import assert from "node:assert/strict";
import { test } from "node:test";
import { LoneReplica, peerHeartbeat } from "../../../support/replica/lone-replica.ts";

test("an empty node reports no session as missing while a peer is still reading its disk", () => {
  const lone = new LoneReplica();
  lone.settle();
  lone.receive(peerHeartbeat({ phase: "joining", count: 1 }));
  assert(lone.replica.reads.check("on-that-disk") !== undefined);
  lone.receive(peerHeartbeat({ phase: "joining", count: 0 }));
  assert(lone.replica.reads.check("on-that-disk") === undefined);
});
