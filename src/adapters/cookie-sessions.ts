import type { Session } from "../client/connect.ts";
import { Baseline } from "./baseline.ts";
import type { Visit } from "./consistency.ts";
import {
  cookieEndOf,
  cookieFrom,
  idleMsOf,
  partWithCookie,
  type StoredSession,
  storedLengthOf,
} from "./cookie-session.ts";
import { endName, endOf, isOver } from "./fixed-end.ts";
import { markName } from "./namespace.ts";
import { Composite, type Part, partsOf, withParts } from "./parts.ts";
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
  readonly #isRenewed: (session: object) => boolean;

  /**
   * `own` is an object with all names that the framework's session objects have for themselves.
   * `isRenewed` tells whether the framework will move the cookie's expiry at the end of the request.
   */
  constructor(engine: SessionEngine, own: object, isRenewed = (_session: object) => true) {
    this.#engine = engine;
    this.#own = own;
    this.#isRenewed = isRenewed;
  }

  async load(id: string, visit: Visit | undefined): Promise<LoadedSession | "none" | "replaced"> {
    const loaded = await this.#engine.loadNamed(id, visit);
    if (loaded === "lost") return { session: undefined, baseline: new Baseline(id, "lost") };
    return typeof loaded === "string" ? loaded : this.take(id, loaded);
  }

  take(id: string, stored: Session): (LoadedSession & { session: StoredSession }) | "none" {
    if (isOver(stored)) return "none";
    const { attributes, expiresAt } = stored;
    const untoldMs = this.#engine.untoldEndOf(id, stored);
    const cookie = cookieFrom(attributes.cookie, expiresAt, Date.now(), untoldMs);
    const endMs = endOf(stored);
    if (endMs !== undefined) Object.assign(cookie, { expires: new Date(endMs).toISOString() });
    const { session, parts } = withParts({ ...attributes, cookie }, this.#own, partWithCookie);
    if (endMs !== undefined) delete session[endName];
    const idleMs = storedLengthOf(session) ?? this.#engine.idleMs;
    const baseline = this.#engine.baselineOf(id, stored, parts, idleMs);
    baseline.cookieEndMs = cookieEndOf(session);
    return { session, baseline };
  }

  async save(baseline: Baseline, session: object, isWhole = false): Promise<void> {
    const parts = this.#partsOf(baseline, session);
    const isEmpty = parts.size === Number(parts.has("cookie"));
    // A login that failed leaves a new session behind, and frameworks save that, too.
    if (isEmpty && baseline.standing === "absent" && this.#engine.isOut(baseline.id)) return;
    if (baseline.standing === "lost") parts.delete("cookie");
    const idleMs = this.#idleMsOf(baseline, session);
    const owner = this.#engine.ownerOf(session);
    await this.#engine.save(baseline, { parts, idleMs, owner, isWhole });
  }

  /** Whether a save would do more than prolong the session, or begin an empty one. */
  isChanged(baseline: Baseline, session: object): boolean {
    if (baseline.isUnsaved) return false;
    try {
      const parts = this.#partsOf(baseline, session);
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
    const fixedMs = this.#fixedEndOf(baseline, session);
    const isEndKept = fixedMs === undefined ? !baseline.has(endName) : baseline.has(endName);
    if (!isChanged && isEndKept && baseline.isOwnedBy(owner)) {
      return this.#engine.touch(baseline, idleMs);
    }
    const { parts } = baseline;
    if (isChanged) parts.set("cookie", cookie);
    if (fixedMs === undefined) parts.delete(endName);
    else parts.set(endName, fixedMs);
    return this.#engine.save(baseline, { parts, idleMs, owner });
  }

  #partsOf(baseline: Baseline, session: object): Map<string, Part> {
    const parts = partsOf(session, this.#own, partWithCookie);
    const fixedMs = this.#fixedEndOf(baseline, session);
    return fixedMs === undefined ? parts : parts.set(endName, fixedMs);
  }

  /**
   * An app can keep a request, such as a poll, from renewing the cookie. The sidecar takes every
   * write for a use, so the cookie's expiry is stored until a request renews it.
   */
  #fixedEndOf({ cookieEndMs }: Baseline, session: object): number | undefined {
    return !this.#isRenewed(session) && cookieEndOf(session) === cookieEndMs
      ? cookieEndMs
      : undefined;
  }

  #idleMsOf({ idleMs }: Baseline, session: object): number {
    return idleMsOf(session, Date.now(), idleMs) ?? this.#engine.idleMs;
  }
}
