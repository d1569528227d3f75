import { isDeepStrictEqual } from "node:util";
import { assign } from "../base/assign.ts";
import { hiddenField } from "../base/hidden-field.ts";
import { invalid } from "../client/errors.ts";
import { checkNames, wrongOption } from "../client/option-values.ts";
import { cookiesIn } from "./engine/consistency.ts";
import { limits } from "./limits.ts";
import { StoreBase } from "./login/store-base.ts";
import {
  type AnyData,
  engineOf,
  isSessionId,
  type RequestSession,
  type RequestSessionOptions,
  RequestSessions,
} from "./web/request-session.ts";

/** The parts of a cookie from React Router's `createCookie` that are used. */
interface Cookie {
  readonly name?: string;
  readonly expires?: Date | undefined;
  parse(header: string | null, options?: object): Promise<unknown>;
  serialize(value: string, options?: object): Promise<string>;
}

/** React Router's options for a cookie. The others are passed on. */
interface CommitOptions {
  readonly maxAge?: number | undefined;
  readonly expires?: Date | undefined;
  // biome-ignore lint/suspicious/noExplicitAny: only this index signature admits interfaces
  readonly [option: string]: any;
}

export interface SessioncastStorageOptions<Data = AnyData> extends RequestSessionOptions<Data> {
  /** The session cookie, from React Router's `createCookie`. */
  readonly cookie: Cookie;
}

/** React Router's `Session`. It is declared here because Remix has the same, in another package. */
export interface Session<Data = AnyData, Flash = Data> {
  readonly id: string;
  readonly data: Partial<Data & { [K in keyof Flash as `__flash_${K & string}__`]: Flash[K] }>;
  has(name: (keyof Data | keyof Flash) & string): boolean;
  get<K extends (keyof Data | keyof Flash) & string>(
    name: K,
  ):
    | (K extends keyof Data ? Data[K] : undefined)
    | (K extends keyof Flash ? Flash[K] : undefined)
    | undefined;
  set<K extends keyof Data & string>(name: K, value: Data[K]): void;
  flash<K extends keyof Flash & string>(name: K, value: Flash[K]): void;
  unset(name: (keyof Data | keyof Flash) & string): void;
}

/**
 * A `SessionStorage` for React Router. Its functions can be destructured.
 *
 * It is not built on `createSessionStorage`, which reuses the id of an ended session and does not
 * say which request a save belongs to.
 */
export class SessioncastStorage<Data = AnyData, Flash = Data> extends StoreBase<Data> {
  readonly #sessions: RequestSessions;
  readonly #cookie: Cookie;
  readonly #opened = hiddenField<RequestSession>();

  constructor(options: SessioncastStorageOptions<NoInfer<Data>>) {
    super(engineOf("new SessioncastStorage()", options));
    this.#sessions = new RequestSessions(this.engine, options, limits.keptPastEndMs);
    this.#cookie = options.cookie;
    if (typeof options.cookie?.serialize !== "function") {
      throw wrongOption("cookie", options.cookie, "a cookie from React Router's createCookie()");
    }
  }

