import { AsyncLocalStorage } from "node:async_hooks";
import { hiddenField } from "../base/hidden-field.ts";
import { formerOwnerName, guestValuesName } from "../base/stored-names.ts";
import type { Session } from "../client/connect.ts";
import { type Attribute, attributesOf, reserving, withAttributes } from "./engine/attributes.ts";
import type { Baseline } from "./engine/baseline.ts";
import type { Visit } from "./engine/consistency.ts";
import { asDuration } from "./engine/durations.ts";
import type { MissedId } from "./engine/session-engine.ts";
import { type Ending, revocation } from "./engine/session-source.ts";
import type { StoreOptions } from "./engine/store-options.ts";
import { keepAlive } from "./http/keep-alive.ts";
import { dropCookie } from "./http/outdated-cookie.ts";
import { canHoldSocket, holdFor } from "./http/socket-hold.ts";
import { Inheritance, lastOwnerOf } from "./login/inheritance.ts";
import { ClosableStore } from "./login/store-base.ts";

export type SessioncastStoreOptions<Data = unknown> = StoreOptions<Data>;

/** The request context that koa-session passes to its store. */
interface CallOptions {
  // biome-ignore lint/suspicious/noExplicitAny: the type of a context is the app's
  readonly ctx?: any;
}

/** The parts of a Koa context that are used. */
interface Context {
  readonly headers: { readonly cookie?: string | undefined };
  readonly headerSent: boolean;
  readonly sessionOptions?: object;
  readonly cookies: { set(name: string, value: string, options: object): unknown };
}

interface KoaSession {
  [attribute: string]: unknown;
}

interface RequestState {
  readonly visit: Visit | undefined;
  /** The baselines of the request's sessions, by key. */
  readonly baselines: Map<string, Baseline>;
  /** Holds the context only until the headers, since any timer or socket that a request has begun keeps this. */
  readonly running: { ctx?: CallOptions["ctx"] };
  missed?: MissedId;
  /** The session that `regenerate` gives up, until the next one is saved. If `isHeld`, that save ends it. */
  retired?: { readonly baseline: Baseline; readonly isHeld: boolean } | undefined;
  inheritance?: Inheritance;
  /** Whether `#guardHeaders` watches the response. */
  isGuarded?: boolean;
}

const replacement: Ending = { reason: "replacement" };
const graceMsMax = 1_000;
/** koa-session's expiry field. It is not stored, since the sidecar moves the expiry on each use. */
const endName = "_expire";
/** koa-session's own fields. It does not load other names that start with an underscore. */
const ownNames = ["_maxAge", "_session"];
/** Has every name that koa-session's session objects reserve. */
const sessionLike = reserving(
  Object.prototype,
  ..."isNew _requireSave length populated maxAge externalKey toJSON".split(" "),
  ..."save regenerate manuallyCommit commit".split(" "),
  formerOwnerName,
  guestValuesName,
);

const accessorsKey = Symbol("sessioncast.accessors");
type Watched = { [accessorsKey]: { get(): unknown; set(session: unknown): void } };
/** With accessors of its own, each context would become a dictionary to V8, and slow for all middleware. */
const sharedAccessors: PropertyDescriptor = {
  get(this: Watched) {
    return this[accessorsKey].get();
  },
  set(this: Watched, session: unknown) {
    this[accessorsKey].set(session);
  },
  configurable: true,
};

/**
 * A store for koa-session that keeps sessions in the local sidecar. With `rolling`, a request without changes only renews the TTL.
 * `StoreBase` lists its events.
 */
export class SessioncastStore<Data = unknown> extends ClosableStore<Data> {
  readonly #states = hiddenField<RequestState>();
  /** Only the async context proves whose call a `destroy` is. */
  readonly #running = new AsyncLocalStorage<RequestState["running"]>();

  constructor(options: SessioncastStoreOptions<NoInfer<Data>> = {}) {
    super(options);
  }

  /** Returns the session, or undefined if there is none. `S` is the app's session type. */
  async get<S = KoaSession>(
    key: string,
    _maxAge?: unknown,
    { ctx }: CallOptions = {},
  ): Promise<S | undefined> {
    const state = this.#stateOf(ctx);
    if (ctx !== undefined) this.#running.enterWith(state.running);
    const loaded = await this.engine.load(key, state.visit);
    this.#setCompanionCookie(ctx, key);
    if (loaded !== "none" && loaded !== "lost") this.#guardHeaders(ctx, state);
    if (loaded === "lost") {
      state.baselines.set(key, this.engine.emptyBaseline(key, "lost"));
      return {} as S;
    }
    if (typeof loaded === "string") {
      state.baselines.delete(key);
      state.missed = { id: key, isReplaced: loaded === "replaced" };
      return undefined;
    }
    const { session, attributes } = withAttributes(loaded.attributes, sessionLike);
    for (const name of attributes.keys()) if (!isLoadedByKoa(name)) attributes.delete(name);
    const idleMs = this.#idleMsOf(session);
    const baseline = this.engine.baselineOf(key, loaded, attributes, idleMs);
    state.baselines.set(key, baseline);
    const { rolling, renew } = ctx?.sessionOptions ?? {};
    // Such a session has no expiry by which koa-session would renew it.
    if (session._session && ctx && !rolling) await this.engine.touch(baseline, idleMs);
    keepAlive(this.engine, baseline, ctx?.res, undefined, Boolean(rolling || renew));
    this.#watch(ctx, state, baseline, loaded, session);
    return withEnd(session, loaded.expiresAt) as S;
  }

