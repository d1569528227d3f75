import { endName, storeMarkName } from "../../base/stored-names.ts";
import { ConnectSessions, isEmpty } from "../connect/connect-sessions.ts";
import {
  attributeWithCookie,
  cookieEndOf,
  type StoredSession,
  timeOf,
} from "../connect/stored-cookie.ts";
import { isComposite, reserving } from "../engine/attributes.ts";
import type { Baseline } from "../engine/baseline.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { limits } from "../limits.ts";
import { Session } from "./express-base.ts";
import type { SessionRequest } from "./express-requests.ts";

/** Reserves only `__proto__`, which not even a plain object can hold. */
const plainLike = reserving(null, "__proto__");
const { touch: renewCookie } = Session.prototype;

/** One session of one request: its baseline, and what only the Express store needs to know. */
export class OpenSession {
  readonly baseline: Baseline;
  /** The latest save while it runs, "failed" after an error, and otherwise undefined. */
  lastSave: Promise<void> | "failed" | undefined;
  /** Whether the response may still resend the cookie, so that a save must check if the session has ended. */
  repeatsCookie = false;
  /** The request that has got the session. */
  request: SessionRequest | undefined;
  readonly #expires: unknown;

  constructor(baseline: Baseline, loaded?: StoredSession) {
    this.baseline = baseline;
    this.#expires = Object(loaded?.cookie).expires;
  }

  /** The expiry of the cookie that the session was loaded with, if it has one. Only polls need it. */
  get cookieEndMs(): number | undefined {
    return timeOf(this.#expires);
  }
}

/** Adds what only express-session asks of a store: touches, and requests that renew nothing. */
export class ExpressSessions extends ConnectSessions {
  constructor(engine: SessionEngine) {
    super(engine, plainLike);
  }

  /** Saves the session, and keeps `lastSave` up to date. `isAsked` says that the app has called `save`. */
  set(open: OpenSession, session: object, isAsked: boolean): Promise<void> {
    const [{ repeatsCookie }, mayRestart] = [open, open.request?.session === session];
    const saving = isPoll(open, session)
      ? this.#saveWithoutRenewal(open, session, isAsked)
      : this.save(open.baseline, session, { isAsked, mayRestart, repeatsCookie });
    const note = (state?: "failed") => {
      if (open.lastSave === saving) open.lastSave = state;
    };
    open.lastSave = saving;
    saving.then(
      () => note(),
      () => note("failed"),
    );
    return saving;
  }

  /** Whether a save would do more than renew the session or create an empty one. */
  isChanged(open: OpenSession, session: object): boolean {
    const { isUnsaved, state, snapshot } = open.baseline;
    if (isUnsaved) return false;
    try {
      const attributes = this.attributesOf(session);
      if (state === "absent") return !isEmpty(attributes);
      if (isPoll(open, session)) attributes.set(endName, open.cookieEndMs ?? 0);
      const wanted = this.engine.owners.toSave(snapshot, session);
      const { set, unset, owner } = snapshot.changesTo(attributes, wanted);
      return set.size > 0 || owner !== undefined || unset.some((name) => name !== storeMarkName);
    } catch {
      // The save will report what cannot be stored.
      return true;
    }
  }

  /**
   * Renews the session, and returns undefined if nothing needs to be sent. express-session does not
   * count a changed cookie lifetime as a change, so that is saved here.
   */
  touch(open: OpenSession, session: object): Promise<void> | undefined {
    const [{ engine }, { baseline, repeatsCookie }] = [this, open];
    const [{ snapshot }, idleMs] = [baseline, this.idleMsOf(baseline, session)];
    if (!baseline.wasStored) return engine.touch(baseline, idleMs);
    if (isPoll(open, session)) return this.#saveWithoutRenewal(open, session);
    const cookie = attributeWithCookie("cookie", Reflect.get(session, "cookie"));
    const owner = engine.owners.toSave(snapshot, session);
    const isChanged = isComposite(cookie) && !snapshot.holds("cookie", cookie);
    if (!isChanged && !snapshot.has(endName) && snapshot.isOwnedBy(owner)) {
      return engine.touch(baseline, idleMs);
    }
    const { attributes } = snapshot;
    if (isChanged) attributes.set("cookie", cookie);
    attributes.delete(endName);
    return engine.save(baseline, { attributes, idleMs, owner, repeatsCookie, holdsCookie: true });
  }

  /**
   * Saves a session without extending it. The sidecar counts every read and write as a use, so the
   * expiry is stored as a fixed end until a request renews it. The expiry is reloaded first, since
   * the user may have been active during a long poll.
   */
  async #saveWithoutRenewal(open: OpenSession, session: object, isAsked = false): Promise<void> {
    const [{ engine }, { baseline, cookieEndMs = 0 }] = [this, open];
    const { idleMs = engine.idleMs, loadedAtMs } = baseline.snapshot;
    const loaded = await this.load(baseline.id, undefined);
    if (typeof loaded === "string") return engine.skipSaveOfEnded(baseline);
    const endNowMs = (loaded.session && cookieEndOf(loaded.session)) ?? cookieEndMs;
    const isOnlyOwnUse =
      ![baseline, loaded.baseline].some((each) => each.snapshot.has(endName)) &&
      endNowMs <= loadedAtMs + idleMs + limits.touchNeedlessMsMax;
    const attributes = this.attributesOf(session);
    attributes.set(endName, isOnlyOwnUse ? cookieEndMs : endNowMs);
    const owner = engine.owners.toSave(baseline.snapshot, session);
    const [{ repeatsCookie }, holdsCookie] = [open, true as const];
    await engine.save(baseline, { attributes, idleMs, owner, isAsked, repeatsCookie, holdsCookie });
  }
}

/** Apps replace `session.touch` so that a request, such as a poll, does not prolong the session. */
export function renewsCookie(session: object): boolean {
  return (Reflect.get(session, "touch") ?? renewCookie) === renewCookie;
}

/** Whether the app keeps this request from renewing the cookie. */
function isPoll(open: OpenSession, session: object): boolean {
  if (renewsCookie(session)) return false;
  return open.cookieEndMs !== undefined && cookieEndOf(session) === open.cookieEndMs;
}
