export type { KeyNames } from "../local/protocol/reply-codec.ts";

import type { NearCacheOptions } from "./near-cache.ts";
import type { Duration } from "./option-values.ts";

export interface ClientOptions {
  /** Path of the sidecar's Unix socket; by default where sidecars listen by default. */
  readonly socket?: string | undefined;
  /** How long a request may take before it rejects; 1000 by default. */
  readonly timeoutMs?: Duration | undefined;
  /** Keeps copies of sessions in this process, and freezes what `get` returns. Off by default. */
  readonly nearCache?: NearCacheOptions | undefined;
  /** Of the ids of tokens: apps that share a cluster take each other's tokens if it is the same. */
  readonly tokenPrefix?: string | undefined;
}

/** 0: no limit. Left out: the sidecar's default, or unchanged. */
export interface LifetimeOptions {
  /** How long the session lives unused. */
  readonly idleMs?: Duration | undefined;
  /** How long it lives at most. */
  readonly absoluteMs?: Duration | undefined;
}

/** Without `owner`, a new session has no owner and an existing one keeps its owner. */
export interface OwnerOptions {
  /** The user whose session it is, for `list` and `destroyAll`: 1 to 255 bytes of UTF-8. */
  readonly owner?: string | undefined;
}

/** Writes are acknowledged when the local sidecar has them, unless more is asked for. */
export interface AckOptions {
  /**
   * Wait until so many other nodes have the write, or "all" that are in reach, or only the "local"
   * sidecar. Calls for tokens wait for all by default.
   */
  readonly ack?: number | "all" | "local" | undefined;
  /**
   * But no longer than this; 500 by default, and less than the client's `timeoutMs`. With "all" it
   * bounds only the time for which the write waits to be sent.
   */
  readonly ackTimeoutMs?: Duration | undefined;
}

/** Of `issue`. */
export interface TokenOptions extends OwnerOptions, AckOptions {}

export interface RenewOptions extends AckOptions {
  /** How long the old token still counts, for requests under way; 30 seconds by default. */
  readonly graceMs?: Duration | undefined;
}

/** Of `create` and `set`. */
export interface SessionOptions extends LifetimeOptions, OwnerOptions, AckOptions {}

export interface AtomicOptions {
  /** Checks and writes in one step for the whole cluster, and waits for all nodes. */
  readonly atomic?: boolean | undefined;
}

export interface CreateOptions extends SessionOptions, AtomicOptions {}

/** The lifetime is that of the session, if this call starts it. */
export interface IncrementOptions extends LifetimeOptions {
  /** A whole number, which may be 0 or negative; 1 by default. */
  readonly by?: number | undefined;
}

export interface LockOptions {
  /** How long the lock lasts unless it is extended; 10 seconds by default. */
  readonly ttlMs?: Duration | undefined;
  /** How long to wait for a lock that is taken: by default `lock` does not, `withLock` 10 seconds. */
  readonly waitMs?: Duration | undefined;
}

export interface TouchOptions extends AckOptions {
  /** How long the session lives unused from now on. */
  readonly idleMs?: Duration | undefined;
}

export interface WriteResult {
  /** Whether there was such a session; of create and set: whether it is now stored. */
  readonly applied: boolean;
  /**
   * Only where `set` has stored nothing: a session of this id was destroyed, and stays so, that a
   * slow request cannot undo a logout. `create` starts it anew.
   */
  readonly reason?: "destroyed";
  /** Names this write, for `atLeast`; undefined: nothing had to be written. */
  readonly stamp: string | undefined;
  /**
   * With `ack`: how many other nodes have the write. Fewer than asked for when the time was over
   * first; the write goes on its way all the same.
   */
  readonly confirmations: number | undefined;
}

export interface GetOptions {
  /** The stamp of an earlier write, on whatever node: what is returned includes it. */
  readonly atLeast?: string | undefined;
  /** With a near cache: an object of the caller's own, that may be changed. */
  readonly mutable?: boolean | undefined;
}

export interface PatchOptions extends AckOptions, AtomicOptions {
  readonly set?: object | undefined;
  readonly unset?: readonly string[] | string | undefined;
  /** From now on the session is this user's; null: nobody's. */
  readonly owner?: string | null | undefined;
  /**
   * The stamp that the session was read with: rejects with SESSIONCAST_CONFLICT, and writes
   * nothing, when this node knows of a later write. Without `atomic`, writes of other nodes at the
   * same moment are merged as ever.
   */
  readonly ifStamp?: string | undefined;
}

export interface ListOptions {
  /** Of the session ids wanted. */
  readonly prefix?: string | undefined;
  /** Only sessions of this user. */
  readonly owner?: string | undefined;
  /** How many at most: 1 to 1000, which is the default. */
  readonly limit?: number | undefined;
  /** From the page before. */
  readonly cursor?: string | undefined;
}

export interface SessionList {
  readonly sessions: readonly { readonly id: string; readonly expiresAt: number | undefined }[];
  /** For the next page, which may be short or empty; left out: this was the last. */
  readonly cursor?: string;
}

export interface DestroyAllOptions {
  readonly owner: string;
  /** The id of a session that stays. */
  readonly except?: string | undefined;
  /** With "all" the call waits until every node in reach has ended the sessions. */
  readonly ack?: "all" | "local" | undefined;
}

export interface DestroyAllResult {
  /** Without those that had yet to arrive on this node: they end when they do. */
  readonly count: number;
  /** Of the last of the destroys; undefined: there was nothing to destroy. */
  readonly stamp: string | undefined;
  /**
   * False: this node knows of sessions that it does not hold, for lack of room or since they are
   * still on their way, and cannot tell whether some of them are this owner's.
   */
  readonly complete: boolean;
}

export interface WatchOptions {
  /** Of the session ids wanted; all by default. */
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
