import { limits as protocolLimits } from "../../protocol/limits.ts";
import { perPeer } from "../membership/peer.ts";

/** The pause that a peer has last reported of itself, and when that arrived. */
export const reportedPauseOf = perPeer(() => ({ ms: 0, toldMs: Number.NEGATIVE_INFINITY }));

/**
 * The recent pause that this node reports in its history frames. If this node's clocks have jumped
 * ahead, it sees that as a pause too. The report tells its peers that their own clocks have not
 * stood still.
 */
export class OwnPause {
  #ms = 0;
  #endedMs = Number.NEGATIVE_INFINITY;

  resumed(pausedMs: number, nowMs: number): void {
    if (pausedMs <= this.recentMs(nowMs)) return;
    this.#ms = Math.floor(pausedMs);
    this.#endedMs = nowMs;
  }

  recentMs(nowMs: number): number {
    return nowMs < this.#endedMs + protocolLimits.cautionMs ? this.#ms : 0;
  }
}
