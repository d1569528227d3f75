import { limits } from "../limits.ts";
import { RecentMap } from "./recent-map.ts";

interface Outage {
  readonly error: unknown;
  readonly untilMs: number;
}

/**
 * Writes that the sidecar did not answer, by session. Frameworks save again at the end of a request
 * whose save, or whose new id, has just failed; that is not to cost the visitor another timeout. So
 * for as long as it was waited in vain, further writes of the session fail at once. To load it is
 * tried in any case: that is how the next request begins.
 */
export class RecentOutages {
  readonly #bySession = new RecentMap<Outage>(limits.sessionsRemembered);

  /** Throws what the last write has failed with. */
  check(id: string): void {
    const outage = this.#bySession.get(id);
    if (outage !== undefined && performance.now() < outage.untilMs) throw outage.error;
  }

  has(id: string): boolean {
    const outage = this.#bySession.get(id);
    return outage !== undefined && performance.now() < outage.untilMs;
  }

  /** `startMs`: when it was asked, by `performance.now`. */
  note(id: string, error: unknown, startMs: number): void {
    const nowMs = performance.now();
    const untilMs = nowMs + (nowMs - startMs);
    const known = this.#bySession.get(id);
    if (known === undefined || known.untilMs < untilMs) {
      this.#bySession.set(id, { error, untilMs });
    }
  }

  /** The session has got a new id meanwhile. */
  share(id: string, newId: string): void {
    const outage = this.#bySession.get(id);
    if (outage !== undefined) this.#bySession.set(newId, outage);
  }

  forget(id: string): void {
    this.#bySession.delete(id);
  }
}
