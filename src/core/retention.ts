import type { Now } from "../base/now.ts";
import type { PeerTable } from "./membership/peer-table.ts";
import { limits } from "./store/limits.ts";
import type { Store } from "./store/store.ts";

/**
 * Decides how long tombstones are kept. They count in the digest, so nodes that dropped them at
 * different times would never agree. Each node therefore uses the longest retention that it or any
 * peer that is up has configured. Heartbeats carry the configured value, not the effective one, or
 * a long retention would keep circulating among the nodes that have heard of it. The retention
 * falls only after the node that asked for it has been away for a while, so that its restart loses
 * no tombstones.
 */
export class Retention {
  readonly #store: Store;
  readonly #peers: PeerTable;
  readonly #ownMs: number;
  /** When the time falls, if no node with a longer one comes back; Infinity: it need not fall. */
  #fallsMs = Number.POSITIVE_INFINITY;

  constructor(store: Store, peers: PeerTable) {
    this.#store = store;
    this.#peers = peers;
    this.#ownMs = store.tombstoneRetentionMs;
  }

  check({ monotonicMs, wallMs }: Now): void {
    let longestMs = this.#ownMs;
    for (const { tombstoneRetentionMs } of this.#peers.up()) {
      longestMs = Math.max(longestMs, tombstoneRetentionMs);
    }
    const keptMs = this.#store.tombstoneRetentionMs;
    if (longestMs < keptMs) {
      this.#fallsMs = Math.min(this.#fallsMs, monotonicMs + limits.retentionFallsAfterMs);
      if (monotonicMs < this.#fallsMs) return;
    }
    this.#fallsMs = Number.POSITIVE_INFINITY;
    if (longestMs === keptMs) return;
    this.#store.retainTombstones(longestMs, wallMs);
    // Records that were refused as expired may be accepted now.
    for (const peer of this.#peers.all()) peer.compareSoon();
  }
}
