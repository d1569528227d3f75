import { AsyncLocalStorage } from "node:async_hooks";
import { promisify } from "node:util";
import { hiddenField } from "../base/hidden-field.ts";
import type { DestroyAllResult } from "../client/connect.ts";
import type { LoadedSession } from "./connect/connect-sessions.ts";
import { announceEnding, logout, takeEnding, watchEnding } from "./connect/own-calls.ts";
import type { StoredSession } from "./connect/stored-cookie.ts";
import { reserving } from "./engine/attributes.ts";
import {
  type Answer,
  answer,
  type Callback,
  type ResultCallback,
  settle,
  settleDone,
  settleSoon,
} from "./engine/callback.ts";
import type { Visit } from "./engine/consistency.ts";
import type { OwnerId } from "./engine/owner-id.ts";
import { SessionEngine } from "./engine/session-engine.ts";
import { type Ending, revocation } from "./engine/session-source.ts";
import type { StoreOptions } from "./engine/store-options.ts";
import { type ConnectRedisOptions, fromConnectRedis } from "./express/connect-redis-options.ts";
import { Session, Store } from "./express/express-base.ts";
import { ExpressExchange, type Running, type StoreParts } from "./express/express-exchange.ts";
import type { Middleware, SessionRequest } from "./express/express-requests.ts";
import { ExpressSessions, OpenSession, renewsCookie } from "./express/express-sessions.ts";
import { HeldResponse } from "./express/held-response.ts";
import { ResponseDraft } from "./express/response-draft.ts";
import type { HttpResponse } from "./http/http-response.ts";
import { keepAlive } from "./http/keep-alive.ts";
import { canHoldSocket } from "./http/socket-hold.ts";
import { withImports } from "./imports/with-imports.ts";
import * as logins from "./login/logins.ts";

export type { StoredSession } from "./connect/stored-cookie.ts";
export type SessioncastStoreOptions<Data = unknown> = StoreOptions<Data>;

type Generate = (request: SessionRequest) => void;

/** Has every name that express-session's session objects reserve. */
const sessionLike = reserving(Session.prototype, "id", "req");
const watched = new WeakSet<object>();

/**
 * A store for express-session that keeps sessions in the local sidecar. Each `session()` middleware
 * needs its own store. Without a callback, a method returns a promise. `StoreBase` lists its events.
 */
export class SessioncastStore<Data = unknown> extends Store {
  readonly #engine: SessionEngine;
  readonly #sessions: ExpressSessions;
  readonly #opened = hiddenField<OpenSession>();
  readonly #touches: boolean;
  readonly #parts: StoreParts;
  readonly #exchanges = hiddenField<ExpressExchange>();
  readonly #held = hiddenField<HeldResponse>();
  /** Only the async context proves whose call a `destroy` is. */
  readonly #running = new AsyncLocalStorage<Running>();
  /** The current request's state, set only during the synchronous call of express-session. */
  #visit: Visit | undefined;
  /** Set while `get` reports to express-session that this replaced id has no session. */
  #replacedId: string | undefined;
  #generate: Generate | undefined;
  /** The events whose next listener is ignored; see `on`. */
  readonly #ignoredEvents = new Set<string | symbol>();

