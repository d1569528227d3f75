/** The states of a session lock that a client of this node has taken; held-locks.ts has the rules. */
import type { Keyspace } from "../keyspace/keyspace.ts";
import { limits } from "../limits.ts";
import type { LockTerms } from "./lock-terms.ts";

/**
 * What this node knows of the holder. Whether the lock is still stored is a separate question, which
 * only its record answers.
 *
 * - `unconfirmed`: the lock may be that of a connection pool or a job, so it only has its TTL.
 * - `withdrawn`: the client has sent the release of an unconfirmed lock.
 * - `held`: the lock belongs to one request, and gets keep-alives.
 * - `lapsed`: the lock belongs to one request, but the last round found that the lock had lapsed, as
 *   after a stall. Other nodes do not see this state; they ask `hasLapsed` about the record.
 * - `orphaned`: the holder's process has ended, though its connection is open.
 * - `released`: the request has sent the release, which may still be waiting or have been refused.
 */
export type LockState = "unconfirmed" | "withdrawn" | "held" | "lapsed" | "orphaned" | "released";

/**
 * - `sessionUsed`: the client has sent a command for the session that the lock is named after.
 * - `releaseSent`: the client has sent a command that deletes the lock. The keep-alives stop even if
 *   that command is refused, since a persistent connection outlives its request.
 * - `foundLapsed`, `foundFresh`, `foundWorkerDead`: what a round of keep-alives has found.
 */
type LockEvent = "sessionUsed" | "releaseSent" | "foundLapsed" | "foundFresh" | "foundWorkerDead";

/** An event that a state does not list leaves that state as it is. */
const transitions: Record<LockState, Partial<Record<LockEvent, LockState>>> = {
  unconfirmed: { sessionUsed: "held", releaseSent: "withdrawn" },
  withdrawn: { sessionUsed: "released" },
  held: { foundLapsed: "lapsed", foundWorkerDead: "orphaned", releaseSent: "released" },
  lapsed: { foundFresh: "held", foundWorkerDead: "orphaned", releaseSent: "released" },
  orphaned: { releaseSent: "released" },
  released: {},
};

/** The last session lock that a client has taken. */
export interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
  readonly terms: LockTerms;
  /** The session of a PHP request's lock. Its use confirms a lock that was only possible; see `phpLockOf`. */
  readonly sessionKey: string | undefined;
  /** Whether the previous holder has not released the lock, and so may still save. */
  readonly isTakenOver: boolean;
  /** Whether the sidecar can see the holder's process, and so notices when that process ends. */
  readonly isWorkerVisible: boolean;
  /** It begins as `held` or `unconfirmed`, and only `advance` changes it. */
  state: LockState;
  /** Whether a client with the holder's token has asked for the lock in vain. */
  hasWaiterWithItsToken: boolean;
  /** When the lock was taken or got its last keep-alive, by the host's clock. */
  keptAliveMs: number;
  /** Whether a round has found that the lock may have lapsed, so that another request may have had it. */
  hasEverLapsed: boolean;
  /** The session as the holder has last read or saved it; see lost-locks.ts. */
  seenVersion: string | undefined;
}

export function advance(lock: TakenLock, event: LockEvent): void {
  lock.state = transitions[lock.state][event] ?? lock.state;
  lock.hasEverLapsed ||= event === "foundLapsed";
}

/**
 * Whether the lock's connection is known to belong to a single request. Otherwise the connection may
 * belong to a pool, which may close the connection while the lock is in use.
 */
export function isOfRequest({ state }: TakenLock): boolean {
  return state !== "unconfirmed" && state !== "withdrawn";
}

/**
 * Whether peers may have seen the lock lapse. They lack the last keep-alive if this node has stalled
 * before it could send that, so the time counts from the keep-alive before. It goes by the host's clock,
 * which shows a suspension before this node has its peers' time.
 */
export function mayHaveLapsed({ keyspace, keptAliveMs }: TakenLock): boolean {
  const beforeMs = keptAliveMs - limits.redisLockRenewMs - limits.redisLockYoungMs;
  return keyspace.keys.nowMs() > beforeMs + limits.redisLockKeepAliveTimeoutMs;
}

export function isReleaseSent({ state }: TakenLock): boolean {
  return state === "released" || state === "withdrawn";
}

/** Whether the holder no longer needs the lock. */
export function isGivenUp(lock: TakenLock): boolean {
  return isReleaseSent(lock) || lock.state === "orphaned";
}
