import type { Peer } from "../membership/peer.ts";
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
 * So the disk records the peers that are in sync with this node, its successors. A name is not
 * enough, since a member that has restarted may have lost everything. The boot has to be one that
 * the last run has seen ready.
 */
export class Successors {
  readonly #parts: Parts;
  #names: ReadonlySet<string> = new Set();
  #tags: ReadonlySet<number> = new Set();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Restores the previous run's `toRecall`, and the contacts of its history. */
  recall(names: readonly string[], contacts: readonly { readonly tag: number }[]): void {
    this.#names = new Set(names);
    this.#tags = new Set(contacts.map(({ tag }) => tag));
  }

  /** The names of the successors. Until the join ends, those of the previous run remain. */
  toRecall(): string[] {
    if (!this.#parts.hasJoined()) return [...this.#names];
    const successors = [...this.#parts.peers.up()].filter((peer) => this.#isInSync(peer));
    return successors.map(({ name }) => name).sort();
  }

  /** Whether the peer's answer about a session covers all that this node has yet to read. */
  coversDisk({ name, tag }: Peer): boolean {
    return !this.#parts.restoration.isOpen || (this.#names.has(name) && this.#tags.has(tag));
  }

  #isInSync(peer: Peer): boolean {
    if (peer.phase !== "ready" || peer.suspicion.suspected) return false;
    // Caches compare no digests.
    if (peer.isBacked) return !this.#parts.store.backing.hasUnsharedWith(peer.boot);
    return !mayKnowLess(peer);
  }
}
