import type { Now } from "../base/now.ts";
import { roundsOf } from "./reconcile/rounds.ts";
import { limits } from "./store/limits.ts";
import type { Parts } from "./wiring.ts";

/**
 * Decides how long tombstones are kept. They count in the digest, so nodes that dropped them at
 * different times would never agree. Each node therefore uses the longest retention that it or any
 * peer that is up has configured. Heartbeats carry the configured value, not the effective one, or
 * a long retention would keep circulating among the nodes that have heard of it. The retention
 * falls only after the node that asked for it has been away for a while, so that its restart loses
 * no tombstones.
 */
export class Retention {
  readonly #parts: Parts;
  readonly #ownMs: number;
  /** When the retention drops unless a node with a longer one returns, or Infinity. */
  #fallsMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#ownMs = parts.store.tombstoneRetentionMs;
  }

  check(now: Now): void {
    this.#checkTime(now);
    this.#checkLostPeers(now);
  }

  /** A peer that counts as down may still be heard, and then it may still get writes. */
  #checkLostPeers({ monotonicMs, wallMs }: Now): void {
    const { peers, olderCopies } = this.#parts;
    for (const { state, wasUp, lastHeardMs } of peers.all()) {
      const silentMs = monotonicMs - lastHeardMs;
      const isLost = state === "left" || (state !== "up" && silentMs > limits.lateTtlLostMs);
      if (wasUp && isLost) olderCopies.peerLost(wallMs - silentMs, state === "left", wallMs);
    }
  }

  #checkTime({ monotonicMs, wallMs }: Now): void {
    const { peers, store } = this.#parts;
    let longestMs = this.#ownMs;
    for (const { tombstoneRetentionMs } of peers.up()) {
      longestMs = Math.max(longestMs, tombstoneRetentionMs);
    }
    const keptMs = store.tombstoneRetentionMs;
    if (longestMs < keptMs) {
      this.#fallsMs = Math.min(this.#fallsMs, monotonicMs + limits.retentionFallsAfterMs);
      if (monotonicMs < this.#fallsMs) return;
    }
    this.#fallsMs = Number.POSITIVE_INFINITY;
    if (longestMs === keptMs) return;
    store.retainTombstones(longestMs, wallMs);
    // Records that were refused as expired may be accepted now.
    for (const peer of peers.all()) roundsOf(peer).compareSoon();
  }
}
