import { lru } from "../../base/lru.ts";
import type { Session } from "../../client/connect.ts";
import { limits } from "../limits.ts";

/**
 * Remembers the expiry last sent for each session, so that needless touches can be skipped. Most
 * requests change nothing, and this spares them one of their two calls to the sidecar.
 */
export class RecentTouches {
  readonly #ends = lru<string, { readonly sentMs: number; skippedMs: number | undefined }>(
    limits.sessionsRemembered,
  );

  sent(id: string, idleMs: number): void {
    this.#ends.set(id, { sentMs: Date.now() + idleMs, skippedMs: undefined });
  }

  /** Returns true, and records the skipped touch, if the sidecar already has about this expiry. */
  skip(id: string, idleMs: number): boolean {
    const known = this.#ends.peek(id);
    const endMs = Date.now() + idleMs;
    if (known === undefined || Math.abs(endMs - known.sentMs) > skippedMsMax(idleMs)) return false;
    known.skippedMs = endMs;
    return true;
  }

  /** Returns the expiry that a skipped touch would have set, unless a write has shortened it. */
  skippedEndOf(id: string, { expiresAt = 0 }: Session): number | undefined {
    const endMs = this.#ends.peek(id)?.skippedMs;
    if (endMs === undefined) return undefined;
    return endMs - expiresAt <= skippedMsMax(endMs - Date.now()) ? endMs : undefined;
  }

  forget(id: string): void {
    this.#ends.delete(id);
  }
}

/** Returns how far a session's expiry must move before a touch is sent. */
function skippedMsMax(idleMs: number): number {
  return Math.min(touchWindowMs(idleMs), limits.touchSkippedMsMax);
}

/** Returns how far the end of a cookie must move to count as changed. */
export function touchWindowMs(idleMs: number): number {
  return Math.min(idleMs / limits.touchWindowShare, limits.touchWindowMsMax);
}
