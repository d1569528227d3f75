import type { OldContent } from "../../backing/bridge-messages.ts";
import type { Peer } from "../../core/membership/peer.ts";
import type { Replica } from "../../core/replica.ts";
import { limits } from "../limits.ts";

/**
 * Decides on a backing store that no bridge has used for longer than logouts are remembered. As with
 * an old disk, its content is used only if the cluster has not gone on without it.
 */
export class OldContentJudge {
  #hasRunWithout = false;

  /** Call it also while the engine is down: the nodes without a store may be gone when it is back. */
  watch({ peers }: Replica, nowMs: number): void {
    const sinceMs = nowMs - limits.unbackedMs;
    this.#hasRunWithout ||= [...peers.up()].some(
      (peer) => isUnbacked(peer) && peer.listRequest.upSinceMs < sinceMs,
    );
  }

  /** `unsure`: peers may show in a moment that they have no backing store. */
  judge(
    { storeId, idleMs, isRolledBack }: OldContent,
    { backing, peers, phase, restoration, ownRetentionMs }: Replica,
    wallMs: number,
  ): "use" | "void" | "unsure" | "joining" {
    if (isRolledBack) return "void";
    if (backing?.isInUse(storeId)) return "use";
    if (this.#hasRunWithout) return "void";
    if ([...peers.up()].some(isUnbacked)) return "unsure";
    if (phase === "joining") return "joining";
    const isDiskNewer = restoration.untilMs - (wallMs - idleMs) > ownRetentionMs;
    return Number.isFinite(idleMs) && isDiskNewer ? "void" : "use";
  }
}

function isUnbacked({ isBacked, phase }: Peer): boolean {
  return !isBacked && phase === "ready";
}
