import { EventEmitter } from "node:events";
import type { Client, DestroyAllResult } from "../client/connect.ts";
import { invalid } from "../client/errors.ts";
import { wrongOption } from "../client/option-values.ts";
import {
  type RequestSession,
  type RequestSessionOptions,
  RequestSessions,
} from "./request-session.ts";
import {
  type CookieOptions,
  type Cookies,
  cookiesOf,
  type ResponseHeaders,
  SessionCookie,
  type WebRequest,
} from "./web-cookie.ts";

export type { CookieOptions, Cookies } from "./web-cookie.ts";

export interface SessioncastStoreOptions extends RequestSessionOptions {
  readonly cookie?: CookieOptions | undefined;
}

/** The session of one request. Its methods resolve when every node in reach has the change. */
export interface WebSession<Data extends object = Record<string, unknown>> {
  /** Undefined until the session is stored. */
  readonly id: string | undefined;
  readonly data: Partial<Data>;
  /** Stores the top-level keys of `data` that this request has changed. An empty new session is not stored. */
  save(): Promise<void>;
  /** Gives the session a new id, against session fixation, and saves it with these values added. */
  login(values: Partial<Data>): Promise<void>;
  /** Ends the session, empties `data` and removes the cookie. */
  logout(): Promise<void>;
}

/**
 * Sessions for frameworks that have no store interface, such as Next.js and SvelteKit. Emits
 * `unavailable` and `dropped` (see `SessionEngine`).
 */
export class SessioncastStore<Data extends object = Record<string, unknown>> extends EventEmitter {
  readonly #sessions: RequestSessions;
  readonly #cookie: SessionCookie;

  constructor(options: SessioncastStoreOptions = {}) {
    super();
    this.#sessions = new RequestSessions("new SessioncastStore()", options, this);
    this.#cookie = new SessionCookie(options.cookie);
  }

  get client(): Client {
    return this.#sessions.engine.client;
  }

  /**
   * Loads the session of a request, from the cookies of a framework or from a standard `Request`. The
   * latter needs the `headers` of the response to set a cookie.
   */
  async open(from: Cookies | WebRequest, headers?: ResponseHeaders): Promise<WebSession<Data>> {
    const isRequest = typeof (from as WebRequest | undefined)?.headers?.get === "function";
    if (!isRequest && typeof (from as Cookies | undefined)?.get !== "function") {
      const meant = "a Request or the cookies of a framework, such as await cookies() in Next.js";
      throw wrongOption("the first argument of open()", from, meant);
    }
    if (headers !== undefined && typeof headers?.append !== "function") {
      throw wrongOption("the second argument of open()", headers, "the Headers of the response");
    }
    const cookies = isRequest ? cookiesOf(from as WebRequest, headers) : (from as Cookies);
    const session = await this.#sessions.open(this.#cookie.read(cookies));
    const writable = isRequest && headers === undefined ? undefined : cookies;
    return new CookieSession(session, this.#cookie, writable) as WebSession as WebSession<Data>;
  }

  /**
   * "Log out everywhere": ends all sessions that the option `owner` says are this user's, on all
   * nodes, but for the one whose id is `except`.
   */
  destroyAll(
    owner: string | number,
    { except }: { readonly except?: string | undefined } = {},
  ): Promise<DestroyAllResult> {
    return this.#sessions.engine.destroyAll(owner, except);
  }
}

/**
 * The cookie is set only when the id is new. Otherwise the response to a slow request could put an
 * old id in place of the one that a login has set meanwhile.
 */
class CookieSession implements WebSession {
  readonly #session: RequestSession;
  readonly #cookie: SessionCookie;
  /** Undefined if the app has given nothing to set a cookie on. */
  readonly #cookies: Cookies | undefined;
  #idInCookie: string | undefined;

  constructor(session: RequestSession, cookie: SessionCookie, cookies: Cookies | undefined) {
    this.#session = session;
    this.#cookie = cookie;
    this.#cookies = cookies;
    this.#idInCookie = session.id;
  }

  get id(): string | undefined {
    return this.#session.id;
  }

  get data(): Record<string, unknown> {
    return this.#session.data;
  }

  async save(): Promise<void> {
    if (this.id !== undefined) await this.#session.save();
    else if (Object.keys(this.data).length > 0) await this.#saveUnderNewId(this.#writable());
  }

  async login(values: object): Promise<void> {
    if (typeof values !== "object" || values === null) {
      // The value is not shown: it may be the name of a user.
      throw invalid("login() takes an object of values, such as { user: id }");
    }
    const cookies = this.#writable();
    await this.#session.regenerate();
    // The old id is gone, even if the save fails.
    this.#sendId(cookies);
    // Unlike an assignment, this leaves the prototype alone if the values come from parsed JSON.
    Object.defineProperties(this.data, Object.getOwnPropertyDescriptors({ ...values }));
    await this.#saveUnderNewId(cookies);
  }

  async logout(): Promise<void> {
    await this.#session.destroy();
    for (const name of Object.keys(this.data)) delete this.data[name];
    if (this.#cookies !== undefined) this.#cookie.remove(this.#cookies);
  }

  async #saveUnderNewId(cookies: Cookies): Promise<void> {
    this.#session.endAt(this.#cookie.endMs);
    await this.#session.save();
    this.#sendId(cookies);
  }

  #sendId(cookies: Cookies): void {
    const { id } = this;
    if (id === undefined || id === this.#idInCookie) return;
    this.#cookie.write(cookies, id);
    this.#idInCookie = id;
  }

  #writable(): Cookies {
    if (this.#cookies !== undefined) return this.#cookies;
    throw invalid("a new session needs a cookie: give open() the Headers of the response, too");
  }
}
