import { limits } from "../../protocol/limits.ts";

/** How far a peer has come in this node's stream; see `WriteBarrier`. */
export class PeerProgress {
  /** `warned`: writes still wait for it, but it is told that they do not. */
  state: "awaited" | "warned" | "left_out" = "awaited";
  /** It has confirmed all numbers up to this one. */
  confirmed = 0;
  /** When it was last asked by unicast, and how often since it has last answered. */
  askedMs = Number.NEGATIVE_INFINITY;
  tries = 0;
  timedOutMs = Number.NEGATIVE_INFINITY;
  /** When it has last asked while it was left out, and so will learn of that without reminders. */
  inquiredMs = Number.NEGATIVE_INFINITY;
  /** The smoothed time that its confirmations take. */
  #roundTripMs = 0;

  /** A sample may include a repair, so it counts only up to the present timeout. */
  measured(sampleMs: number): void {
    this.#roundTripMs += (Math.min(sampleMs, this.#timeoutMs) - this.#roundTripMs) / 8;
  }

  /** No sample comes from a peer that is too slow, so it counts as slow until samples say otherwise. */
  timedOut(nowMs: number): void {
    this.state = "left_out";
    this.timedOutMs = nowMs;
    this.tries = 0;
    this.#roundTripMs = limits.barrierRetrySlowMs;
  }

  /** How long to wait for an answer before it is asked again. */
  get retryMs(): number {
    const backOffMs = this.#timeoutMs * 2 ** this.tries;
    if (this.state === "left_out") return Math.min(backOffMs, limits.leftOutRemindMs);
    const slowMs =
      this.state === "warned" ? 0 : Math.min(this.#timeoutMs, limits.barrierRetrySlowMs);
    return Math.min(backOffMs, Math.max(limits.barrierRetryMsMax, slowMs));
  }

  get #timeoutMs(): number {
    return Math.max(limits.barrierRetryMsMin, 3 * this.#roundTripMs);
  }
}

/** How far this node has to come in a peer's stream; see `Freshness`. */
export class OwnProgress {
  /** Whether the peer's writes wait for this node. */
  isAwaited = true;
  /** Whether any write of the peer has waited for confirmations. */
  isSynchronous = false;
  /** Answers from memory need the stream up to this number. */
  required = 0;
  /** These are from the peer's latest COMMIT, with the counter of its datagram. */
  settled = -1;
  echoMs = 0;
  toldAt = 0;
  /** The peer waits for a receipt up to this number, and has got one up to that. */
  wanted = 0;
  receipted = 0;
  /** The nonce of the open question to the peer, or 0, and since when it is open. */
  nonce = 0;
  openedMs = 0;
  askedMs = Number.NEGATIVE_INFINITY;
  /** When the peer has last answered, and how long that took. */
  answeredMs = Number.NEGATIVE_INFINITY;
  answerMs = 0;
  /** The length of a pause of this node after which the peer has not answered yet, or 0. */
  pausedMs = 0;
  /** Since when the peer is out of reach, or Infinity. */
  unreachedMs = Number.POSITIVE_INFINITY;

  /**
   * The least time after which anything is worth repeating to the peer; 0 unless it has just been
   * slow. Otherwise the slowest node would get the most datagrams, and never catch up.
   */
  patienceMs(nowMs: number): number {
    const isSlow =
      this.answerMs >= limits.slowAnswerMs && nowMs < this.answeredMs + limits.slowForMs;
    return isSlow ? Math.min(2 * this.answerMs, limits.patienceMsMax) : 0;
  }

  /** How long after the last question the next one is due. */
  get retryMs(): number {
    const { askedMs } = this;
    const patienceMs = this.patienceMs(askedMs);
    if (this.nonce !== 0) return backOffMs(Math.max(askedMs - this.openedMs, 2 * patienceMs));
    return Math.max(limits.questionRetryMs, 2 * patienceMs);
  }

  /** Whether the peer has been asked for too long in vain. */
  get isSilent(): boolean {
    return this.nonce !== 0 && this.askedMs >= this.openedMs + limits.reachMs;
  }
}

/** The pause before a question is repeated that has been in vain for this long. */
export function backOffMs(vainMs: number): number {
  return Math.min(Math.max(vainMs / 2, limits.questionRetryMs), limits.reachMs);
}
