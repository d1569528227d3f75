import type { Now } from "../base/now.ts";
import { limits } from "../protocol/limits.ts";
import type { Join } from "./lifecycle/join.ts";
import type { Restoration } from "./lifecycle/restoration.ts";
import type { PeerTable } from "./membership/peer-table.ts";
import { mayAskLate } from "./peer-view.ts";
import { Retention } from "./retention.ts";
import type { OlderCopies } from "./store/expiry/older-copies.ts";
import type { Store } from "./store/store.ts";
import type { Gaps } from "./stream/gaps.ts";
import type { OutgoingStream } from "./stream/outgoing-stream.ts";

interface Parts {
  readonly store: Store;
  readonly restoration: Restoration;
  readonly join: Join;
  readonly peers: PeerTable;
  readonly gaps: Gaps;
  readonly stream: OutgoingStream;
  readonly olderCopies: OlderCopies;
}

/** The periodic cleanup, which all nodes run at the same time, once per expiry slot. */
export class Sweep {
  readonly #parts: Parts;
  readonly #retention: Retention;
  #dueMs = 0;
  #hasSeenDisk = false;
  /** The sweep under way leaves the records that expire after this time. */
  #untilMs = Number.POSITIVE_INFINITY;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#retention = new Retention(parts.store, parts.peers, parts.olderCopies);
  }

  /** The sweep is due immediately while the store has more expired records to remove. */
  get dueMs(): number {
    return this.#hasMoreToSweep() ? Number.NEGATIVE_INFINITY : this.#dueMs;
  }

  tick(monotonicMs: number, now: Now): void {
    const { wallMs } = now;
    const { store, restoration, join, peers, gaps, stream } = this.#parts;
    const mayExpire = !restoration.isOpen && !join.doubtsTime(monotonicMs);
    const isDiskNew = mayExpire && restoration.deltas > 0 && !this.#hasSeenDisk;
    if (isDiskNew) {
      // A journal brings back records that expired before the stop, which would make most digests
      // differ. Those that expired since then wait for the next slot: a peer may have renewed them.
      this.#untilMs = restoration.untilMs;
      this.#hasSeenDisk = true;
    }
    if (monotonicMs < this.#dueMs) {
      if (isDiskNew || this.#hasMoreToSweep()) store.sweep(wallMs, Math.min(this.#untilMs, wallMs));
      return;
    }
    this.#dueMs = monotonicMs + limits.expirySlotMs - (wallMs % limits.expirySlotMs);
    this.#retention.check(now);
    if (mayExpire) {
      this.#untilMs = Number.POSITIVE_INFINITY;
      store.sweep(wallMs);
    }
    gaps.sweep(monotonicMs);
    stream.sweep(![...peers.all()].some(mayAskLate), monotonicMs);
  }

  #hasMoreToSweep(): boolean {
    return this.#parts.store.isSweeping && !this.#parts.restoration.isOpen;
  }
}
