import { Tag } from "../../protocol/frames.ts";
import type { Counters } from "../counters.ts";
import type { RetryBudget } from "../latency/retry-budget.ts";
import type { Peer } from "../membership/peer.ts";
import type { PeerTable } from "../membership/peer-table.ts";
import type { Outbox } from "../outbox.ts";
import { streamOf } from "./peer-stream.ts";

/**
 * Requests the missing sequence numbers of the peers' streams, and reports those that were given
 * up.
 */
export class Gaps {
  readonly #peers: PeerTable;
  readonly #budget: RetryBudget;
  readonly #outbox: Outbox;
  readonly #counters: Counters;
  readonly #onLost: (peer: Peer) => void;
  /** Whether some peer's stream may have a gap, or losses that were not reported. */
  #open = false;

  /** `onLost`: numbers of the peer, or blocks, will not come as deltas any more. */
  constructor(
    { peers, budget }: { peers: PeerTable; budget: RetryBudget },
    outbox: Outbox,
    counters: Counters,
    onLost: (peer: Peer) => void,
  ) {
    this.#peers = peers;
    this.#budget = budget;
    this.#outbox = outbox;
    this.#counters = counters;
    this.#onLost = onLost;
  }

  /** Checks the peer's stream, after something came from it. */
  note(peer: Peer): void {
    if (streamOf(peer).lacksData) this.#open = true;
  }

  /** Drops incomplete blocks that make no progress. */
  sweep(nowMs: number): void {
    for (const peer of this.#peers.all()) {
      streamOf(peer).reassembly.sweep(nowMs);
      this.note(peer);
    }
  }

  tick(nowMs: number): void {
    if (!this.#open) return;
    this.#open = false;
    for (const peer of this.#peers.all()) {
      this.#ask(peer, nowMs);
      this.note(peer);
    }
  }

  get dueMs(): number {
    let dueMs = Number.POSITIVE_INFINITY;
    if (!this.#open) return dueMs;
    for (const peer of this.#peers.all()) dueMs = Math.min(dueMs, streamOf(peer).incoming.dueMs);
    return dueMs;
  }

  #ask(peer: Peer, nowMs: number): void {
    const { incoming, reassembly, sync } = streamOf(peer);
    // A peer that has left meanwhile, or is unverified, is not asked.
    const abandoned = peer.trusted ? 0 : incoming.abandon();
    const ranges = incoming.takeDue(nowMs);
    if (ranges.length > 0) {
      incoming.pauseUntil(this.#budget.spend(1, nowMs));
      this.#counters.naks.sent += 1;
      for (const range of ranges) this.#counters.naks.sequencesAsked += range.count;
      this.#outbox.unicast(peer.address, [{ tag: Tag.nak, boot: peer.boot, ranges }]);
    }
    const lost = incoming.takeLost();
    const dropped = reassembly.takeDropped();
    this.#counters.naks.sequencesAbandoned += abandoned;
    this.#counters.naks.sequencesLost += lost - abandoned;
    this.#counters.stream.reassembliesDropped += dropped;
    if (lost + dropped > 0) sync.lost();
    if (lost + dropped > 0) this.#onLost(peer);
  }
}
