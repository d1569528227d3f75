import { hiddenField } from "../base/hidden-field.ts";
import { lru } from "../base/lru.ts";
import { fastifyMetadataName as metadataName } from "../base/stored-names.ts";
import { ConnectSessions } from "./connect/connect-sessions.ts";
import { takeLogout, watchLogouts } from "./connect/own-calls.ts";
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
import type { MissedId } from "./engine/rotations.ts";
import type { StoreOptions } from "./engine/store-options.ts";
import { generationOf, isMovable, moveTo, replacedBy, sessionGone } from "./fastify/generations.ts";
import type { HttpResponse } from "./http/http-response.ts";
import { keepAlive } from "./http/keep-alive.ts";
import { cookiesExcept } from "./http/outdated-cookie.ts";
import { sendAfter } from "./http/socket-hold.ts";
import { withImports } from "./imports/with-imports.ts";
import { limits } from "./limits.ts";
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
}

interface Ending {
  readonly id: string;
  readonly error: unknown;
  readonly wasLive: boolean;
  /** False for a call by the app's own code, or if the plugin has created another session. */
  isLogout: boolean;
}

/**
 * The key under which the baseline travels on the cookie that `get` returns. The plugin copies that
 * cookie into the options of its own session object, which the store first sees in `set`.
 */
