import { perPeer } from "./peer.ts";

/** The latest period, in monotonic time, in which a node was unreachable; see `Partitions`. */
export class Partition {
  fromMs = Number.POSITIVE_INFINITY;
  /** Infinity while the node is silent. */
  untilMs = Number.NEGATIVE_INFINITY;
  /** Whether the partition was still going on at the last tick. */
  isOpen = false;
  /** When the node was last in the peer table. */
  listedMs = 0;

  /** Extends an open partition, or starts a new one. */
  begin(fromMs: number): void {
    if (!this.isOpen) this.fromMs = Math.max(fromMs, this.untilMs);
    this.untilMs = Number.POSITIVE_INFINITY;
    this.isOpen = true;
  }

  /** Caps the end of the partition. Returns true if this call has closed it. */
  endBy(untilMs: number, nowMs: number): boolean {
    if (!this.isOpen) return false;
    this.untilMs = Math.min(this.untilMs, untilMs);
    this.isOpen = nowMs < this.untilMs;
    return !this.isOpen;
  }

  covers(firstMs: number, lastMs: number): boolean {
    return this.fromMs <= firstMs && lastMs <= this.untilMs;
  }
}

/** `Partitions` sets `current` once the peer has been up. */
export const partitionOf = perPeer<{ current?: Partition }>(() => ({}));
