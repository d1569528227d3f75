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
  /** The smoothed time that its confirmations take. */
  #roundTripMs = 0;

  /** A sample may include a repair, so it counts only up to the present timeout. */
  measured(sampleMs: number): void {
    this.#roundTripMs += (Math.min(sampleMs, this.#timeoutMs) - this.#roundTripMs) / 8;
  }

  /** How long to wait for an answer before it is asked again. */
  get retryMs(): number {
    const mostMs = this.state === "left_out" ? limits.leftOutRemindMs : limits.barrierRetryMsMax;
    return Math.min(this.#timeoutMs * 2 ** this.tries, mostMs);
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
  /** The length of a pause of this node after which the peer has not answered yet, or 0. */
  pausedMs = 0;
  /** Since when the peer is out of reach, or Infinity. */
  unreachedMs = Number.POSITIVE_INFINITY;

  /** Whether the peer has been asked for too long in vain. */
  get isSilent(): boolean {
    return this.nonce !== 0 && this.askedMs >= this.openedMs + limits.reachMs;
  }
}