const baselineKey = Symbol("sessioncast.baseline");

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
  readonly #baselines = hiddenField<Baseline>();
  /** The baselines whose cookie `#leave` can still drop, if a save finds that the session has ended. */
  readonly #guarded = hiddenField<true>();
  readonly #states = hiddenField<RequestState>();
  /** The ids of placeholder sessions for requests with a replaced id. They are never stored. */
  readonly #placeholders = lru<string, true>(limits.sessionsRemembered);
  /** The current request's state, set only during the synchronous call of the plugin. */
  #state: RequestState | undefined;
  /** Set while `destroy` calls the plugin back with its result. */
  #ended: Ending | undefined;
  /**
   * Without the wrapper, the store first sees one of the plugin's session objects at a save. If a
   * request is served before that, its logout is "unseen", so each `destroy` counts as one.
   */
  #ownLogouts: "none" | "unseen" | "watched" = "none";

  constructor(options: SessioncastStoreOptions<NoInfer<Data>> = {}) {
    super(options, withImports(options));
  }

  /** Calls back with the session, or `null` if there is none. `S` is the app's session type. */
  get<S = Answer>(id: string, ...none: never[]): Answer | S;
  get<S = Answer>(id: string, callback: ResultCallback<S | null>): Answer;
  get<S>(id: string, callback?: ResultCallback<S | null>): Answer {
    if (callback && this.#ownLogouts === "none") this.#ownLogouts = "unseen";
    // The plugin always passes a callback, and nobody else needs a placeholder.
    const state = callback ? this.#state : { visit: undefined };
    return respond(callback, (done) => settle(this.#get(id, state) as Promise<S | null>, done));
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

  /** Ends the session on all nodes. A request's own logout also ends the related sessions. */
  destroy(id: string, callback?: Callback): Answer {
    const isLogout = takeLogout(id) || this.#ownLogouts === "unseen";
    return respond(callback, (done) =>
      settle(this.engine.destroy(id), (error, wasLive = false) =>
        this.#reportDestroy({ id, error, wasLive, isLogout }, done),
      ),
    );
  }

  override destroyAll(owner: OwnerId, options?: { readonly except?: string | undefined }) {
    return super.destroyAll(owner, options).catch(refuse);
  }

  override listLogins(owner: OwnerId, options?: { readonly current?: string | undefined }) {
    return super.listLogins(owner, options).catch(refuse);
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
      app.addHook("onRequest", (request, _reply, next) => this.#enter(request, next));
      app.register(plugin, options);
      app.after(() => {
        app.addHook("onRequest", (request, reply, next) => {
          const baseline = this.#states.get(request)?.baseline;
          if (baseline) keepAlive(this.engine, baseline, reply.raw, () => rolls(request, options));
          this.#entered(request, next);
        });
        app.addHook("onSend", (request, reply, _payload, next) => {
          const firstId = this.#states.get(request)?.id;
          const { session } = request;
          this.#leave(request, reply, options.cookieName || "sessionId");
          const baseline = session && this.#baselines.get(session);
          const ending = baseline?.regenerated && this.engine.conclude(baseline, valuesIn(session));
          const saving = this.engine.unconfirmed(firstId, session?.sessionId) ?? ending;
          if (saving === undefined) next();
          else sendAfter(reply.raw, Promise.allSettled([saving, ending]), next);
        });
      });
      done();
    };
    // This makes the hooks apply to the whole app, like those of the plugin.
    return Object.assign(outer, { [Symbol.for("skip-override")]: true }) as unknown as P;
  }

  async #get(id: string, state: RequestState | undefined): Promise<StoredSession | null> {
    const loaded = await this.#sessions.load(id, state?.visit);
    if (loaded === "replaced" && state === undefined) return this.#placeholder(id);
    if (typeof loaded === "string") {
      if (state !== undefined) state.missed = { id, isReplaced: loaded === "replaced" };
      return null;
    }
    this.engine.rotations.loaded(id);
    const { baseline, session = { cookie: {} } } = loaded;
    if (state !== undefined) state.baseline = baseline;
    if (state !== undefined) this.#guarded.set(baseline, true);
    // A session that could not be loaded has no stored cookie, so it gets the configured one.
    const cookie = { ...session.cookie, [baselineKey]: baseline };
    this.#baselines.set(session, baseline);
    return Object.assign(session, { cookie });
  }

  /** Without the wrapper, a null session would make the plugin clear a login's new cookie. */
  #placeholder(id: string): StoredSession {
    this.#placeholders.set(id, true);
    return { cookie: { [baselineKey]: this.engine.emptyBaseline(id, "replaced") } as object };
  }

  async #set(id: string, session: object): Promise<void> {
    this.#watchLogouts(session);
    const ended = this.#baselines.get(session) ? undefined : this.#ended;
    if (ended !== undefined) return this.#renew(ended, id, session);
    if (isRegenerated(session, id))
      return this.#regenerate(this.engine.emptyBaseline(id, "absent"), session);
    await this.#save(
      this.#baselineOf(id, session) ?? this.engine.emptyBaseline(id, "absent"),
      session,
    );
  }

  async #compareAndSet(id: string, generation: unknown, session: object): Promise<void> {
    this.#watchLogouts(session);
    const isUnchanged = generation === id && generationOf(session, id) === id && isMovable(session);
    const known = isUnchanged ? this.#baselineOf(id, session) : undefined;
    if (known !== undefined) {
      await this.#save(known, session);
      if (known.state === "ended") throw sessionGone();
      return;
    }
    const loaded = this.#placeholders.peek(id)
      ? { session: undefined, baseline: this.engine.emptyBaseline(id, "replaced") }
      : await this.#sessions.load(id, undefined);
    if (typeof loaded === "string") throw sessionGone();
    if (loaded.session && generationOf(loaded.session, id) !== generation) throw sessionGone();
    if (isRegenerated(session, id)) return this.#regenerate(loaded.baseline, session);
    await this.#sessions.save(loaded.baseline, session, { isWhole: true });
    if (loaded.baseline.state === "ended") throw sessionGone();
  }

  /** Since 11.2 the plugin regenerates by saving another generation. */
  async #regenerate(old: Baseline, session: object): Promise<void> {
    const newId = String(generationOf(session, old.id));
    await this.engine.retire(old);
    moveTo(session, newId);
    await this.#save(this.engine.successorOf(old, newId), session);
  }

  /**
   * Before 11.2, the plugin regenerates by calling `set` from `destroy`'s callback, error or not.
   */
  async #renew(ended: Ending, newId: string, session: object): Promise<void> {
    ended.isLogout = false;
    if (ended.error) {
      this.engine.outages.share(ended.id, newId);
      return this.#save(this.engine.emptyBaseline(newId, "absent"), session);
    }
    const old = this.engine.emptyBaseline(ended.id, ended.wasLive ? "stored" : "absent");
    const loaded = this.#baselineOf(ended.id, replacedBy(session));
    const next = this.engine.successorOf(old, newId, loaded);
    this.#baselines.set(session, next);
    if (ended.wasLive) await this.engine.retired(ended.id);
    await this.#save(next, session);
  }

  #save(baseline: Baseline, session: object): Promise<void> {
    this.#baselines.set(session, baseline);
    // The generation equals the record's id, which must not be exposed as a value.
    const omitted = generationOf(session, "") === baseline.id ? metadataName : undefined;
    const repeatsCookie = this.#guarded.get(baseline);
    return this.#sessions.save(baseline, session, { repeatsCookie, omitted });
  }

  #watchLogouts(session: object | null | undefined): void {
    if (this.#ownLogouts === "watched" || !session) return;
    if (watchLogouts(session, "sessionStoreId" in session ? "sessionStoreId" : "sessionId"))
      this.#ownLogouts = "watched";
  }

  #baselineOf(id: string, session: object): Baseline | undefined {
    const found = this.#baselines.get(session) ?? carriedBy(session);
    return found?.id === id ? found : undefined;
  }

  #reportDestroy(ended: Ending, callback: Callback): void {
    this.#ended = ended;
    try {
      callback(ended.error);
    } finally {
      this.#ended = undefined;
      if (ended.isLogout && !ended.error) this.engine.endRelatives(ended.id).catch(() => {});
    }
  }

  #enter(request: Request, next: Done): void {
    const visit = this.engine.consistency?.visit(request.headers.cookie);
    const state: RequestState = { visit };
    this.#states.set(request, state);
    this.#state = state;
    try {
      next();
    } finally {
      this.#state = undefined;
    }
  }

  #entered(request: Request, next: Done): void {
    this.#watchLogouts(request.session);
    const state = this.#rememberSession(request);
    const { missed, id } = state ?? {};
    if (state && missed && id !== undefined && request.session) {
      const baseline = this.engine.baselineInsteadOf(missed, id);
      if (missed.isReplaced) {
        state.baseline = baseline;
        this.#baselines.set(request.session, baseline);
        this.#placeholders.set(id, true);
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

/** Omits the generation, which is no value of the app. */
function valuesIn(session: object | null | undefined): object {
  const { [metadataName]: _implied, ...values } = session as StoredSession;
  // The `owner` option may call `session.get`.
  return Object.setPrototypeOf(values, Object.getPrototypeOf(session));
}

function carriedBy(session: object): Baseline | undefined {
  for (const key of Object.getOwnPropertySymbols(session)) {
    const kept: unknown = Reflect.get(session, key);
    if (typeof kept !== "object" || kept === null || !(baselineKey in kept)) continue;
    return kept[baselineKey] as Baseline;
  }
  return undefined;
}
