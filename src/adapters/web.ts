import { hiddenField } from "../base/hidden-field.ts";
import { invalid } from "../client/errors.ts";
import type { Duration } from "../client/option-values.ts";
import { removeSymbols } from "./login/inheritance.ts";
import { StoreBase } from "./login/store-base.ts";
import {
  type AnyData,
  engineOf,
  type LifetimeChoice,
  type RequestSession,
  type RequestSessionOptions,
  RequestSessions,
} from "./web/request-session.ts";
import { type CookieOptions, choiceOf, SessionCookie } from "./web/web-cookie.ts";
import {
  type Exchange,
  exchangeOf,
  type ResponseTarget,
  type SessionSource,
} from "./web/web-exchange.ts";

export type { CookieOptions } from "./web/web-cookie.ts";
export type { Cookies } from "./web/web-exchange.ts";

export interface SessioncastStoreOptions<Data = AnyData> extends RequestSessionOptions<Data> {
  /** The name and attributes of the session cookie. */
  readonly cookie?: CookieOptions | undefined;
}

export interface LoginOptions {
  /**
   * The lifetime of this login in seconds, for "remember me". It overrides `cookie.maxAge` and the
   * store's `idleMs`. With null, the cookie lasts until the browser closes.
   */
  readonly maxAge?: number | null | undefined;
  /** The idle timeout of this login, in milliseconds or as a string such as "30m". 0 means none. */
  readonly idleMs?: Duration | undefined;
}

/** A request's session. By default its methods resolve once all reachable nodes have a change. */
export interface WebSession<Data extends object = Record<string, unknown>> {
  /** The session id, or undefined until the session is first stored. */
  readonly id: string | undefined;
  /** The session's values. Call `save()` after changing them, unless Hono's middleware does so. */
  readonly data: Partial<Data>;
  /** Stores `data` if this request has changed it. It stores no empty new session, and nothing after a failed login. */
  save(): Promise<void>;
  /**
   * Gives the session a new id to prevent session fixation, adds these values and saves. A guest's
   * values stay. Those of an earlier login stay only if `owner` shows that the user is the same.
   */
  login(values: Partial<Data>, options?: LoginOptions): Promise<void>;
  /**
   * Like `login`, for a further step of the same login, such as a second factor. The session keeps its
   * values and the options of its login, unless `owner` shows that the user has changed.
   */
  rotate(values?: Partial<Data>, options?: LoginOptions): Promise<void>;
  /** Ends the session, empties `data` and removes the cookie. */
  logout(): Promise<void>;
}

type Opening = Promise<OpenWebSession | undefined>;

/** A session store for frameworks without a store interface, such as Next.js and SvelteKit. */
export class SessioncastStore<
  Data extends object = Record<string, unknown>,
> extends StoreBase<Data> {
  readonly #sessions: RequestSessions;
  readonly #cookie: SessionCookie;
  /** The session of each response, so that a middleware and a handler share it. */
  readonly #opened = hiddenField<{ request: unknown; session: Opening }>();

  constructor(options: SessioncastStoreOptions<NoInfer<Data>>) {
    super(engineOf("new SessioncastStore()", options));
    this.#sessions = new RequestSessions(this.engine, options);
    this.#cookie = new SessionCookie(options.cookie, this.#sessions.idleMsMax);
  }

  /**
   * Returns the session of a request. Pass a framework's cookies object, a SvelteKit or h3 event,
   * or a request. With a request, also pass the response, its `Headers` or a function that sets
   * a cookie. A second call for the same request and response returns the same session.
   */
  async open(from: SessionSource, to?: ResponseTarget): Promise<WebSession<Data>> {
    const exchange = exchangeOf(from, to);
    const { request, response } = exchange;
    const known = response && this.#opened.get(response);
    const earlier = known?.request === request ? known?.session : undefined;
    const session = this.#open(exchange, earlier);
    // After a failure the next call tries again.
    if (response) this.#opened.set(response, { request, session: session.catch(() => earlier) });
    return (await session) as WebSession as WebSession<Data>;
  }

  /** Always reloads, since a long request may open its session again to notice a logout. */
  async #open(exchange: Exchange, opening: Opening | undefined): Promise<OpenWebSession> {
    const known = opening && (await opening);
    if (known !== undefined && known.id === undefined) return known;
    const session = await this.#sessions.open(known ? [known.id] : this.#cookie.read(exchange));
    if (known?.isCurrent(session)) return known;
    if (exchange.isNextAction) removeSymbols(session.data);
    return new OpenWebSession(session, this.#sessions, this.#cookie, exchange);
  }
}

