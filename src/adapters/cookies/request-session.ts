import { randomBytes } from "node:crypto";
import type { EventEmitter } from "node:events";
import { assign } from "../../base/assign.ts";
import type { Session } from "../../client/connect.ts";
import {
  type Attribute,
  attributesOf,
  Json,
  reserving,
  withAttributes,
} from "../engine/attributes.ts";
import type { Baseline } from "../engine/baseline.ts";
import { endName, endOf } from "../engine/fixed-end.ts";
import { markName } from "../engine/namespace.ts";
import { isOtherUsualOwner, type OwnerId } from "../engine/owner-id.ts";
import { isNeedlessRenewal } from "../engine/renewal.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { type SharedOptions, sharedEngine } from "../engine/shared-engine.ts";
import type { Owner } from "../engine/snapshot.ts";
import type { StoreOptions } from "../engine/store-options.ts";
import { limits } from "../limits.ts";
import { afterFirstLogin, digestsOf, guestValuesFor } from "../login/double-click.ts";
import {
  formerOwnerName,
  guestValuesName,
  Inheritance,
  lastOwnerOf,
} from "../login/inheritance.ts";
import { judgeLogin, type Login, loginKeyName } from "../login/login-key.ts";
import { digestOf } from "../login/rotations.ts";
import { asDuration, durationMsMax } from "./cookie-session.ts";

// biome-ignore lint/suspicious/noExplicitAny: without a type of the data, only the app knows it
export type AnyData = Record<string, any>;

/** Method syntax makes the parameter bivariant, so a function for a narrower type is accepted. */
type OwnerOf<Values> = { of(data: Values): OwnerId | null | undefined }["of"];

export interface RequestSessionOptions<Values = AnyData>
  extends SharedOptions,
    Pick<StoreOptions, "idleMs" | "onUnavailable" | "merge" | "loginGraceMs"> {
  /**
   * Returns the id of a session's user, or nothing for a guest. Without it, the store looks at
   * `passport.user`, `userId` and `user`, and `destroyAll` cannot promise to find all sessions.
   */
  readonly owner?: OwnerOf<string extends keyof Values ? AnyData : Partial<Values>> | undefined;
}

/** Overrides the store's `idleMs` for one session. */
export interface Lifetime {
  /** The session expires at this time, even if it is in use. */
  readonly endMs?: number | undefined;
  /** The session expires after being unused for this long. */
  readonly idleMs?: number | undefined;
  /** The options of the login that has chosen this lifetime. Later steps of the login keep them. */
  readonly choice?: LifetimeChoice | undefined;
}

export interface LifetimeChoice {
  readonly maxAge?: number | null | undefined;
  readonly idleMs?: number | undefined;
}

type Data = Record<string, unknown>;

const idBytes = 24;
const idleName = "sessioncast.idle";
const choiceName = "sessioncast.lifetime";
const ownNames = [
  endName,
  idleName,
  choiceName,
  loginKeyName,
  formerOwnerName,
  guestValuesName,
  markName,
];
/** The names that an app cannot use in a session's data. */
const reserved = reserving(null, "__proto__", ...ownNames);

/** `place` names the store in messages. */
export function engineOf(place: string, options: RequestSessionOptions<never>) {
  const names = ["idleMs", "onUnavailable", "owner", "merge", "loginGraceMs", "cookie"];
  return (events: EventEmitter) => sharedEngine(place, options as StoreOptions, names, events);
}

/**
 * Manages sessions for frameworks that let the store choose ids. It never reuses an id or accepts
 * one that a browser made up, so a login after a logout gets a new session, and a late save is
 * dropped.
 */
export class RequestSessions {
  readonly engine: SessionEngine;
  /** The `idleMs` option, if the app has set it. */
  readonly idleMsMax: number;

  constructor(engine: SessionEngine, options: RequestSessionOptions<never>) {
    this.engine = engine;
    this.idleMsMax = options.idleMs === undefined ? durationMsMax : this.engine.idleMs;
  }

