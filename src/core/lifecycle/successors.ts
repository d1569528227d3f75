import type { Peer } from "../membership/peer.ts";
import type { Survivor } from "../membership/survivors.ts";
import type { Uses } from "../membership/uses.ts";
import { mayKnowLess } from "../peer-view.ts";
import type { Store } from "../store/store.ts";

interface Parts extends Uses<"peers"> {
  readonly store: Pick<Store, "backing">;
  readonly restoration: { readonly isOpen: boolean };
  hasJoined(): boolean;
}

/**
 * Knows which peers have had all that this node's disk has. Being ready does not show that:
 *
 * 1. The only node with sessions restarts, and takes seconds to read its disk.
 * 2. A new node has found nobody meanwhile, so it is ready, and empty.
 * 3. Asked for a session that is further on in the disk, the new node says that there is none.
 * 4. The app stores an empty session under that id, which replaces the user's.
 *
 * So the disk records the peers that are in sync with this node, its successors. Only the same
 * boot counts, since a member that has restarted may have lost everything.
 */
export class Successors {
  readonly #parts: Parts;
  #recalled: readonly Survivor[] = [];
  #tags: ReadonlySet<number> = new Set();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Restores the previous run's `toRecall`, and the contacts of its history. */
  recall(successors: readonly Survivor[], contacts: readonly { readonly tag: number }[]): void {
    this.#recalled = successors;
    this.#tags = new Set(contacts.map(({ tag }) => tag));
  }

  /** The successors. Until the join ends, those of the previous run remain. */
  toRecall(): readonly Survivor[] {
    if (!this.#parts.hasJoined()) return this.#recalled;
    const successors = [...this.#parts.peers.up()].filter((peer) => this.#isInSync(peer));
    return successors.map(({ who }) => who);
  }

  /** Whether the peer's answer about a session covers all that this node has yet to read. */
  coversDisk(peer: Peer): boolean {
    // A disk of release 0.11.0 has the name of a successor, and its boot among the contacts.
    const isPeer = ({ boot, name }: Survivor) =>
      boot === undefined ? name === peer.name && this.#tags.has(peer.tag) : boot === peer.boot;
    return !this.#parts.restoration.isOpen || this.#recalled.some(isPeer);
  }

  #isInSync(peer: Peer): boolean {
    if (peer.phase !== "ready" || peer.suspicion.suspected) return false;
    // Caches compare no digests.
    if (peer.isBacked) return !this.#parts.store.backing.hasUnsharedWith(peer.boot);
    return !mayKnowLess(peer);
  }
}
