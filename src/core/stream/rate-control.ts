import type { Counters } from "../counters.ts";
import { limits } from "./limits.ts";
import { excludeOutliers, type Receiver } from "./outliers.ts";
import type { Pacer, Sent } from "./pacer.ts";

/** A cut lowers the rate to the worst receiver's throughput less a margin, at most to `cutMin`. */
const cutMargin = 0.9;
const cutMin = 0.5;
/** A raise adds the smaller of these shares of the maximum and of the current rate. */
const raiseShareOfMax = 0.025;
const raiseShareOfRate = 0.1;
/** A cut has failed if the loss fell by less than this fraction of the expected drop. */
const effectMin = 1 / 3;
/** Above this loss rate no single cut shows an effect, so congestion is assumed. */
const hopelessShare = 0.75;
/** A trial is conclusive only if the throughput fell below this share of its former value. */
const cutShown = 0.95;

interface Trial {
  readonly rateBefore: number;
  readonly bytesPerMs: number;
  /** Whether NAKs for losses from before the cut are still arriving. */
  settling: boolean;
}

/**
 * Adapts the send rate to the loss that receivers report: additive increase, multiplicative
 * decrease. It follows the receiver with the highest loss, apart from outliers. It does not use the
 * share of numbers that any receiver misses, since that grows with the cluster and would needlessly
 * cut the rate of a large one.
 *
 * Not all loss is congestion. A bad cable loses a tenth at any rate, and following it would drive
 * the rate to zero. So each cut is a trial: if congestion was the cause, the loss must fall. If it
 * does not, the cut is undone and this loss becomes the receiver's baseline, above which loss
 * counts from then on. A baseline expires after a while and is found again by another trial, which
 * costs half a second at a lower rate.
 */
export class RateControl {
  readonly #pacer: Pacer;
  readonly #counters: Counters;
  #startMs = Number.NEGATIVE_INFINITY;
  #raiseFromMs = Number.NEGATIVE_INFINITY;
  #trial: Trial | undefined;

  constructor(pacer: Pacer, counters: Counters) {
    this.#pacer = pacer;
    this.#counters = counters;
  }

  /** `receivers`: the peers that are up. */
  tick(receivers: { up(): Iterable<Receiver> }, nowMs: number): void {
    const forMs = nowMs - this.#startMs;
    if (forMs < limits.rateJudgeMs) return;
    const enough = this.#pacer.datagrams >= limits.rateJudgeDatagrams;
    if (!enough && forMs < limits.rateJudgeMsMax) return;
    const startMs = this.#startMs;
    this.#startMs = nowMs;
    const peers = [...receivers.up()];
    const sent = this.#pacer.takeSent();
    for (const { feedback } of peers) feedback.judge(sent.datagrams, nowMs);
    // A small sample is unreliable, and a long interval is out of date.
    const telling =
      sent.datagrams >= limits.rateJudgeDatagramsMin && forMs < 2 * limits.rateJudgeMsMax;
    if (telling) {
      const counted = excludeOutliers(peers, this.#counters, startMs, nowMs);
      this.#judge(counted, sent, nowMs);
    } else {
      for (const { feedback } of peers) feedback.outlierMs = 0;
      if (this.#trial !== undefined) this.#undo(peers, this.#trial, nowMs);
    }
  }

  #judge(receivers: readonly Receiver[], sent: Sent, nowMs: number): void {
    const { bytesPerMs } = sent;
    const trial = this.#trial;
    if (trial?.settling) {
      trial.settling = false;
      return;
    }
    if (trial !== undefined) this.#conclude(receivers, trial, bytesPerMs, nowMs);
    const losing = receivers.filter(({ feedback }) => feedback.losesMore);
    if (losing.length > 0) this.#cut(losing, bytesPerMs, nowMs);
    else if (sent.limited && nowMs >= this.#raiseFromMs) this.#raise(nowMs);
  }

  #cut(losing: readonly Receiver[], bytesPerMs: number, nowMs: number): void {
    const used = Math.min(this.#pacer.rate, bytesPerMs * 1_000);
    // Traffic within the minimum rate is never treated as the cause.
    if (used <= this.#pacer.rateMin) return;
    const most = Math.max(...losing.map(({ feedback }) => feedback.share - feedback.base));
    for (const { feedback } of losing) feedback.shareBeforeCut = feedback.share;
    this.#trial = { rateBefore: this.#pacer.rate, bytesPerMs, settling: true };
    this.#pacer.setRate(used * Math.max(cutMin, (1 - most) * cutMargin), nowMs);
    this.#raiseFromMs = nowMs + limits.rateRaiseAfterMs;
    this.#counters.pacing.cuts += 1;
  }

  /** If a receiver's loss fell with the rate, the rate was the cause. */
  #conclude(receivers: readonly Receiver[], trial: Trial, bytesPerMs: number, nowMs: number): void {
    const part = bytesPerMs / trial.bytesPerMs;
    let helped = false;
    for (const { feedback } of receivers) {
      const before = feedback.shareBeforeCut;
      if (before === undefined || part >= cutShown) continue;
      const expected = Math.max(feedback.base, 1 - (1 - before) / part);
      const fell = before - feedback.share >= (before - expected) * effectMin;
      if (fell || before > hopelessShare) helped = true;
      else feedback.learnBase((before + feedback.share) / 2, nowMs);
    }
    if (!helped) this.#undo(receivers, trial, nowMs);
    for (const { feedback } of receivers) feedback.shareBeforeCut = undefined;
    this.#trial = undefined;
  }

  #undo(receivers: readonly Receiver[], trial: Trial, nowMs: number): void {
    for (const { feedback } of receivers) feedback.shareBeforeCut = undefined;
    this.#trial = undefined;
    this.#raiseFromMs = nowMs;
    this.#pacer.setRate(trial.rateBefore, nowMs);
    this.#counters.pacing.cutsUndone += 1;
  }

  #raise(nowMs: number): void {
    const { rate, rateMax } = this.#pacer;
    if (rate >= rateMax) return;
    this.#pacer.setRate(rate + Math.min(rateMax * raiseShareOfMax, rate * raiseShareOfRate), nowMs);
  }
}
