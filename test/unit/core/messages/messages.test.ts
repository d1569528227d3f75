/** Published messages between replicas. Time is virtual. */
import { strict as assert } from "node:assert";
import { test } from "node:test";
import { Prng } from "../../../../src/base/prng.ts";
import { Counters } from "../../../../src/core/counters.ts";
import {
  encodeMessage,
  IncomingMessages,
} from "../../../../src/core/messages/incoming-messages.ts";
import { Tag } from "../../../../src/protocol/frames.ts";
import { limits } from "../../../support/limits.ts";
import { commandCluster } from "../../../support/replica/virtual-commands.ts";
import type { ClusterOptions, VirtualNode } from "../../../support/virtual-cluster.ts";

const channel = Buffer.from("news");

function messageCluster(options: Partial<ClusterOptions> = {}) {
  const site = commandCluster(options);
  const { cluster, nodes } = site;
  const listen = (node: VirtualNode) => {
    const heard: string[] = [];
    node.replica.messages.subscribe((name, text) => {
      assert.deepEqual(Buffer.from(name), channel);
      heard.push(Buffer.from(text).toString());
    });
    return heard;
  };
  const start = (text: string, done = () => {}) =>
    nodes[0].replica.messages.publish(channel, Buffer.from(text), nodes[0].now.monotonicMs, done);
  /** Returns how long the publisher has waited. */
  const publish = (text: string) => {
    const beganMs = cluster.nowMs;
    let answeredMs: number | undefined;
    start(text, () => {
      answeredMs = cluster.nowMs;
    });
    nodes[0].wake();
    while (answeredMs === undefined && cluster.nowMs < beganMs + 1_000) cluster.advance(0.1);
    assert(answeredMs !== undefined, "the publisher is answered");
    return answeredMs - beganMs;
  };
  const counters = nodes[0].replica.counters.messages;
  return { ...site, listen, start, publish, counters, heard: nodes.map(listen) };
}

test("a publish is answered after one round trip, when every peer has the message", () => {
  const { publish, heard } = messageCluster();
  const texts = ["", "hi", "x".repeat(9_000)];
  for (const [at, text] of texts.entries()) {
    assert(publish(text) < 1);
    const sent = texts.slice(0, at + 1);
    assert.deepEqual(heard, [[], sent, sent]);
  }
});

test("messages arrive once and in order despite lost, duplicated and reordered datagrams [slow]", () => {
  for (let seed = 1; seed <= 5; seed++) {
    const { cluster, nodes, start, heard, counters } = messageCluster({ seed });
    Object.assign(cluster.faults, { loss: 0.2, duplicate: 0.2, jitterMs: 5 });
    const prng = new Prng(seed);
    const texts = Array.from({ length: 200 }, (_, at) =>
      `${at} `.repeat(prng.below(prng.chance(0.1) ? 5_000 : 20)),
    );
    for (const text of texts) {
      start(text);
      nodes[0].wake();
      cluster.advance(prng.below(5));
    }
    assert(cluster.advanceUntil(() => !nodes[0].replica.messages.pending, 5_000));
    assert.deepEqual([heard[1], heard[2], counters.givenUp], [texts, texts, 0]);
    assert(counters.retries > 0);
  }
});

test("the largest message passes a path that has become narrow [slow]", () => {
  const { cluster, publish, heard } = messageCluster();
  cluster.passes = () => limits.datagramBytesNarrow;
  const text = "x".repeat(limits.messageBytesMax - channel.length);
  publish(text);
  assert(cluster.advanceUntil(() => heard[1]?.[0] === text && heard[2]?.[0] === text, 4_000));
});

test("a message does not overtake the write before it", () => {
  const { cluster, nodes, write, held, publish } = messageCluster();
  const seen: unknown[] = [];
  nodes[1].replica.messages.subscribe(() => seen.push(held(nodes[1], "s")));
  cluster.multicasts = () => false;
  write(nodes[0], "s", "1");
  publish("look at s");
  assert.deepEqual(seen, ["1"]);
});

test("a dead peer delays publishers once, and its successor gets only new messages", () => {
  const { cluster, nodes, publish, listen, heard, counters } = messageCluster();
  nodes[2].kill();
  assert.deepEqual([Math.round(publish("a")), publish("b") < 1], [limits.barrierMsMax, true]);
  nodes[2].start();
  const later = listen(nodes[2]);
  assert(cluster.advanceUntil(() => cluster.ready, 5_000));
  publish("c");
  cluster.advance(limits.messageMsMax);
  assert.deepEqual([heard[1], later, counters.givenUp], [["a", "b", "c"], ["c"], 2]);
  assert.equal(nodes[0].replica.buffers.messageBytes, 0);
});

test("the queue for a silent peer is bounded, and the newest messages reach it later [slow]", () => {
  const large = "x".repeat(limits.messageQueueBytesMax / 8);
  for (const [text, count, kept] of [
    [large, 9, 7],
    ["", limits.messageQueueMax + 2, limits.messageQueueMax],
  ] as const) {
    const { cluster, nodes, start, heard, counters } = messageCluster();
    nodes[2].kill();
    cluster.advance(5_000);
    cluster.linked = () => false;
    for (let number = 0; number < count; number++) start(`${number} ${text}`);
    nodes[0].wake();
    cluster.advance(300);
    assert(Number(nodes[0].replica.buffers.messageBytes) <= limits.messageQueueBytesMax);
    cluster.linked = () => true;
    assert(cluster.advanceUntil(() => !nodes[0].replica.messages.pending, 4_000));
    assert.deepEqual([heard[1]?.length, counters.givenUp], [kept, count - kept]);
    assert.equal(heard[1]?.[0], `${count - kept} ${text}`);
  }
});

test("a node that leaves first sends its last messages", () => {
  const { cluster, nodes, start, heard } = messageCluster();
  cluster.linked = (from) => from !== 0;
  start("x".repeat(100_000));
  nodes[0].leave();
  cluster.advance(1_500);
  cluster.linked = () => true;
  assert(cluster.advanceUntil(() => !nodes[0].running, 10_000));
  assert.deepEqual([heard[1]?.length, heard[2]?.length], [1, 1]);
});

test("a receiver drops an abandoned or oversized message, and reads the next", () => {
  const incoming = new IncomingMessages();
  const { messages: counters } = new Counters();
  const heard: string[] = [];
  const take = (first: number, bytes: Uint8Array) =>
    incoming.take(
      { tag: Tag.publish, boot: "", first, offset: first, bytes },
      (_, text) => heard.push(Buffer.from(text).toString()),
      counters,
    );
  const message = (text: string) => encodeMessage(channel, Buffer.from(text));
  take(0, message("cut short").subarray(0, 15));
  take(100, message("a"));
  take(0, message("cut short"));
  take(200, Buffer.concat([Buffer.alloc(8, 0xff), message("hidden")]));
  take(300, message("b"));
  assert.deepEqual([heard, counters.malformed], [["a", "b"], 1]);
});
