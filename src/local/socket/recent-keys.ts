import { limits } from "./limits.ts";

/** The times of one look at the connections of a sidecar that stops, by `performance.now`. */
export interface Drain {
  readonly begunMs: number;
  readonly nowMs: number;
}

/** What a protocol knows about keys. It is asked only while the sidecar stops. */
export interface KeyKinds {
  isSession(key: string): boolean;
  isHeldLock(key: string): boolean;
}

/**
 * The last keys that a client has used, from which a stopping sidecar guesses whether the client is
 * in the middle of an app's request. Every command passes here, so keys are judged only then.
 */
export class RecentKeys {
  readonly #keys: string[] = [];
  /** When each key was read, or NaN if it was written. */
  readonly #readMs: number[] = [];
  #next = 0;

  note(key: string, isWrite: boolean, nowMs: number): void {
    if (key.length > limits.drainKeyCharsMax) return;
    this.#keys[this.#next] = key;
    this.#readMs[this.#next] = isWrite ? Number.NaN : nowMs;
    this.#next = (this.#next + 1) % limits.drainKeysMax;
  }

  /**
   * Whether the client holds a lock, or has read a session that it may still save. A client that
   * read before `firstUseMs` has probably connected for this request, and closes at its end. Others
   * give no sign if they save nothing, so they get a moment, and none for reads during the drain.
   */
  isMidRequest(kinds: KeyKinds, { begunMs, nowMs }: Drain, firstUseMs: number): boolean {
    // PHP takes a session for unknown if its first command fails, so that command is awaited.
    if (this.#keys.length === 0) return nowMs < firstUseMs;
    const oldestFirst = this.#keys.map((_, at) => (this.#next + at) % this.#keys.length);
    const last = new Map(oldestFirst.map((at) => [this.#keys[at], this.#readMs[at]]));
    for (const [key = "", readMs = 0] of last) {
      if (kinds.isHeldLock(key)) return true;
      const isOwnConnection = readMs < firstUseMs && nowMs < readMs + limits.drainMsMax;
      const isRecent = readMs <= begunMs && nowMs < readMs + limits.drainGraceMs;
      if ((isOwnConnection || isRecent) && kinds.isSession(key)) return true;
    }
    return false;
  }
}
