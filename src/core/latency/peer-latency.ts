import { limits as protocolLimits } from "../../protocol/limits.ts";
import { perPeer } from "../membership/peer.ts";
import { limits } from "./limits.ts";
import { Penalty } from "./penalty.ts";
import { RoundTrips } from "./round-trips.ts";

/** Tracks how fast one peer answers. */
class PeerLatency {
  roundTrips = new RoundTrips();
  penalty = new Penalty();
  /** The round trip without queues: the last verification, which precedes all bulk traffic. */
  baseMs = Number.POSITIVE_INFINITY;
  /** Set by `SlowPeers`: the peer is far slower than the others, or alive but not replying. */
  isSlow = false;
  isCutOff = false;
  /** Whether it has been cut off for longer than congestion explains. */
  staysCutOff = false;
  /** Whether most members report the peer as slow. */
  isAgreedSlow = false;
  /** The first and the last of an unbroken series of reports that call the peer slow. */
  #firstReportMs = 0;
  #lastReportMs = Number.NEGATIVE_INFINITY;

  reported(nowMs: number): void {
    if (nowMs >= this.#lastReportMs + protocolLimits.reportMs) this.#firstReportMs = nowMs;
    this.#lastReportMs = nowMs;
  }

  wasLate(nowMs: number): boolean {
    return nowMs < this.penalty.lateMs + limits.watchMs;
  }

  /** Whether the peer has been reported for long, although it answers this node in time. */
  isUnconfirmed(nowMs: number): boolean {
    const isOld = this.#lastReportMs >= this.#firstReportMs + limits.confirmReportMs;
    return isOld && !this.isSlow && !this.wasLate(nowMs);
  }

  /** One node sees mild packet loss only by chance, so the majority's view counts too. */
  seemsSlow(nowMs: number): boolean {
    return this.isAgreedSlow || this.penalty.isSlow(nowMs);
  }

  /** Whether requests go on without the peer where they can. */
  get isImpaired(): boolean {
    return this.isSlow || this.isCutOff;
  }

  resetRoundTrips(proofMs: number): void {
    this.baseMs = proofMs;
    this.roundTrips = new RoundTrips();
    this.isCutOff = this.staysCutOff = false;
  }
}

export const latencyOf = perPeer(() => new PeerLatency());
