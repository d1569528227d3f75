import type { HiddenField } from "../../base/hidden-field.ts";
import { logout, ownEndings } from "../connect/own-calls.ts";
import type { Baseline } from "../engine/baseline.ts";
import type { Callback } from "../engine/callback.ts";
import type { Visit } from "../engine/consistency.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { type HttpResponse, replace } from "../http/http-response.ts";
import { dropCookie, hasCookieWith } from "../http/outdated-cookie.ts";
import { Cookie } from "./express-base.ts";
import type { SessionRequest } from "./express-requests.ts";
import type { ExpressSessions, OpenSession } from "./express-sessions.ts";

/** What all requests of one store share. */
export interface StoreParts {
  readonly engine: SessionEngine;
  readonly sessions: ExpressSessions;
  readonly opened: HiddenField<OpenSession>;
  readonly store: { set(id: string, session: object, callback: Callback): unknown };
}

/** Holds a request only until it is answered, since any timer or socket that it has begun keeps its async context. */
export type Running = { request?: SessionRequest | undefined };

/** One request and its response: decides what must be saved, and which cookies may be sent. */
export class ExpressExchange {
  readonly request: SessionRequest;
  readonly response: HttpResponse;
  readonly visit: Visit | undefined;
  readonly merges: boolean;
  readonly #parts: StoreParts;
  /** The session of the response. It stays if the app replaces the request's session after the headers. */
  open: OpenSession | undefined;
  /** The id and cookie that the request began with, since `destroy` removes its session. */
  #first: { readonly id: string | undefined; readonly cookie: object | undefined } | undefined;
  #isChanged = false;
  /** The baseline of the last session that the request has regenerated. */
  #regenerated: Baseline | undefined;
  /** Set during the synchronous part of a save that the app has not asked for. */
  isSavingByItself = false;

  constructor(parts: StoreParts, request: SessionRequest, response: HttpResponse, visit?: Visit) {
    this.#parts = parts;
    this.request = request;
    this.response = response;
    this.visit = visit;
    this.merges = parts.engine.merges;
  }

  /** Call this whenever the request gets a session. Only the first call hooks into the response. */
  attach(open: OpenSession | undefined, running: Running = {}): void {
    const { request, response } = this;
    if (!response.headersSent) this.open = open;
    if (open?.baseline.regenerated) this.#regenerated = open.baseline;
    // A save before the end cannot know yet whether the response will repeat the cookie.
    if (open?.baseline.wasStored) open.repeatsCookie = !response.headersSent;
    if (this.#first !== undefined) return;
    this.#first = { id: open?.baseline.id ?? request.sessionID, cookie: request.session?.cookie };
    const { writeHead, end } = response;
    running.request = request;
    // An outdated id is hidden from express-session, so that its cookie cannot overwrite a login's.
    replace(response, "writeHead", (...given) => {
      running.request = undefined;
      const id = this.#outdatedId();
      if (id === undefined || id !== request.sessionID) return writeHead.apply(response, given);
      delete request.sessionID;
      try {
        return writeHead.apply(response, given);
      } finally {
        request.sessionID = id;
      }
    });
    replace(response, "end", (...given) => {
      this.noteEnd();
      running.request = undefined;
      const { session, sessionID: id = "" } = request;
      if (!session && !ownEndings.has(id)) {
        // With `unset: "destroy"`, express-session logs out before the response finishes.
        ownEndings.set(id, logout);
        response.once?.("finish", () => ownEndings.delete(id));
      }
      return this.#byItself(() => end.apply(response, given));
    });
  }

  /** From the end on, `checkCookie` or the save itself tells whether the session has ended. */
  noteEnd(): void {
    const open = this.#current();
    if (open !== undefined) open.repeatsCookie = false;
  }

  get owesConfirmation(): boolean {
    return this.#regenerated?.owesConfirmation === true;
  }

  /** Waits for the other nodes to have the end of a regenerated id, unless a save does that. */
  confirm(): Promise<unknown> | undefined {
    return this.#regenerated && this.#parts.engine.confirm(this.#regenerated);
  }

  /** Whether the next bytes must wait for a save. A draft also waits to get its cookies right. */
  isDue(moment: "write" | "end" | "draft"): boolean {
    const [{ session }, open] = [this.request, this.#current()];
    this.open = open;
    if (moment !== "draft" && !this.#parts.engine.awaitsPeers) return false;
    // express-session destroys a session that the app has unset, and saves one that it has made.
    if (!session || open === undefined) return moment !== "write";
    const { snapshot, wasStored } = open.baseline;
    // A whole save from an open stream would undo all that has happened since, even a logout.
    const isWhole = (!this.merges || !snapshot.isMergeable) && wasStored;
    if (moment === "write" && isWhole && this.response.headersSent) return false;
    this.#isChanged = this.#parts.sessions.isChanged(open, session);
    // Even a renewal may write, and so change the companion cookie.
    const mayWrite = moment === "draft" && wasStored;
    return this.#isChanged || (mayWrite && this.visit !== undefined);
  }

  save(callback: Callback): void {
    const { session, sessionID: id = "" } = this.request;
    if (this.open && session) this.#byItself(() => this.#parts.store.set(id, session, callback));
    else callback();
  }

  /** Drops all further saves of the session. */
  abandon(): void {
    if (this.open) this.#parts.engine.abandon(this.open.baseline);
  }

  /** Resolves when the pending writes have finished. Returns undefined if there are none. */
  unconfirmed(): Promise<unknown> | undefined {
    return this.#parts.engine.unconfirmed(this.#first?.id, this.request.sessionID);
  }

  /**
   * If the headers resend the session's cookie, this asks the sidecar whether the session has ended.
   * A changed session needs no such check, since the reply to its save tells the same.
   */
  checkCookie(): Promise<unknown> | undefined {
    const baseline = this.open?.baseline;
    if (this.#isChanged || !baseline?.wasStored || baseline.isNew) return undefined;
    if (!hasCookieWith(this.response, baseline.id)) return undefined;
    return this.#parts.engine.checkEnded(baseline);
  }

  /** Removes the cookie of an ended session, and adds the companion cookie with the same scope. */
  reviseCookies(): void {
    const { request, response, visit } = this;
    const outdatedId = this.#outdatedId();
    if (outdatedId !== undefined) dropCookie(response, outdatedId);
    const companion = visit && this.#parts.engine.companionCookie(visit, request.sessionID);
    if (companion === undefined) return;
    const { data } = Object(request.session?.cookie ?? this.#first?.cookie);
    const expires = companion.value === "" ? new Date(0) : null;
    const cookie = new Cookie({ ...data, httpOnly: true, expires, originalMaxAge: null });
    response.appendHeader("Set-Cookie", cookie.serialize(companion.name, companion.value));
  }

  #byItself(save: () => unknown): unknown {
    const before = this.isSavingByItself;
    this.isSavingByItself = true;
    try {
      return save();
    } finally {
      this.isSavingByItself = before;
    }
  }

  #outdatedId(): string | undefined {
    return this.open?.baseline.isOutdated ? this.open.baseline.id : undefined;
  }

  #current(): OpenSession | undefined {
    const { session, sessionID: id } = this.request;
    return session && typeof id === "string" ? this.#parts.opened.get(session) : undefined;
  }
}
