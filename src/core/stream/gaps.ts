import { Tag } from "../../protocol/frames.ts";
import type { Peer } from "../membership/peer.ts";
import type { Uses } from "../membership/uses.ts";
import { limits } from "./limits.ts";
import { streamOf } from "./peer-stream.ts";

interface Parts extends Uses<"peers" | "outbox" | "budget" | "counters"> {
  /** Called when part of the peer's stream is given up. */
  onLost(peer: Peer): void;
  queuedMs(peer: Peer): number;
}

/** Sends NAKs for gaps in the peers' streams, and reports the gaps that are given up. */
export class Gaps {
  readonly #parts: Parts;
  /** Whether some peer's stream may have a gap, or losses that were not reported. */
  #open = false;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Checks the peer's stream, after something came from it. */
  note(peer: Peer): void {
    if (streamOf(peer).lacksData) this.#open = true;
  }

  /** Drops incomplete blocks that make no progress. */
  sweep(nowMs: number): void {
    for (const peer of this.#parts.peers.all()) {
      streamOf(peer).reassembly.sweep(nowMs);
      this.note(peer);
    }
  }

  tick(nowMs: number): void {
    if (!this.#open) return;
    this.#open = false;
    for (const peer of this.#parts.peers.all()) {
      this.#ask(peer, nowMs);
      this.note(peer);
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    if (!this.#open) return dueMs;
    for (const peer of this.#parts.peers.all())
      dueMs = Math.min(dueMs, streamOf(peer).incoming.dueMs);
    return dueMs;
  }

  #ask(peer: Peer, nowMs: number): void {
    const { incoming, reassembly, sync } = streamOf(peer);
    // Repairs in bulk keep a narrow link flooded, while a transfer is paced by its receiver.
    const isLarge = incoming.missingCount > limits.floodedGapMax;
    if (isLarge && this.#parts.queuedMs(peer) > limits.floodedQueueMs) incoming.abandon();
    // A peer that has left meanwhile, or is unverified, is not asked.
    const abandoned = peer.trusted ? 0 : incoming.abandon();
    const ranges = incoming.takeDue(nowMs);
    if (ranges.length > 0) {
      incoming.pauseUntil(this.#parts.budget.spend(1, nowMs));
      this.#parts.counters.naks.sent += 1;
      for (const range of ranges) this.#parts.counters.naks.sequencesAsked += range.count;
      this.#parts.outbox.unicast(peer.address, [{ tag: Tag.nak, boot: peer.boot, ranges }]);
    }
    const lost = incoming.takeLost();
    const dropped = reassembly.takeDropped();
    this.#parts.counters.naks.sequencesAbandoned += abandoned;
    this.#parts.counters.naks.sequencesLost += lost - abandoned;
    this.#parts.counters.stream.reassembliesDropped += dropped;
    if (lost + dropped > 0) sync.lost();
    if (lost + dropped > 0) this.#parts.onLost(peer);
  }
}