  /** Loads and touches the first live session that the cookies name, or prepares a new one. */
  async open(cookieValues: readonly unknown[]): Promise<RequestSession> {
    const { engine } = this;
    // Browsers send the newest cookie last.
    const named = [...new Set(cookieValues.filter(isSessionId))]
      .reverse()
      .slice(0, limits.cookiesMax);
    let found: Opened = { named };
    for (const id of named) {
      const loaded = await engine.loadNamed(id, undefined);
      if (loaded === "lost")
        return new RequestSession(this, { named, baseline: engine.emptyBaseline(id, "lost") });
      if (loaded === "replaced") found = { named, baseline: engine.emptyBaseline(id, "replaced") };
      if (typeof loaded === "string") continue;
      const { session: data, attributes } = withAttributes(loaded.attributes, reserved);
      const lifetime = lifetimeOf(loaded, id);
      const idleMs = this.idleMsOf(lifetime);
      const loginKey = loginKeyOf(loaded);
      if (loginKey !== undefined) attributes.set(loginKeyName, loginKey);
      const baseline = engine.baselineOf(
        id,
        loaded,
        withLifetime(attributes, lifetime, id),
        idleMs,
      );
      const owner = engine.owners.of(data);
      const lastOwner = lastOwnerOf(loaded, owner);
      await engine.touch(baseline, Math.max(1, idleMs));
      return new RequestSession(this, {
        named,
        baseline,
        data,
        lifetime,
        owner,
        lastOwner,
        loginKey,
      });
    }
    return new RequestSession(this, found);
  }

  /** Returns the idle timeout. A session with a fixed end has none unless the app sets one. */
  idleMsOf({ endMs, idleMs }: Lifetime): number {
    if (endMs === undefined) return idleMs ?? this.engine.idleMs;
    return Math.min(asDuration(endMs - Date.now()), idleMs ?? this.idleMsMax);
  }
}

interface Opened {
  /** The ids that the browser sent. Their sessions may still be replicating to this node. */
  readonly named: readonly string[];
  /** Undefined if there is no session. Next.js forbids random ids while it prerenders a page. */
  readonly baseline?: Baseline;
  readonly data?: Data;
  readonly lifetime?: Lifetime;
  readonly owner?: Owner | undefined;
  readonly lastOwner?: string | undefined;
  readonly loginKey?: string | undefined;
}

/** A login that has found its session gone, because a logout or another login came first. */
interface LateLogin {
  readonly id: string;
  /** The values that the request had loaded, if they were a guest's. */
  readonly loaded: Data | undefined;
}

/** The session of one request. */
export class RequestSession {
  readonly data: Data;
  readonly #sessions: RequestSessions;
  #inheritance: Inheritance;
  #late: LateLogin | undefined;
  #loginKey: string | undefined;
  /** Whether this request has asked for a new id. */
  #isLogin = false;
  /** Whether `login` has dropped another user's values, and no save has followed yet. */
  #isHandedOver = false;
  #named: readonly string[];
  #baseline: Baseline | undefined;
  #lifetime: Lifetime;
  #idleMs: number;

  constructor(sessions: RequestSessions, opened: Opened) {
    const { named, baseline, data = {}, lifetime = {}, owner, lastOwner, loginKey } = opened;
    this.data = data;
    this.#sessions = sessions;
    this.#inheritance = new Inheritance(baseline, lastOwner, owner);
    if (baseline?.wasStored) this.#inheritance.watch(data);
    this.#loginKey = loginKey;
    this.#named = named;
    this.#baseline = baseline;
    this.#lifetime = lifetime;
    this.#idleMs = baseline?.snapshot.idleMs ?? sessions.idleMsOf(lifetime);
  }

  /** The user whose values the session holds, or undefined if it never had one. */
  get lastOwner(): string | undefined {
    return this.#inheritance.lastOwner;
  }

  /** Undefined until the session is stored, and while it cannot be loaded. */
  get id(): string | undefined {
    return this.#baseline?.wasStored ? this.#baseline.id : undefined;
  }

  /** Whether this request created the session, and not as the successor of another one. */
  get isNew(): boolean {
    return this.#baseline?.isNew === true && this.#baseline.regenerated === undefined;
  }

  get lifetime(): Lifetime {
    return this.#lifetime;
  }

  /** Whether a save would be dropped. */
  get isUnsaved(): boolean {
    return this.#baseline?.isUnsaved === true;
  }

