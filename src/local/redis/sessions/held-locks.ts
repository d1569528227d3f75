/**
 * Makes the session lock of phpredis end with its holder, as the lock of a file does. A request of PHP
 * has a connection of its own, so the lock is renewed while that is open, and released when PHP closes
 * it. The TTL counts when the sidecar has gone, since nobody knows then whether the request goes on.
 */
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import type { SessionService } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { limits } from "../limits.ts";
import { isRequestLock } from "./lock-keys.ts";

/** The last session lock that a client has taken. */
export interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
  renewal: LockRenewal | undefined;
  /** Whether the client has got the reply. It releases only a lock that it was told about. */
  isTold: boolean;
}

interface LockRenewal {
  readonly ttlMs: number;
  /** A child of a dead worker may keep the connection open, so renewals end. */
  readonly untilMs: number;
}

/** `askedMs` is the expiry that PHP asks for, or 0. A short TTL is the site's own choice, and stays. */
export function renewalOf(askedMs: number, nowMs: number): LockRenewal | undefined {
  const { redisLockTtlMsMin, redisLockTtlMsMax, redisLockRenewedMsMax } = limits;
  const wantedMs = Math.min((askedMs || Number.POSITIVE_INFINITY) - nowMs, redisLockRenewedMsMax);
  if (wantedMs < redisLockTtlMsMin) return undefined;
  return {
    ttlMs: Math.min(wantedMs, redisLockTtlMsMax),
    untilMs: nowMs + Math.max(wantedMs, redisLockTtlMsMax),
  };
}

export class HeldLocks {
  readonly #service: SessionService;
  /** A worker always uses the same token, so only its latest connection holds the lock. */
  readonly #byId = new Map<string, TakenLock>();
  #timer: NodeJS.Timeout | undefined;

  constructor(service: SessionService) {
    this.#service = service;
  }

  /** `previous` is the lock that the same client has taken before. */
  add(lock: TakenLock, previous: TakenLock | undefined): void {
    if (previous !== undefined) this.#delete(previous);
    this.#byId.set(idOfLock(lock), lock);
    this.#timer ??= setTimeout(() => this.renew(), limits.redisLockRenewMs).unref();
  }

  /** If the sidecar has closed the connection, the request goes on and keeps its lock. */
  closed(lock: TakenLock, { wasClosedByClient, mayHaveLostReply }: Connection): void {
    if (!this.#delete(lock)) return;
    const { keyspace, key, token, tag } = lock;
    if ((mayHaveLostReply && !lock.isTold) || (wasClosedByClient && isRequestLock(key, token))) {
      if (keyspace.releaseLock(key, token, tag)) this.#service.replicate(ackOfAll, () => {});
    }
  }

  renew(): void {
    const nowMs = this.#service.keys.nowMs();
    for (const { keyspace, key, token, tag, renewal } of this.#byId.values()) {
      if (renewal === undefined || nowMs > renewal.untilMs) continue;
      const held = keyspace.heldLock(key, token, tag);
      if (held !== undefined && held.expiresAtMs < nowMs + renewal.ttlMs - limits.redisLockRenewMs)
        keyspace.expireLock(held, renewal.ttlMs);
    }
    if (this.#byId.size > 0) this.#timer?.refresh();
    else this.#timer = undefined;
  }

  #delete(lock: TakenLock): boolean {
    const id = idOfLock(lock);
    return this.#byId.get(id) === lock && this.#byId.delete(id);
  }
}

function idOfLock({ keyspace, key }: TakenLock): string {
  return idOf(keyspace.database, key);
}
