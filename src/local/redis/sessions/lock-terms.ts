/** Decides for how long the sidecar keeps a session lock for its holder; see held-locks.ts. */
import { limits } from "../limits.ts";
import { namesWorker } from "./php-workers.ts";

export interface LockTerms {
  /** The TTL that each renewal gives the key, or undefined if the key keeps the client's own TTL. */
  readonly ttlMs: number | undefined;
  /** When the TTL that the client has asked for ends, or the time that stands in for a missing TTL. */
  readonly askedUntilMs: number;
  /** After this time the sidecar renews nothing, even if the request still runs. */
  readonly untilMs: number;
}

/** `askedMs` is the expiry time that the client asks for, or 0 for none. */
export function termsOf(
  askedMs: number,
  nowMs: number,
  isPhpredis: boolean,
  token: string,
): LockTerms {
  const { redisLockTtlMsMin, redisLockTtlMsMax, redisLockRenewedMsMax } = limits;
  const wantedMs = Math.min((askedMs || Number.POSITIVE_INFINITY) - nowMs, redisLockRenewedMsMax);
  // By default phpredis asks for PHP's time limit, which a request may outlast. A shorter TTL is the
  // site's own choice, and stays.
  const isExtended = isPhpredis && wantedMs >= redisLockTtlMsMin;
  // A worker's lock is held to its TTL only once its own process waits for it, and that wait must end.
  const isWaitEndless = askedMs === 0 && namesWorker(token);
  return {
    ttlMs: isExtended ? Math.min(wantedMs, redisLockTtlMsMax) : undefined,
    askedUntilMs: nowMs + (isWaitEndless ? limits.redisLockTtlMsDefault : wantedMs),
    untilMs: nowMs + Math.max(wantedMs, redisLockTtlMsMax),
  };
}
