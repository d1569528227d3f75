import { strict as assert } from "node:assert";
import { test } from "node:test";
import { limits } from "../../../support/limits.ts";
import { PacedSender } from "../../../support/replica/bottleneck.ts";

const mega = 1_000_000;

function between(value: number, low: number, high: number): void {
  assert(value >= low && value <= high, `${Math.round(value)} is not within ${low} to ${high}`);
}

test("without loss the rate stays at its initial maximum", () => {
  const sender = new PacedSender(20 * mega, ["a", "b"]);
  between(sender.throughput(5_000), 19.5 * mega, 20.5 * mega);
  assert.equal(sender.counters.pacing.cuts, 0);
});

for (const bottleneck of [1, 5, 15]) {
  test(`the rate follows a bottleneck of ${bottleneck} MB/s`, () => {
    const sender = new PacedSender(20 * mega, ["a"]);
    sender.link(0).bytesPerSecond = bottleneck * mega;
    sender.run(5_000);
    const { arrived } = sender.link(0);
    const sent = sender.throughput(20_000);
    const got = ((sender.link(0).arrived - arrived) * 1_372) / 20;
    between(got, 0.75 * bottleneck * mega, 1.05 * bottleneck * mega);
    between(1 - got / sent, 0, 0.12);
  });
}

test("the rate recovers when a bottleneck disappears", () => {
  const sender = new PacedSender(20 * mega, ["a"]);
  sender.link(0).bytesPerSecond = 2 * mega;
  sender.run(10_000);
  between(sender.pacer.rate, 1 * mega, 4 * mega);
  sender.link(0).bytesPerSecond = Number.POSITIVE_INFINITY;
  sender.run(15_000);
  assert.equal(sender.pacer.rate, 20 * mega);
});

test("large blocks amid little traffic stay quick despite random loss that is reported late", () => {
  const sender = new PacedSender(20 * mega, ["a", "b"]);
  for (const link of sender.links) Object.assign(link, { loss: 0.03, nakAfterMs: 300 });
  sender.offeredBytesPerSecond = 100_000;
  const timesMs = Array.from({ length: 30 }, (_, at) => {
    sender.run(2_000 + 97 * at);
    return sender.burst(8 * mega);
  });
  between(Math.max(...timesMs), 350, 2_000);
});

test("the rate never falls below its floor", () => {
  const sender = new PacedSender(5 * mega, ["a"]);
  sender.link(0).bytesPerSecond = 10_000;
  sender.run(30_000);
  between(sender.pacer.rate, limits.rateBytesPerSecondMin, 4 * limits.rateBytesPerSecondMin);
});

test("a single lossy receiver does not slow the others, and becomes a laggard if that lasts", () => {
  const sender = new PacedSender(10 * mega, ["a", "b", "slow"]);
  sender.link(2).bytesPerSecond = 1 * mega;
  sender.run(limits.laggardMs - 1_000);
  assert.equal(sender.link(2).feedback.lags, false);
  sender.run(2_000);
  assert.equal(sender.link(2).feedback.lags, true);
  between(sender.goodput(sender.link(0), 10_000), 9.5 * mega, 10.5 * mega);
  assert.equal(sender.counters.pacing.cuts, 0);
  assert.equal(sender.counters.pacing.laggards, 1);
});

test("a receiver that catches up is no longer reported", () => {
  const sender = new PacedSender(10 * mega, ["a", "b", "slow"]);
  sender.link(2).bytesPerSecond = 1 * mega;
  sender.run(8_000);
  sender.link(2).bytesPerSecond = 100 * mega;
  assert.equal(sender.link(2).feedback.lags, true);
  sender.run(2_000);
  assert.equal(sender.link(2).feedback.lags, false);
});

test("a receiver stays reported while its loss varies, so that an alert can fire", () => {
  const sender = new PacedSender(10 * mega, ["a", "b", "slow"]);
  sender.link(2).loss = 0.4;
  sender.run(8_000);
  sender.link(2).loss = 0.15;
  sender.run(2_000);
  assert.deepEqual([sender.link(2).feedback.lags, sender.counters.pacing.cuts], [true, 0]);
});

test("a lossy receiver is no longer reported when there is little traffic", () => {
  const sender = new PacedSender(10 * mega, ["a", "b", "slow"]);
  sender.link(2).loss = 0.5;
  sender.run(8_000);
  assert.equal(sender.link(2).feedback.lags, true);
  sender.offeredBytesPerSecond = 10_000;
  sender.run(limits.laggardMs + limits.rateJudgeMsMax * 3);
  assert.equal(sender.link(2).feedback.lags, false);
});

test("no peer is a laggard if all have heavy loss, or if there is only one", () => {
  for (const names of [["a"], ["a", "b", "c"]]) {
    const sender = new PacedSender(10 * mega, names);
    for (const link of sender.links) link.loss = 0.4;
    sender.run(20_000);
    assert.equal(sender.counters.pacing.laggards, 0);
  }
});
