import { EventEmitter } from "node:events";
import type { Client, DestroyAllResult } from "../client/connect.ts";
import { invalid } from "../client/errors.ts";
import { checkNames } from "../client/option-values.ts";
import {
  type AnyData,
  type RequestSession,
  type RequestSessionOptions,
  RequestSessions,
} from "./request-session.ts";
import { type CookieOptions, SessionCookie } from "./web-cookie.ts";
import {
  type Exchange,
  exchangeOf,
  type NodeResponse,
  type ResponseHeaders,
  type SessionSource,
} from "./web-exchange.ts";

export type { CookieOptions } from "./web-cookie.ts";
export type { Cookies } from "./web-exchange.ts";

export interface SessioncastStoreOptions<Data = AnyData> extends RequestSessionOptions<Data> {
  readonly cookie?: CookieOptions | undefined;
}

export interface LoginOptions {
  /**
   * "Remember me": seconds for this login, in place of `cookie.maxAge` and `idleMs`. With null the
   * cookie ends with the browser.
   */
  readonly maxAge?: number | null | undefined;
}

/** The session of one request. Its methods resolve when every node in reach has the change. */
export interface WebSession<Data extends object = Record<string, unknown>> {
  /** Undefined until the session is stored. */
  readonly id: string | undefined;
  readonly data: Partial<Data>;
  /** Stores the top-level keys of `data` that this request has changed. An empty new session is not stored. */
  save(): Promise<void>;
  /**
   * Gives the session a new id, against session fixation, and saves it with these values added. If
   * the option `owner` says that it was another user's, nothing of that user stays.
   */
  login(values: Partial<Data>, options?: LoginOptions): Promise<void>;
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

  constructor(options: SessioncastStoreOptions<NoInfer<Data>> = {}) {
    super();
    this.#sessions = new RequestSessions("new SessioncastStore()", options, this);
    this.#cookie = new SessionCookie(options.cookie);
  }

  get client(): Client {
    return this.#sessions.engine.client;
  }

  /**
   * Loads the session of a request. It takes the cookies of a framework, the event of SvelteKit or
   * h3, or a request. A request needs its response, or the `Headers` of that, to set a cookie.
   */
  async open(from: SessionSource, to?: ResponseHeaders | NodeResponse): Promise<WebSession<Data>> {
    const exchange = exchangeOf(from, to);
    const session = await this.#sessions.open(this.#cookie.read(exchange));
    return new CookieSession(session, this.#cookie, exchange) as WebSession as WebSession<Data>;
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
  readonly #exchange: Exchange;
  #idInCookie: string | undefined;

  constructor(session: RequestSession, cookie: SessionCookie, exchange: Exchange) {
    this.#session = session;
    this.#cookie = cookie;
    this.#exchange = exchange;
    this.#idInCookie = session.id;
  }

  get id(): string | undefined {
    return this.#session.id;
  }

  get data(): Record<string, unknown> {
    return this.#session.data;
  }

  async save(): Promise<void> {
    const session = this.#session;
    if (this.id !== undefined || session.isUnsaved) {
      if ((await session.save()) && !session.isUnsaved) this.#cookie.refresh(this.#exchange);
    } else if (Object.keys(this.data).length > 0) {
      this.#checkWritable();
      session.live(this.#cookie.lifetimeFor());
      await session.save();
      this.#sendId();
    }
  }

  async login(values: object, options: LoginOptions = {}): Promise<void> {
    if (typeof values !== "object" || values === null) {
      // The value is not shown: it may be the name of a user.
      throw invalid("login() takes an object of values, such as { user: id }");
    }
    checkNames("login()", options, ["maxAge"]);
    const session = this.#session;
    const lifetime = this.#cookie.lifetimeFor(options.maxAge);
    session.check(values);
    this.#checkWritable();
    await session.regenerate();
    session.live(lifetime);
    // The old id is gone, even if the save fails.
    this.#sendId();
    // Unlike an assignment, this leaves the prototype alone if the values come from parsed JSON.
    Object.defineProperties(this.data, Object.getOwnPropertyDescriptors({ ...values }));
    for (const name of Object.keys(values)) session.inheritance?.assigned(name);
    await session.save();
    this.#sendId();
    this.#cookie.noteLogin();
  }

  async logout(): Promise<void> {
    await this.#session.destroy();
    for (const name of Object.keys(this.data)) delete this.data[name];
    this.#cookie.remove(this.#exchange);
  }

  #sendId(): void {
    const { id } = this;
    if (id === undefined || id === this.#idInCookie) return;
    this.#cookie.write(this.#exchange, id, this.#session.lifetime);
    this.#idInCookie = id;
  }

  /** A session must not move to an id that its browser cannot be told. */
  #checkWritable(): void {
    const { write, checkWritable } = this.#exchange;
    if (write === undefined) {
      throw invalid("a new session needs a cookie: give open() the Headers of the response, too");
    }
    if (checkWritable !== undefined) checkWritable();
    else if (this.id !== undefined)
      this.#cookie.write(this.#exchange, this.id, this.#session.lifetime);
  }
}
