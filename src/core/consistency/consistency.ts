import type { HybridClock } from "../../session/hybrid-clock.ts";
import type { Counters } from "../counters.ts";
import type { Outbox } from "../outbox.ts";
import type { OutgoingStream } from "../stream/outgoing-stream.ts";
import { Freshness, type FreshnessParts } from "./freshness.ts";
import { type LeaseParts, Leases } from "./leases.ts";
import { ReadRepair } from "./read-repair.ts";
import { WriteBarrier } from "./write-barrier.ts";

/**
 * The layer above merging that makes the nodes in reach of each other one store. Writes wait at the
 * `barrier`, `freshness` knows whether this node has them all, `reads` asks peers if it does not,
 * and `leases` order conditional commands. Callbacks run within the call or within a tick.
 */
export class Consistency {
  readonly barrier: WriteBarrier;
  readonly freshness: Freshness;
  readonly reads: ReadRepair;
  readonly leases: Leases;

  constructor(
    parts: LeaseParts &
      FreshnessParts & { readonly stream: OutgoingStream; readonly clock: HybridClock },
    outbox: Outbox,
    counters: Counters,
  ) {
    this.barrier = new WriteBarrier(parts, outbox, counters);
    this.freshness = new Freshness(parts, outbox, counters);
    this.reads = new ReadRepair(parts, this.freshness, counters);
    this.leases = new Leases(parts, this, outbox, counters);
  }

  /** Whether a command may run without `reads`. It must not pass those that wait there. */
  get isFresh(): boolean {
    return this.freshness.sources?.length === 0 && this.reads.isIdle;
  }

  get dueMs(): number {
    return Math.min(this.barrier.dueMs, this.freshness.dueMs, this.reads.dueMs, this.leases.dueMs);
  }

  resumed(pausedMs: number, nowMs: number): void {
    this.barrier.resumed(nowMs);
    this.freshness.resumed(pausedMs, nowMs);
    this.reads.resumed(nowMs);
    this.leases.resumed(pausedMs, nowMs);
  }

  tick(nowMs: number): void {
    this.leases.setTime(nowMs);
    this.freshness.tick(nowMs);
    this.barrier.tick(nowMs);
    this.leases.tick(nowMs);
    this.reads.tick(this.freshness.sources, nowMs);
  }
}
