import type { Keyspace } from "../keyspace/keyspace.ts";

interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
}

/**
 * The session locks that one client has taken, but may not know of. A client releases only a lock
 * that it was told about, so any other would block its user until it expires. That happens when the
 * outcome is uncertain, or when the client has given up on a stalled node.
 */
export class UntoldLocks {
  #locks: TakenLock[] = [];

  get isEmpty(): boolean {
    return this.#locks.length === 0;
  }

  taken(lock: TakenLock): void {
    this.#locks.push(lock);
  }

  /** The client has got the replies to all commands so far. */
  told(): void {
    this.#locks = [];
  }

  release(): void {
    for (const { keyspace, key, token, tag } of this.#locks.splice(0)) {
      keyspace.releaseLock(key, token, tag);
    }
  }
}
