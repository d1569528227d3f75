import type { Session } from "../client/connect.ts";
import { Baseline } from "./baseline.ts";
import type { Visit } from "./consistency.ts";
import {
  cookieFrom,
  idleMsOf,
  partWithCookie,
  type StoredSession,
  storedLengthOf,
} from "./cookie-session.ts";
import { markName } from "./namespace.ts";
import { Composite, partsOf, withParts } from "./parts.ts";
import type { SessionEngine } from "./session-engine.ts";

/** A lost session comes without; each framework makes one its own way. */
export interface LoadedSession {
  readonly session: StoredSession | undefined;
  readonly baseline: Baseline;
}

/** The sessions of frameworks that hand their stores a session with its cookie in it. */
export class CookieSessions {
  readonly #engine: SessionEngine;
  readonly #own: object;

  /** `own`: an object with all names that the framework's session objects have for themselves. */
  constructor(engine: SessionEngine, own: object) {
    this.#engine = engine;
    this.#own = own;
  }

  /** Undefined: there is none. */
  async load(id: string, visit: Visit | undefined): Promise<LoadedSession | undefined> {
    const loaded = await this.#engine.loadNamed(id, visit);
    if (loaded === "none") return undefined;
    if (loaded === "lost") return { session: undefined, baseline: new Baseline(id, "lost") };
    if (!("former" in loaded)) return this.take(id, loaded);
    const { session } = withParts({ ...loaded.shown, cookie: {} }, this.#own, partWithCookie);
    return { session, baseline: new Baseline(id, "replaced") };
  }

  take(id: string, stored: Session): LoadedSession & { readonly session: StoredSession } {
    const { attributes, expiresAt } = stored;
    const untoldMs = this.#engine.untoldEndOf(id, stored);
    const cookie = cookieFrom(attributes.cookie, expiresAt, Date.now(), untoldMs);
    const { session, parts } = withParts({ ...attributes, cookie }, this.#own, partWithCookie);
    const idleMs = storedLengthOf(session) ?? this.#engine.idleMs;
    return { session, baseline: this.#engine.baselineOf(id, stored, parts, idleMs) };
  }

  async save(baseline: Baseline, session: object): Promise<void> {
    const parts = partsOf(session, this.#own, partWithCookie);
    const isEmpty = parts.size === Number(parts.has("cookie"));
    // A login that failed leaves a new session behind, and frameworks save that, too.
    if (isEmpty && baseline.standing === "absent" && this.#engine.isOut(baseline.id)) return;
    if (baseline.standing === "lost") parts.delete("cookie");
    const idleMs = this.#idleMsOf(baseline, session);
    await this.#engine.save(baseline, { parts, idleMs, owner: this.#engine.ownerOf(session) });
  }

  /** Whether a save would do more than prolong the session, or begin an empty one. */
  isChanged(baseline: Baseline, session: object): boolean {
    if (baseline.isUnsaved) return false;
    try {
      const parts = partsOf(session, this.#own, partWithCookie);
      if (baseline.standing === "absent") return parts.size > Number(parts.has("cookie"));
      const { set, unset, owner } = baseline.changesTo(parts, this.#engine.ownerOf(session));
      return set.size > 0 || owner !== undefined || unset.some((name) => name !== markName);
    } catch {
      // The save will report what cannot be stored.
      return true;
    }
  }

  /**
   * Frameworks see no change in a cookie that is to live longer; it is stored all the same.
   * Undefined: there is nothing to do.
   */
  touch(baseline: Baseline, session: object): Promise<void> | undefined {
    const idleMs = this.#idleMsOf(baseline, session);
    if (baseline.standing !== "stored") return this.#engine.touch(baseline, idleMs);
    const cookie = partWithCookie("cookie", Reflect.get(session, "cookie"));
    const owner = this.#engine.ownerOf(session);
    const isChanged = cookie instanceof Composite && !baseline.holds("cookie", cookie);
    if (!isChanged && baseline.isOwnedBy(owner)) return this.#engine.touch(baseline, idleMs);
    const { parts } = baseline;
    if (isChanged) parts.set("cookie", cookie);
    return this.#engine.save(baseline, { parts, idleMs, owner });
  }

  #idleMsOf({ idleMs }: Baseline, session: object): number {
    return idleMsOf(session, Date.now(), idleMs) ?? this.#engine.idleMs;
  }
}