  constructor(options?: ConnectRedisOptions<NoInfer<Data>>);
  constructor(options?: SessioncastStoreOptions<NoInfer<Data>>);
  constructor(options: ConnectRedisOptions = {}) {
    super();
    const own = fromConnectRedis(options);
    this.#engine = new SessionEngine(own, this, withImports(own));
    this.#touches = !options.disableTouch;
    this.#sessions = new ExpressSessions(this.#engine);
    const [engine, sessions, opened] = [this.#engine, this.#sessions, this.#opened];
    this.#parts = { engine, sessions, opened, store: this };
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
  get<S = StoredSession>(id: string, callback?: ResultCallback<S | null>): Answer {
    return answer(callback, (done) => this.#get(id, done));
  }

  #get<S>(id: string, callback: ResultCallback<S | null>): void {
    const copy = this.#visit === undefined ? this.#engine.copyOf(id) : undefined;
    const give: ResultCallback<LoadedSession | "none" | "replaced"> = (error, loaded) => {
      if (loaded === undefined) return callback(error);
      if (typeof loaded === "object") {
        const isReload = this.#running.getStore()?.request?.sessionID === id;
        const running = (isReload && this.#running.getStore()) || {};
        return this.#running.run(running, callback, null, this.#register(loaded) as S);
      }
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
   * Saves a session that has changed since it was loaded, unless it has been destroyed since.
   * An object that did not come from this store creates a session, replacing any with the same id.
   */
  set(id: string, session: object, callback?: Callback): Answer {
    return this.#write(() => this.#set(id, session), callback);
  }

  /** Ends the session on all nodes. A request's own logout also ends a login that has just replaced its id. */
  destroy(id: string, callback?: Callback): Answer {
    const ending = takeEnding(id);
    return this.#write(() => this.#destroy(id, ending), callback);
  }

  #destroy(id: string, ending: Ending | undefined): Promise<unknown> {
    const session = ending === undefined ? this.#running.getStore()?.request?.session : undefined;
    const baseline = session && this.#opened.get(session)?.baseline;
    if (!session || baseline?.id !== id) return this.#engine.destroy(id, ending);
    return this.#engine.revokeOwn(baseline, () => this.#sessions.attributesOf(session));
  }

  /** Renews the session's TTL without changing its data. Does nothing for a missing session. */
  touch(id: string, session: object, callback?: Callback): Answer {
    return answer(callback, (done) => {
      if (this.#opened.get(session) && HeldResponse.saveInstead(done)) return;
      if (!this.#touches) return process.nextTick(done);
      const values = Object(session);
      this.#write(() => this.#sessions.touch(this.#openOf(id, values), values), done);
    });
  }

  /** Calls back with all sessions of this store, each with its `id`. */
  all<S = StoredSession>(callback?: ResultCallback<(S & { id: string })[]>): Answer {
    const all = this.#all((session, id) => ({ ...(session as S), id }));
    return answer(callback, (done) => settle(all, done));
  }

  /** Calls back with the ids of the sessions that `all` gives. */
  ids(): Promise<string[]>;
  ids(callback: ResultCallback<string[]>): void;
  ids(callback?: ResultCallback<string[]>): Answer {
    const ids = this.#all((_session, id) => id);
    return answer(callback, (done) => settle(ids, done));
  }

  /** Calls back with the number of this store's sessions. */
  length(callback?: ResultCallback<number>): Answer {
    return answer(callback, (done) => settle(this.#engine.source.count(), done));
  }

  /** Destroys all sessions of this store, on all nodes. */
  clear(callback?: Callback): Answer {
    return this.#write(() => this.#engine.source.clear(), callback);
  }

  override load<S>(id: string, callback?: ResultCallback<S>): Answer {
    return answer(callback, (done) => super.load<S>(id, done));
  }

  /** Ends a user's sessions on all nodes, apart from the id `except`. It needs `owner`. */
  destroyAll(
    owner: OwnerId,
    { except }: { readonly except?: string | undefined } = {},
  ): Promise<DestroyAllResult> {
    return this.#engine.destroyAll(owner, except);
  }

  /** Lists a user's sessions, newest first. `current` is the id of the caller's. It needs `owner`. */
  listLogins(owner: OwnerId, options: logins.ListOptions = {}): Promise<logins.LoginList<Data>> {
    return logins.listLogins(this.#engine, owner, options);
  }

  /** Ends the user's sessions with this handle or these handles from `listLogins`, on all nodes. */
  destroyLogin(owner: OwnerId, handle: logins.Handles): Promise<logins.Ended> {
    return logins.destroyLogin(this.#engine, owner, handle);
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
    const inner = middleware as unknown as Middleware;
    const outer: Middleware = (request, response, next) => {
      if (request.session) return inner(request, response, next);
      const visit = this.#engine.consistency?.visit(request.headers.cookie);
      const exchange = new ExpressExchange(this.#parts, request, response, visit);
      this.#exchanges.set(request, exchange);
      // Apps give `{}` as the response when they look up the session of a WebSocket.
      const isHeld = (visit ?? this.#engine.awaitsPeers) && typeof response.cork === "function";
      const draft = isHeld && new ResponseDraft(response, () => exchange.reviseCookies());
      this.#visit = visit;
      try {
        return inner(request, response, (error) => {
          if (draft && request.session)
            this.#held.set(request, new HeldResponse(exchange, next, draft));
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
      const missed = asked ? { id: asked, isReplaced: asked === this.#replacedId } : undefined;
      const baseline = this.#engine.baselineInsteadOf(missed, id);
      if (session) this.#attach(request, session, new OpenSession(baseline));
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
  override regenerate(request: SessionRequest, callback?: Callback): Answer {
    const { sessionID: id = "", session } = request;
    const { baseline } = this.#openOf(id, session ?? {});
    const [held, response] = [this.#held.get(request), this.#exchanges.get(request)?.response];
    const release = held?.wait();
    // After the headers the browser cannot get the new id, so the old one has no successor.
    const isLate = response?.headersSent === true;
    const isHeld = !isLate && !!held && !!response && canHoldSocket(response);
    const ending: Ending = isLate ? revocation : { reason: "replacement", isHeld };
    // A subclass may store the session under another id, or do more when it ends.
    const destroy = promisify(
      (done: Callback) => void announceEnding(id, ending, () => this.destroy(id, done)),
    );
    const retire = async () => {
      await destroy();
      // The app has answered without waiting for the new id.
      if (!isLate && response?.headersSent) await this.#engine.destroy(id, logout);
    };
    return answer(callback, (done) =>
      settleDone(retire, (error) => {
        release?.();
        try {
          this.#generate?.(request);
        } catch (thrown) {
          // The app's `genid` or `cookie` function has thrown.
          return done(thrown);
        }
        const { session: renewed, sessionID: newId = "" } = request;
        if (error) this.#engine.outages.share(id, newId);
        else if (renewed) {
          const successor = this.#engine.successorOf(baseline, newId, { isEnded: true, isHeld });
          this.#attach(request, renewed, new OpenSession(successor));
        }
        done(error);
      }),
    );
  }

  override createSession<S>(request: SessionRequest, session: object): S {
    this.#requireVisit(request);
    const open = this.#opened.get(session);
    if (open?.baseline.state === "lost") this.#fillSubstitute(request, session as StoredSession);
    // Attributes named like a session's methods are hidden from the app, but stay stored.
    for (const name of Object.keys(session)) {
      if (open === undefined || !(name in sessionLike)) continue;
      Reflect.deleteProperty(session, name);
      this.#engine.leaveStored(open.baseline, name);
    }
    const live = super.createSession<S & object>(request, session);
    this.#attach(request, live, open);
    return live;
  }

  #write(begin: () => Promise<unknown> | undefined, callback: Callback | undefined): Answer {
    return answer(callback, (done) => settleDone(begin, HeldResponse.waitFor(done)));
  }

  /**
   * Links a session object to the request. Without the wrapper, this creates the
   * exchange.
   */
  #attach(request: SessionRequest, session: object, open: OpenSession | undefined): void {
    if (open !== undefined) this.#opened.set(session, open);
    if (open !== undefined) open.request = request;
    watchLogouts(session);
    const known = this.#exchanges.get(request);
    const response = known?.response ?? (request.res as HttpResponse | undefined);
    if (typeof response?.getHeader !== "function") return;
    const exchange = known ?? new ExpressExchange(this.#parts, request, response);
    this.#exchanges.set(request, exchange);
    // An app that has replaced `touch` decides by itself what renews a session.
    const renews = this.#touches && this.touch === SessioncastStore.prototype.touch;
    if (open && !exchange.open && renews)
      keepAlive(
        this.#engine,
        open.baseline,
        response,
        () => !!request.session && renewsCookie(request.session),
      );
    exchange.attach(open, open?.baseline.wasStored ? this.#running.getStore() : undefined);
    if (known || !this.#engine.awaitsPeers || typeof response.cork !== "function") return;
    this.#held.set(request, new HeldResponse(exchange, request.next ?? (() => {})));
  }

  #register(loaded: LoadedSession): StoredSession {
    const { session = { cookie: {} }, baseline } = loaded;
    const open = new OpenSession(baseline, session);
    this.#opened.set(session, open);
    const values = oidcValuesOf(session);
    if (values !== undefined) this.#opened.set(values, open);
    return session;
  }

  #set(id: string, session: object): Promise<void> {
    const open = this.#openOf(id, session);
    this.#opened.set(session, open);
    return this.#sessions.set(open, session, this.#isAppSave(open.request));
  }

  /** Where the store does not see the end of a response, a save is surely the app's only if there is no response. */
  #isAppSave(request: SessionRequest | undefined): boolean {
    if (request === undefined) return false;
    const exchange = this.#exchanges.get(request);
    return exchange ? !exchange.isSavingByItself : !("headers" in request) || !!request.upgrade;
  }

  /** An object that was not loaded under this id counts as a new session. */
  #openOf(id: string, session: object): OpenSession {
    const open = this.#opened.get(session) ?? this.#opened.get(oidcValuesOf(session) ?? {});
    if (open && open.baseline.id === id) return open;
    return new OpenSession(this.#engine.emptyBaseline(id, "absent"));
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
    const hasVisit = !("headers" in request) || this.#exchanges.get(request)?.visit;
    if (hasVisit || this.#engine.consistency === undefined) return;
    throw new Error('consistency: "session" needs app.use(store.consistent(session({ store })))');
  }

  async #all<T>(pick: (session: StoredSession, id: string) => T): Promise<T[]> {
    const all = new Map<string, T>();
    for await (const each of this.#engine.source.each()) {
      const endMs = this.#engine.maxLifetime?.endOf(each.id, each);
      if (endMs !== undefined && endMs <= Date.now()) continue;
      const taken = this.#sessions.take(each.id, each);
      if (taken !== "none") all.set(each.id, pick(taken.session, each.id));
    }
    return [...all.values()];
  }
}

/** The app may have another copy of express-session than the store. */
function watchLogouts(session: object): void {
  const prototype = Object.getPrototypeOf(session);
  if (watched.has(prototype) || typeof prototype?.destroy !== "function") return;
  watched.add(prototype);
  watchEnding(prototype, "destroy", logout, (each) => Reflect.get(each, "id"));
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
