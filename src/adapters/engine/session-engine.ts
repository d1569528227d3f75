import type { EventEmitter } from "node:events";
import { isDeepStrictEqual } from "node:util";
import { traceOf } from "../../base/error-trace.ts";
import {
  endName,
  formerOwnerName,
  guestValuesName,
  notePrefix,
  overflowName,
  sinceName,
  storeMarkName,
} from "../../base/stored-names.ts";
import {
  Client,
  type DestroyAllResult,
  isUnavailable,
  type Session,
} from "../../client/connect.ts";
import type { ConnectionEvent } from "../../client/connection.ts";
import { warnOnce } from "../../client/option-values.ts";
import { type Ack, ackAll, ackLocal } from "./acks.ts";
import type { Attribute } from "./attributes.ts";
import type { Baseline, State } from "./baseline.ts";
import { listenWeakly } from "./client-events.ts";
import { type CompanionCookie, Consistency, type Visit } from "./consistency.ts";
import { Cutoff } from "./cutoff.ts";
import { isOver } from "./fixed-end.ts";
import { ignoreOutage } from "./ignored-errors.ts";
import { MaxLifetime } from "./max-lifetime.ts";
import { isMissing, Namespace } from "./namespace.ts";
import { isOwnerId, type OwnerId } from "./owner-id.ts";
import { forCheck, hasGuessedOwner, ownerMarksIn, readRepaired } from "./owner-marks.ts";
import { Owners } from "./owners.ts";
import { RecentOutages } from "./recent-outages.ts";
import { isNeedlessRenewal } from "./renewal.ts";
import { type MissedId, type ReplacedId, Rotations } from "./rotations.ts";
import { OwnSessions, type SessionSource, type SourceWrapper } from "./session-source.ts";
import { SessionWrites, type Wanted } from "./session-writes.ts";
import { Snapshot, unknownOwner } from "./snapshot.ts";
import { readStoreOptions, type StoreOptions, type StoreSettings } from "./store-options.ts";
import { TrackedBaseline } from "./tracked-baseline.ts";
import { Turns } from "./turns.ts";

/** `lost` means that the sidecar was unavailable, and `onUnavailable` lets the request continue. */
export type Loaded = Session | "none" | "lost";

/**
 * Loads, saves and destroys sessions for the stores of all frameworks, and owns their baselines. It
 * keeps the operations on a session in order, and handles outages. `StoreBase` lists its events.
 */
export class SessionEngine {
  readonly client: Client;
  readonly consistency: Consistency | undefined;
  /** The option that every save and logout is sent with. A plain touch is sent without it. */
  readonly ack: Ack;
  readonly idleMs: number;
  readonly merges: boolean;
  readonly sessions: Namespace;
  readonly owners: Owners;
  readonly rotations: Rotations;
  readonly cutoff: Cutoff;
  readonly source: SessionSource;
  /** Undefined without the option `absoluteMs`. */
  readonly maxLifetime: MaxLifetime | undefined;
  outages = new RecentOutages();
  readonly #settings: StoreSettings;
  readonly #events: EventEmitter;
  readonly #writes: SessionWrites;
  readonly #turns = new Turns();
  /** The saves and logouts that wait for other nodes, by session. */
  readonly #unconfirmed = new Map<string, Promise<unknown>>();
  readonly #stopListening: () => void;

  constructor(options: StoreOptions, events: EventEmitter, wrapSource?: SourceWrapper) {
    const settings = readStoreOptions(options);
    this.consistency = settings.consistency === "session" ? new Consistency(options) : undefined;
    this.client = settings.client ?? new Client(settings.clientOptions);
    this.ack = settings.consistency === "all" ? ackAll : ackLocal;
    this.sessions = new Namespace(this.client, settings.prefix);
    this.owners = new Owners(settings.owner, this.sessions);
    this.rotations = new Rotations(this.client, this.sessions, this.ack, settings.loginGraceMs);
    this.cutoff = new Cutoff(this.client);
    this.idleMs = settings.idleMs;
    this.merges = settings.merge;
    const own = new OwnSessions(this, () => events.emit("behind"));
    this.source = wrapSource?.(own, this) ?? own;
    this.maxLifetime = settings.absoluteMs ? new MaxLifetime(settings.absoluteMs, this) : undefined;
    this.#writes = new SessionWrites(this);
    this.#settings = settings;
    this.#events = events;
    this.#stopListening = listenWeakly(this.client, this.#onConnection);
  }

