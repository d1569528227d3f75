import type { EventEmitter } from "node:events";
import { traceOf } from "../../base/error-trace.ts";
import { lru } from "../../base/lru.ts";
import {
  endName,
  formerOwnerName,
  guestValuesName,
  notePrefix,
  overflowName,
  sinceName,
  storeMarkName,
} from "../../base/stored-names.ts";
import { listenWeakly } from "../../client/client-events.ts";
import {
  Client,
  type DestroyAllResult,
  isUnavailable,
  type Session,
} from "../../client/connect.ts";
import type { ConnectionEvent } from "../../client/connection.ts";
import { warnOnce } from "../../client/option-values.ts";
import { type Found, isSession } from "../../client/store-calls.ts";
import { limits } from "../limits.ts";
import { type Ack, ackAll, ackLocal } from "./acks.ts";
import type { Attribute } from "./attributes.ts";
import type { Baseline, RegenerationTerms, State } from "./baseline.ts";
import { type CompanionCookie, Consistency, type Visit } from "./consistency.ts";
import { Cutoff } from "./cutoff.ts";
import { isOver } from "./fixed-end.ts";
import { MaxLifetime } from "./max-lifetime.ts";
import { isMissing, Namespace } from "./namespace.ts";
import { isOwnerId, type OwnerId } from "./owner-id.ts";
import { hasGuessedOwner, ownerMarkOf, ownerMarksIn } from "./owner-marks.ts";
import { Owners } from "./owners.ts";
import { RecentOutages } from "./recent-outages.ts";
import { isNeedlessRenewal } from "./renewal.ts";
import {
  type Ending,
  OwnSessions,
  revocation,
  type SessionSource,
  type SourceWrapper,
} from "./session-source.ts";
import { SessionWrites, type Wanted } from "./session-writes.ts";
import { Snapshot, unknownOwner } from "./snapshot.ts";
import { readStoreOptions, type StoreOptions, type StoreSettings } from "./store-options.ts";
import { TrackedBaseline } from "./tracked-baseline.ts";
import { Turns } from "./turns.ts";

/**
 * `replaced` means that the id is in its grace period. `lost` means that the sidecar was unavailable,
 * and `onUnavailable` lets the request continue.
 */
export type Loaded = Session | "none" | "replaced" | "lost";

