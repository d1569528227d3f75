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
  /** The name and attributes of the session cookie. */
  readonly cookie?: CookieOptions | undefined;
}

export interface LoginOptions {
  /**
   * The lifetime of this login in seconds, for "remember me". It overrides `cookie.maxAge` and
   * `idleMs`. With null, the cookie lasts until the browser closes.
   */
  readonly maxAge?: number | null | undefined;
}

/**
 * The session of one request. By default its methods resolve once all reachable nodes have the
 * change.
 */
export interface WebSession<Data extends object = Record<string, unknown>> {
  /** The session id, or undefined until the session is first stored. */
  readonly id: string | undefined;
  /** The session's values. Call `save()` after changing them, unless Hono's middleware does so. */
  readonly data: Partial<Data>;
  /** Stores the top-level keys of `data` that this request has changed. An empty new session is not stored. */
  save(): Promise<void>;
  /**
   * Gives the session a new id to prevent session fixation, adds these values and saves. If the
   * `owner` option shows that the session belonged to another user, that user's data is discarded.
   */
  login(values: Partial<Data>, options?: LoginOptions): Promise<void>;
  /** Ends the session, empties `data` and removes the cookie. */
  logout(): Promise<void>;
}

/**
 * A session store for frameworks without a store interface, such as Next.js and SvelteKit.
 *
 * With `onUnavailable: "no-session"`, it emits:
 * - `unavailable` when a request continues without its session;
 * - `dropped` when a request continues although its changes could not be saved.
 */
export class SessioncastStore<Data extends object = Record<string, unknown>> extends EventEmitter {
  readonly #sessions: RequestSessions;
  readonly #cookie: SessionCookie;

  constructor(options: SessioncastStoreOptions<NoInfer<Data>> = {}) {
    super();
    this.#sessions = new RequestSessions("new SessioncastStore()", options, this);
    this.#cookie = new SessionCookie(options.cookie);
  }

  /** The client through which this store talks to the sidecar. */
  get client(): Client {
    return this.#sessions.engine.client;
  }

  /**
   * Returns the session of a request. Pass a framework's cookies object, a SvelteKit or h3 event,
   * or a request. With a request, also pass the response or its `Headers`, so that a cookie can be
   * set.
   */
  async open(from: SessionSource, to?: ResponseHeaders | NodeResponse): Promise<WebSession<Data>> {
    const exchange = exchangeOf(from, to);
    const session = await this.#sessions.open(this.#cookie.read(exchange));
    return new CookieSession(session, this.#cookie, exchange) as WebSession as WebSession<Data>;
  }

  /**
   * Logs a user out everywhere: ends the user's sessions on all nodes, apart from the one whose id
   * is `except`. It needs the store's `owner` option.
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
      throw invalid("a new session needs a cookie: also pass the response's Headers to open()");
    }
    if (checkWritable !== undefined) checkWritable();
    else if (this.id !== undefined)
      this.#cookie.write(this.#exchange, this.id, this.#session.lifetime);
  }
}
