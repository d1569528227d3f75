import { EventEmitter } from "node:events";
import type { DestroyAllResult } from "../client/connect.ts";
import { Baseline } from "./baseline.ts";
import type { Visit } from "./consistency.ts";
import { asDuration } from "./cookie-session.ts";
import { beforeHeaders } from "./express-requests.ts";
import { Inheritance } from "./inheritance.ts";
import { cookiesWithout } from "./outdated-cookie.ts";
import { partsOf, withParts } from "./parts.ts";
import { SessionEngine } from "./session-engine.ts";
import type { StoreOptions } from "./store-options.ts";

export type SessioncastStoreOptions = StoreOptions;

/** The request context that koa-session passes to its store. */
interface Circumstances {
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

const graceMsMax = 1_000;
/** The end is the sidecar's to know: it moves with every use. */
const endName = "_expire";
/** What koa-session stores for itself; it does not take over other names like these. */
const ownNames = ["_maxAge", "_session"];
/** What a session of koa-session has of its own, under which it cannot hold an attribute. */
const sessionLike = {
  isNew: false,
  _requireSave: false,
  length: 0,
  populated: false,
  maxAge: 0,
  externalKey: "",
  toJSON: undefined,
  save: undefined,
  regenerate: undefined,
  manuallyCommit: undefined,
  commit: undefined,
};

/**
 * A store for koa-session that keeps sessions in the local sidecar. A request saves only the
 * top-level keys that it changed. With `rolling`, a request without changes only renews the TTL.
 *
 * It emits:
 * - `disconnect` and `connect` when the connection to the sidecar is lost and restored;
 * - `unavailable` when a request continues without its session;
 * - `dropped` when a request continues although its changes could not be saved;
 * - `behind` when, with `consistency: "session"`, an earlier write did not arrive in time.
 */
export class SessioncastStore extends EventEmitter {
  readonly #engine: SessionEngine;
  /** By context: what it knows of the sessions that it works on. */
  readonly #baselines = new WeakMap<object, Map<string, Baseline>>();
  readonly #visits = new WeakMap<object, Visit>();
  /** By context: the session that was asked for and is not here. */
  readonly #missed = new WeakMap<object, string>();
  /** By context: the key that `regenerate` has ended, and what the next session has of its user. */
  readonly #renewals = new WeakMap<object, { key: string; inheritance?: Inheritance }>();

  constructor(options: SessioncastStoreOptions = {}) {
    super();
    this.#engine = new SessionEngine(options, this);
  }

  /** The client through which this store talks to the sidecar. */
  get client() {
    return this.#engine.client;
  }

  /** Returns the session, or undefined if there is none. `S` is the app's session type. */
  async get<S = KoaSession>(
    key: string,
    _maxAge?: unknown,
    { ctx }: Circumstances = {},
  ): Promise<S | undefined> {
    const loaded = await this.#engine.loadNamed(key, this.#visitOf(ctx));
    this.#answer(ctx, key);
    if (loaded === "none" && ctx) this.#missed.set(ctx, key);
    if (loaded === "none" || loaded === "lost") {
      this.#remember(ctx, new Baseline(key, loaded === "none" ? "absent" : "lost"));
      return loaded === "none" ? undefined : ({} as S);
    }
    if ("former" in loaded) {
      this.#guardCookie(ctx, new Baseline(key, "replaced"));
      return withEnd(withParts(loaded.shown, sessionLike).session, undefined) as S;
    }
    const { session, parts } = withParts(loaded.attributes, sessionLike);
    for (const name of parts.keys()) if (!isTakenOver(name)) parts.delete(name);
    const idleMs = this.#idleMsOf(session);
    this.#guardCookie(ctx, this.#engine.baselineOf(key, loaded, parts, idleMs));
    return withEnd(session, loaded.expiresAt) as S;
  }

  /**
   * Saves the keys that changed since the session was loaded, unless it has been destroyed since.
   * An object that did not come from this store creates a session, replacing any with the same id.
   */
  async set(
    key: string,
    session: object,
    maxAge?: unknown,
    { ctx }: Circumstances = {},
  ): Promise<void> {
    this.#visitOf(ctx);
    this.#noteMissed(ctx, key);
    const renewal = ctx && this.#renewals.get(ctx);
    const baseline = this.#baselineOf(ctx, key) ?? new Baseline(key, "absent");
    if (baseline.standing === "absent") baseline.replaces = renewal?.key;
    this.#remember(ctx, baseline);
    const parts = partsOf(session, sessionLike);
    const owner = this.#engine.ownerOf(session);
    parts.delete(endName);
    for (const name of renewal?.inheritance?.forfeited(session, owner) ?? []) {
      if (!name.startsWith("_") && parts.delete(name)) delete ctx.session[name];
    }
    if (baseline.standing === "lost") for (const name of ownNames) parts.delete(name);
    const idleMs = this.#idleMsOf(session, maxAge);
    await this.#engine.save(baseline, { parts, idleMs, owner });
    this.#answer(ctx, key);
  }

