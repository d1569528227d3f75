/**
 * Makes the session lock of a request end with its holder, as the lock of a file does. Such a request
 * has a connection of its own, so the lock is released when the client closes that.
 *
 * The sidecar may die along with the holder, so the lock lapses without keep-alives. That timeout
 * is not the key's TTL: phpredis may refuse to save once its lock has gone, and a crash of the sidecar
 * alone must not cost a request its changes. So a lapse only lets another request take the lock.
 */
import { hostname } from "node:os";
import { lru } from "../../../base/lru.ts";
import type { Held } from "../../../core/commands/key-commands.ts";
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import type { SessionService } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { type Change, keepAliveEndMark, keepAliveMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { hasLapsed, keepAliveAgeMs } from "./lock-keys.ts";
import { workerOf } from "./php-locks.ts";

/** The last session lock that a client has taken. */
export interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
  readonly terms: LockTerms;
  /** Whether one request uses the lock's connection. A pool may close one while its lock is in use. */
  isOfRequest: boolean;
  /** The key whose use shows that this is the lock of a request after all; see `phpLockOf`. */
  readonly sessionKey: string | undefined;
  /** Whether the client has got the reply. It releases only a lock that it was told about. */
  isTold: boolean;
  /** Whether the client has sent the release. */
  isReleased?: boolean;
  /** Whether the holder's process has ended. */
  isOrphaned?: boolean;
  /** When renewals end because the holder's own process asks for the lock, as in `session_reset()`. */
  yieldsAtMs?: number;
  /** Whether the sidecar can see the holder's process, and so notices its end. */
  isVisible?: boolean;
  /** Whether the lock had lapsed in the last round of renewals. */
  hasLapsed?: boolean;
}

interface LockTerms {
  /** The TTL that each renewal sets, if any. */
  readonly ttlMs: number | undefined;
  /** A holder with a random token gets no more, since it may be waiting for itself unnoticed. */
  readonly askedUntilMs: number;
  readonly untilMs: number;
}

/** `askedMs` is the expiry that the client asks for, or 0. A short TTL is the site's own choice, and stays. */
export function termsOf(askedMs: number, nowMs: number, isPhp: boolean): LockTerms {
  const { redisLockTtlMsMin, redisLockTtlMsMax, redisLockRenewedMsMax } = limits;
  const wantedMs = Math.min((askedMs || Number.POSITIVE_INFINITY) - nowMs, redisLockRenewedMsMax);
  const isExtended = isPhp && wantedMs >= redisLockTtlMsMin;
  return {
    ttlMs: isExtended ? Math.min(wantedMs, redisLockTtlMsMax) : undefined,
    askedUntilMs: nowMs + wantedMs,
    untilMs: nowMs + Math.max(wantedMs, redisLockTtlMsMax),
  };
}

function isGivenUp({ isReleased, isOrphaned }: Partial<TakenLock>): boolean {
  return isReleased === true || isOrphaned === true;
}

export class HeldLocks {
  readonly #service: SessionService;
  /** A worker always uses the same token, so only its latest connection holds the lock. */
  readonly #byId = new Map<string, TakenLock>();
  /** The tokens of processes that run requests in threads, where one rightly waits for another. */
  readonly #threaded = lru<string, true>(limits.redisLockThreadedTokensMax);
  #timer: NodeJS.Timeout | undefined;

  constructor(service: SessionService) {
    this.#service = service;
  }

