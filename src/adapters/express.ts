import type { DestroyAllResult } from "../client/connect.ts";
import type { StoredSession } from "./cookies/cookie-session.ts";
import { CookieSessions, type LoadedSession } from "./cookies/cookie-sessions.ts";
import { Baseline } from "./engine/baseline.ts";
import {
  type Callback,
  type ResultCallback,
  settle,
  settleDone,
  settleSoon,
} from "./engine/callback.ts";
import type { CompanionCookie, Visit } from "./engine/consistency.ts";
import type { OwnerId } from "./engine/owner-id.ts";
import { SessionEngine } from "./engine/session-engine.ts";
import type { StoreOptions } from "./engine/store-options.ts";
import { loadExpressSession } from "./express/express-base.ts";
import {
  beforeHeaders,
  type HttpResponse,
  interceptSave,
  type Middleware,
  type SessionRequest,
} from "./express/express-requests.ts";
import { HeldResponse, type Saves } from "./express/held-response.ts";
import { ResponseDraft } from "./express/response-draft.ts";
import { cookiesWithout, hasCookieWith } from "./login/outdated-cookie.ts";

export type { StoredSession } from "./cookies/cookie-session.ts";
export type SessioncastStoreOptions = StoreOptions;

type Next = (error?: unknown) => void;
type Generate = (request: SessionRequest) => void;

const { Store: ExpressStore, Cookie, Session } = loadExpressSession();
/** Has every name that express-session's session objects reserve. */
const sessionLike: object = Object.assign(Object.create(Session.prototype), { id: "", req: null });
const { touch: renewCookie } = Session.prototype;
/** Reserves only `__proto__`, which not even a plain object can hold. */
const plainLike: object = Object.assign(Object.create(null), { ["__proto__"]: null });

/**
 * A store for express-session that keeps sessions in the local sidecar. A request saves only the
 * top-level keys that it changed. Each `session()` middleware needs its own store, but stores can
 * share a client.
 *
 * It emits:
 * - `disconnect` and `connect` when the connection to the sidecar is lost and restored;
 * - `unavailable` when a request continues without its session;
 * - `dropped` when a request continues although its changes could not be saved;
 * - `behind` when, with `consistency: "session"`, an earlier write did not arrive in time.
 */
export class SessioncastStore extends ExpressStore {
  readonly #engine: SessionEngine;
  readonly #sessions: CookieSessions;
  readonly #baselines = new WeakMap<object, Baseline>();
  /** The last save of each session object, unless it has succeeded. */
  readonly #lastSaves = new WeakMap<object, Promise<void> | "failed">();
  readonly #visits = new WeakMap<object, Visit>();
  /** Maps a request to its response, for servers that do not set `request.res`. */
  readonly #responses = new WeakMap<object, object>();
  /** The requests whose responses wait for their saves. */
  readonly #held = new WeakSet<object>();
  /** The current request's state, set only during the synchronous call of express-session. */
  #visit: Visit | undefined;
  /** Set while `get` reports to express-session that this replaced id has no session. */
  #replacedId: string | undefined;
  #generate: Generate | undefined;
  /** Whether each response repeats the cookie. That is assumed until one has shown otherwise. */
  #isRolling = true;
  /** The events whose next listener is ignored; see `on`. */
  readonly #ignoredEvents = new Set<string | symbol>();

  constructor(options: SessioncastStoreOptions = {}) {
    super();
    this.#engine = new SessionEngine(options, this);
    this.#sessions = new CookieSessions(this.#engine, plainLike, renewsCookie);
  }

  /** The client through which this store talks to the sidecar. */
  get client() {
    return this.#engine.client;
  }

  /** The `prefix` option: the client and the command line see it before each session id. */
  get prefix(): string {
    return this.#engine.sessions.prefix;
  }

