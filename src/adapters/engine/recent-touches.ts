import { lru } from "../../base/lru.ts";
import type { Session } from "../../client/connect.ts";
import { limits } from "../limits.ts";

interface Touch {
  readonly idleMs: number;
  /** The expiry that the sidecar was told, and the one that the last skipped touch would have set. */
  sentMs: number;
  skippedMs: number | undefined;
  usedMs: number;
}

/**
 * Remembers the expiry last sent for each session, so that needless touches can be skipped. Most
 * requests change nothing, and this spares them one of their two calls to the sidecar.
 *
 * If no later request sends a touch, the sidecar is told of the last skipped one afterwards. So the
 * idle timeout still counts from the user's last request.
 */
export class RecentTouches {
  readonly #ends = lru<string, Touch>(limits.sessionsRemembered);
  /** The skipped touches that the sidecar has yet to be told of. */
  readonly #owed = new Map<string, { readonly touch: Touch; readonly dueMs: number }>();
  readonly #touchLate: (id: string, agoMs: number) => Promise<unknown>;
  #timer: NodeJS.Timeout | undefined;

  constructor(touchLate: (id: string, agoMs: number) => Promise<unknown>) {
    this.#touchLate = touchLate;
  }

  sent(id: string, idleMs: number): void {
    const usedMs = Date.now();
    this.#ends.set(id, { idleMs, sentMs: usedMs + idleMs, skippedMs: undefined, usedMs });
    this.#owed.delete(id);
  }

  /** Returns true, and records the skipped touch, if the sidecar already has about this expiry. */
  skip(id: string, idleMs: number): boolean {
    const touch = this.#ends.peek(id);
    if (touch === undefined) return false;
    const [nowMs, windowMs] = [Date.now(), touchWindowMs(idleMs)];
    const gainMs = nowMs + idleMs - touch.sentMs;
    if (Math.abs(gainMs) > windowMs) return false;
    if (Math.abs(gainMs) > limits.touchNeedlessMsMax) {
      const isOtherTimeout = Math.abs(idleMs - touch.idleMs) > limits.touchNeedlessMsMax;
      if (isOtherTimeout || this.#owed.size >= limits.sessionsRemembered) return false;
      if (!this.#owed.has(id)) this.#owed.set(id, { touch, dueMs: nowMs + windowMs });
      this.#schedule();
    }
    touch.skippedMs = nowMs + idleMs;
    touch.usedMs = nowMs;
    return true;
  }

  /** Returns the expiry that a skipped touch would have set, unless a write has shortened it. */
  skippedEndOf(id: string, { expiresAt = 0 }: Session): number | undefined {
    const endMs = this.#ends.peek(id)?.skippedMs;
    if (endMs === undefined) return undefined;
    return endMs - expiresAt <= touchWindowMs(endMs - Date.now()) ? endMs : undefined;
  }

  forget(id: string): void {
    this.#ends.delete(id);
    this.#owed.delete(id);
  }

  /** Tells the sidecar of the skipped touches that are due by then. It never rejects. */
  flush(untilMs = Number.POSITIVE_INFINITY): Promise<unknown> {
    const sending: Promise<unknown>[] = [];
    for (const [id, { touch, dueMs }] of this.#owed) {
      if (dueMs > untilMs) continue;
      this.#owed.delete(id);
      touch.sentMs = touch.skippedMs ?? touch.sentMs;
      sending.push(this.#touchLate(id, Math.max(0, Date.now() - touch.usedMs)));
    }
    // After a failure the session ends early by one window at most, and no request is there to fail.
    return Promise.allSettled(sending);
  }

  /** One timer serves all sessions, so that their touches share a write to the socket. */
  #schedule(): void {
    this.#timer ??= setTimeout(() => {
      this.#timer = undefined;
      void this.flush(Date.now());
      if (this.#owed.size > 0) this.#schedule();
    }, limits.lateTouchEveryMs).unref();
  }
}

/** Returns how far a session's expiry must move before a request sends a touch. */
export function touchWindowMs(idleMs: number): number {
  return Math.min(idleMs / limits.touchWindowShare, limits.touchWindowMsMax);
}
