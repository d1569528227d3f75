/**
 * Makes the session lock of a PHP request end with its holder, as the lock of a file does. A client
 * takes the lock with `SET key token NX`, and each request has a connection of its own. Three rules
 * apply on top of the key's TTL:
 *
 * 1. While the holder's connection is open, its sidecar writes a keep-alive into the lock every 1.5 s.
 *    One such pass over all locks is a round. A lock that gets no keep-alive for 6 s has lapsed.
 * 2. When the client closes its connection, the sidecar releases the lock.
 * 3. A lapsed lock is free for `SET NX`, but `GET` still shows its token; see `isAbandoned`.
 *
 * lock-state.ts has the states of a lock, and lock-waits.ts the side of a request that waits for it.
 * In these races, request A holds the lock, and request B wants it.
 *
 * The sidecar crashes, and A goes on:
 * 1. The keep-alives stop, and the lock lapses. No node can tell whether A has died too.
 * 2. If B comes now, B takes the lock, so a dead server blocks a user for only 6 s.
 * 3. If nobody has come, A reconnects, finds its token with `GET`, and saves. phpredis may refuse to
 *    save once its lock has gone, which is why the 6 s are not simply the key's TTL.
 * 4. If B has changed the session, the sidecar refuses A's save; see lost-locks.ts.
 *
 * The sidecar stalls for longer than 6 s:
 * 1. A sends its save, gets no reply, and closes its connection. The save waits in the socket.
 * 2. The lock lapses. B takes it on another node, and saves.
 * 3. The sidecar wakes, and still has A's lock in memory. A keep-alive could now override B's lock, so
 *    the first round only notes the lapse. By the next round, the peers have sent B's lock.
 * 4. The sidecar reads A's save, which would replace B's. It refuses that save, because the client has
 *    gone and the lock is lost; see lost-locks.ts, which also decides if A is still there.
 *
 * A's worker is killed, but a child process has inherited the connection:
 * 1. The connection stays open, so rule 2 does not apply.
 * 2. If the token names a process that the sidecar could see, the next round finds that process gone.
 * 3. The keep-alives stop, and B takes the lock when it has lapsed.
 *
 * B has the same token as A:
 * 1. B is another thread of A's process, or the second connection that A opens in `session_reset()`.
 *    The sidecar cannot tell which.
 * 2. So the lock lasts the TTL that A has asked for, as on Redis, and B takes it when it has lapsed.
 * 3. A's connection closes. That releases nothing, since the lock now belongs to B.
 */
import type { Held } from "../../../core/commands/key-commands.ts";
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import type { SessionService } from "../../service.ts";
import { idOf } from "../keyspace/key-ids.ts";
import { type Entry, keepAliveEndMark, keepAliveMark } from "../keyspace/record-layout.ts";
import { limits } from "../limits.ts";
import { hasLapsed, keepAliveAgeMs, mayHaveKeepAlive } from "./lock-keys.ts";
import { advance, isGivenUp, isOfRequest, mayHaveLapsed, type TakenLock } from "./lock-state.ts";
import { leaveNote } from "./lost-locks.ts";
import { isRunningHere, namesWorker } from "./php-workers.ts";
import { releaseLock, storedLock } from "./stored-locks.ts";

/** How the connection of a lock's holder has ended. */
export interface Close {
  readonly wasClosedByClient: boolean;
  /** Whether the client may have missed the reply that granted the lock. */
  readonly mayHaveLostGrant: boolean;
}

export class HeldLocks {
  readonly #service: SessionService;
  /** The latest lock of each key, by record id. A worker uses one token on all its connections. */
  readonly #byId = new Map<string, TakenLock>();
  #timer: NodeJS.Timeout | undefined;

  constructor(service: SessionService) {
    this.#service = service;
  }

  /** `previous` is the lock that the same client has taken before. */
  add(lock: TakenLock, previous: TakenLock | undefined): void {
    if (previous !== undefined) this.#retirePrevious(previous, lock);
    this.#byId.set(idOf(lock.keyspace.database, lock.key), lock);
    this.#timer ??= setTimeout(() => this.renew(), limits.redisLockRenewMs).unref();
  }

  /** Notes that the client uses the lock's session. An unconfirmed lock gets its first keep-alive. */
  sessionUsed(lock: TakenLock): void {
    if (isOfRequest(lock)) return;
    advance(lock, "sessionUsed");
    const held = this.#renewable(lock);
    if (held !== undefined) this.#keepAlive(lock, held);
  }

  /** Notes that a client with this token has asked in vain for the lock in this record. */
  denied(id: string, token: string): void {
    const lock = this.#byId.get(id);
    if (lock?.token === token) lock.hasWaiterWithItsToken = true;
  }

