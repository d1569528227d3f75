import { hiddenField } from "../base/hidden-field.ts";
import { fastifyMetadataName as metadataName, storeIdName } from "../base/stored-names.ts";
import { ignoreConflict, ignoreOutage } from "../client/ignored-errors.ts";
import { ConnectSessions, type LoadedSession } from "./connect/connect-sessions.ts";
import { takeEnding } from "./connect/own-calls.ts";
import type { StoredSession } from "./connect/stored-cookie.ts";
import { reserving } from "./engine/attributes.ts";
import type { Baseline } from "./engine/baseline.ts";
import {
  type Answer,
  answer,
  type Callback,
  type ResultCallback,
  settle,
  settleDone,
} from "./engine/callback.ts";
import type { Visit } from "./engine/consistency.ts";
import type { OwnerId } from "./engine/owner-id.ts";
import { withoutDetails } from "./engine/public-error.ts";
import type { MissedId } from "./engine/session-engine.ts";
import type { StoreOptions } from "./engine/store-options.ts";
import { generationOf, isMovable, moveTo, requestOf, sessionGone } from "./fastify/generations.ts";
import {
  baselineKey,
  baselineOf,
  baselines,
  isAppSave,
  revealClass,
  watchClassOf,
} from "./fastify/plugin-sessions.ts";
import { StoreIdNotes, storeIds } from "./fastify/store-ids.ts";
import { type HttpResponse, replace } from "./http/http-response.ts";
import { keepAlive } from "./http/keep-alive.ts";
import { cookiesExcept } from "./http/outdated-cookie.ts";
import { canHoldSocket, holdFor, sendAfter } from "./http/socket-hold.ts";
import { withImports } from "./imports/with-imports.ts";
import { ClosableStore } from "./login/store-base.ts";

export type { StoredSession } from "./connect/stored-cookie.ts";
export type SessioncastStoreOptions<Data = unknown> = StoreOptions<Data>;

/** The parts of Fastify that are used, declared here because an app may not have its types. */
interface App {
  addHook(name: "onRequest", hook: (...given: HookArguments) => void): unknown;
  addHook(
    name: "onSend",
    hook: (request: Request, reply: Reply, payload: unknown, done: Done) => void,
  ): unknown;
  register(plugin: unknown, options: object): unknown;
  after(act: () => void): unknown;
}

interface PluginOptions {
  readonly cookieName?: string;
  readonly rolling?: boolean | { readonly excluded?: readonly unknown[] };
}

interface Request {
  readonly url: string;
  readonly headers: { readonly cookie?: string | undefined };
  readonly session?: { readonly sessionId?: string; readonly cookie?: object } | null;
}

interface Reply {
  readonly raw: HttpResponse;
  getHeader(name: string): unknown;
  removeHeader(name: string): unknown;
  header(name: string, value: string[]): unknown;
  /** Added by `@fastify/cookie`, which the session plugin requires. */
  setCookie(name: string, value: string, options: object): unknown;
}

type Done = (error?: Error) => void;
type HookArguments = [request: Request, reply: Reply, done: Done];

interface RequestState {
  /** Undefined unless `consistency` is "session". */
  readonly visit: Visit | undefined;
  missed?: MissedId;
  /** The baseline of the session that the request started with, unless that is new. */
  baseline?: Baseline;
  id?: string;
  /** The cookie options of the request's session. */
  cookie?: object | undefined;
  readonly response: HttpResponse;
}

type Ended = { readonly id: string; readonly error: unknown };

/** Has every name that the plugin's session objects reserve. */
const sessionLike = reserving(
  Object.prototype,
  ..."options touch regenerate get set destroy reload save isModified isSaved".split(" "),
  ..."sessionId encryptedSessionId".split(" "),
);

/**
 * A store for `@fastify/session` that keeps sessions in the local sidecar. With
 * `rolling`, a request without changes only renews the TTL.
 * Without a callback, a method returns a promise. `StoreBase` lists its events.
 */
export class SessioncastStore<Data = unknown> extends ClosableStore<Data> {
  readonly #sessions = new ConnectSessions(this.engine, sessionLike);
  readonly #notes = new StoreIdNotes(this.engine);
  readonly #states = hiddenField<RequestState>();
  /** The current request's state, set only during the synchronous call of the plugin. */
  #state: RequestState | undefined;
  /** Set while `destroy` calls the plugin back with its result. */
  #ended: Ended | undefined;
  /** Whether the plugin is 11.2 or later. Undefined until the store has seen one of its sessions. */
  #hasGenerations: boolean | undefined;