  /** Whether saves and logouts wait for other nodes. */
  get awaitsPeers(): boolean {
    return this.ack === ackAll;
  }

  /** No error handler can take what a listener throws here, and a sidecar's restart must not end the app. */
  readonly #onConnection = (event: ConnectionEvent): void => {
    if (event === "connect") this.outages = new RecentOutages();
    try {
      this.#events.emit(event);
    } catch (error) {
      warnOnce(
        `a listener for the store's "${event}" event must catch its errors: ${traceOf(error)}`,
      );
    }
  };

  /** Detaches from the client, and closes it unless the app supplied it. */
  async close(): Promise<void> {
    this.#stopListening();
    if (this.#settings.client === undefined) await this.client.close();
  }

  /** Returns the session from the near cache, or undefined if it must be loaded. */
  copyOf(id: string): Session | undefined {
    const copy = this.sessions.canHold(id) ? this.source.peek(id) : undefined;
    if (copy === undefined || this.maxLifetime === undefined) return copy;
    return (this.maxLifetime.endOf(id, copy) ?? 0) > Date.now() ? copy : undefined;
  }

  async load(id: string, visit: Visit | undefined): Promise<Loaded> {
    const loaded = await this.#load(id, () => {
      const [loading, { maxLifetime }] = [this.source.load(id, visit), this];
      return maxLifetime ? loading.then((stored) => maxLifetime.admit(id, stored)) : loading;
    });
    if (loaded !== "lost") this.cutoff.loaded(id, loaded === "none" ? undefined : loaded);
    return typeof loaded === "object" && isOver(loaded) ? "none" : loaded;
  }

  /** Loads the session that a cookie names. `replaced` means a login just replaced its id. */
  async loadNamed(id: string, visit: Visit | undefined): Promise<Loaded | "replaced"> {
    const loaded = await this.load(id, visit);
    if (loaded !== "none") return loaded;
    const grace = await this.graceOf(id);
    return typeof grace === "string" ? grace : "replaced";
  }

  /** Whether `load` would find nothing in a store that has neither imports nor `absoluteMs`. */
  async isGone(id: string): Promise<boolean> {
    const read = () => this.client.get(this.sessions.idOf(id), forCheck);
    const found = await this.#load(id, () => readRepaired(read));
    return typeof found === "object" ? isOver(found) : found === "none";
  }

  graceOf(id: string): Promise<ReplacedId | "none" | "lost"> {
    return this.#load(id, () => this.rotations.graceOf(id));
  }

  async #load<T>(id: string, read: () => Promise<T | undefined>): Promise<T | "none" | "lost"> {
    if (!this.sessions.canHold(id) || this.sessions.idOf(id).startsWith(notePrefix)) return "none";
    const startMs = performance.now();
    try {
      const session = await this.#turns.take(id, false, read);
      this.outages.forget(id);
      return session ?? "none";
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      this.outages.note(id, error, startMs);
      if (!this.#settings.continuesInOutage) throw error;
      this.#events.emit("unavailable", error);
      return "lost";
    }
  }

  /** Returns the baseline of a loaded session. `attributes` are those that the app was given. */
  baselineOf(
    id: string,
    loaded: Session,
    attributes: Map<string, Attribute>,
    idleMs: number,
  ): Baseline {
    const { attributes: stored, owner = null } = loaded;
    if (this.sessions.mark !== undefined && stored[storeMarkName] === this.sessions.mark) {
      attributes.set(storeMarkName, this.sessions.mark);
    }
    for (const name of [formerOwnerName, guestValuesName]) {
      if (typeof stored[name] === "string") attributes.set(name, stored[name]);
    }
    const snapshot = new Snapshot({
      loadedStamp: loaded.stamp,
      attributes,
      owner: hasGuessedOwner(loaded) ? unknownOwner : owner,
      ownerMarks: [...ownerMarksIn(loaded).keys()],
      hasOverflow: overflowName in stored,
      since: stored[sinceName],
      idleMs,
      expiresAt: loaded.expiresAt,
      isMergeable: this.source.isMergeable(loaded),
    });
    return new TrackedBaseline(id, "stored", snapshot);
  }

  /** Returns a baseline that knows no content, for a session that was not loaded. */
  emptyBaseline(id: string, state: State): Baseline {
    return new TrackedBaseline(id, state);
  }

  /** Returns the baseline of a session that the framework has begun because it found none. */
  baselineInsteadOf(missed: MissedId | undefined, newId: string): Baseline {
    if (missed !== undefined) this.rotations.noteMissed(missed.id, newId);
    return new TrackedBaseline(newId, missed?.isReplaced ? "replaced" : "absent");
  }

  /** Returns the baseline of the session that replaces a retired one. `loaded` is the request's own. */
  successorOf(old: Baseline, newId: string, loaded: Baseline = old): Baseline {
    const { wasSaved } = TrackedBaseline.of(old);
    const regenerated = this.rotations.regenerationOf(old, wasSaved, newId, loaded);
    return new TrackedBaseline(newId, "absent", undefined, regenerated);
  }

  /** Call this for an attribute that the app does not get, so that saves do not remove it. */
  leaveStored(baseline: Baseline, name: string): void {
    TrackedBaseline.of(baseline).snapshot.forget(name);
  }

  /** Drops all further saves of this request. */
  abandon(baseline: Baseline): void {
    TrackedBaseline.of(baseline).note("abandoned");
  }

  /** Call this in place of `save` if a second load has shown that the session has ended. */
  skipSaveOfEnded(baseline: Baseline): void {
    const tracked = TrackedBaseline.of(baseline);
    tracked.wasSaved = true;
    tracked.noteExists(false);
  }

  /**
   * Ends a session at `endMs` for all readers, but lets this request's save resume it. Rejects with
   * SESSIONCAST_CONFLICT if the session has been written since the read that returned `stored`.
   */
  async suspend(baseline: Baseline, stored: Session, endMs: number): Promise<void> {
    TrackedBaseline.of(baseline).note("suspended");
    const changes = { set: { [endName]: endMs }, ifStamp: stored.stamp, ...ackLocal };
    await this.client.patch(this.sessions.idOf(baseline.id), changes);
  }

  /**
   * Stores a session if this request has changed it. A session that was destroyed meanwhile
   * stays destroyed. Saves of one session run in order, even if the caller does not await them.
   */
  async save(of: Baseline, wanted: Wanted): Promise<void> {
    const baseline = TrackedBaseline.of(of);
    const { id, state } = baseline;
    const { attributes } = wanted;
    baseline.wasSaved = true;
    if (isMissing(id)) return warnOnce("a store's set() saves nothing without an id: pass one");
    if (baseline.isUnsaved) {
      if (state === "lost" && attributes.size > 0) this.#events.emit("dropped");
      return;
    }
    if (this.sessions.mark !== undefined) attributes.set(storeMarkName, this.sessions.mark);
    wanted.inheritance?.record(id, attributes);
    const { saving } = baseline;
    // A creation takes several requests, and so does a save of an imported session.
    const isExclusive = state === "absent" || !baseline.snapshot.isMergeable;
    const limited = this.maxLifetime?.limitSave(baseline, wanted) ?? wanted;
    const write = () => this.#writes.save(baseline, limited);
    const saved = this.#write(id, () => this.#turns.take(id, isExclusive, write), "dropped");
    // An earlier save of this request may have sent the changes, and still wait for other nodes.
    baseline.saving = this.#track(id, saved);
    await saved;
    if (saving !== undefined) await saving;
  }

  /** Stores a whole session without loading it. Returns false if it was destroyed, and stays so. */
  replace(id: string, wanted: Wanted): Promise<boolean> {
    if (this.sessions.mark !== undefined) wanted.attributes.set(storeMarkName, this.sessions.mark);
    return this.#turns.take(id, false, () => this.#writes.replace(id, wanted));
  }

  /**
   * Moves a session to a new id, with what parallel requests have saved.
   * Returns its last content and its new baseline, or undefined if a logout or another login has come
   * first. The client's `rotate` would keep the absolute deadline, which has to count from the login.
   */
  async move(
    baseline: Baseline,
    newId: string,
    guestValuesOf: (stored: Session) => readonly string[],
  ): Promise<{ stored: Session; baseline: Baseline } | undefined> {
    const [{ client, sessions }, { id, isNew }] = [this, baseline];
    const idleMs = baseline.snapshot.idleMs ?? this.idleMs;
    const [from, to] = [sessions.idOf(id), sessions.idOf(newId)];
    let moved: Session | undefined;
    const write = async () => {
      const stored = await readRepaired(() => client.get(from));
      if (stored === undefined) return;
      await this.rotations.begin(id, guestValuesOf(stored));
      // The copy and its link are written first, so that a logout always finds one of the two ids.
      await client.create(to, stored.attributes, { idleMs, owner: stored.owner, ...ackLocal });
      await this.rotations.succeed(id, newId, idleMs, !isNew);
      const [last = stored, wasLive] = await Promise.all([
        client.get(from),
        this.#writes.destroy(id),
      ]);
      if (!wasLive) return void (await this.#writes.destroy(newId));
      moved = last;
      if (isDeepStrictEqual(last.attributes, stored.attributes)) return;
      // Another request has saved meanwhile. If copying that fails, the new id is still used.
      await client
        .set(to, last.attributes, { idleMs, owner: last.owner, ...ackLocal })
        .catch(ignoreOutage);
    };
    await this.#write(id, () => this.#turns.take(id, false, write));
    return moved && { stored: moved, baseline: TrackedBaseline.of(baseline).movedTo(newId) };
  }

  /**
   * Destroys a session that the framework will replace, and starts its id's grace period. The grace
   * is cancelled if the headers are sent by then: the browser cannot get the new id, and must be
   * allowed a new cookie.
   */
  async retire(
    { id, wasStored }: Baseline,
    response?: { readonly headersSent: boolean },
    destroy: () => Promise<unknown> = () => this.destroy(id),
  ): Promise<void> {
    let isOwnGrace = false;
    const begin = async () => (isOwnGrace = await this.rotations.begin(id));
    if (wasStored) await this.#write(id, begin);
    await destroy();
    if (isOwnGrace && response?.headersSent) await this.rotations.cancel(id);
  }

  /** Starts the grace period of an id whose session the framework has already destroyed. */
  retired(id: string): Promise<void> {
    return this.#write(id, () => this.rotations.begin(id), "dropped");
  }

  /** Resolves when the pending saves and logouts of these sessions have finished. */
  unconfirmed(...ids: readonly (string | undefined)[]): Promise<unknown> | undefined {
    let all: Promise<unknown> | undefined;
    for (const id of ids) {
      const writes = id ? this.#unconfirmed.get(id) : undefined;
      if (writes && writes !== all) all = all ? Promise.all([all, writes]) : writes;
    }
    return all;
  }

  /** Renews a session's idle timeout. Returns undefined if nothing needs to be sent. */
  touch(baseline: Baseline, wantedMs: number): Promise<void> | undefined {
    const idleMs = this.maxLifetime?.limitTouch(TrackedBaseline.of(baseline), wantedMs) ?? wantedMs;
    // Another request may have prolonged the lifetime since this one's load, so the next load decides.
    if (idleMs <= 0 && wantedMs > 0) return undefined;
    const { id, snapshot } = baseline;
    if (idleMs > 0 && isNeedlessRenewal(snapshot.expiresAt, Date.now() + idleMs)) return undefined;
    if (baseline.isUnsaved || !this.sessions.canHold(id)) return undefined;
    const write = (): Promise<unknown> =>
      idleMs <= 0
        ? this.#writes.destroy(id)
        : this.#writes.touch(TrackedBaseline.of(baseline), idleMs);
    return this.#write(id, () => this.#turns.take(id, false, write), "dropped");
  }

  /** Finds out whether a session has ended since it was loaded. */
  checkEnded(baseline: Baseline): Promise<void> {
    return this.#writes.checkEnded(TrackedBaseline.of(baseline));
  }

  /** Destroys a session, and any in whose place the framework had begun it. Returns whether it was live. */
  async destroy(id: string): Promise<boolean> {
    let wasLive = false;
    const destroy = (each: string) =>
      this.#turns.take(each, false, () => this.#writes.destroy(each));
    const destroyed = this.#write(id, async () => {
      [wasLive = false] = await Promise.all(this.rotations.withMissedIds(id).map(destroy));
    });
    void this.#track(id, destroyed);
    await destroyed;
    return wasLive;
  }

  /** Destroys a session, its successors, and the other sessions of the same login. */
  async logOut(id: string): Promise<void> {
    await this.destroy(id);
    await this.endRelatives(id);
  }

  endRelatives(id: string): Promise<void> {
    const ended = this.rotations.end(id);
    void this.#track(id, ended);
    return ended;
  }

  /** Call this once the request has filled a regenerated session; see `Rotations.conclude`. */
  conclude(baseline: Baseline, values: object): Promise<void> | undefined {
    const ended = this.rotations.conclude(baseline, values, this.owners);
    if (ended !== undefined) void this.#track(baseline.id, ended);
    return ended;
  }

  /** Destroys all sessions of a user, apart from the one whose id is `except`. */
  async destroyAll(owner: OwnerId, except: string | undefined): Promise<DestroyAllResult> {
    const owners = this.owners.textsOf(owner, "destroyAll()");
    const spared = this.sessions.canHold(except) ? except : undefined;
    const { count, stamp, complete } = await this.source.destroyAll(owners, spared);
    const isUser = count > 0 || isOwnerId(owner);
    if (!isUser) warnOnce("destroyAll() was given no id of a user: pass what owner() returns");
    return { count, stamp, complete: complete && isUser };
  }

  /** Returns the companion cookie that the response must set, if any. */
  companionCookie(visit: Visit, id: string | undefined): CompanionCookie | undefined {
    const storedId = id === undefined ? undefined : this.sessions.idOf(id);
    return this.consistency?.cookieFor(visit, storedId, Date.now());
  }

  /** Registers a write for `unconfirmed`. The result never rejects, as the caller gets errors. */
  #track(id: string, write: Promise<void>): Promise<unknown> | undefined {
    if (!this.awaitsPeers) return undefined;
    const before = this.#unconfirmed.get(id);
    const forget = () => {
      if (this.#unconfirmed.get(id) === all) this.#unconfirmed.delete(id);
    };
    const writes: Promise<unknown> = before ? Promise.allSettled([before, write]) : write;
    const all: Promise<void> = writes.then(forget, forget);
    this.#unconfirmed.set(id, all);
    return all;
  }

  /** Runs a write, and records outages. If it may be `dropped`, `onUnavailable` decides whether an outage fails it. */
  async #write(id: string, write: () => Promise<unknown>, dropped?: "dropped"): Promise<void> {
    const startMs = performance.now();
    try {
      this.outages.check(id);
      await write();
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      this.outages.note(id, error, startMs);
      if (!this.#settings.continuesInOutage || dropped === undefined) throw error;
      this.#events.emit(dropped, error);
    }
  }
}
