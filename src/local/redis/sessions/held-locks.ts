/**
 * Makes the session lock of phpredis end with its holder, as the lock of a file does. A request of PHP
 * has a connection of its own, so the lock is renewed while that is open, and released when PHP closes
 * it. Its TTL then only bounds the wait after the whole server has died.
 */
import { ackOfAll } from "../../../core/consistency/write-barrier.ts";
import type { SessionService } from "../../service.ts";
import type { Connection } from "../../socket/connection.ts";
import { idOf } from "../keyspace/key-ids.ts";
import type { Keyspace } from "../keyspace/keyspace.ts";
import { limits } from "../limits.ts";
import { isPhpLock, isRequestLock } from "./lock-keys.ts";

/** The last session lock that a client has taken. */
export interface TakenLock {
  readonly keyspace: Keyspace;
  readonly key: string;
  readonly token: string;
  /** The tag of this node, which tells the lock from another node's with the same token. */
  readonly tag: number;
  /** The expiry that the client has asked for, or 0 for none. */
  readonly askedMs: number;
  isRenewed: boolean;
  /** Whether the client has got the reply. It releases only a lock that it was told about. */
  isTold: boolean;
}

/** Returns the first expiry of a lock that is to be renewed. A short TTL is the site's own choice. */
export function renewedUntilMs({
  keyspace,
  key,
  token,
  askedMs,
}: Pick<TakenLock, "keyspace" | "key" | "token" | "askedMs">): number | undefined {
  const nowMs = keyspace.keys.nowMs();
  const isShort = askedMs !== 0 && askedMs < nowMs + limits.redisLockLeftMsMin;
  return isShort || !isPhpLock(key, token) ? undefined : nowMs + limits.redisLockTtlMs;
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
    this.#timer ??= setTimeout(() => this.renew(), limits.redisLockCheckMs).unref();
  }

  /** If the sidecar has closed the connection, the request goes on, and nothing can renew its lock. */
  closed(lock: TakenLock, { wasClosedByClient, mayHaveLostReply }: Connection): void {
    if (!this.#delete(lock)) return;
    const { keyspace, key, token, tag, askedMs } = lock;
    if ((mayHaveLostReply && !lock.isTold) || (wasClosedByClient && isRequestLock(key, token))) {
      if (keyspace.releaseLock(key, token, tag)) this.#service.replicate(ackOfAll, () => {});
    } else {
      const leftMs = (askedMs || Number.POSITIVE_INFINITY) - keyspace.keys.nowMs();
      this.#extend(lock, Math.min(leftMs, limits.redisLockUnwatchedMsMax));
    }
  }

  renew(): void {
    for (const lock of this.#byId.values())
      this.#extend(lock, limits.redisLockTtlMs, limits.redisLockLeftMsMin);
    if (this.#byId.size > 0) this.#timer?.refresh();
    else this.#timer = undefined;
  }

  #extend(lock: TakenLock, ttlMs: number, leftMsMin = ttlMs): void {
    const { keyspace, key, token, tag, isRenewed } = lock;
    const held = isRenewed ? keyspace.heldLock(key, token, tag) : undefined;
    if (held !== undefined && held.expiresAtMs < keyspace.keys.nowMs() + leftMsMin)
      keyspace.expireLock(held, ttlMs);
  }

  #delete(lock: TakenLock): boolean {
    const id = idOfLock(lock);
    return this.#byId.get(id) === lock && this.#byId.delete(id);
  }
}

function idOfLock({ keyspace, key }: TakenLock): string {
  return idOf(keyspace.database, key);
}