  /** Returns the session that the `Cookie` header names, or an empty one if there is none. */
  readonly getSession = async (
    cookieHeader?: string | null,
    options?: object,
  ): Promise<Session<Data, Flash>> => {
    // React Router reads only the first of several cookies with its name.
    const { name = "" } = this.#cookie;
    const own = cookieHeader ? cookiesIn(cookieHeader, name).slice(-limits.cookiesMax) : [];
    const headers = own.length > 1 ? own.map((value) => `${name}=${value}`) : [cookieHeader];
    const ids = await Promise.all(headers.map((each) => each && this.#cookie.parse(each, options)));
    const opened = await this.#sessions.open(ids);
    const session = sessionOf(opened);
    this.#opened.set(session, opened);
    return session as Session<Data, Flash>;
  };

  /**
   * Saves this request's changes, and returns the value for `Set-Cookie`. If the session has ended,
   * it returns an empty string, which browsers ignore, so that the cookie of a later login
   * survives.
   */
  readonly commitSession = async (
    session: Session<Data, Flash>,
    options?: CommitOptions,
  ): Promise<string> => {
    const opened = await this.#openedOf(session);
    // Only a copied session object still has an id after its session has ended.
    if (!views.get(session) && session.id !== "" && !opened.id && !opened.awaitsNewId) return "";
    const { maxAge, expires = this.#cookie.expires } = options ?? {};
    const endMs = typeof maxAge === "number" ? Date.now() + maxAge * 1000 : expires?.getTime();
    if (Number.isNaN(endMs)) throw wrongOption("the expiry of the cookie", endMs, "a valid time");
    if (endMs !== undefined && endMs <= Date.now()) return this.destroySession(session, options);
    opened.live({ endMs });
    const isWritten = await opened.save();
    follow(session as Session, opened);
    const { id } = opened;
    if (id === undefined) return "";
    // The reply to a write tells the same.
    if (!isWritten) await opened.checkEnded();
    return opened.hasEnded ? "" : this.#cookie.serialize(id, options);
  };

  /** Ends the session, and returns a `Set-Cookie` value that removes the cookie. */
  readonly destroySession = async (
    session: Session<Data, Flash>,
    options?: CommitOptions,
  ): Promise<string> => {
    await (await this.#openedOf(session)).destroy();
    return this.#cookie.serialize("", { ...options, maxAge: undefined, expires: new Date(0) });
  };

  /**
   * Gives the session a new id against session fixation. Call it at login, then commit. Pass
   * `keepValues` for a further step of the same login, as the web store's `rotate` does.
   */
  readonly regenerateSession = async (
    session: Session<Data, Flash>,
    options: { readonly keepValues?: boolean | undefined } = {},
  ): Promise<void> => {
    checkNames("regenerateSession()", options, ["keepValues"]);
    const opened = await this.#openedOf(session);
    await opened.regenerate(options.keepValues === true);
    follow(session as Session, opened);
  };

  override readonly destroyAll: StoreBase["destroyAll"] = StoreBase.prototype.destroyAll.bind(this);
  override readonly listLogins: StoreBase<Data>["listLogins"] =
    StoreBase.prototype.listLogins.bind(this);
  override readonly destroyLogin: StoreBase["destroyLogin"] =
    StoreBase.prototype.destroyLogin.bind(this);

  /** A session from `createSession`, or from before a hot reload, has not been opened by this storage. */
  async #openedOf(session: Session<Data, Flash>): Promise<RequestSession> {
    if (!views.get(session) && session.id !== "" && !isSessionId(session.id)) {
      throw invalid("this storage generates its own ids: take sessions from its getSession()");
    }
    const opened = this.#opened.get(session) ?? (await this.#sessions.open([session.id]));
    this.#opened.set(session, opened);
    if (!views.get(session)) copyChanges(session.data, opened.data);
    return opened;
  }
}

/** The sessions from `sessionOf`, which share their data with their `RequestSession`. */
const views = hiddenField<true>();

/** Assigns only the values that differ, since the others still count as inherited. */
function copyChanges(from: AnyData, data: AnyData): void {
  for (const name of Object.keys(data)) if (!Object.hasOwn(from, name)) delete data[name];
  for (const [name, value] of Object.entries(from)) {
    if (!Object.hasOwn(data, name) || !isDeepStrictEqual(data[name], value))
      assign(data, name, value);
  }
}

/** Updates a foreign session object with the keys that a login has added or removed. */
function follow(session: Session, { data }: RequestSession): void {
  if (views.get(session)) return;
  const before = session.data;
  for (const name of Object.keys(before)) if (!Object.hasOwn(data, name)) session.unset(name);
  for (const name of Object.keys(data))
    if (!Object.hasOwn(before, name)) session.set(name, data[name]);
}

/** Unlike in a session from React Router's `createSession`, the id follows commits and logins. */
function sessionOf(opened: RequestSession): Session {
  const { data } = opened;
  const flashName = (name: string): string => `__flash_${name}__`;
  const session: Session = {
    get id() {
      // The app may pass the id to `destroyAll`, so the new id starts now. The commit reports a failure.
      if (opened.awaitsNewId && !opened.hasFailedLogin) opened.save(true).catch(() => {});
      return opened.id ?? "";
    },
    get data() {
      return { ...data };
    },
    has: (name) => Object.hasOwn(data, name) || Object.hasOwn(data, flashName(name)),
    get(name): AnyData[string] {
      if (Object.hasOwn(data, name)) return data[name];
      const flashed = data[flashName(name)];
      delete data[flashName(name)];
      return flashed;
    },
    set: (name, value) => assign(data, name, value),
    flash: (name, value) => assign(data, flashName(name), value),
    unset(name) {
      delete data[name];
      delete data[flashName(name)];
    },
  };
  views.set(session, true);
  return session;
}
