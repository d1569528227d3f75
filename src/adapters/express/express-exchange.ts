import type { CookieSessions } from "../cookies/cookie-sessions.ts";
import type { Baseline } from "../engine/baseline.ts";
import type { Callback } from "../engine/callback.ts";
import type { Visit } from "../engine/consistency.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { dropCookie, hasCookieWith } from "../login/outdated-cookie.ts";
import { ownLogouts } from "../login/own-logouts.ts";
import { Cookie } from "./express-base.ts";
import type { HttpResponse, SessionRequest } from "./express-requests.ts";

/** What all requests of one store share. */
export interface StoreParts {
  readonly engine: SessionEngine;
  readonly sessions: CookieSessions;
  readonly baselines: WeakMap<object, Baseline>;
  readonly store: { set(id: string, session: object, callback: Callback): unknown };
}

/** One request and its response: decides what must be saved, and which cookies may be sent. */
export class ExpressExchange {
  readonly request: SessionRequest;
  readonly response: HttpResponse;
  readonly visit: Visit | undefined;
  readonly merges: boolean;
  readonly #parts: StoreParts;
  /** The baseline of the response's session. It stays if the app replaces that after the headers. */
  baseline: Baseline | undefined;
  /** The id and cookie that the request began with, since `destroy` removes its session. */
  #first: { readonly id: string | undefined; readonly cookie: object | undefined } | undefined;
  #isChanged = false;

  constructor(parts: StoreParts, request: SessionRequest, response: HttpResponse, visit?: Visit) {
    this.#parts = parts;
    this.request = request;
    this.response = response;
    this.visit = visit;
    this.merges = parts.engine.merges;
  }

  /** Call this whenever the request gets a session. Only the first call hooks into the response. */
  attach(baseline: Baseline | undefined): void {
    const { request, response } = this;
    if (!response.headersSent) this.baseline = baseline;
    // A save before the end cannot know yet whether the response will repeat the cookie.
    if (baseline?.standing === "stored") baseline.repeatsCookie = !response.headersSent;
    if (this.#first !== undefined) return;
    this.#first = { id: baseline?.id ?? request.sessionID, cookie: request.session?.cookie };
    const { writeHead, end } = response;
    // An outdated id is hidden from express-session, so that its cookie cannot overwrite a login's.
    response.writeHead = (...given) => {
      const id = this.baseline?.isOutdated ? this.baseline.id : undefined;
      if (id === undefined || id !== request.sessionID) return writeHead.apply(response, given);
      delete request.sessionID;
      try {
        return writeHead.apply(response, given);
      } finally {
        request.sessionID = id;
      }
    };
    response.end = (...given) => {
      this.conclude();
      const { session, sessionID: id = "" } = request;
      if (!session && !ownLogouts.has(id)) {
        // With `unset: "destroy"`, express-session logs out before the response finishes.
        ownLogouts.set(id, true);
        response.once?.("finish", () => ownLogouts.delete(id));
      }
      return end.apply(response, given);
    };
  }

  /** Only the end of the response shows whether the app has regenerated the session to log out. */
  conclude(): void {
    const [{ session }, baseline] = [this.request, this.#current()];
    if (!session || baseline === undefined) return;
    baseline.repeatsCookie = false;
    this.#parts.engine.conclude(baseline, session)?.catch(() => {});
  }

  /** Whether the next bytes must wait for a save. A draft also waits to get its cookies right. */
  isDue(moment: "write" | "end" | "draft"): boolean {
    const [{ session }, baseline] = [this.request, this.#current()];
    this.baseline = baseline;
    if (moment !== "draft" && !this.#parts.engine.awaitsPeers) return false;
    // express-session destroys a session that the app has unset, and saves one that it has made.
    if (!session || baseline === undefined) return moment !== "write";
    // A whole save from an open stream would undo all that has happened since, even a logout.
    const isWhole = (!this.merges || baseline.isImported) && baseline.standing === "stored";
    if (moment === "write" && isWhole && this.response.headersSent) return false;
    this.#isChanged = this.#parts.sessions.isChanged(baseline, session);
    // Even a renewal may write, and so change the companion cookie.
    const mayWrite = moment === "draft" && baseline.standing === "stored";
    return this.#isChanged || (mayWrite && this.visit !== undefined);
  }

  save(callback: Callback): void {
    const { session, sessionID: id = "" } = this.request;
    if (this.baseline && session) this.#parts.store.set(id, session, callback);
    else callback();
  }

  /** Resolves when the pending writes have finished. Returns undefined if there are none. */
  unconfirmed(): Promise<unknown> | undefined {
    return this.#parts.engine.unconfirmed(this.#first?.id, this.request.sessionID);
  }

  /**
   * Asks whether the session has ended if the headers resend its cookie, unless a save will show
   * it.
   */
  checkCookie(): Promise<unknown> | undefined {
    const baseline = this.baseline;
    if (this.#isChanged || baseline?.standing !== "stored" || baseline.isNew) return undefined;
    if (!hasCookieWith(this.response, baseline.id)) return undefined;
    return this.#parts.engine.checkEnded(baseline);
  }

  /** Removes the cookie of an ended session, and adds the companion cookie with the same scope. */
  reviseCookies(): void {
    const { request, response, visit } = this;
    if (this.baseline?.isOutdated) dropCookie(response, this.baseline.id);
    const companion = visit && this.#parts.engine.companionCookie(visit, request.sessionID);
    if (companion === undefined) return;
    const { data } = Object(request.session?.cookie ?? this.#first?.cookie);
    const expires = companion.value === "" ? new Date(0) : null;
    const cookie = new Cookie({ ...data, httpOnly: true, expires, originalMaxAge: null });
    response.appendHeader("Set-Cookie", cookie.serialize(companion.name, companion.value));
  }

  #current(): Baseline | undefined {
    const { session, sessionID: id } = this.request;
    return session && typeof id === "string" ? this.#parts.baselines.get(session) : undefined;
  }
}