  /** Sets the lifetime for the next save. A tiny change of expiry is ignored to avoid a write. */
  live(lifetime: Lifetime): void {
    const [{ endMs, idleMs, choice }, before] = [lifetime, this.#lifetime];
    const isNear = endMs !== undefined && isNeedlessRenewal(before.endMs, endMs);
    const isSame = idleMs === before.idleMs && choice === before.choice;
    if (isSame && (isNear || endMs === before.endMs)) return;
    this.#lifetime = lifetime;
    this.#idleMs = this.#sessions.idleMsOf(lifetime);
  }

  /** Whether a login with these values is another user's, as far as a store without `owner` can tell. */
  isOtherLogin(values: object): boolean {
    return this.#judge(values)?.isOtherUser === true;
  }

  /** Adds the values of a login. Call it after `regenerate`. */
  login(values: object): void {
    const { isOtherUser, loginKey } = this.#judge(values) ?? { loginKey: this.#loginKey };
    this.#loginKey = loginKey;
    // Unlike an assignment, this leaves the prototype alone if the values come from parsed JSON.
    Object.defineProperties(this.data, Object.getOwnPropertyDescriptors({ ...values }));
    if (!isOtherUser) return;
    this.#inheritance.strip(this.data);
    this.#isHandedOver = true;
  }

  /** Returns undefined if the `owner` option tells the users apart. */
  #judge(values: object): Login | undefined {
    const { owners } = this.#sessions.engine;
    if (!owners.areGuessed) return undefined;
    const [loginKey, given] = [this.#loginKey, { ...values }];
    if (!owners.isNamedIn({ ...this.data, ...given }))
      return judgeLogin(loginKey, this.data, given);
    return {
      isOtherUser: isOtherUsualOwner(this.#baseline?.snapshot.values ?? {}, given),
      loginKey,
    };
  }

  /** Throws if these values could not be stored. */
  check(values: object): void {
    attributesOf({ ...this.data, ...values }, reserved);
  }

  /** Whether `other`, a later load of this session, found what this one knows to be stored. */
  isCurrent(other: RequestSession): boolean {
    if (other.id === undefined || other.#baseline === undefined) return false;
    const changes = this.#baseline?.snapshot.changesTo(other.#baseline.snapshot.attributes);
    return changes?.set.size === 0 && changes.unset.length === 0;
  }

  /**
   * Stores this request's changes, unless the session was destroyed. Returns whether it had any.
   */
  async save(): Promise<boolean> {
    const { engine } = this.#sessions;
    if (this.#late !== undefined && !(await this.#admit(this.#late))) return false;
    this.#baseline ??= engine.emptyBaseline(randomId(), "absent");
    const baseline = this.#baseline;
    const owner = engine.owners.toSave(baseline.snapshot, this.data);
    const user = engine.owners.of(this.data);
    // A guessed user may be any value that changes, so only a login drops values for it.
    const mayHandOver = this.#isLogin || !engine.owners.areGuessed;
    const isWhole =
      (mayHandOver && this.#inheritance.handOver(this.data, user)) || this.#isHandedOver;
    const attributes = withLifetime(
      attributesOf(this.data, reserved),
      baseline.isUnsaved ? {} : this.#lifetime,
      baseline.id,
    );
    if (this.#loginKey !== undefined && !baseline.isUnsaved)
      attributes.set(loginKeyName, this.#loginKey);
    const { set, unset } = baseline.snapshot.changesTo(attributes);
    const [idleMs, inheritance] = [this.#idleMs, (owner ?? user) ? undefined : this.#inheritance];
    await engine.save(baseline, { attributes, idleMs, owner, inheritance, isWhole });
    this.#isHandedOver = false;
    return set.size > 0 || unset.some((name) => !(name in reserved));
  }

  /**
   * Moves the session to a new id. If a logout or another login has come first, only the values that
   * this request has assigned stay, so that an old cookie cannot carry its user into a new session.
   */
  async regenerate(): Promise<void> {
    const { engine } = this.#sessions;
    this.#isLogin = true;
    const [sent = "", newId] = [this.#named[0], randomId()];
    const old = this.#baseline ?? engine.emptyBaseline(sent, "absent");
    const userOf = (stored: Session) =>
      engine.owners.of(withAttributes(stored.attributes, reserved).session);
    const isGuest = (stored: Session) =>
      userOf(stored) === null &&
      lastOwnerOf(stored, null) === undefined &&
      loginKeyOf(stored) === undefined;
    const digests = (stored: Session) => (isGuest(stored) ? digestsOf(stored) : []);
    const moved = old.wasStored && (await engine.move(old, newId, digests));
    if (moved) {
      this.#named = this.#named.filter((id) => id !== old.id);
      const { stored, baseline } = moved;
      this.#baseline = baseline;
      // A guess is compared with a guess: the stored owner may be outdated, or follow another rule.
      const guess = engine.owners.areGuessed ? userOf(stored) : undefined;
      this.#inheritance.lastOwner = lastOwnerOf(stored, guess) ?? this.lastOwner;
      this.#loginKey = loginKeyOf(stored) ?? this.#loginKey;
      if (!isGuest(stored)) return;
      // A login is saved whole, so it must hold what the guest's parallel requests have saved.
      const { session: values, attributes } = withAttributes(stored.attributes, reserved);
      const { set, unset } = old.snapshot.changesTo(attributes);
      for (const name of [...set.keys(), ...unset]) {
        if (name in reserved || !this.#inheritance.isAsLoaded(this.data, name)) continue;
        if (set.has(name)) assign(this.data, name, values[name]);
        else delete this.data[name];
      }
      return;
    }
    const wasGuest = old.wasStored && (this.lastOwner ?? this.#loginKey) === undefined;
    const late = this.#late;
    await this.#end((id) => engine.destroy(id));
    const loaded = this.#inheritance.strip(this.data);
    this.#inheritance = new Inheritance();
    if (old.id === "") return;
    this.#late = late ?? { id: old.id, loaded: wasGuest ? loaded : undefined };
    this.#named = [this.#late.id];
    this.#baseline = engine.successorOf(old, newId);
  }

  /** Ends the session. A later save starts a new one. */
  async destroy(): Promise<void> {
    await this.#end((id) => this.#sessions.engine.logOut(id));
    this.#inheritance = new Inheritance();
  }

  async #end(end: (id: string) => Promise<unknown>): Promise<void> {
    await Promise.all([...new Set([...this.#named, this.id ?? []].flat())].map(end));
    this.#named = [];
    this.#baseline = undefined;
    this.#late = undefined;
    this.#loginKey = undefined;
    this.live({});
  }

  /**
   * Returns whether a late login may store its session yet. A late login without a user must not,
   * if its cookie would replace that of a login with a user.
   */
  async #admit({ id, loaded }: LateLogin): Promise<boolean> {
    const { engine } = this.#sessions;
    const isWaiting = loaded === undefined && Boolean(engine.owners.of(this.data));
    const graceOf = () => engine.graceOf(id);
    const grace = await (isWaiting ? afterFirstLogin(graceOf) : graceOf());
    if (typeof grace === "string") return true;
    const owner = engine.owners.of(this.data);
    if (!owner) {
      const isEmpty = Object.keys(this.data).length === 0;
      return !isEmpty && grace.heirs.every((heir) => heir.owner === undefined);
    }
    this.#late = undefined;
    for (const [name, value] of Object.entries(guestValuesFor(owner, grace, loaded))) {
      if (!Object.hasOwn(this.data, name) && !(name in reserved)) assign(this.data, name, value);
    }
    return true;
  }
}

function loginKeyOf({ attributes }: Session): string | undefined {
  const loginKey = attributes[loginKeyName];
  return typeof loginKey === "string" ? loginKey : undefined;
}

function lifetimeOf(stored: Session, id: string): Lifetime {
  const { [idleName]: idleMs, [choiceName]: tagged } = stored.attributes;
  const { tag, ...choice } = tagged ? Object(tagged) : { tag: undefined };
  return {
    endMs: endOf(stored),
    idleMs: typeof idleMs === "number" ? idleMs : undefined,
    choice: tag !== undefined && tag === tagOf(id) ? choice : undefined,
  };
}

/** Ties a lifetime choice to one id, so that it does not count in a session to which it was copied. */
function tagOf(id: string): string {
  return digestOf(id).slice(0, 8);
}

function withLifetime(
  attributes: Map<string, Attribute>,
  lifetime: Lifetime,
  id: string,
): Map<string, Attribute> {
  const { endMs, idleMs, choice } = lifetime;
  if (endMs !== undefined) attributes.set(endName, endMs);
  if (choice) attributes.set(choiceName, new Json(JSON.stringify({ ...choice, tag: tagOf(id) })));
  return idleMs === undefined ? attributes : attributes.set(idleName, idleMs);
}

/** A cookie that names anything else, such as a lock or a session of another app, is ignored. */
export function isSessionId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{48}$/.test(value);
}

function randomId(): string {
  return randomBytes(idBytes).toString("hex");
}
