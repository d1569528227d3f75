import type { Stamp } from "../../session/stamp.ts";

/**
 * The kind of access that a command needs to a record. A stamp means a read that must include that
 * write.
 * - `create` has a random id, so a peer that merely may know more sessions is not asked.
 * - `create` and `save` replace the whole record, so they proceed while the backing store is down.
 * - `lock` proceeds too, unless memory has a live copy, which may be a lock that is still held.
 * - `linked` is a record that another one refers to, so peers are asked if it is not here.
 */
export type Need = "read" | "create" | "save" | "lock" | "linked" | Stamp;

/**
 * The reasons why a command may not be answered from memory, each with the message that the client
 * gets if the doubt cannot be resolved. The comments say who is asked, and what resolves the doubt.
 */
export const doubts = {
  /** Nobody is asked. */
  below_minimum: "this node reaches fewer nodes than gossip.nodesMin",
  /** Peers that may be ahead (see `Freshness`), until all of them have answered. */
  behind: "this node may have missed writes, and its peers have not answered in time",
  /** Ready peers, until one has answered for the id. */
  restored: "this node has yet to compare the sessions of its disk with its peers",
  /** All peers, in waves, until one has the record or none does. */
  evicted: "this node does not hold all of the session, and no peer has given it in time",
  /** Ready peers, until one has the record, or a complete one says that there is none. */
  joining: "this node does not have all sessions yet",
  /** All peers, until one has the record or none does. */
  maybe_elsewhere: "peers that may have the session have not answered in time",
  /** The writer first, until the write has arrived or the writer has answered. */
  write_missing: "the requested write has not arrived at this node in time",
  /** The backing store. While it is down, a copy that lacks no known write is accepted. */
  cache_stale: "the backing store has not answered",
} as const;

export type Doubt = keyof typeof doubts;

/** Called with the unresolved doubt, or without one if memory may answer now. */
export type Resolved = (failure?: Doubt) => void;