/** Sets the cookie only for a new id, so that a slow response cannot overwrite a login's. */
class OpenWebSession implements WebSession {
  readonly #session: RequestSession;
  readonly #sessions: RequestSessions;
  readonly #cookie: SessionCookie;
  readonly #exchange: Exchange;
  #idInCookie: string | undefined;

  constructor(
    session: RequestSession,
    sessions: RequestSessions,
    cookie: SessionCookie,
    exchange: Exchange,
  ) {
    this.#session = session;
    this.#sessions = sessions;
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

  isCurrent(other: RequestSession): boolean {
    return this.#session.isCurrent(other);
  }

  async save(): Promise<void> {
    const session = this.#session;
    if (session.hasFailedLogin) return;
    if (this.id !== undefined || session.isUnsaved) {
      if ((await session.save()) && !session.isUnsaved) this.#cookie.refresh(this.#exchange);
    } else if (Object.keys(this.data).length > 0) {
      this.#checkWritable();
      session.live(this.#cookie.lifetimeFor(session.lifetime.choice));
      await session.save();
      this.#sendId();
    }
  }

  login(values: object, options: LoginOptions = {}): Promise<void> {
    return this.#renew("login()", values, options);
  }

  rotate(values: object = {}, options: LoginOptions = {}): Promise<void> {
    return this.#renew("rotate()", values, options);
  }

  async #renew(call: "login()" | "rotate()", values: object, options: LoginOptions): Promise<void> {
    if (typeof values !== "object" || values === null) {
      // The value is not shown: it may be the name of a user.
      throw invalid(`${call} takes an object of values, such as { user: id }`);
    }
    const [session, isFurtherStep] = [this.#session, call === "rotate()"];
    const choice = { ...this.#earlierChoice(values, isFurtherStep), ...choiceOf(call, options) };
    session.check(values);
    this.#checkWritable();
    await session.regenerate(isFurtherStep);
    session.live(this.#cookie.lifetimeFor(choice));
    session.add(values);
    await session.save();
    this.#sendId();
    this.#cookie.noteLogin();
  }

  async logout(): Promise<void> {
    await this.#session.destroy();
    this.#session.empty();
    this.#cookie.remove(this.#exchange);
  }

  /**
   * Returns the options of an earlier login that still hold. A further step keeps them. With `owner`, so
   * does a login that names no user, and one that names the same user keeps only a shorter lifetime.
   */
  #earlierChoice(values: object, isFurtherStep: boolean): LifetimeChoice {
    const { data, lastOwner, lifetime } = this.#session;
    const [{ choice }, { owners }] = [lifetime, this.#sessions.engine];
    if (choice === undefined || (!owners.areNamed && !isFurtherStep)) return {};
    const owner = owners.of({ ...data, ...values });
    if (owner && owner !== lastOwner) return lastOwner === undefined ? choice : {};
    const isAgain = !isFurtherStep && owners.isNamedIn(values);
    return isAgain && this.#cookie.isLonger(choice) ? {} : choice;
  }

  #sendId(): void {
    const { id } = this;
    if (id === undefined || id === this.#idInCookie || this.#session.hasEnded) return;
    this.#cookie.write(this.#exchange, id, this.#session.lifetime);
    this.#idInCookie = id;
  }

  /** Throws if no cookie can be set, since the browser would never learn the new id. */
  #checkWritable(): void {
    const { write, checkWritable } = this.#exchange;
    if (write === undefined) {
      throw invalid("a new session needs a cookie: also pass the response's Headers to open()");
    }
    if (checkWritable !== undefined) checkWritable();
    else if (this.id !== undefined) this.#cookie.probe(this.#exchange);
  }
}