  /**
   * Saves a session that has changed since it was loaded, unless it has been destroyed since.
   * An object that did not come from this store creates a session, replacing any with the same id.
   */
  async set(
    key: string,
    session: object,
    maxAge?: unknown,
    { ctx, changed }: CallOptions & { readonly changed?: boolean } = {},
  ): Promise<void> {
    const state = this.#stateOf(ctx);
    const { retired, inheritance } = state;
    if (retired !== undefined) {
      state.retired = undefined;
      const { baseline: old, isHeld } = retired;
      state.baselines.set(key, this.engine.successorOf(old, key, { isEnded: !isHeld, isHeld }));
      // koa-session leaves the old key here, and apps pass it as `except` to `destroyAll`.
      Object.defineProperty(ctx.session, "externalKey", { value: key, configurable: true });
    }
    const baseline = this.#baselineOf(state, key);
    const owner = this.engine.owners.toSave(baseline.snapshot, session);
    const isWhole =
      inheritance?.handOver(ctx.session ?? {}, this.engine.owners.of(session)) === true;
    const attributes = attributesOf(session, sessionLike);
    attributes.delete(endName);
    for (const name of isWhole ? attributes.keys() : []) {
      if (!ownNames.includes(name) && !Object.hasOwn(ctx.session, name)) attributes.delete(name);
    }
    if (baseline.state === "lost") for (const name of ownNames) attributes.delete(name);
    const idleMs = this.#idleMsOf(session, maxAge);
    await this.engine.save(baseline, {
      attributes,
      idleMs,
      owner,
      isWhole,
      isAsked: changed === false && isAppSave(ctx),
      mayRestart: true,
      repeatsCookie: state.isGuarded && !baseline.isNew,
      ...(!owner && { inheritance }),
    });
    this.#setCompanionCookie(ctx, key);
  }

  /** Ends the session on all nodes. A request's own logout also ends a login that has just replaced its id. */
  async destroy(key: string, { ctx }: CallOptions = {}): Promise<void> {
    if (ctx === undefined) return this.#revoke(key);
    const state = this.#stateOf(ctx);
    const baseline = this.#baselineOf(state, key);
    // `regenerate` keeps the session object, whereas a logout has set it to null.
    if (ctx.session) {
      const { res } = ctx;
      const isHeld = res?.headersSent === false && !ctx.req?.upgrade && canHoldSocket(res);
      // After the headers the browser cannot get the new id, so the old one has no successor.
      if (isHeld) this.#guardHeaders(ctx, state);
      else await this.engine.destroy(key, res?.headersSent ? revocation : replacement);
      state.retired = { baseline, isHeld };
    } else await this.engine.destroy(key, { reason: "logout" });
    // What this request stores under the same key from now on is a new session.
    state.baselines.set(key, this.engine.emptyBaseline(key, "absent"));
    this.#setCompanionCookie(ctx, key);
  }

