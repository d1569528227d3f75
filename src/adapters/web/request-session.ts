import { randomBytes } from "node:crypto";
import type { EventEmitter } from "node:events";
import { assign } from "../../base/assign.ts";
import {
  choiceName,
  endName,
  formerOwnerName,
  guestName,
  guestValuesName,
  idleName,
  loginName,
  storeMarkName,
} from "../../base/stored-names.ts";
import type { Session } from "../../client/connect.ts";
import { invalid } from "../../client/errors.ts";
import { ignoreConflict, ignoreOutage, ignoreTooLarge } from "../../client/ignored-errors.ts";
import {
  type Attribute,
  attributeOf,
  attributesOf,
  reserving,
  withAttributes,
} from "../engine/attributes.ts";
import type { Baseline } from "../engine/baseline.ts";
import { tagOf } from "../engine/digests.ts";
import { asDuration, durationMsMax } from "../engine/durations.ts";
import { endOf } from "../engine/fixed-end.ts";
import type { OwnerId } from "../engine/owner-id.ts";
import { isNeedlessRenewal } from "../engine/renewal.ts";
import type { SessionEngine } from "../engine/session-engine.ts";
import { type SharedOptions, sharedEngine } from "../engine/shared-engine.ts";
import { type Owner, unknownOwner } from "../engine/snapshot.ts";
import type { StoreOptions } from "../engine/store-options.ts";
import { limits } from "../limits.ts";
import { formerOwnerOf, Inheritance, lastOwnerOf } from "../login/inheritance.ts";

// biome-ignore lint/suspicious/noExplicitAny: without a type of the data, only the app knows it
export type AnyData = Record<string, any>;

/** Method syntax makes the parameter bivariant, so a function for a narrower type is accepted. */
type OwnerOf<Values> = { of(data: Values): OwnerId | null | undefined }["of"];

