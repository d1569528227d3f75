import { type Peer, perPeer } from "../membership/peer.ts";
import { syncEventsOf } from "../stream/peer-stream.ts";
import { limits } from "./limits.ts";
import { StalledPulls } from "./stalled-pulls.ts";

/** The schedule of anti-entropy with one peer. */
class Rounds {
  readonly #peer: Peer;
  /** Since when the peer's digest has differed from this node's, or Infinity. */
  mismatchSinceMs = Number.POSITIVE_INFINITY;
  /** When the digests were last equal. */
  equalMs = Number.NEGATIVE_INFINITY;
  /** Half of the peer's last digest, which is enough to see a change, and when that changed. */
  digestLow = 0;
  digestChangedMs = Number.NEGATIVE_INFINITY;
  /** When the next round may start, and the pause after that one. */
  nextRoundMs = 0;
  roundPauseMs: number = limits.roundEveryMs;
  /** When the peer last began a round over the whole trie. */
  begunByPeerMs = Number.NEGATIVE_INFINITY;
  readonly stalledPulls = new StalledPulls();
  /** The same for the ranges that this node offers, since the peer may be the one that lacks them. */
  readonly stalledOffers = new StalledPulls();
  /** The leaves listed to the peer record by record, and when that count began. */
  leavesTold = 0;
  leavesToldSinceMs = Number.NEGATIVE_INFINITY;
  /** The next sixteenth of the trie to compare, and when, while this node is behind with sending. */
  nextSliceMs = Number.NEGATIVE_INFINITY;
  slice = 0;

  constructor(peer: Peer) {
    this.#peer = peer;
  }

  /**
   * Whether rounds keep finding the same difference. They back off meanwhile, so a finding holds for
   * their longest pause, or until the digests are equal.
   */
  findsAgain(nowMs: number): boolean {
    const repeatedMs = Math.max(this.stalledPulls.repeatedMs, this.stalledOffers.repeatedMs);
    return nowMs < repeatedMs + limits.roundEveryMsMax + limits.sameForMs;
  }

  /** Either side may lack what the other has, so they should compare soon. */
  markOutOfSync(): void {
    syncEventsOf(this.#peer).partitioned();
    this.compareSoon();
  }

  /** Ends the pause between rounds, since the cause of fruitless rounds may be gone. */
  compareSoon(): void {
    this.nextRoundMs = 0;
    this.roundPauseMs = limits.roundEveryMs;
  }

  /** Like `compareSoon`, but without giving repair time to remove the difference. */
  compareAtOnce(): void {
    this.compareSoon();
    if (this.mismatchSinceMs !== Number.POSITIVE_INFINITY) {
      this.mismatchSinceMs = Number.NEGATIVE_INFINITY;
    }
  }
}

export const roundsOf = perPeer((peer) => new Rounds(peer));