  /** Ends the session on all nodes. */
  async destroy(key: string, { ctx }: Circumstances = {}): Promise<void> {
    this.#visitOf(ctx);
    this.#noteMissed(ctx, key);
    // `regenerate` keeps the session object, whereas a logout has set it to null.
    const renewed = ctx?.session && this.#baselineOf(ctx, key);
    if (renewed) await this.#retire(ctx, renewed);
    else await this.#engine.logOut(key);
    // What this request stores under the same key from now on is a new session.
    this.#remember(ctx, new Baseline(key, "absent"));
    this.#answer(ctx, key);
  }

  /**
   * Logs a user out everywhere: ends the user's sessions on all nodes, apart from the one whose id
   * is `except`. It needs the store's `owner` option.
   */
  destroyAll(
    owner: string | number,
    { except }: { readonly except?: string | undefined } = {},
  ): Promise<DestroyAllResult> {
    return this.#engine.destroyAll(owner, except);
  }

  /** Detaches the store from its client, and closes the client if the store created it. */
  close(): Promise<void> {
    return this.#engine.close();
  }

  async #retire(ctx: { session: object }, baseline: Baseline): Promise<void> {
    const { id: key, owner } = baseline;
    const inheritance = owner === null ? undefined : new Inheritance(baseline, owner);
    await this.#engine.retire(baseline);
    inheritance?.watch(ctx.session);
    this.#renewals.set(ctx, { key, ...(inheritance && { inheritance }) });
  }

  /** Keeps koa-session from sending a key that has ended, which could replace that of a login. */
  #guardCookie(ctx: Circumstances["ctx"], baseline: Baseline): void {
    this.#remember(ctx, baseline);
    if (typeof ctx?.res?.writeHead !== "function") return;
    baseline.repeatsCookie = true;
    beforeHeaders(ctx.res, () => {
      const isOutdated = this.#baselineOf(ctx, baseline.id)?.isOutdated;
      if (isOutdated) ctx.res.setHeader("set-cookie", cookiesWithout(ctx.res, baseline.id));
    });
  }

  #noteMissed(ctx: object | undefined, key: string): void {
    const missed = ctx && this.#missed.get(ctx);
    if (missed !== undefined) this.#engine.missed(missed, key);
  }

  /** koa-session asks its store to keep a session for 10 s more than the session itself says. */
  #idleMsOf(session: object, maxAge?: unknown): number {
    const own: unknown = Reflect.get(session, "_maxAge");
    const lengthMs = typeof own === "number" ? own : maxAge;
    return typeof lengthMs === "number" ? asDuration(lengthMs) : this.#engine.idleMs;
  }

  #baselineOf(ctx: object | undefined, key: string): Baseline | undefined {
    return ctx && this.#baselines.get(ctx)?.get(key);
  }

  #remember(ctx: object | undefined, baseline: Baseline): void {
    if (ctx === undefined) return;
    const known = this.#baselines.get(ctx) ?? new Map<string, Baseline>();
    this.#baselines.set(ctx, known.set(baseline.id, baseline));
  }

  /** Begins when the store hears of the request for the first time. */
  #visitOf(ctx: Context | undefined): Visit | undefined {
    if (ctx === undefined || this.#engine.consistency === undefined) return undefined;
    const visit = this.#visits.get(ctx) ?? this.#engine.consistency.visit(ctx.headers.cookie);
    this.#visits.set(ctx, visit);
    return visit;
  }

  /** Puts the companion cookie on the response, while it can still be. */
  #answer(ctx: Context | undefined, key: string): void {
    const visit = this.#visitOf(ctx);
    if (ctx === undefined || visit === undefined || ctx.headerSent) return;
    const cookie = this.#engine.companionCookie(visit, key);
    if (cookie === undefined) return;
    // It goes where the session's cookie goes, and ends with the browser.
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

function isTakenOver(name: string): boolean {
  return ownNames.includes(name) || !name.startsWith("_");
}

/** koa-session judges by this whether a session is over; one that is still there is not. */
function withEnd(stored: KoaSession, expiresAt: number | undefined): KoaSession {
  const { [endName]: _stored, _maxAge: lengthMs, ...session } = stored;
  if (typeof lengthMs !== "number") return session;
  // With `renew`, koa-session has to see when less than half of the time is left.
  const graceMs = Math.min(graceMsMax, Math.ceil(lengthMs / 4));
  const end =
    expiresAt === undefined ? {} : { [endName]: Math.max(expiresAt, Date.now() + graceMs) };
  return { ...session, _maxAge: lengthMs, ...end };
}
