/**
 * Follows imported records until the peers have them. The stream cannot carry such records, since
 * peers refuse an old create from it. So anti-entropy brings them, and its hashes are the proof: a
 * peer whose hash of a range equals this node's has every record in that range. While clients write,
 * the roots are rarely equal, but each leaf is equal at some time.
 */
import { type Peer, perPeer } from "../membership/peer.ts";
import { takesPart } from "../peer-view.ts";
import { leafCount, leavesOf } from "../store/digest/digest-trie.ts";
import { limits } from "./limits.ts";
import { roundsOf } from "./rounds.ts";

/** From the first import on, `leaves` has a 1 for each leaf in which the peer may lack imported records. */
const unconfirmedOf = perPeer((): { leaves?: Uint8Array } => ({}));

export function noteEqual(peer: Peer, level: number, prefix: number): void {
  const { leaves } = unconfirmedOf(peer);
  if (leaves === undefined) return;
  const { first, end } = leavesOf({ level, prefix });
  leaves.fill(0, first, end);
}

interface Node {
  readonly peers: { up(): Iterable<Peer> };
  readonly backing:
    | { readonly audit: { has(reason: "unstored"): boolean; left: number } }
    | undefined;
}

/** Who may still lack imported records, and in how many leaves in all. */
export interface Undelivered {
  readonly lacking: readonly string[];
  readonly leavesLeft: number;
}

export class Delivery {
  readonly #node: Node;
  readonly #leaves = new Set<number>();
  readonly #awaited = new WeakSet<Peer>();

  constructor(node: Node) {
    this.#node = node;
  }

  add(leaf: number): void {
    this.#leaves.add(leaf);
  }

  /** Call it only after the last record is merged. A peer that comes up later is awaited too. */
  check(): Undelivered {
    const { peers, backing } = this.#node;
    // Caches compare no digests. They find the records in the backing store.
    const isUnstored = backing?.audit.has("unstored") === true;
    const lacking = isUnstored ? ["the backing store"] : [];
    let leavesLeft = isUnstored ? Math.ceil(backing.audit.left * leafCount) : 0;
    for (const peer of peers.up()) {
      const left = takesPart(peer) && !peer.isBacked ? this.#leftAt(peer) : 0;
      if (left > 0) lacking.push(peer.name);
      leavesLeft += left;
    }
    return { lacking, leavesLeft };
  }

  #leftAt(peer: Peer): number {
    const [unconfirmed, rounds] = [unconfirmedOf(peer), roundsOf(peer)];
    unconfirmed.leaves ??= new Uint8Array(leafCount);
    const { leaves } = unconfirmed;
    if (!this.#awaited.has(peer)) {
      this.#awaited.add(peer);
      for (const leaf of this.#leaves) leaves[leaf] = 1;
      // No repair will remove this difference, so the first round need not wait for one.
      rounds.mismatchSinceMs = Number.NEGATIVE_INFINITY;
      rounds.compareSoon();
    }
    let left = 0;
    for (const leaf of this.#leaves) left += leaves[leaf] ?? 0;
    // Rounds that bring this node nothing would back off.
    if (left > 0) rounds.roundPauseMs = limits.roundEveryMs;
    return left;
  }
}