  closed(lock: TakenLock, { wasClosedByClient, mayHaveLostGrant }: Close): void {
    // A later connection has taken the key, perhaps with the same token.
    if (!this.#forget(lock)) return;
    // A client that has missed the grant will never send a release, so the sidecar releases the lock.
    if (mayHaveLostGrant) this.#release(lock);
    // The request has ended, or its worker has died.
    else if (wasClosedByClient && isOfRequest(lock)) this.#release(lock);
    // The sidecar or a connection pool has closed the connection, so the holder may still be running.
    else this.#endKeepAlive(lock);
  }

  /** The requests of a sidecar that stops as planned go on, so their locks fall back on their TTLs. */
  endKeepAlives(): void {
    for (const lock of this.#byId.values()) this.#endKeepAlive(lock);
  }

  /**
   * Whether the key is a session lock that has lapsed, and so is free. It is not if this node means to
   * keep it alive, and a stall has only made the keep-alive late.
   */
  isAbandoned({ key, id, held }: Entry): boolean {
    if (!mayHaveKeepAlive(key) || !hasLapsed(held.record, this.#service.keys)) return false;
    const lock = this.#byId.get(id);
    return lock === undefined || !this.#getsKeepAlive(lock) || this.#renewable(lock) === undefined;
  }

  /** Runs one round of keep-alives. */
  renew(): void {
    for (const lock of this.#byId.values()) this.#renew(lock);
    if (this.#byId.size > 0) this.#timer?.refresh();
    else this.#timer = undefined;
  }

  #renew(lock: TakenLock): void {
    const { keys } = this.#service;
    const held = this.#renewable(lock);
    if (held === undefined) return;
    // The lock is left to lapse and is not released, since in a pod the process that has ended may have
    // been another container's, with the same id.
    if (lock.isWorkerVisible && !isRunningHere(lock.token)) {
      advance(lock, "foundWorkerDead");
      return;
    }
    lock.hasEverLapsed ||= mayHaveLapsed(lock);
    const before = lock.state;
    advance(lock, hasLapsed(held.record, keys) ? "foundLapsed" : "foundFresh");
    // A node that wakes from a stall may not know the next holder yet, so it waits for one round.
    if (before === "held" && lock.state === "lapsed") return;
    // Most requests are short, and should cost no further write.
    const ageMs = keepAliveAgeMs(held.record, keys);
    if (ageMs !== undefined && ageMs < limits.redisLockYoungMs) return;
    const { keyspace, terms } = lock;
    if (this.#getsKeepAlive(lock)) this.#keepAlive(lock, held);
    // The lock is left to lapse, but its key stays, so that the holder can save if nobody takes it.
    else if (terms.ttlMs !== undefined) keyspace.mark(held, [], terms.ttlMs);
  }

  #keepAlive(lock: TakenLock, held: Held): void {
    lock.keyspace.mark(held, [keepAliveMark], lock.terms.ttlMs);
    lock.keptAliveMs = this.#service.keys.nowMs();
  }

  /** Returns the lock's record, unless this node must no longer write to it. */
  #renewable(lock: TakenLock): Held | undefined {
    // The connection of a pool or a job says nothing about the holder, so only the TTL counts.
    if (!isOfRequest(lock)) return undefined;
    // The holder has sent its release, or has died.
    if (isGivenUp(lock)) return undefined;
    // A request that hangs must not block its user for ever.
    if (lock.keyspace.keys.nowMs() > lock.terms.untilMs) return undefined;
    const held = storedLock(lock);
    // The key has expired or was deleted, or another request has taken it.
    if (held === undefined) return undefined;
    // The lock has fallen back on its TTL, which is final.
    if (held.record.has(keepAliveEndMark.name)) return undefined;
    return held;
  }

  #getsKeepAlive(lock: TakenLock): boolean {
    // If this holder began to wait for itself, `denied` would notice.
    if (namesWorker(lock.token) && !lock.hasWaiterWithItsToken) return true;
    // Any other holder may be waiting for itself. So its lock has to lapse within one round of the end
    // of the TTL that it has asked for.
    const lapsesAtMs = this.#service.keys.nowMs() + limits.redisLockKeepAliveTimeoutMs;
    return lapsesAtMs < lock.terms.askedUntilMs + limits.redisLockRenewMs;
  }

  /** Only a client's last lock is kept alive, so the one before falls back on its TTL. */
  #retirePrevious(previous: TakenLock, next: TakenLock): void {
    // A later connection has taken that key.
    if (!this.#forget(previous)) return;
    // The client has taken the same key again, so the record is that of the new lock.
    if (previous.key === next.key) return;
    this.#endKeepAlive(previous);
  }

  /** Lets the lock last for its TTL without keep-alives. */
  #endKeepAlive(lock: TakenLock): void {
    const held = this.#renewable(lock);
    if (held === undefined) return;
    // Another request may have taken the lock, unknown to this node.
    if (hasLapsed(held.record, this.#service.keys)) return;
    lock.keyspace.mark(held, [keepAliveEndMark], lock.terms.ttlMs);
    leaveNote(lock);
  }

  #release(lock: TakenLock): void {
    // Nobody waits for the receipts, but a lost release is sent again sooner if they are asked for.
    if (releaseLock(lock)) this.#service.replicate(ackOfAll, () => {});
  }

  /** Returns false, and changes nothing, if the lock is not the latest of its key. */
  #forget(lock: TakenLock): boolean {
    const id = idOf(lock.keyspace.database, lock.key);
    return this.#byId.get(id) === lock && this.#byId.delete(id);
  }
}
