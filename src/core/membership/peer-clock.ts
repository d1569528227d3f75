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
  /** Its time less our monotonic clock. */
  #offsetMs = Number.NEGATIVE_INFINITY;
  /** The latest of the lower values in a row, and since when they come. */
  #lowerMs = Number.NEGATIVE_INFINITY;
  #sinceMs = 0;
  /** The nonce of its last ping, when that was first sent, and whether the answer is awaited. */
  #nonce: number | undefined;
  #askedMs = 0;
  #isAsked = false;
  /** When its last answer came, and how long that took. */
  #answeredAtMs = Number.NEGATIVE_INFINITY;
  #answerMs = 0;
  #answersWithTime = false;
  /** Its last heartbeat was late, or its time is earlier now: the answer to a ping tells which. */
  isInDoubt = false;
  pingDueMs = Number.NEGATIVE_INFINITY;
  /** How long its proof took. If it or this node is starved, all its heartbeats may be as late. */
  proofMs = 0;
  /** Its time in the last heartbeat; 0: there was none. */
  toldMs = 0;
  /** How far its machine's clock was ahead of that. */
  machineAheadMs = 0;
  /** Until when, by our time, both have followed the same time; 0: they never have. */
  sharedUntilMs = 0;
  /** Since when it has followed another time than we; Infinity: it does not. */
  apartSinceMs = Number.POSITIVE_INFINITY;

  /**
   * Whether this heartbeat was on its way for longer than a peer that lives is silent. So it has
   * lain here while this process was suspended. A shorter delay may be that of a busy node.
   */
  isOutdated({ wallMs }: Heartbeat, monotonicMs: number): boolean {
    return wallMs - monotonicMs + protocolLimits.downAfterMs < this.#offsetMs;
  }

  /**
   * Returns the nonce of a ping to be sent. It stays the same until it is answered, as the answer
   * may be that to the first.
   */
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
   * Notes the hybrid clock of an unverified peer, which is never further ahead than peers accept.
   * So a heartbeat that tells a much earlier time is an old one.
   */
  unproven(clockTime: number, monotonicMs: number): void {
    const leastMs = stampWallMs(clockTime) - protocolLimits.clockDriftMsMax - monotonicMs;
    this.#offsetMs = Math.max(this.#offsetMs, leastMs);
  }

  /**
   * Returns how far the peer is ahead of this node's time, or undefined if that is not known yet.
   */
  aheadMs({ monotonicMs, wallMs }: Now): number | undefined {
    if (this.#offsetMs === Number.NEGATIVE_INFINITY) return undefined;
    return this.#offsetMs + monotonicMs - wallMs;
  }

  /** Compares both times, as of its last heartbeat. Returns whether `isApart` has changed. */
  compare(heartbeatMs: number, now: Now): boolean {
    const aheadMs = this.aheadMs(now);
    if (aheadMs === undefined) return false;
    const isApart = Math.abs(aheadMs) > protocolLimits.clockDriftMsMax;
    if (!isApart) this.sharedUntilMs = now.wallMs - now.monotonicMs + heartbeatMs;
    if (isApart === this.isApart) return false;
    this.apartSinceMs = isApart ? now.monotonicMs : Number.POSITIVE_INFINITY;
    return true;
  }

  /** This node has moved its time, so that nothing later than this is shared any more. */
  partedAt(wallMs: number): void {
    this.sharedUntilMs = Math.min(this.sharedUntilMs, wallMs);
  }

  /** Whether its stamps, and the ends of its sessions, follow another time than ours. */
  get isApart(): boolean {
    return this.apartSinceMs !== Number.POSITIVE_INFINITY;
  }
}