  /** Calls back with the session, or `null` if there is none. `S` is the app's session type. */
  get<S = StoredSession>(id: string, callback: ResultCallback<S | null>): void {
    const copy = this.#visit === undefined ? this.#engine.copyOf(id) : undefined;
    const give: ResultCallback<LoadedSession | "none" | "replaced"> = (error, loaded) => {
      if (loaded === undefined) return callback(error);
      if (typeof loaded === "object") return callback(null, this.#register(loaded) as S);
      this.#replacedId = loaded === "replaced" ? id : undefined;
      try {
        callback(null, null);
      } finally {
        this.#replacedId = undefined;
      }
    };
    if (copy === undefined) settle(this.#sessions.load(id, this.#visit), give);
    else settleSoon(() => this.#sessions.take(id, copy), give);
  }

  /**
   * Saves the keys that changed since the session was loaded, unless it has been destroyed since.
   * An object that did not come from this store creates a session, replacing any with the same id.
   */
  set(id: string, session: object, callback?: Callback): void {
    settleDone(() => this.#set(id, session), HeldResponse.waitFor(callback));
  }

  /** Ends the session on all nodes. */
  destroy(id: string, callback?: Callback): void {
    settleDone(() => this.#engine.logOut(id), HeldResponse.waitFor(callback));
  }

  /** Renews the session's TTL without changing its data. Does nothing for a missing session. */
  touch(id: string, session: object, callback?: Callback): void {
    const touch = () => this.#sessions.touch(this.#baselineOf(id, session), session);
    if (this.#baselines.has(session) && HeldResponse.saveInstead(callback)) return;
    settleDone(touch, HeldResponse.waitFor(callback));
  }

  /** Calls back with all sessions under this store's prefix, each with its `id`. */
  all<S = StoredSession>(callback: ResultCallback<(S & { id: string })[]>): void {
    settle(this.#all() as Promise<(S & { id: string })[]>, callback);
  }

  /** Calls back with the number of sessions under this store's prefix. */
  length(callback: ResultCallback<number>): void {
    settle(this.#engine.sessions.count(), callback);
  }

  /** Destroys all sessions of this store's prefix, on all nodes. */
  clear(callback?: Callback): void {
    settleDone(() => this.#engine.sessions.clear(this.#engine.ack), callback);
  }

  /** Ends a user's sessions on all nodes, apart from the id `except`. Needs the `owner` option. */
  destroyAll(
    owner: OwnerId,
    { except }: { readonly except?: string | undefined } = {},
  ): Promise<DestroyAllResult> {
    return this.#engine.destroyAll(owner, except);
  }

  /** Detaches the store from its client, and closes the client if the store created it. */
  close(): Promise<void> {
    return this.#engine.close();
  }

  /**
   * Wraps the session middleware: `app.use(store.consistent(session({ store, ... })))`. If a save
   * fails, the app's error handler can then send the response. The wrapper is required for
   * `consistency: "session"`, and for servers other than Express.
   */
  consistent<M extends (...given: never[]) => unknown>(middleware: M): M {
    const { consistency } = this.#engine;
    const guarded = this.#guarded(middleware as unknown as Middleware);
    const inner = consistency || this.#engine.ack.ack ? this.#drafted(guarded) : guarded;
    if (consistency === undefined) return inner as unknown as M;
    const outer: Middleware = (request: SessionRequest, response, next) => {
      const visit = consistency.visit(request.headers.cookie);
      this.#visits.set(request, visit);
      let sessionCookie: object | undefined;
      beforeHeaders(response, () => {
        const cookie = this.#engine.companionCookie(visit, request.sessionID);
        sessionCookie = request.session?.cookie ?? sessionCookie;
        if (cookie) response.appendHeader("Set-Cookie", headerOf(cookie, sessionCookie));
      });
      this.#visit = visit;
      try {
        inner(request, response, (error) => {
          sessionCookie = request.session?.cookie;
          next(error);
        });
      } finally {
        this.#visit = undefined;
      }
    };
    return outer as unknown as M;
  }

  /** The function that creates a request's new session. express-session sets it. */
  get generate(): Generate | undefined {
    return this.#generate;
  }

  set generate(generate: Generate | undefined) {
    for (const event of ["connect", "disconnect"]) this.#ignoredEvents.add(event);
    queueMicrotask(() => this.#ignoredEvents.clear());
    this.#generate = (request) => {
      this.#requireVisit(request);
      // This is the id from the cookie. A request that already has a session is regenerating it.
      const asked = request.session ? undefined : request.sessionID;
      generate?.(request);
      const { session, sessionID: id = "" } = request;
      const isReplaced = asked !== undefined && asked === this.#replacedId;
      const baseline = new Baseline(id, isReplaced ? "replaced" : "absent");
      if (session) this.#baselines.set(session, baseline);
      if (isReplaced) this.#guardCookie(request, request.res, baseline);
      if (asked) this.#engine.rotations.missed(asked, id);
      this.#holdUnwrapped(request);
    };
  }

  /**
   * Adds a listener, but ignores those that express-session adds right after it sets `generate`. On
   * `disconnect` they would serve requests without `req.session`, which breaks most apps and
   * overrides `onUnavailable`.
   */
  override on(event: string | symbol, listener: (...given: never[]) => void): this {
    if (this.#ignoredEvents.delete(event)) return this;
    return super.on(event, listener as (...given: unknown[]) => void);
  }

  /** Gives the request a new session, which is saved even if destroying the old one failed. */
  override regenerate(request: SessionRequest, callback: Callback): void {
    const { sessionID: id = "", session } = request;
    const baseline = this.#baselineOf(id, session ?? {});
    const renew = (error?: unknown) => {
      try {
        this.#generate?.(request);
      } catch (thrown) {
        // The app's `genid` or `cookie` function has thrown.
        return callback(thrown);
      }
      const { session: renewed, sessionID: newId = "" } = request;
      if (error) this.#engine.outages.share(id, newId);
      else if (renewed)
        this.#follow(request, renewed, this.#engine.rotations.successorOf(baseline, newId));
      callback(error);
    };
    settleDone(() => this.#engine.retire(baseline), renew);
  }

  override createSession<S>(request: SessionRequest, session: object): S {
    this.#requireVisit(request);
    const baseline = this.#baselines.get(session);
    if (baseline?.standing === "lost") this.#fillSubstitute(request, session as StoredSession);
    if (baseline !== undefined) this.#guardCookie(request, request.res, baseline);
    // Attributes named like a session's methods are hidden from the app, but stay stored.
    for (const name of Object.keys(session)) {
      if (baseline === undefined || !(name in sessionLike)) continue;
      Reflect.deleteProperty(session, name);
      baseline.forget(name);
    }
    const live = super.createSession<S & object>(request, session);
    if (baseline !== undefined) this.#baselines.set(live, baseline);
    this.#holdUnwrapped(request);
    return live;
  }

  /** Only the end of the response shows whether the app has regenerated the session to log out. */
  #follow(request: SessionRequest, session: object, baseline: Baseline): void {
    this.#baselines.set(session, baseline);
    const response = (request.res ?? this.#responses.get(request)) as HttpResponse | undefined;
    if (typeof response?.end !== "function") return;
    const { end } = response;
    response.end = (...given) => {
      if (request.session === session) this.#engine.conclude(baseline, session)?.catch(() => {});
      return end.apply(response, given);
    };
  }

  /** Guards the cookie on servers without `request.res`, where only we see the response. */
  #guarded(inner: Middleware): Middleware {
    return (request, response, next) =>
      inner(request, response, (error) => {
        const baseline = request.session && this.#baselines.get(request.session);
        if (request.res === undefined) this.#responses.set(request, response);
        if (baseline && request.res === undefined) this.#guardCookie(request, response, baseline);
        next(error);
      });
  }

  #drafted(inner: Middleware): Middleware {
    return (request, response, next) => {
      // Apps give `{}` as the response when they look up the session of a WebSocket.
      if (typeof response.cork !== "function" || request.session)
        return inner(request, response, next);
      this.#held.add(request);
      const draft = new ResponseDraft(response);
      return inner(request, response, (error) => {
        if (request.session)
          new HeldResponse(response, this.#savesOf(request, response, next), draft);
        next(error);
      });
    };
  }

  /** Keeps express-session from sending an ended id, which could overwrite a login's cookie. */
  #guardCookie(request: SessionRequest, given: object | undefined, baseline: Baseline): void {
    const response = given as HttpResponse | undefined;
    if (typeof response?.getHeader !== "function") return;
    const { writeHead } = response;
    const { id } = baseline;
    baseline.repeatsCookie = this.#isRolling;
    response.writeHead = (...words) => {
      if (request.sessionID !== id || !request.session) return writeHead.apply(response, words);
      if (baseline.isOutdated) delete request.sessionID;
      try {
        return writeHead.apply(response, words);
      } finally {
        request.sessionID = id;
        if (!baseline.isOutdated) this.#isRolling &&= hasCookieWith(response, id);
      }
    };
  }

  #holdUnwrapped(request: SessionRequest): void {
    const response = request.res as HttpResponse | undefined;
    const isWanted = this.#engine.ack.ack !== undefined && typeof response?.cork === "function";
    if (!isWanted || this.#held.has(request)) return;
    this.#held.add(request);
    new HeldResponse(response, this.#savesOf(request, response, request.next ?? (() => {})));
  }

  #savesOf(request: SessionRequest, response: HttpResponse, report: Next): Saves {
    const firstId = request.sessionID;
    // The app may replace its session after the end, so this is the one that the response is about.
    let baseline: Baseline | undefined;
    return {
      isDue: (moment) => {
        const { session, sessionID: id } = request;
        baseline = session && typeof id === "string" ? this.#baselines.get(session) : undefined;
        if (moment !== "draft" && this.#engine.ack.ack === undefined) return false;
        // express-session destroys a session that the app has unset, and saves one that it has made.
        if (!session || baseline === undefined) return moment !== "write";
        return (
          (moment === "draft" && this.#decidesCookie(baseline)) ||
          this.#sessions.isChanged(baseline, session)
        );
      },
      save: (callback) => {
        const { session, sessionID: id = "" } = request;
        if (baseline && session) this.set(id, session, callback);
        else callback();
      },
      last: () => (request.session ? this.#lastSaves.get(request.session) : undefined),
      intercept: (end, wrap) => interceptSave(request.session, end, wrap),
      unconfirmed: () => this.#engine.unconfirmed(firstId, request.sessionID),
      revise: () => {
        if (!baseline?.isOutdated || !hasCookieWith(response, baseline.id)) return;
        response.setHeader("Set-Cookie", cookiesWithout(response, baseline.id));
      },
      abandon: () => {
        if (baseline !== undefined) baseline.standing = "lost";
      },
      report,
    };
  }

  /** Whether only a save shows which cookies the response may carry. */
  #decidesCookie({ standing, repeatsCookie }: Baseline): boolean {
    return standing === "stored" && (repeatsCookie || this.#engine.consistency !== undefined);
  }

  #register({ session = { cookie: {} }, baseline }: LoadedSession): StoredSession {
    this.#baselines.set(session, baseline);
    const values = oidcValuesOf(session);
    if (values !== undefined) this.#baselines.set(values, baseline);
    return session;
  }

  async #set(id: string, session: object): Promise<void> {
    const baseline = this.#baselineOf(id, session);
    this.#baselines.set(session, baseline);
    const saving = this.#sessions.save(baseline, session);
    this.#lastSaves.set(session, saving);
    try {
      await saving;
      if (this.#lastSaves.get(session) === saving) this.#lastSaves.delete(session);
    } catch (error) {
      if (this.#lastSaves.get(session) === saving) this.#lastSaves.set(session, "failed");
      throw error;
    }
  }

  #baselineOf(id: string, session: object): Baseline {
    const baseline =
      this.#baselines.get(session) ?? this.#baselines.get(oidcValuesOf(session) ?? {});
    return baseline?.id === id ? baseline : new Baseline(id, "absent");
  }

  /** Gives a substitute session a default cookie and the old id, which the browser then keeps. */
  #fillSubstitute(request: SessionRequest, session: StoredSession): void {
    const id = request.sessionID;
    this.#generate?.(request);
    const made = request.session as StoredSession | undefined;
    if (made?.cookie) session.cookie = made.cookie;
    if (id !== undefined) request.sessionID = id;
  }

  #requireVisit(request: SessionRequest): void {
    const isRequest = "headers" in request;
    if (this.#engine.consistency === undefined || !isRequest || this.#visits.has(request)) return;
    throw new Error('consistency: "session" needs app.use(store.consistent(session({ store })))');
  }

  async #all(): Promise<(StoredSession & { id: string })[]> {
    const all: (StoredSession & { id: string })[] = [];
    for await (const each of this.#engine.sessions.each()) {
      const taken = this.#sessions.take(each.id, each);
      if (taken !== "none") all.push({ ...taken.session, id: each.id });
    }
    return all;
  }
}

/** Apps replace `session.touch` so that a request, such as a poll, does not prolong the session. */
function renewsCookie(session: object): boolean {
  return (Reflect.get(session, "touch") ?? renewCookie) === renewCookie;
}

/**
 * Returns the `data` of an express-openid-connect session. That library saves a new object each
 * time, and reuses only `data`. Treating it as a new session would let a slow request undo a
 * logout.
 */
function oidcValuesOf(session: object): object | undefined {
  const { header, data } = session as StoredSession;
  return header && data && typeof data === "object" ? data : undefined;
}

/** Serializes the companion cookie with the session cookie's scope, and without an expiry. */
function headerOf({ name, value }: CompanionCookie, sessionCookie: object = {}): string {
  const { data } = sessionCookie as { readonly data?: object };
  const expires = value === "" ? new Date(0) : null;
  const cookie = new Cookie({ ...data, httpOnly: true, expires, originalMaxAge: null });
  return cookie.serialize(name, value);
}
