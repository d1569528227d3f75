import type { OldContent } from "../../backing/bridge-messages.ts";
import type { Peer } from "../../core/membership/peer.ts";
import type { Replica } from "../../core/replica.ts";
import { limits } from "../limits.ts";

/**
 * Decides whether to use a backing store that has been idle for longer than logouts are remembered.
 * As with an old disk, its content is used only if the cluster has not run without it meanwhile.
 */
export class OldContentJudge {
  #hasRunWithout = false;

  /** Call this even while the engine is down: nodes without a store may be gone when it returns. */
  watch({ peers }: Replica, nowMs: number): void {
    const sinceMs = nowMs - limits.unbackedMs;
    this.#hasRunWithout ||= peers.up().some((peer) => isUnbacked(peer) && peer.upSinceMs < sinceMs);
  }

  /** Returns `unsure` while it is unclear whether some peers have a backing store. */
  judge(
    { storeId, idleMs, isRolledBack }: OldContent,
    { backing, peers, phase, restoration, ownRetentionMs }: Replica,
    wallMs: number,
  ): "use" | "void" | "unsure" | "joining" {
    if (isRolledBack) return "void";
    if (backing?.isInUse(storeId)) return "use";
    if (this.#hasRunWithout) return "void";
    if (peers.up().some(isUnbacked)) return "unsure";
    if (phase === "joining") return "joining";
    const isDiskNewer = restoration.untilMs - (wallMs - idleMs) > ownRetentionMs;
    return Number.isFinite(idleMs) && isDiskNewer ? "void" : "use";
  }
}

function isUnbacked({ isBacked, phase }: Peer): boolean {
  return !isBacked && phase === "ready";
}
