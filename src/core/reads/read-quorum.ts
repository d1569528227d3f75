import { limits } from "../../protocol/limits.ts";
import type { Evidence } from "../membership/evidence.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { hasFailedInquiry, isSlow } from "../peer-view.ts";

interface Parts extends Uses<"nodesMin" | "peers" | "phase"> {
  readonly evidence: Pick<Evidence, "hasMinimum">;
}

/**
 * Makes a node read from `nodesMin` nodes for a while after it was below that minimum. It hears its
 * peers before they tell it what it has missed, and the writer may be the last to return, or dead.
 * Any majority includes a node that has the write, unless that node has restarted since.
 */
export class ReadQuorum {
  readonly #parts: Parts;
  #untilMs = Number.NEGATIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Whether too few nodes could be asked at the last `update`, so that reads must be refused. */
  get isLost(): boolean {
    return this.#untilMs === Number.POSITIVE_INFINITY;
  }

  /** Returns the peers that reads must ask now. The period restarts while too few answer. */
  update(nowMs: number): Peer[] {
    const { evidence, nodesMin, peers, phase } = this.#parts;
    if (!evidence.hasMinimum && phase() !== "joining") this.#untilMs = Number.POSITIVE_INFINITY;
    else if (this.isLost) this.#untilMs = nowMs + limits.cautionMs;
    if (this.isLost || nowMs >= this.#untilMs) return [];
    const chosen = [...peers.up()]
      .filter((peer) => peer.phase !== "joining")
      .sort((one, other) => rankOf(one) - rankOf(other))
      .slice(0, nodesMin - 1);
    if (!chosen.some(hasFailedInquiry)) return chosen;
    this.#untilMs = Number.POSITIVE_INFINITY;
    return [];
  }
}

/** The peers that are most likely to answer soon come first. */
function rankOf(peer: Peer): number {
  if (hasFailedInquiry(peer)) return 3;
  if (peer.suspicion.suspected) return 2;
  return isSlow(peer) ? 1 : 0;
}
