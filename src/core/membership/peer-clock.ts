import type { Now } from "../../base/now.ts";
import type { Heartbeat } from "../../protocol/frames.ts";
import { limits as protocolLimits } from "../../protocol/limits.ts";
import { stampWallMs } from "../../session/stamp.ts";
import { limits } from "./limits.ts";

/**
 * Estimates the time that a peer follows, from its heartbeats. A delayed heartbeat makes the peer's
 * clock look behind, never ahead, and a full buffer on the path may delay all of them equally. So
 * the sample furthest ahead counts. A lower sample counts if it came with the answer to a ping,
 * whose delay is at most the round trip. If it is only slightly lower, or the peer has never
 * answered with its time, it counts once it has been the highest for a long while.
 */
export class PeerClock {
  /** The peer's time minus this node's monotonic clock. */
  #offsetMs = Number.NEGATIVE_INFINITY;
  /** The highest offset in the current run of lower samples, and when that run began. */
  #lowerMs = Number.NEGATIVE_INFINITY;
  #sinceMs = 0;
  /** The nonce of the last ping, when it was first sent, and whether it is unanswered. */
  #nonce: number | undefined;
  #askedMs = 0;
  #isAsked = false;
  /** When the last answer arrived, and its round-trip time. */
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #answerMs = 0;
  #answersWithTime = false;
  /** The last heartbeat was delayed, or the peer set its time back. A ping will tell which. */
  isInDoubt = false;
  pingDueMs = Number.NEGATIVE_INFINITY;
  /** How long verification took. If either node is overloaded, all heartbeats may be this late. */
  proofMs = 0;
  /** The time in the peer's last heartbeat, or 0. */
  toldMs = 0;
  /** How far the peer's host clock was ahead of `toldMs`. */
  machineAheadMs = 0;
  /** The last time, on this node's clock, at which both had the same cluster time, or 0. */
  sharedUntilMs = 0;
  /** The latest stamp time that this node has accepted from the peer. */
  acceptedTime = 0;
  /** When the peer was first seen with another cluster time, or Infinity if it has ours. */
  apartSinceMs = Number.POSITIVE_INFINITY;

  /**
   * Whether the heartbeat was delayed beyond the failure timeout, which means that it waited in the
   * socket while this process was suspended. A shorter delay may just be load.
   */
  isOutdated({ wallMs }: Heartbeat, monotonicMs: number): boolean {
    return wallMs - monotonicMs + protocolLimits.downAfterMs < this.#offsetMs;
  }

  /** Returns the nonce for a ping. Retries reuse it, since the first ping may still be answered. */
  ask(draw: () => number, monotonicMs: number): number {
    const isOpen = this.#isAsked && monotonicMs < this.#askedMs + protocolLimits.freshMs;
    if (isOpen && this.#nonce !== undefined) return this.#nonce;
    this.#nonce = draw();
    this.#askedMs = monotonicMs;
    this.#isAsked = true;
    return this.#nonce;
  }

  /**
   * Handles the answer to a ping, whose round trip limits the delay of the heartbeat that comes
   * with it. Returns false if no ping had this nonce.
   */
  answered(nonce: number, monotonicMs: number): boolean {
    if (nonce !== this.#nonce) return false;
    if (this.#isAsked) {
      this.#answeredAtMs = monotonicMs;
      this.#answerMs = monotonicMs - this.#askedMs;
    }
    this.#isAsked = false;
    return true;
  }

  /** Whether a heartbeat that arrives now comes with the answer to a ping. */
  isAnswer(monotonicMs: number): boolean {
    return monotonicMs === this.#answeredAtMs;
  }

  told({ wallMs, machineMs }: Heartbeat, monotonicMs: number): void {
    this.toldMs = wallMs;
    this.machineAheadMs = machineMs - wallMs;
    const offsetMs = wallMs - monotonicMs;
    const isAnswer = this.isAnswer(monotonicMs);
    this.#answersWithTime ||= isAnswer;
    const latestMs = isAnswer ? offsetMs + this.#answerMs : Number.POSITIVE_INFINITY;
    const isSetBack = latestMs < this.#offsetMs;
    if (offsetMs >= this.#offsetMs || isSetBack) {
      this.#offsetMs = Math.min(latestMs, Math.max(offsetMs, this.#offsetMs));
      this.#lowerMs = Number.NEGATIVE_INFINITY;
    } else this.#late(offsetMs, monotonicMs);
    this.isInDoubt = offsetMs < this.#offsetMs - protocolLimits.timeApartMs;
    // A slow answer does not show how far back the time was set, so the peer is asked again at once.
    if (isSetBack && this.isInDoubt) this.pingDueMs = Number.NEGATIVE_INFINITY;
  }

  #late(offsetMs: number, monotonicMs: number): void {
    if (this.#lowerMs === Number.NEGATIVE_INFINITY) this.#sinceMs = monotonicMs;
    this.#lowerMs = Math.max(this.#lowerMs, offsetMs);
    if (monotonicMs < this.#sinceMs + limits.timeDelayedMs) return;
    const isLittle = this.#lowerMs >= this.#offsetMs - protocolLimits.timeApartMs;
    if (isLittle || !this.#answersWithTime) this.#offsetMs = this.#lowerMs;
    this.#lowerMs = Number.NEGATIVE_INFINITY;
  }

  /**
   * Derives a lower bound on an unverified peer's time from its hybrid clock, which is at most the
   * allowed drift ahead. A heartbeat with a much earlier time is then known to be old.
   */
  noteUnverified(clockTime: number, monotonicMs: number): void {
    const leastMs = stampWallMs(clockTime) - protocolLimits.clockDriftMsMax - monotonicMs;
    this.#offsetMs = Math.max(this.#offsetMs, leastMs);
  }

  /** How far the peer is ahead of this node's time, or undefined if not yet known. */
  aheadMs({ monotonicMs, wallMs }: Now): number | undefined {
    if (this.#offsetMs === Number.NEGATIVE_INFINITY) return undefined;
    return this.#offsetMs + monotonicMs - wallMs;
  }

  /** Compares both clocks as of the last heartbeat. Returns whether `isApart` has changed. */
  compare(heartbeatMs: number, now: Now): boolean {
    const aheadMs = this.aheadMs(now);
    if (aheadMs === undefined) return false;
    const isApart = Math.abs(aheadMs) > protocolLimits.clockDriftMsMax;
    if (!isApart) this.sharedUntilMs = now.wallMs - now.monotonicMs + heartbeatMs;
    if (isApart === this.isApart) return false;
    this.apartSinceMs = isApart ? now.monotonicMs : Number.POSITIVE_INFINITY;
    return true;
  }

  /** Notes that the peer's state descends from one that had this node's time at `wallMs`. */
  sharedAt(wallMs: number): void {
    this.sharedUntilMs ||= wallMs;
  }

  /** Assumes that the peer has this node's new time, since only this node's clock has stood still. */
  wentOn({ monotonicMs, wallMs }: Now): void {
    this.#offsetMs = Math.max(this.#offsetMs, wallMs - monotonicMs);
  }

  /** Notes that this node has changed its time, so that the two have shared one only until `wallMs`. */
  partedAt(wallMs: number): void {
    this.sharedUntilMs = Math.min(this.sharedUntilMs, wallMs);
    this.acceptedTime = 0;
  }

  /** Whether the peer follows another cluster time, so its stamps and deadlines are not comparable. */
  get isApart(): boolean {
    return this.apartSinceMs !== Number.POSITIVE_INFINITY;
  }
}
