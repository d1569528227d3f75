import { strict as assert } from "node:assert";
import { test } from "node:test";
import { streamOf } from "../../../../src/core/stream/peer-stream.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { CalmCluster } from "../calm-cluster.ts";

test("a fetch goes on asking in the second half of its time", () => {
  const cluster = new CalmCluster(3);
  const [reader, lossy] = [cluster.node(0), cluster.node(1)];
  for (const peer of reader.life?.replica.peers.up() ?? []) streamOf(peer).sync.partitioned();
  const untilMs = cluster.nowMs + 400;
  const send = lossy.unicast.bind(lossy);
  lossy.unicast = (address, frames) => {
    if (frames[0]?.tag !== Tag.absent || cluster.nowMs >= untilMs) send(address, frames);
  };
  const { reply, ms } = cluster.read(reader, "unknown");
  assert(reply === "done" && ms >= 400 && ms < 600, `${reply} after ${ms} ms`);
});
