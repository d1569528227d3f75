import { perPeer } from "../membership/peer.ts";
import { limits } from "./limits.ts";

/**
 * Asks one peer whether its writes still wait for this node; see `Receipts`. The answers also show
 * whether the peer is reachable, and whether it is slow.
 */
class Inquiry {
  /** The retry budget allows no question before this. */
  budgetMs = Number.NEGATIVE_INFINITY;
  #nonce = 0;
  #isSuspended = false;
  #openedMs = 0;
  #askedMs = Number.NEGATIVE_INFINITY;
  /** When the peer has last answered, and how long that took. */
  #answeredMs = Number.NEGATIVE_INFINITY;
  #answerMs = 0;
  #unreachableSinceMs = Number.POSITIVE_INFINITY;

  /** The nonce of the open question, or 0. */
  get nonce(): number {
    return this.#nonce;
  }

  get askedMs(): number {
    return this.#askedMs;
  }

  /** When the peer became unreachable, or Infinity. */
  get unreachableSinceMs(): number {
    return this.#unreachableSinceMs;
  }

  /** Whether the pending question has gone unanswered for too long. */
  get isSilent(): boolean {
    return this.#nonce !== 0 && this.#askedMs >= this.#openedMs + limits.reachMs;
  }

  /**
   * The minimum retry delay for this peer, which is 0 unless it was recently slow. Without it the
   * slowest node would get the most datagrams, and never catch up.
   */
  patienceMs(nowMs: number): number {
    const isSlow =
      this.#answerMs >= limits.slowAnswerMs && nowMs < this.#answeredMs + limits.slowForMs;
    return isSlow ? Math.min(2 * this.#answerMs, limits.patienceMsMax) : 0;
  }

  /**
   * When to ask next. `heardMs`: the last sign that an answer may still be in flight. `againMs`: the
   * least pause between an answer and a new question.
   */
  dueMs(heardMs: number, againMs: number): number {
    return Math.max(this.#wantedMs(heardMs, againMs), this.budgetMs);
  }

  #wantedMs(heardMs: number, againMs: number): number {
    const isReached = this.#unreachableSinceMs === Number.POSITIVE_INFINITY;
    const pauseMs = isReached ? againMs : limits.questionRetryMs;
    if (this.#nonce === 0 && pauseMs === Number.POSITIVE_INFINITY) return pauseMs;
    const askedMs = this.#askedMs;
    const slowMs = 2 * this.patienceMs(askedMs);
    if (this.#nonce === 0) return askedMs + Math.max(pauseMs, slowMs);
    const retryMs = askedMs + questionPauseMs(Math.max(askedMs - this.#openedMs, slowMs));
    return isReached ? Math.min(retryMs, this.#timeoutAtMs(heardMs)) : retryMs;
  }

  open(nonce: number, nowMs: number): void {
    this.#nonce = nonce;
    this.#openedMs = nowMs;
    this.#askedMs = Number.NEGATIVE_INFINITY;
  }

  /** A question that has not been sent yet does not wait for the budget. */
  hurry(nowMs: number): void {
    if (this.#askedMs === Number.NEGATIVE_INFINITY) this.budgetMs = Math.min(this.budgetMs, nowMs);
  }

  /** Restarts the timeout, because this node cannot ask the peer yet. */
  postpone(nowMs: number): void {
    this.#openedMs = nowMs;
  }

  asked(heardMs: number, nowMs: number): void {
    // The time in which the question has waited for the budget is not the peer's fault.
    const wantedMs = Math.max(this.#wantedMs(heardMs, 0), this.#openedMs);
    this.#openedMs += Math.max(0, this.budgetMs - wantedMs);
    if (nowMs >= this.#timeoutAtMs(heardMs)) this.giveUp(nowMs);
    this.#askedMs = nowMs;
  }

  giveUp(nowMs: number): void {
    this.#unreachableSinceMs = Math.min(this.#unreachableSinceMs, nowMs);
  }

  /** Marks the peer unreachable while it follows another cluster time. */
  suspend(nowMs: number): void {
    this.giveUp(nowMs);
    this.#isSuspended = true;
  }

  /** Makes reads ask the peer again, since the next receipt confirms writes that were refused. */
  resume(nowMs: number): void {
    if (!this.#isSuspended) return;
    this.#isSuspended = false;
    this.forgive();
    this.postpone(nowMs);
  }

  /** Treats the peer as reachable until the next question fails. */
  forgive(): void {
    this.#unreachableSinceMs = Number.POSITIVE_INFINITY;
  }

  answered(nowMs: number): void {
    this.#answeredMs = nowMs;
    this.#answerMs = this.#unreachableSinceMs <= nowMs ? 0 : nowMs - this.#openedMs;
    this.#nonce = 0;
    this.#unreachableSinceMs = Number.POSITIVE_INFINITY;
  }

  #timeoutAtMs(heardMs: number): number {
    const quietMs = Math.max(this.#openedMs, heardMs) + limits.reachMs;
    return Math.min(quietMs, this.#openedMs + limits.reachHeardMs);
  }
}

export const inquiryOf = perPeer(() => new Inquiry());

/** The retry delay for a question that has gone unanswered for this long. */
export function questionPauseMs(waitedMs: number): number {
  return Math.min(Math.max(waitedMs / 2, limits.questionRetryMs), limits.reachMs);
}