/** An id that a browser has sent, and for which this node has no session. */
export type MissedId = { readonly id: string; readonly isReplaced: boolean };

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
  readonly cutoff = new Cutoff();
  readonly source: SessionSource;
  /** Undefined without the option `absoluteMs`. */
  readonly maxLifetime: MaxLifetime | undefined;
  outages = new RecentOutages();
  readonly #settings: StoreSettings;
  readonly #events: EventEmitter;
  readonly #writes: SessionWrites;
  /**
   * In whose place each new session was begun. The app can destroy only the new session. But the missed
   * one may still be replicating from another node, so a logout must end both.
   */
  readonly #missed = lru<string, string>(limits.sessionsRemembered);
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

  /** With `renews`, the load also restarts the idle timeout if it can. `touch` then has nothing to send. */
  async load(id: string, visit: Visit | undefined, renews = false): Promise<Loaded> {
    if (!this.sessions.canHold(id) || this.sessions.idOf(id).startsWith(notePrefix)) return "none";
    const startMs = performance.now();
    let found: Found | undefined;
    try {
      found = await this.#turns.take(id, false, () => this.source.load(id, visit, renews));
      if (this.maxLifetime && isSession(found)) found = await this.maxLifetime.admit(id, found);
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      this.outages.note(id, error, startMs);
      if (!this.#settings.continuesInOutage) throw error;
      this.#events.emit("unavailable", error);
      return "lost";
    }
    this.outages.forget(id);
    this.cutoff.loaded(id, isSession(found) ? found : undefined);
    if (isSession(found)) return isOver(found) ? "none" : found;
    const replacedAgoMs = found?.replacedAgoMs ?? Number.POSITIVE_INFINITY;
    return replacedAgoMs < this.#settings.loginGraceMs ? "replaced" : "none";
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
    if (missed && missed.id !== newId) this.#missed.set(newId, missed.id);
    return new TrackedBaseline(newId, missed?.isReplaced ? "replaced" : "absent");
  }

  /** Returns the baseline of a session whose first save ends `old`, and starts the new id in one step. */
  successorOf(old: Baseline, newId: string, given: RegenerationTerms): Baseline {
    const { id, snapshot, wasStored, regenerated: earlier } = old;
    // A session that was never stored has only stood in for the one before it.
    const from = wasStored ? id : (earlier?.from ?? this.#missed.peek(id) ?? id);
    if (!this.sessions.canHold(from)) return new TrackedBaseline(newId, "absent");
    TrackedBaseline.of(old).hasSuccessor = true;
    if (from !== newId) this.#missed.set(newId, from);
    // `confirm` ends the old id once more, so it must differ from the new one.
    const terms =
      given.isHeld && (from === newId || !this.awaitsPeers) ? { ...given, isHeld: false } : given;
    return new TrackedBaseline(newId, "absent", undefined, {
      from,
      loadedStamp: snapshot.loadedStamp ?? earlier?.loadedStamp,
      ifMark: this.owners.areNamed
        ? (snapshot.ownerMarks[0] ?? ownerMarkOf(snapshot.owner))
        : undefined,
      isImported: !snapshot.isMergeable,
      terms,
    });
  }

  /**
   * Call this before a response leaves whose regeneration `isHeld`. It waits for the other nodes to have
   * the end of the old id, and returns undefined if a save has asked for that.
   */
  confirm(of: Baseline): Promise<unknown> | undefined {
    const baseline = TrackedBaseline.of(of);
    const { id, regenerated, owesConfirmation } = baseline;
    if (regenerated === undefined || !owesConfirmation) return undefined;
    baseline.owesConfirmation = false;
    const end = () => this.#writes.destroy(regenerated.from, { reason: "replacement" });
    return this.#write(regenerated.from, () => this.#turns.take(id, false, end));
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
    TrackedBaseline.of(baseline).noteExists(false);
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
    const { id, state, regenerated } = baseline;
    const { attributes } = wanted;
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
    const inTurn = () => this.#turns.take(id, isExclusive, write);
    // A save that also ends an id is never dropped, and fails at once after an outage of that id.
    const ends = state === "absent" && regenerated?.terms.isEnded !== true && regenerated;
    const saved = ends ? this.#write(ends.from, inTurn) : this.#write(id, inTurn, "dropped");
    // An earlier save of this request may have sent the changes, and still wait for other nodes.
    baseline.saving = this.#track(id, saved);
    await saved;
    if (regenerated !== undefined) this.#missed.delete(id);
    // The app may have saved so that it can write to the response by itself.
    if (baseline.owesConfirmation && state !== "absent") await this.confirm(baseline);
    if (saving !== undefined) await saving;
  }

  /** Stores a whole session without loading it. Returns false if it was destroyed, and stays so. */
  overwrite(id: string, wanted: Wanted): Promise<boolean> {
    if (this.sessions.mark !== undefined) wanted.attributes.set(storeMarkName, this.sessions.mark);
    return this.#turns.take(id, false, () => this.#writes.overwrite(id, wanted));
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
  async destroy(id: string, ending: Ending = revocation): Promise<boolean> {
    let wasLive = false;
    const destroy = (each: string, why: Ending) =>
      this.#turns.take(each, false, () => this.#writes.destroy(each, why));
    const destroyed = this.#write(id, async () => {
      // The request has not loaded the missed id, so that id's successors are not its own.
      const missed = this.#missed.peek(id);
      const ofMissed = { ...ending, reason: "revocation" } as const;
      [wasLive] = await Promise.all([destroy(id, ending), missed && destroy(missed, ofMissed)]);
    });
    void this.#track(id, destroyed);
    await destroyed;
    return wasLive;
  }

  /**
   * Destroys a request's own session for the app's `store.destroy`. As in a plain store, that request's
   * save starts the id again if it has other values than `capture` returns now.
   */
  async revokeOwn(of: Baseline, capture: () => Map<string, Attribute>): Promise<unknown> {
    const baseline = TrackedBaseline.of(of);
    let attributes: Map<string, Attribute>;
    try {
      attributes = capture();
    } catch {
      // A value that cannot be stored must not keep a session from ending.
      return this.destroy(of.id);
    }
    const destroy = async () => {
      if (await this.#writes.destroy(of.id)) baseline.revokedWith = new Snapshot({ attributes });
    };
    // The turn is exclusive, since the request may save without waiting for the result.
    const destroyed = this.#write(of.id, () => this.#turns.take(of.id, true, destroy));
    void this.#track(of.id, destroyed);
    return destroyed;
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