  /** `previous` is the lock that the same client has taken before. */
  add(lock: TakenLock, previous: TakenLock | undefined): void {
    if (previous !== undefined && this.#delete(previous) && previous.key !== lock.key)
      this.#endKeepAlive(previous);
    lock.isVisible = isRunningHere(lock.token);
    this.#byId.set(idOf(lock.keyspace.database, lock.key), lock);
    this.#timer ??= setTimeout(() => this.renew(), limits.redisLockRenewMs).unref();
  }

  /** Begins the keep-alives of a `possible` lock, once its client uses the session. */
  confirm(lock: TakenLock): void {
    if (lock.isOfRequest) return;
    lock.isOfRequest = true;
    const held = this.#stillHeld(lock);
    if (held !== undefined) this.#write(lock, held, [keepAliveMark]);
  }

  /** Whether this node goes on renewing the lock in this record, even if a stall has made it late. */
  isRenewing(id: string): boolean {
    const lock = this.#byId.get(id);
    return lock !== undefined && this.#isWanted(lock) && this.#stillHeld(lock) !== undefined;
  }

  /** Notes that a client has asked in vain for the lock in this record. */
  denied(id: string, token: string): void {
    const lock = this.#byId.get(id);
    if (lock?.token !== token || isGivenUp(lock) || this.#threaded.get(token)) return;
    // Another thread asks in just the same way, and threaded servers mostly run in containers.
    const graceMs = lock.isVisible
      ? 0
      : limits.redisLockSelfWaitMs - limits.redisLockKeepAliveTimeoutMs;
    if (workerOf(token) !== undefined) lock.yieldsAtMs ??= this.#service.keys.nowMs() + graceMs;
  }

  /** A persistent connection outlives its request, also if the release is refused. */
  releasing(lock: TakenLock): void {
    if (lock.yieldsAtMs !== undefined) this.#threaded.set(lock.token, true);
    lock.isReleased = true;
  }

  /** If the sidecar has closed the connection, the request goes on and keeps its lock. */
  closed(lock: TakenLock, { wasClosedByClient, mayHaveLostReply }: Connection): void {
    if (!this.#delete(lock)) return;
    const isUnknownToClient = mayHaveLostReply && !lock.isTold;
    if (isUnknownToClient || (wasClosedByClient && lock.isOfRequest)) this.#release(lock);
    else this.#endKeepAlive(lock);
  }

  /** The requests of a sidecar that stops as planned go on, so their locks fall back on their TTLs. */
  endKeepAlives(): void {
    for (const lock of this.#byId.values()) this.#endKeepAlive(lock);
  }

  renew(): void {
    for (const lock of this.#byId.values()) {
      const held = this.#stillHeld(lock);
      if (held === undefined) continue;
      // A child of a dead worker may keep the connection open. The lock is only left to lapse, since
      // in a pod that process id may have been another container's.
      if (lock.isVisible && !isRunningHere(lock.token)) lock.isOrphaned = true;
      else this.#renew(lock, held);
    }
    if (this.#byId.size > 0) this.#timer?.refresh();
    else this.#timer = undefined;
  }

  #renew(lock: TakenLock, held: Held): void {
    const { keys } = this.#service;
    const { redisLockYoungMs } = limits;
    // A node that wakes from a stall may not know the next holder yet, so it waits for one round.
    const hadLapsed = lock.hasLapsed;
    lock.hasLapsed = hasLapsed(held.record, keys);
    if (lock.hasLapsed && !hadLapsed) return;
    if ((keepAliveAgeMs(held.record, keys) ?? redisLockYoungMs) < redisLockYoungMs) return;
    this.#write(lock, held, this.#isWanted(lock) ? [keepAliveMark] : []);
  }

  #isWanted(lock: TakenLock): boolean {
    if (this.#hasYielded(lock)) return false;
    const lapsesMs =
      this.#service.keys.nowMs() + limits.redisLockKeepAliveTimeoutMs - limits.redisLockRenewMs;
    return lapsesMs < lock.terms.askedUntilMs || workerOf(lock.token) !== undefined;
  }

  #hasYielded({ yieldsAtMs }: TakenLock): boolean {
    return yieldsAtMs !== undefined && this.#service.keys.nowMs() >= yieldsAtMs;
  }

  #endKeepAlive(lock: TakenLock): void {
    const held = this.#stillHeld(lock);
    if (held === undefined || this.#hasYielded(lock)) return;
    if (!hasLapsed(held.record, this.#service.keys)) this.#write(lock, held, [keepAliveEndMark]);
  }

  #stillHeld({ keyspace, key, token, tag, ...lock }: TakenLock): Held | undefined {
    if (!lock.isOfRequest || isGivenUp(lock)) return undefined;
    if (keyspace.keys.nowMs() > lock.terms.untilMs) return undefined;
    const held = keyspace.heldLock(key, token, tag);
    return held?.record.has(keepAliveEndMark.name) ? undefined : held;
  }

  #write({ keyspace, terms }: TakenLock, held: Held, marks: readonly Change[]): void {
    if (marks.length > 0 || terms.ttlMs !== undefined) keyspace.renewLock(held, terms.ttlMs, marks);
  }

  #release({ keyspace, key, token, tag }: TakenLock): void {
    if (keyspace.releaseLock(key, token, tag)) this.#service.replicate(ackOfAll, () => {});
  }

  #delete(lock: TakenLock): boolean {
    const id = idOf(lock.keyspace.database, lock.key);
    return this.#byId.get(id) === lock && this.#byId.delete(id);
  }
}

/** Whether the token names a process that the sidecar can see. One in another container is not. */
function isRunningHere(token: string): boolean {
  const worker = workerOf(token);
  // The containers of a pod share their host name, and each has a process 1.
  if (worker?.host !== hostname() || worker.pid === 1) return false;
  try {
    // Signal 0 is never delivered.
    return process.kill(worker.pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