  constructor(options: SessioncastStoreOptions<NoInfer<Data>> = {}) {
    super(options, withImports(options));
  }

  /** Calls back with the session, or `null` if there is none. `S` is the app's session type. */
  get<S = Answer>(id: string, ...none: never[]): Answer | S;
  get<S = Answer>(id: string, callback: ResultCallback<S | null>): Answer;
  get<S>(id: string, callback?: ResultCallback<S | null>): Answer {
    const get = () => this.#get(id, this.#state, callback !== undefined) as Promise<S | null>;
    return respond(callback, (done) => settle(get(), done));
  }

  /**
   * Saves a session that has changed since it was loaded, unless it has been destroyed since.
   * An object that did not come from this store creates a session, replacing any with the same id.
   */
  set(id: string, session: object, callback?: Callback): Answer {
    return respond(callback, (done) => settleDone(() => this.#set(id, session), done));
  }

  /**
   * Saves or regenerates a session that was loaded, for `@fastify/session` 11.2 and later. Fails
   * with the code `ENOENT` if the session has ended, or no longer has this generation.
   */
  compareAndSet(
    id: string,
    generation: string | undefined,
    session: object,
    callback?: Callback,
  ): Answer {
    const save = () => this.#compareAndSet(id, generation, session);
    return respond(callback, (done) => settleDone(save, done));
  }

  /**
   * Ends the session with this `sessionId` or `sessionStoreId` on all nodes. A request's own logout also
   * ends a login that has just replaced its id.
   */
  destroy(id: string, callback?: Callback): Answer {
    const ending = takeEnding(id);
    const ended: Promise<unknown> = ending
      ? this.engine.destroy(id, ending)
      : this.#notes.revoke(id);
    return respond(callback, (done) =>
      settle(ended, (error) => this.#reportDestroy({ id, error }, done)),
    );
  }

  override async destroyAll(
    owner: OwnerId,
    options: { readonly except?: string | undefined } = {},
  ) {
    const except = await this.#recordIdOf(options.except);
    return super.destroyAll(owner, { ...options, except }).catch(refuse);
  }

  override async listLogins(
    owner: OwnerId,
    options: { readonly current?: string | undefined } = {},
  ) {
    const current = await this.#recordIdOf(options.current);
    return super.listLogins(owner, { ...options, current }).catch(refuse);
  }

  override destroyLogin(owner: OwnerId, handle: string | readonly string[]) {
    return super.destroyLogin(owner, handle).catch(refuse);
  }

  /**
   * Wraps the session plugin: `app.register(store.consistent(fastifySession), { store, ... })`. A
   * reply then also waits for a save or logout that the app did not await. The wrapper is required
   * for `consistency: "local"` and `"session"`, because the plugin does not pass the request to its
   * store.
   */
  consistent<P extends (...given: never[]) => unknown>(plugin: P): P {
    const outer = (app: App, options: PluginOptions, done: Done) => {
      app.addHook("onRequest", (request, reply, next) => this.#enter(request, reply, next));
      app.register(plugin, options);
      app.after(() => {
        app.addHook("onRequest", (request, reply, next) => {
          const baseline = this.#states.get(request)?.baseline;
          if (baseline) keepAlive(this.engine, baseline, reply.raw, () => rolls(request, options));
          this.#entered(request, next);
        });
        app.addHook("onSend", (request, reply, _payload, next) => {
          const firstId = this.#states.get(request)?.id;
          this.#leave(request, reply, options.cookieName || "sessionId");
          const saving = this.engine.unconfirmed(firstId, request.session?.sessionId);
          if (saving === undefined) next();
          else sendAfter(reply.raw, saving, next);
        });
      });
      done();
    };
    // This makes the hooks apply to the whole app, like those of the plugin.
    return Object.assign(outer, { [Symbol.for("skip-override")]: true }) as unknown as P;
  }

  /** The plugin always passes a callback, and with the wrapper there is a `state`. */
  async #get(
    id: string,
    state: RequestState | undefined,
    hasCallback: boolean,
  ): Promise<StoredSession | null> {
    const loaded = await this.#sessions.load(id, state?.visit);
    if (typeof loaded === "string") {
      if (state === undefined)
        return hasCallback && !this.#hasGenerations ? null : this.#getByStoreId(id);
      state.missed = { id, isReplaced: loaded === "replaced" };
      return null;
    }
    if (state !== undefined) state.baseline = loaded.baseline;
    const session = this.#take(loaded);
    if (hasCallback && state === undefined && this.#hasGenerations === undefined)
      revealClass(session, (each) => this.#watch(each));
    return session;
  }

  /** Only a plugin with generations refuses this session for a cookie with the first id. */
  async #getByStoreId(storeId: string): Promise<StoredSession | null> {
    const id = await this.#notes.currentOf(storeId).catch(ignoreOutage);
    const loaded = id === undefined ? "none" : await this.#sessions.load(id, undefined);
    if (typeof loaded === "string" || loaded.session === undefined) return null;
    return Object.assign(this.#take(loaded), { [metadataName]: { generation: id } });
  }

  /** A session that could not be loaded has no stored cookie, so it gets the configured one. */
  #take({ baseline, session = { cookie: {} } }: LoadedSession): StoredSession {
    const { [storeIdName]: storeId, ...taken } = session;
    if (typeof storeId === "string") storeIds.set(baseline, storeId);
    taken.cookie = { ...session.cookie, [baselineKey]: baseline };
    baselines.set(taken, baseline);
    return taken;
  }

  /** Accepts a `sessionStoreId` too. If that cannot be told, the call that follows reports the outage. */
  async #recordIdOf(id: string | undefined): Promise<string | undefined> {
    return (await this.#notes.currentOf(id).catch(ignoreOutage)) ?? id;
  }

  async #set(id: string, session: object): Promise<void> {
    this.#watch(session);
    const ended = baselines.get(session) ? undefined : this.#ended;
    if (ended !== undefined) return this.#renew(ended, id, session);
    const [known, generation] = [ownBaselineOf(id, session), generationOf(session, id)];
    // The app may pass a copy of a session under its first id.
    const isCopy = !known && generation !== id && !("regenerate" in session);
    if (isCopy && generation === (await this.#notes.currentOf(id)))
      return this.#save(await this.#loadGeneration(String(generation), generation), session, true);
    const baseline = known ?? this.engine.emptyBaseline(id, "absent");
    if (isRegenerated(session, baseline.id)) return this.#regenerate(baseline, session);
    await this.#save(baseline, session);
  }

  #watch(session: object): boolean {
    const isOfPlugin = watchClassOf(session);
    if (isOfPlugin) this.#hasGenerations = "sessionStoreId" in session;
    return isOfPlugin;
  }

  async #compareAndSet(id: string, generation: unknown, session: object): Promise<void> {
    this.#watch(session);
    const regenerates = isRegenerated(session, id);
    const old = regenerates ? Object(requestOf(session).session) : session;
    const known = generation === id && isMovable(session) ? ownBaselineOf(id, old) : undefined;
    const isKnown = known !== undefined && !(regenerates && known.state === "lost");
    const baseline = isKnown ? known : await this.#loadGeneration(id, generation);
    if (regenerates) return this.#regenerate(baseline, session);
    await this.#save(baseline, session, !isKnown);
    if (baseline.state === "ended") throw sessionGone();
  }

  /** Loads a session of which the store has no baseline, or whose generations share one record. */
  async #loadGeneration(id: string, generation: unknown): Promise<Baseline> {
    const loaded = await this.#sessions.load(id, undefined);
    if (typeof loaded === "string") throw sessionGone();
    const stored = this.#take(loaded);
    if (loaded.session && generationOf(stored, id) !== generation) throw sessionGone();
    return loaded.baseline;
  }

  /** Since 11.2 the plugin regenerates by saving another generation. */
  async #regenerate(old: Baseline, session: object): Promise<void> {
    const [newId, storeId] = [String(generationOf(session, old.id)), storeIds.get(old) ?? old.id];
    const request = requestOf(session);
    const response = this.#states.get(request)?.response;
    const isHeld =
      response?.headersSent === false && !request.raw?.upgrade && canHoldSocket(response);
    const successor = this.engine.successorOf(old, newId, {
      needs: old.wasStored ? "session" : "nothing",
      alias: this.#notes.aliasOf(storeId, this.#sessions.idleMsOf(old, session)),
      isHeld,
    });
    storeIds.set(successor, storeId);
    moveTo(session, newId);
    await this.#save(successor, session).catch(ignoreConflict);
    if (successor.state !== "stored") throw sessionGone();
    if (!isHeld) return;
    // A response that the app writes by itself passes no hook of Fastify.
    const { writeHead } = response;
    replace(response, "writeHead", (...given) => {
      holdFor(response, this.engine.confirm(successor));
      return writeHead.apply(response, given);
    });
  }

  /** Before 11.2, the plugin regenerates by calling `set` from `destroy`'s callback, error or not. */
  #renew({ id, error }: Ended, newId: string, session: object): Promise<void> {
    const { engine } = this;
    if (error) {
      engine.outages.share(id, newId);
      return this.#save(engine.emptyBaseline(newId, "absent"), session);
    }
    const old =
      ownBaselineOf(id, Object(requestOf(session).session)) ?? engine.emptyBaseline(id, "absent");
    return this.#save(engine.successorOf(old, newId, { isEnded: true }), session);
  }

