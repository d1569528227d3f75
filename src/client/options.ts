export type { KeyNames } from "../local/protocol/reply-codec.ts";

import type { NearCacheOptions } from "./near-cache.ts";
import type { Duration } from "./option-values.ts";

export interface ClientOptions {
  /** The path of the sidecar's Unix socket. Defaults to SESSIONCAST_SOCKET, or else is detected. */
  readonly socket?: string | undefined;
  /** The timeout of each request. Defaults to 1000 ms, and in a store to 5000 ms. */
  readonly timeoutMs?: Duration | undefined;
  /** Caches sessions in this process. `get` then returns frozen objects. Off by default. */
  readonly nearCache?: NearCacheOptions | false | undefined;
  /**
   * The prefix of token ids. Defaults to "token:". Apps that share a cluster and use the same
   * prefix accept each other's tokens.
   */
  readonly tokenPrefix?: string | undefined;
}

/**
 * 0 means no limit. If omitted, a new session gets the sidecar's default, and an existing one keeps
 * its value. A new session with a positive `absoluteMs` gets no default idle timeout.
 */
export interface LifetimeOptions {
  /** The idle timeout: the session expires after this long without a write or `touch`. */
  readonly idleMs?: Duration | undefined;
  /** The maximum lifetime, counted from the session's creation. */
  readonly absoluteMs?: Duration | undefined;
}

/** Without `owner`, a new session has no owner and an existing one keeps its owner. */
export interface OwnerOptions {
  /** The session's user, for `list` and `destroyAll`: 1 to 255 bytes of UTF-8. */
  readonly owner?: string | undefined;
}

/** By default a write resolves once all reachable nodes have it, so that the next read on any sees it. */
export interface AckOptions {
  /**
   * Which nodes must have the write before the call resolves: a number of other nodes, "all"
   * reachable nodes, or only the "local" sidecar. Defaults to "all", and to "local" for `touch`.
   */
  readonly ack?: number | "all" | "local" | undefined;
  /**
   * The longest wait for a number of nodes, which must be less than the client's `timeoutMs`.
   * Defaults to 500 ms, or half of `timeoutMs` if that is less. With "all", it limits only the wait
   * to send the write, and defaults to 10 s.
   */
  readonly ackTimeoutMs?: Duration | undefined;
}

/** Options of `issue`. */
export interface TokenOptions extends OwnerOptions, AckOptions {}

export interface RenewOptions extends AckOptions {
  /** How long the old token stays valid, for requests in flight. Defaults to 30 seconds. */
  readonly graceMs?: Duration | undefined;
}

/** Options of `create` and `set`. */
export interface SessionOptions extends LifetimeOptions, OwnerOptions, AckOptions {}

export interface AtomicOptions {
  /**
   * Checks and writes in one step across the cluster, and waits for all reachable nodes. It is the
   * default of a `create` without `ack`, and of a `patch` with `ifStamp` unless `ack` is "local".
   */
  readonly atomic?: boolean | undefined;
}

export interface CreateOptions extends SessionOptions, AtomicOptions {}

/** Options of `increment`. The lifetime applies only if the call creates the session. */
export interface IncrementOptions extends LifetimeOptions {
  /** The integer to add, which may be 0 or negative. Defaults to 1. */
  readonly by?: number | undefined;
}

export interface LockOptions {
  /** How long the lock lasts unless it is extended; 10 seconds by default. */
  readonly ttlMs?: Duration | undefined;
  /** How long to wait for a held lock. Defaults to 0 for `lock`, and 10 seconds for `withLock`. */
  readonly waitMs?: Duration | undefined;
}

export interface TouchOptions extends AckOptions {
  /** The session's new idle timeout. */
  readonly idleMs?: Duration | undefined;
}

export interface WriteResult {
  /** Whether the session existed. For `create` and `set`, whether it is now stored. */
  readonly applied: boolean;
  /**
   * Present if `set` stored nothing because the session was destroyed. This keeps a slow request
   * from undoing a logout. Use `create` to reuse the id.
   */
  readonly reason?: "destroyed";
  /** Identifies this write, for `atLeast`. It is undefined if nothing had to be written. */
  readonly stamp: string | undefined;
  /**
   * The number of other nodes that have the write, if `ack` asked to wait for them. It is lower
   * than requested if the wait timed out, but replication continues.
   */
  readonly confirmations: number | undefined;
}

export interface GetOptions {
  /** The stamp of an earlier write on any node. The result will include that write. */
  readonly atLeast?: string | undefined;
  /** With a near cache, returns a private copy that you may modify instead of a frozen object. */
  readonly mutable?: boolean | undefined;
}

export interface PatchOptions extends AckOptions, AtomicOptions {
  /** The attributes to add or replace. */
  readonly set?: object | undefined;
  /** The names of the attributes to remove. */
  readonly unset?: readonly string[] | string | undefined;
  /** The session's new owner, or null to remove the owner. */
  readonly owner?: string | null | undefined;
  /**
   * The stamp from an earlier read. If there is a later write, the call writes nothing and rejects
   * with SESSIONCAST_CONFLICT. With `atomic: false`, only this node's copy is checked.
   */
  readonly ifStamp?: string | undefined;
  /** With false, the idle timeout does not restart, so a job keeps no abandoned session alive. */
  readonly touch?: boolean | undefined;
}

export interface ListOptions {
  /** Lists only sessions whose id starts with this prefix. */
  readonly prefix?: string | undefined;
  /** Lists only this user's sessions. */
  readonly owner?: string | undefined;
  /** The page size, from 1 to 1000. Defaults to 1000. */
  readonly limit?: number | undefined;
  /** The `cursor` of the previous page. */
  readonly cursor?: string | undefined;
}

export interface SessionList {
  readonly sessions: readonly { readonly id: string; readonly expiresAt: number | undefined }[];
  /** Pass this to `list` for the next page, which may be short or empty. The last page has none. */
  readonly cursor?: string;
}

export interface DestroyAllOptions {
  readonly owner: string;
  /** The id of a session to keep. */
  readonly except?: string | undefined;
  /** With "all", the default, the call waits until all reachable nodes have ended the sessions. */
  readonly ack?: "all" | "local" | undefined;
}

export interface DestroyAllResult {
  /**
   * The number of sessions ended here. Others are not counted, and end when they reach this node.
   */
  readonly count: number;
  /** The stamp of the last removal, or undefined if there was nothing to destroy. */
  readonly stamp: string | undefined;
  /**
   * Whether the call has reached every session. It is false if another node is unreachable or has
   * not confirmed in time, if this node knows of sessions that it does not hold, or if the backing
   * store could not be read. Repeat the call later then.
   */
  readonly complete: boolean;
}

export interface WatchOptions {
  /** Reports only sessions whose id starts with this prefix. By default all are reported. */
  readonly prefix?: string | undefined;
}

export interface SidecarInfo {
  readonly protocol: number;
  readonly version: string;
  readonly node: string;
  readonly cluster: string;
  readonly state: string;
  readonly pid: number;
}
