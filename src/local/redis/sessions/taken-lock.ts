import type { Keyspace } from "../keyspace/keyspace.ts";

/** The last session lock that a client has taken. */
export interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
  /**
   * Whether the client has got the reply. It releases only a lock that it was told about, so any other
   * would block its user until it expires. That happens when the outcome is uncertain, or when the
   * client has given up on a stalled node.
   */
  isTold: boolean;
}