  async #save(baseline: Baseline, session: object, isWhole = false): Promise<void> {
    const [storeId, { expiresAt }] = [storeIds.get(baseline), baseline.snapshot];
    // A session that was loaded for this save alone is loaded again for the next.
    if (!isWhole) baselines.set(session, baseline);
    await this.#sessions.save(baseline, session, {
      isWhole,
      isAsked: isAppSave(),
      // The plugin's own store tells at each save whether the session is gone.
      repeatsCookie: !baseline.isNew,
      // The generation equals the record's id, which must not be exposed as a value.
      omitted: generationOf(session, "") === baseline.id ? metadataName : undefined,
      storeId,
    });
    if (storeId !== undefined && expiresAt !== undefined)
      await this.#notes.renew(baseline, expiresAt);
  }

  #reportDestroy(ended: Ended, callback: Callback): void {
    this.#ended = ended;
    try {
      callback(ended.error);
    } finally {
      this.#ended = undefined;
    }
  }

  #enter(request: Request, reply: Reply, next: Done): void {
    const visit = this.engine.consistency?.visit(request.headers.cookie);
    const state: RequestState = { visit, response: reply.raw };
    this.#states.set(request, state);
    this.#state = state;
    try {
      next();
    } finally {
      this.#state = undefined;
    }
  }

  #entered(request: Request, next: Done): void {
    // Without a cookie, the app's handler runs within `#enter`, and its own reads are not the plugin's.
    this.#state = undefined;
    if (request.session) this.#watch(request.session);
    const state = this.#rememberSession(request);
    const { missed, id } = state ?? {};
    if (state && missed && id !== undefined && request.session) {
      const baseline = this.engine.baselineInsteadOf(missed, id);
      if (missed.isReplaced) {
        state.baseline = baseline;
        baselines.set(request.session, baseline);
      }
    }
    next();
  }

  /** Remembers the session's id and cookie, since `destroy` removes it from the request. */
  #rememberSession(request: Request): RequestState | undefined {
    const state = this.#states.get(request);
    const { session } = request;
    if (state !== undefined && session?.sessionId !== undefined) {
      state.id = session.sessionId;
      state.cookie = session.cookie;
    }
    return state;
  }

  /** Drops an outdated session cookie, and sets the companion cookie with the same scope. */
  #leave(request: Request, reply: Reply, cookieName: string): void {
    const { visit, id, baseline, cookie: sessionCookie } = this.#rememberSession(request) ?? {};
    if (baseline?.isOutdated && request.session?.sessionId === baseline.id) {
      const others = cookiesExcept(reply, [cookieName]);
      reply.removeHeader("set-cookie");
      if (others.length > 0) reply.header("set-cookie", others);
    }
    const cookie = visit && this.engine.companionCookie(visit, id);
    if (cookie === undefined) return;
    const expires = cookie.value === "" ? new Date(0) : undefined;
    const options = { ...sessionCookie, httpOnly: true, signed: false, expires, maxAge: undefined };
    reply.setCookie(cookie.name, cookie.value, options);
  }
}

const refuse = (error: unknown): Promise<never> => Promise.reject(withoutDetails(error));
const respond: typeof answer = (callback, work) =>
  answer(callback, (done) => work((error, ...result) => done(withoutDetails(error), ...result)));

function rolls({ url, session }: Request, { rolling = true }: PluginOptions): boolean {
  return (
    !!session && rolling && (rolling === true || !rolling.excluded?.includes(url.split("?")[0]))
  );
}

function isRegenerated(session: object, id: string): boolean {
  return generationOf(session, id) !== id && isMovable(session);
}

/** Returns the baseline of a session object, if that was loaded or saved under this id or first id. */
function ownBaselineOf(id: string, session: object): Baseline | undefined {
  const found = baselineOf(session);
  return found && (found.id === id || storeIds.get(found) === id) ? found : undefined;
}