export interface RequestSessionOptions<Values = AnyData>
  extends SharedOptions,
    Pick<StoreOptions, "idleMs" | "onUnavailable" | "merge" | "loginGraceMs"> {
  /** Keeps this app's sessions apart from those of other apps, whose cookies it would accept. */
  readonly prefix: string;
  /** Returns the id of a session's user, or nothing for a guest. Without it, the store knows no user. */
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
const ownNames = [
  endName,
  idleName,
  choiceName,
  guestName,
  loginName,
  formerOwnerName,
  guestValuesName,
  storeMarkName,
];
/** The names that an app cannot use in a session's data. */
const reserved = reserving(null, "__proto__", ...ownNames);

/** `place` names the store in messages. */
export function engineOf(place: string, options: RequestSessionOptions<never>) {
  if ((options?.prefix ?? undefined) === undefined) {
    throw invalid(
      `${place} needs a prefix, or it would accept the cookies of other apps: add prefix: "shop:", ` +
        'with the name of your app. If the app already has sessions, keep them with prefix: ""',
    );
  }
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
  readonly #keptPastEndMs: number;

  /** A record that a request loads shortly before its fixed end is kept for `keptPastEndMs`, so that the request can resume it. */
  constructor(engine: SessionEngine, options: RequestSessionOptions<never>, keptPastEndMs = 0) {
    this.#keptPastEndMs = keptPastEndMs;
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
      const loaded = await engine.load(id, undefined, true);
      if (loaded === "lost")
        return new RequestSession(this, { named, baseline: engine.emptyBaseline(id, "lost") });
      if (loaded === "replaced") found = { named, baseline: engine.emptyBaseline(id, "replaced") };
      if (typeof loaded === "string") continue;
      const { session: data, attributes } = withAttributes(loaded.attributes, reserved);
      const lifetime = lifetimeOf(loaded, id);
      const idleMs = this.idleMsOf(lifetime);
      const { owners } = engine;
      const guestTag = owners.areNamed ? undefined : loaded.attributes[guestName];
      if (guestTag !== undefined && guestTag === tagOf(id)) attributes.set(guestName, guestTag);
      const hasLoginMark = loginName in loaded.attributes;
      if (hasLoginMark && !owners.areNamed) attributes.set(loginName, "");
      const baseline = engine.baselineOf(
        id,
        loaded,
        withLifetime(attributes, lifetime, id),
        idleMs,
      );
      const owner = owners.areNamed ? owners.of(data) : undefined;
      // A store without `owner` only passes on the former user that another store has noted.
      const lastOwner = owners.areNamed
        ? (lastOwnerOf(loaded, owner) ?? (hasLoginMark ? unknownOwner : undefined))
        : formerOwnerOf(loaded);
      const hasHadLogin = hasLoginMark || loaded.owner !== undefined;
      const leftMs = (lifetime.endMs ?? Number.POSITIVE_INFINITY) - Date.now();
      const isKept = leftMs <= Math.min(idleMs, this.#keptPastEndMs);
      await this.#renew(baseline, data, Math.max(1, idleMs + (isKept ? this.#keptPastEndMs : 0)));
      return new RequestSession(this, {
        named,
        baseline,
        data,
        lifetime,
        owner,
        lastOwner,
        hasHadLogin,
      });
    }
    return new RequestSession(this, found);
  }

  /** The app may have just set `owner`, and `destroyAll` must find a user who only reads pages. */
  async #renew(baseline: Baseline, data: Data, idleMs: number): Promise<void> {
    const [{ engine }, { snapshot }] = [this, baseline];
    const owner = engine.owners.toSave(snapshot, data);
    if (owner && !snapshot.isOwnedBy(owner)) {
      const wanted = { attributes: snapshot.attributes, idleMs, owner };
      await engine.save(baseline, wanted).catch(ignoreTooLarge);
    }
    await engine.touch(baseline, idleMs);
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
  readonly hasHadLogin?: boolean;
}

/** A new id that the next save starts. */
interface Renewal {
  readonly old: Baseline;
  readonly newId: string;
  /** Whether the values that the request has loaded are a guest's. */
  readonly wasGuest: boolean;
  /** Whether the app has called it a further step of the session's login. */
  readonly isFurtherStep: boolean;
}

/** The session of one request. */
export class RequestSession {
  readonly data: Data;
  readonly #sessions: RequestSessions;
  #inheritance: Inheritance;
  #renewal: Renewal | undefined;
  /** Settles when the save that starts a new id has finished. */
  #renewing: Promise<unknown> | undefined;
  /** What a store without `owner` knows of the session. Of an older session it may know neither. */
  #isGuest: boolean;
  #hasHadLogin: boolean;
  /** Whether a login has dropped the values of an earlier one, and no save has followed yet. */
  #isHandedOver = false;
  #named: readonly string[];
  #baseline: Baseline | undefined;
  #lifetime: Lifetime;
  #idleMs: number;

  constructor(sessions: RequestSessions, opened: Opened) {
    const { named, baseline, data = {}, lifetime = {}, owner, lastOwner } = opened;
    this.data = data;
    this.#sessions = sessions;
    this.#inheritance = new Inheritance(baseline, lastOwner, owner);
    if (baseline?.wasStored) this.#inheritance.watch(data);
    this.#isGuest = !baseline?.wasStored || baseline.snapshot.has(guestName);
    this.#hasHadLogin = opened.hasHadLogin === true;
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

  /** Whether the session has a new id that no save has started yet. */
  get awaitsNewId(): boolean {
    return this.#renewal !== undefined && this.#renewing === undefined;
  }

  /** Whether the save of that id has failed. The app has had the error, so only it may try again. */
  get hasFailedLogin(): boolean {
    return this.awaitsNewId && this.#baseline !== undefined;
  }

  /** Updates `hasEnded`. A read of a new session would make a crawler count as a returning user. */
  async checkEnded(): Promise<void> {
    if (this.#baseline?.isNew === false)
      await this.#sessions.engine.checkEnded(this.#baseline).catch(ignoreOutage);
  }

  /** Whether a write or a check has found that the session has ended. */
  get hasEnded(): boolean {
    return this.#baseline?.isOutdated === true;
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

  /** Adds the values of a login. Call it after `regenerate`. */
  add(values: object): void {
    // Unlike an assignment, this leaves the prototype alone if the values come from parsed JSON.
    Object.defineProperties(this.data, Object.getOwnPropertyDescriptors({ ...values }));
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
   * With `isUrgent`, a new id starts with one request, even if that overwrites a parallel save.
   */
  async save(isUrgent = false): Promise<boolean> {
    while (this.#renewing !== undefined) await this.#renewing;
    const { engine } = this.#sessions;
    if (this.#renewal === undefined) {
      this.#baseline ??= engine.emptyBaseline(randomId(), "absent");
      return this.#write(this.#baseline, this.#baseline);
    }
    const renewing = this.#renew(this.#renewal, engine.merges && !isUrgent);
    const finish = () => (this.#renewing = undefined);
    this.#renewing = renewing.then(finish, finish);
    await renewing;
    return true;
  }

  /** `loaded` is the baseline that the values stem from. `parallel` has changes that `data` lacks. */
  async #write(baseline: Baseline, loaded: Baseline, parallel?: Data): Promise<boolean> {
    const { engine } = this.#sessions;
    const { owners } = engine;
    // An owner that another store has named stays, but is not the user of a later login.
    const named =
      loaded === baseline || owners.areNamed ? undefined : loaded.snapshot.owner || null;
    const owner = this.#isHandedOver ? null : (named ?? owners.toSave(loaded.snapshot, this.data));
    const user = owners.of(this.data);
    const isWhole = this.#inheritance.handOver(this.data, user);
    const attributes = withLifetime(
      attributesOf(parallel ? { ...this.data, ...parallel } : this.data, reserved),
      baseline.isUnsaved ? {} : this.#lifetime,
      baseline.id,
    );
    if (this.#isGuest && !owners.areNamed && !baseline.isUnsaved)
      attributes.set(guestName, tagOf(baseline.id));
    const { set, unset } = baseline.snapshot.changesTo(attributes);
    const isChanged = set.size > 0 || unset.some((name) => !(name in reserved));
    // Adding this mark must not turn a mere renewal into a write.
    const isMarked =
      isChanged || [loginName, formerOwnerName].some((name) => baseline.snapshot.has(name));
    if (this.#hasHadLogin && isMarked && !owners.areNamed && !baseline.isUnsaved)
      attributes.set(loginName, "");
    const [idleMs, inheritance] = [this.#idleMs, (owner ?? user) ? undefined : this.#inheritance];
    await engine.save(baseline, { attributes, idleMs, owner, inheritance, isWhole });
    this.#isHandedOver = false;
    return isChanged;
  }

  /**
   * Gives the session a new id, for a login or a further step of one. The next save starts it. Without
   * `owner`, a second login may be anybody's, so it keeps only the values that this request has assigned.
   */
  async regenerate(isFurtherStep: boolean): Promise<void> {
    while (this.#renewing !== undefined) await this.#renewing;
    const { engine } = this.#sessions;
    const { areNamed } = engine.owners;
    const wasGuest = areNamed ? this.lastOwner === undefined : this.#isGuest;
    const old = this.#baseline ?? engine.emptyBaseline(this.#named[0] ?? "", "absent");
    const earlier = this.#renewal ?? { old, wasGuest, isFurtherStep };
    const isFurther = isFurtherStep && earlier.isFurtherStep;
    this.#renewal = { ...earlier, newId: randomId(), isFurtherStep: isFurther };
    this.#baseline = undefined;
    [this.#isGuest, this.#hasHadLogin] = [false, true];
    if (areNamed) {
      // The session that this step belongs to is gone, so the step's values are no guest's.
      if (isFurtherStep && !earlier.old.wasStored && earlier.old.id !== "")
        this.#inheritance.lastOwner ??= unknownOwner;
      return;
    }
    // A user whom another store has noted may not be the user of this login.
    this.#inheritance.lastOwner = undefined;
    if (wasGuest || isFurtherStep) return;
    this.#inheritance.strip(this.data);
    this.#isHandedOver = true;
  }

  /**
   * Starts the new id with the values of the old one. If a logout or another user's login has come first,
   * a login keeps only what this request has assigned, and a further step stores nothing. So an old cookie
   * cannot carry its user into a new session.
   */
  async #renew(renewal: Renewal, merges: boolean): Promise<void> {
    const [{ engine }, { old, newId, isFurtherStep }] = [this.#sessions, renewal];
    if (!old.wasStored || !(await this.#carryOver(renewal, merges))) {
      this.#inheritance.strip(this.data);
      const isRefused = isFurtherStep && (old.wasStored || old.isOutdated);
      this.#baseline = isRefused
        ? engine.emptyBaseline(old.id, "replaced")
        : engine.successorOf(old, newId, {});
      if (!isRefused) await this.#write(this.#baseline, this.#baseline);
    }
    this.#renewal = undefined;
    if (!this.isUnsaved) this.#named = this.#named.filter((id) => id !== old.id);
  }

  /** Returns false if the old session's values may not pass. With `merges`, it takes in what parallel requests have saved. */
  async #carryOver({ old, newId, wasGuest }: Renewal, merges: boolean): Promise<boolean> {
    const [{ engine }, { lastOwner }] = [this.#sessions, this];
    const user = engine.owners.of(this.data);
    const keepsValues = !this.#isHandedOver && (!user || (lastOwner ?? user) === user);
    let ifStamp = merges && keepsValues ? old.snapshot.loadedStamp : undefined;
    let parallel: Data | undefined;
    for (let left = limits.loginMergesMax; ; left--) {
      const terms = { needs: wasGuest ? "noLogout" : "user", ifStamp } as const;
      this.#baseline = engine.successorOf(old, newId, terms);
      const result = await this.#write(this.#baseline, old, parallel).catch(ignoreConflict);
      if (result !== undefined) break;
      if (ifStamp === undefined) return false;
      const stored = await engine.load(old.id, undefined);
      // If the session is gone or has had another user, the next attempt is judged without the stamp.
      const isSame = typeof stored === "object" && this.#lastOwnerIn(stored) === lastOwner;
      ifStamp = isSame && left > 0 && stored.stamp !== ifStamp ? stored.stamp : undefined;
      if (isSame) parallel = this.#changesSince(old, stored);
    }
    for (const [name, value] of Object.entries(parallel ?? {})) {
      if (value === undefined) delete this.data[name];
      else assign(this.data, name, value);
    }
    return true;
  }

  #lastOwnerIn(stored: Session): string | undefined {
    const { owners } = this.#sessions.engine;
    const { session: values } = withAttributes(stored.attributes, reserved);
    return owners.areNamed ? lastOwnerOf(stored, owners.of(values)) : undefined;
  }

  /** The values that others have saved and this request has left alone. Undefined stands for a removed one. */
  #changesSince({ snapshot }: Baseline, stored: Session): Data {
    const { session: values, attributes } = withAttributes(stored.attributes, reserved);
    const { set, unset } = snapshot.changesTo(attributes);
    const names = [...set.keys(), ...unset].filter(
      (name) => !(name in reserved) && this.#inheritance.isAsLoaded(this.data, name),
    );
    return Object.fromEntries(
      names.map((name) => [name, set.has(name) ? values[name] : undefined]),
    );
  }

  /** Ends the session, and a login that has just replaced its id. A later save starts a new one. */
  async destroy(): Promise<void> {
    while (this.#renewing !== undefined) await this.#renewing;
    const { engine } = this.#sessions;
    const own = this.#renewal?.old ?? this.#baseline;
    const ownId = own?.wasStored ? own.id : undefined;
    const end = (id: string) => engine.destroy(id, id === ownId ? { reason: "logout" } : undefined);
    await Promise.all([...new Set([...this.#named, ownId ?? []].flat())].map(end));
    this.#named = [];
    this.#baseline = undefined;
    this.#renewal = undefined;
    this.#isHandedOver = false;
    this.#inheritance = new Inheritance();
    this.live({});
  }

  /** Removes all values after `destroy`, so that the new session is a guest's. */
  empty(): void {
    for (const name of Object.keys(this.data)) delete this.data[name];
    [this.#isGuest, this.#hasHadLogin] = [true, false];
  }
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

function withLifetime(
  attributes: Map<string, Attribute>,
  lifetime: Lifetime,
  id: string,
): Map<string, Attribute> {
  const { endMs, idleMs, choice } = lifetime;
  if (endMs !== undefined) attributes.set(endName, endMs);
  if (choice)
    attributes.set(choiceName, attributeOf(choiceName, { ...choice, tag: tagOf(id) }) ?? null);
  return idleMs === undefined ? attributes : attributes.set(idleName, idleMs);
}

/** A cookie that names anything else, such as a lock or a session of another app, is ignored. */
export function isSessionId(value: unknown): value is string {
  return typeof value === "string" && /^[0-9a-f]{48}$/.test(value);
}

function randomId(): string {
  return randomBytes(idBytes).toString("hex");
}
