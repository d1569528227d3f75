import type { Now } from "../base/now.ts";
import type { PeerTable } from "./membership/peer-table.ts";
import { limits } from "./store/limits.ts";
import type { Store } from "./store/store.ts";

/**
 * How long tombstones are kept. They count in the digest, so nodes that forgot them at different
 * times would differ for good. Each node therefore keeps them for the longest time that its own
 * configuration or a peer that is up asks for. Heartbeats tell the configured time and not the one
 * in force, or a long time would keep itself alive among nodes that have heard of it. The time
 * falls again once the node that asked for it has been away for a while: a restart must not cost
 * the tombstones that it will ask for again.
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
