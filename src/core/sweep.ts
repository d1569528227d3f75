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
  /** A sweep waits while the disk is read or the time is in doubt, and then runs at once. */
  #state: "done" | "waiting" | "running" = "done";

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#retention = new Retention(parts.store, parts.peers, parts.olderCopies);
  }

  get dueMs(): number {
    return this.#state === "running" ? Number.NEGATIVE_INFINITY : this.#dueMs;
  }

  tick(monotonicMs: number, now: Now): void {
    const { wallMs } = now;
    const { store, restoration, join, peers, gaps, stream } = this.#parts;
    const isDue = monotonicMs >= this.#dueMs;
    if (isDue) {
      this.#dueMs = monotonicMs + limits.expirySlotMs - (wallMs % limits.expirySlotMs);
      this.#retention.check(now);
      gaps.sweep(monotonicMs);
      stream.sweep(!peers.all().some(mayAskLate), monotonicMs);
    }
    if (restoration.isOpen || join.doubtsTime(monotonicMs)) {
      this.#state = "waiting";
      restoration.makeRoom(wallMs);
    } else if (isDue || this.#state !== "done" || store.isSweeping) {
      store.sweep(wallMs);
      restoration.swept(wallMs);
      // A restore that still enforces the limits evicts its next batch after the next sweep.
      const hasMore = store.isSweeping || store.memory.enforcedBy === "restore";
      this.#state = hasMore ? "running" : "done";
    }
  }
}
