import type { Session } from "../../client/connect.ts";
import { type Attribute, attributesOf, Composite, withAttributes } from "../engine/attributes.ts";
import { Baseline } from "../engine/baseline.ts";
import type { Visit } from "../engine/consistency.ts";
import { endName, endOf, isOver } from "../engine/fixed-end.ts";
import { markName } from "../engine/namespace.ts";
import { touchWindowMs } from "../engine/recent-touches.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { ignoreOutage } from "../login/rotations.ts";
import {
  attributeWithCookie,
  cookieEndOf,
  cookieFrom,
  idleMsOf,
  type StoredSession,
  storedLengthOf,
} from "./cookie-session.ts";

/** `session` is undefined if it could not be loaded. Each framework makes its own substitute. */
export interface LoadedSession {
  readonly session: StoredSession | undefined;
  readonly baseline: Baseline;
}

/** Loads and saves sessions for Express and Fastify, whose session objects contain their cookie. */
export class CookieSessions {
  readonly #engine: SessionEngine;
  readonly #own: object;
  readonly #isRenewed: (session: object) => boolean;

  /**
   * `own` has a property for each name that the framework's session objects reserve. `isRenewed`
   * tells whether the framework will move the cookie's expiry at the end of the request.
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
    const { attributes: values, expiresAt } = stored;
    const skippedEndMs = this.#engine.touches.skippedEndOf(id, stored);
    const cookie = cookieFrom(values.cookie, expiresAt, Date.now(), skippedEndMs);
    const endMs = endOf(stored);
    if (endMs !== undefined) Object.assign(cookie, { expires: new Date(endMs).toISOString() });
    const { session, attributes } = withAttributes(
      { ...values, cookie },
      this.#own,
      attributeWithCookie,
    );
    if (endMs !== undefined) delete session[endName];
    const idleMs = storedLengthOf(session) ?? this.#engine.idleMs;
    const baseline = this.#engine.baselineOf(id, stored, attributes, idleMs);
    baseline.cookieEndMs = cookieEndOf(session);
    return { session, baseline };
  }

  async save(baseline: Baseline, session: object, isWhole = false): Promise<void> {
    if (this.#isPoll(baseline, session)) return this.#saveWithoutRenewal(baseline, session);
    const attributes = this.#attributesOf(baseline, session);
    const isEmpty = attributes.size === Number(attributes.has("cookie"));
    // A login that failed in an outage leaves an empty new session, which frameworks try to save.
    if (isEmpty && baseline.standing === "absent" && this.#engine.outages.has(baseline.id)) return;
    if (baseline.standing === "lost") attributes.delete("cookie");
    // A store without a prefix knows its sessions by their cookie, which the app's own object may lack.
    else if (!attributes.has("cookie")) attributes.set(markName, this.#engine.sessions.prefix);
    const idleMs = this.#idleMsOf(baseline, session);
    const owner = this.#engine.owners.toSave(baseline, session);
    // An object that no framework has made replaces any session with its id, also an imported one.
    const replaces = baseline.standing === "absent" && !("regenerate" in session);
    await this.#engine.save(baseline, { attributes, idleMs, owner, isWhole });
    if (replaces) await this.#engine.imported?.destroyKey(baseline.id).catch(ignoreOutage);
  }

  /** Whether a save would do more than renew the session or create an empty one. */
  isChanged(baseline: Baseline, session: object): boolean {
    if (baseline.isUnsaved) return false;
    try {
      const attributes = this.#attributesOf(baseline, session);
      if (baseline.standing === "absent") return attributes.size > Number(attributes.has("cookie"));
      const wanted = this.#engine.owners.toSave(baseline, session);
      const { set, unset, owner } = baseline.changesTo(attributes, wanted);
      return set.size > 0 || owner !== undefined || unset.some((name) => name !== markName);
    } catch {
      // The save will report what cannot be stored.
      return true;
    }
  }

  /**
   * Renews the session, and returns undefined if nothing needs to be sent. Frameworks do not count
   * a changed cookie lifetime as a change, so that is saved here.
   */
  touch(baseline: Baseline, session: object): Promise<void> | undefined {
    const idleMs = this.#idleMsOf(baseline, session);
    if (baseline.standing !== "stored") return this.#engine.touch(baseline, idleMs);
    if (this.#isPoll(baseline, session)) return this.#saveWithoutRenewal(baseline, session);
    const cookie = attributeWithCookie("cookie", Reflect.get(session, "cookie"));
    const owner = this.#engine.owners.toSave(baseline, session);
    const isChanged = cookie instanceof Composite && !baseline.holds("cookie", cookie);
    if (!isChanged && !baseline.has(endName) && baseline.isOwnedBy(owner)) {
      return this.#engine.touch(baseline, idleMs);
    }
    const { attributes } = baseline;
    if (isChanged) attributes.set("cookie", cookie);
    attributes.delete(endName);
    return this.#engine.save(baseline, { attributes, idleMs, owner });
  }

  #attributesOf(baseline: Baseline, session: object): Map<string, Attribute> {
    const attributes = attributesOf(session, this.#own, attributeWithCookie);
    return this.#isPoll(baseline, session)
      ? attributes.set(endName, baseline.cookieEndMs ?? 0)
      : attributes;
  }

  /** Whether the app keeps this request, such as a poll, from renewing the cookie. */
  #isPoll({ cookieEndMs }: Baseline, session: object): boolean {
    return (
      cookieEndMs !== undefined && !this.#isRenewed(session) && cookieEndOf(session) === cookieEndMs
    );
  }

  /**
   * Saves a session without extending it. The sidecar counts every read and write as a use, so the
   * expiry is stored as a fixed end until a request renews it. The expiry is reloaded first, since
   * the user may have been active during a long poll.
   */
  async #saveWithoutRenewal(baseline: Baseline, session: object): Promise<void> {
    const { id, idleMs = this.#engine.idleMs, loadedAtMs, cookieEndMs = 0 } = baseline;
    const loaded = await this.load(id, undefined);
    baseline.wasSaved = true;
    if (typeof loaded === "string") {
      baseline.hasEnded = true;
      return;
    }
    const { cookieEndMs: endNowMs = cookieEndMs } = loaded.baseline;
    const isOnlyOwnUse =
      ![baseline, loaded.baseline].some((each) => each.has(endName)) &&
      endNowMs <= loadedAtMs + idleMs + touchWindowMs(idleMs);
    const attributes = this.#attributesOf(baseline, session);
    attributes.set(endName, isOnlyOwnUse ? cookieEndMs : endNowMs);
    const owner = this.#engine.owners.toSave(baseline, session);
    await this.#engine.save(baseline, { attributes, idleMs, owner });
  }

  #idleMsOf({ idleMs }: Baseline, session: object): number {
    return idleMsOf(session, Date.now(), idleMs) ?? this.#engine.idleMs;
  }
}