  /**
   * Starts tracking which values the app assigns; see `Inheritance`. koa-session creates the
   * session object after `get`, so tracking starts when the app first reads it. A replacement
   * object is tracked too if it has the same user, as after `ctx.session = { ...ctx.session, seenAt
   * }`.
   */
  #watch(
    ctx: object | undefined,
    state: RequestState,
    baseline: Baseline,
    stored: Session,
    values: object,
  ): void {
    // Without `owner`, a session keeps its values at a change of the user, as in Koa's own stores.
    if (!this.engine.owners.areNamed || ctx === undefined || state.inheritance !== undefined)
      return;
    const owner = this.engine.owners.of(values);
    if (Object.hasOwn(ctx, "session") || !("session" in ctx)) return;
    const inheritance = new Inheritance(baseline, lastOwnerOf(stored, owner), owner);
    state.inheritance = inheritance;
    if (inheritance.lastOwner === undefined) return;
    const plain = Object.getPrototypeOf(ctx);
    let watched: object | undefined;
    const get = (): object | null => {
      const session: object | null = Reflect.get(plain, "session", ctx);
      if (session === null || session === watched) return session;
      // If `owner` throws, the error handler must still be able to read the session.
      const previous = watched;
      watched = session;
      const isCopy = previous === undefined || (owner && this.engine.owners.of(session) === owner);
      if (isCopy) inheritance.watch(session, previous);
      return session;
    };
    const set = (session: unknown) => {
      get();
      Reflect.set(plain, "session", session, ctx);
      get();
    };
    Object.defineProperty(ctx, accessorsKey, { value: { get, set }, configurable: true });
    Object.defineProperty(ctx, "session", sharedAccessors);
  }

  /** Handles the app's own call of `destroy`. */
  async #revoke(key: string): Promise<void> {
    const ctx = this.#running.getStore()?.ctx;
    const own = ctx && this.#states.get(ctx)?.baselines.get(key);
    if (!own?.wasStored || !ctx.session) return void (await this.engine.destroy(key));
    await this.engine.revokeOwn(own, () => {
      const attributes = attributesOf(ctx.session.toJSON(), sessionLike);
      const isOwn = ([name]: [string, Attribute]) => ownNames.includes(name);
      return new Map([...attributes, ...own.snapshot.attributes.entries().filter(isOwn)]);
    });
  }

  /**
   * Keeps koa-session from sending an ended key, which could overwrite the cookie of a login. It also holds
   * the response until all nodes have the end of a regenerated key.
   */
  #guardHeaders(ctx: CallOptions["ctx"], state: RequestState): void {
    if (state.isGuarded || typeof ctx?.res?.writeHead !== "function") return;
    [state.isGuarded, state.running.ctx] = [true, ctx];
    const [{ res }, { writeHead }] = [ctx, ctx.res];
    res.writeHead = (...given: unknown[]) => {
      state.running.ctx = undefined;
      for (const baseline of state.baselines.values()) {
        if (baseline.isOutdated) dropCookie(res, baseline.id);
        holdFor(res, this.engine.confirm(baseline));
      }
      // No save has followed the regeneration, as when `beforeSave` has thrown.
      if (state.retired?.isHeld) holdFor(res, this.engine.destroy(state.retired.baseline.id));
      return writeHead.apply(res, given);
    };
  }

  /** A key that the request has not loaded is one that koa-session generated for a new session. */
  #baselineOf({ baselines, missed }: RequestState, key: string): Baseline {
    const baseline = baselines.get(key) ?? this.engine.baselineInsteadOf(missed, key);
    baselines.set(key, baseline);
    return baseline;
  }

  #stateOf(ctx: Context | undefined): RequestState {
    const known = ctx && this.#states.get(ctx);
    if (known !== undefined) return known;
    const visit = ctx && this.engine.consistency?.visit(ctx.headers.cookie);
    const state = { visit, baselines: new Map(), running: {} };
    if (ctx !== undefined) this.#states.set(ctx, state);
    return state;
  }

  /** Prefers the session's own `_maxAge`, since koa-session adds 10 s to the `maxAge` argument. */
  #idleMsOf(session: object, maxAge?: unknown): number {
    const own: unknown = Reflect.get(session, "_maxAge");
    const lengthMs = typeof own === "number" ? own : maxAge;
    return typeof lengthMs === "number" ? asDuration(lengthMs) : this.engine.idleMs;
  }

  /** Sets the companion cookie, unless the headers are already sent. */
  #setCompanionCookie(ctx: Context | undefined, key: string): void {
    const { visit } = this.#stateOf(ctx);
    if (ctx === undefined || visit === undefined || ctx.headerSent) return;
    const cookie = this.engine.companionCookie(visit, key);
    if (cookie === undefined) return;
    // It gets the session cookie's scope, and no expiry.
    ctx.cookies.set(cookie.name, cookie.value, {
      ...ctx.sessionOptions,
      httpOnly: true,
      overwrite: true,
      signed: false,
      maxAge: undefined,
      expires: undefined,
    });
  }
}

/** Whether koa-session has no reason of its own to save a session without changes. */
function isAppSave({ session, sessionOptions }: CallOptions["ctx"] = {}): boolean {
  return !!session && !session._requireSave && !sessionOptions?.rolling && !sessionOptions?.renew;
}

function isLoadedByKoa(name: string): boolean {
  return ownNames.includes(name) || !name.startsWith("_");
}

/** Adds the expiry that koa-session checks. It is in the future, since the session is live. */
function withEnd(session: KoaSession, expiresAt: number | undefined): KoaSession {
  const lengthMs = session._maxAge;
  delete session[endName];
  if (typeof lengthMs !== "number") delete session._maxAge;
  if (typeof lengthMs !== "number" || expiresAt === undefined) return session;
  // With `renew`, koa-session has to see when less than half of the time is left.
  const graceMs = Math.min(graceMsMax, Math.ceil(lengthMs / 4));
  session[endName] = Math.max(expiresAt, Date.now() + graceMs);
  return session;
}
