import type { EventEmitter } from "node:events";
import { isDeepStrictEqual } from "node:util";
import { codeOf } from "../../base/error-code.ts";
import { traceOf } from "../../base/error-trace.ts";
import {
  Client,
  type DestroyAllResult,
  isUnavailable,
  type Session,
  type WriteResult,
} from "../../client/connect.ts";
import { warnOnce } from "../../client/option-values.ts";
import { limits } from "../limits.ts";
import { formerOwnerName, guestValuesName, type Inheritance } from "../login/inheritance.ts";
import { ignoreOutage, type ReplacedId, Rotations } from "../login/rotations.ts";
import { type Ack, ackAll, ackLocal } from "./acks.ts";
import { type Attribute, type Attributes, valuesOf } from "./attributes.ts";
import { Baseline, type Changes, type Owner } from "./baseline.ts";
import { type CompanionCookie, Consistency, type Visit } from "./consistency.ts";
import { endName, isOver } from "./fixed-end.ts";
import { ImportedSessions, ignoreConflict, isImported } from "./imported-sessions.ts";
import { isMissing, markName, Namespace, notePrefix, ownCopy, stringName } from "./namespace.ts";
import { isOwnerId, type OwnerId, ownerTexts } from "./owner-id.ts";
import { forRequest, isMixed, ownerMarkOf, ownerMarksIn, readRepaired } from "./owner-marks.ts";
import { Owners } from "./owners.ts";
import { RecentOutages } from "./recent-outages.ts";
import { RecentTouches } from "./recent-touches.ts";
import { sharedClient } from "./shared-client.ts";
import { readStoreOptions, type StoreOptions, type StoreSettings } from "./store-options.ts";
import { Turns } from "./turns.ts";

/** `lost` means that the sidecar was unavailable, and `onUnavailable` lets the request continue. */
export type Loaded = Session | "none" | "lost";

/** The state in which a request wants its session to be stored. */
export interface Wanted {
  readonly attributes: Map<string, Attribute>;
  /** The idle timeout. With 0 or less, the session has expired and is destroyed. */
  readonly idleMs: number;
  /** The result of `Owners.toSave`. */
  readonly owner: Owner | undefined;
  /** Given while the session has no user, to record whose values it holds. */
  readonly inheritance?: Inheritance | undefined;
  /** Whether the attributes also replace what parallel requests have saved. */
  readonly isWhole?: boolean;
  /** Whether the owner gets no mark, so that the saves of two users are not kept apart. */
  readonly isUnmarked?: boolean;
}

const ownerMissingWarning =
  "destroyAll() may miss sessions, because the store has no owner option: set it to a function that " +
  "returns the user of a session, such as (session) => session.userId";

/** Loads, saves and destroys sessions for the stores of all frameworks. `StoreBase` lists its events. */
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
  readonly touches = new RecentTouches(async (id, agoMs) =>
    this.client.touchLate(this.sessions.idOf(id), agoMs),
  );
  /** Only the stores that replace connect-redis have this. */
  imported: ImportedSessions | undefined;
  outages = new RecentOutages();
  readonly #settings: StoreSettings;
  readonly #events: EventEmitter;
  readonly #turns = new Turns();
  /** The saves and logouts that wait for other nodes, by session. */
  readonly #unconfirmed = new Map<string, Promise<unknown>>();
  /** The destroys under way, and whether the app has created a session with that id since. */
  readonly #endings = new Set<{ readonly id: string; isReused: boolean }>();
  readonly #onConnect: () => void;
  readonly #onDisconnect: () => void;

  /**
   * An engine with a "shared" connection needs no `close`, so hot reloading may just drop it. For
   * that it leaves no listeners on its client, and does not emit `connect` and `disconnect`.
   */
  constructor(options: StoreOptions, events: EventEmitter, connection: "own" | "shared" = "own") {
    const settings = readStoreOptions(options);
    this.consistency = settings.consistency === "session" ? new Consistency(options) : undefined;
    const { client, clientOptions } = settings;
    this.client =
      client ?? (connection === "own" ? new Client(clientOptions) : sharedClient(clientOptions));
    this.ack = settings.consistency === "all" ? ackAll : ackLocal;
    this.sessions = new Namespace(this.client, settings.prefix);
    this.owners = new Owners(settings.owner, this.sessions);
    this.rotations = new Rotations(this.client, this.sessions, this.ack, settings.loginGraceMs);
    this.idleMs = settings.idleMs;
    this.merges = settings.merge;
    this.#settings = settings;
    this.#events = events;
    this.#onConnect = () => {
      this.outages = new RecentOutages();
      this.#emitOutsideRequest("connect");
    };
    this.#onDisconnect = () => this.#emitOutsideRequest("disconnect");
    if (connection === "shared") return;
    this.client.on("connect", this.#onConnect);
    this.client.on("disconnect", this.#onDisconnect);
  }

  /** Whether saves and logouts wait for other nodes. */
  get awaitsPeers(): boolean {
    return this.ack === ackAll;
  }

  /** Lets this engine find what `import` has copied from a connect-redis with these options. */
  readImports(options: StoreOptions): void {
    const ownerOf = ({ attributes }: Session) => {
      // The option may call Fastify's `session.get`.
      const values = { ...attributes, get: (name: string) => attributes[name] };
      return (this.owners.isNamedIn(values) && this.owners.of(values)) || undefined;
    };
    this.imported = new ImportedSessions(this.client, this.sessions, options, ownerOf);
  }

  /** No error handler can take what a listener throws here, and a sidecar's restart must not end the app. */
  #emitOutsideRequest(event: "connect" | "disconnect"): void {
    try {
      this.#events.emit(event);
    } catch (error) {
      warnOnce(
        `a listener for the store's "${event}" event must catch its errors: ${traceOf(error)}`,
      );
    }
  }

  /** Detaches from the client, and closes it unless the app supplied it. */
  async close(): Promise<void> {
    this.client.off("connect", this.#onConnect);
    this.client.off("disconnect", this.#onDisconnect);
    await this.touches.flush();
    if (this.#settings.client === undefined) await this.client.close();
  }

  /** Returns the session from the near cache, or undefined if it must be loaded. */
  copyOf(id: string): Session | undefined {
    if (!this.sessions.canHold(id)) return undefined;
    const copy = this.client.peek(this.sessions.idOf(id), ownCopy);
    return copy && (isMixed(copy) || stringName in copy.attributes) ? undefined : copy;
  }

  async load(id: string, visit: Visit | undefined): Promise<Loaded> {
    const read = () => readRepaired(() => this.#read(this.sessions.idOf(id), visit));
    const loaded = await this.#load(id, () => this.imported?.load(id, read) ?? read());
    return typeof loaded === "object" && isOver(loaded) ? "none" : loaded;
  }

  /** Loads the session that a cookie names. `replaced` means a login just replaced its id. */
  async loadNamed(id: string, visit: Visit | undefined): Promise<Loaded | "replaced"> {
    const loaded = await this.load(id, visit);
    if (loaded !== "none") return loaded;
    const grace = await this.graceOf(id);
    return typeof grace === "string" ? grace : "replaced";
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
    const { attributes: stored, owner } = loaded;
    if (this.sessions.mark !== undefined && stored[markName] === this.sessions.mark) {
      attributes.set(markName, this.sessions.mark);
    }
    for (const name of [formerOwnerName, guestValuesName]) {
      if (typeof stored[name] === "string") attributes.set(name, stored[name]);
    }
    const baseline = new Baseline(id, "stored", { attributes, idleMs, owner });
    baseline.ownerMarks = ownerMarksIn(loaded);
    baseline.expiresAt = loaded.expiresAt;
    baseline.isImported = isImported(loaded);
    return baseline;
  }

  /**
   * Stores the attributes that this request has changed. A session that was destroyed meanwhile
   * stays destroyed. Saves of one session run in order, even if the caller does not await them.
   */
  async save(baseline: Baseline, given: Wanted): Promise<void> {
    const { id, standing } = baseline;
    const { attributes, idleMs } = given;
    baseline.wasSaved = true;
    if (isMissing(id)) return warnOnce("a store's set() saves nothing without an id: pass one");
    if (baseline.isUnsaved) {
      if (standing === "lost" && attributes.size > 0) this.#events.emit("dropped");
      return;
    }
    if (this.sessions.mark !== undefined) attributes.set(markName, this.sessions.mark);
    given.inheritance?.record(id, attributes);
    const wanted = this.#withRoom(given);
    const { saving } = baseline;
    const write = (): Promise<unknown> => {
      if (idleMs <= 0) return this.#destroy(id);
      if (baseline.standing !== "stored") return this.#saveNew(baseline, wanted);
      if (baseline.isSuspended) baseline.resume(endName);
      const changes = baseline.changesTo(attributes, wanted.owner);
      if (wanted.isWhole) return this.#overwrite(baseline, wanted, changes, true);
      const isNewOwner = !wanted.isUnmarked && this.owners.isChanged(baseline, wanted.owner);
      const canMerge = this.merges && !baseline.isImported;
      if (isNewOwner && canMerge && this.owners.isUnclaimed(baseline))
        return this.#claim(baseline, wanted, changes);
      return isNewOwner || (!canMerge && hasValues(changes))
        ? this.#overwrite(baseline, wanted, changes, isNewOwner)
        : this.#saveChanges(baseline, wanted, changes);
    };
    // If a parallel request has saved an imported session, a whole save could undo its logout.
    const work = baseline.isImported ? () => this.#checkImported(baseline).then(write) : write;
    const saved = this.#write(
      id,
      () => this.#turns.take(id, standing === "absent" || baseline.isImported, work),
      "dropped",
    );
    // An earlier save of this request may have sent the changes, and still wait for other nodes.
    baseline.saving = this.#track(id, saved);
    await saved;
    await saving;
  }

  async #checkImported(baseline: Baseline): Promise<void> {
    // Another node's rename of the same key would undo the save.
    await this.imported?.destroyKey(baseline.id);
    const stored = await this.client.get(this.sessions.idOf(baseline.id));
    baseline.isImported = stored !== undefined && stringName in stored.attributes;
  }

  /** Stores a whole session without loading it. Returns false if it was destroyed, and stays so. */
  replace(id: string, wanted: Wanted): Promise<boolean> {
    if (this.sessions.mark !== undefined) wanted.attributes.set(markName, this.sessions.mark);
    return this.#turns.take(id, false, () => this.#replace(id, wanted));
  }

  /**
   * Moves a session to a new id, with what parallel requests have saved, and returns what it held.
   * Returns undefined if a logout or another login has come first. The client's `rotate` would keep
   * the absolute deadline, which has to count from the login.
   */
  async move(
    { id, isNew, idleMs = this.idleMs }: Baseline,
    newId: string,
    guestValuesOf: (stored: Session) => readonly string[],
  ): Promise<Session | undefined> {
    const { client, sessions } = this;
    const [from, to] = [sessions.idOf(id), sessions.idOf(newId)];
    let moved: Session | undefined;
    const write = async () => {
      const stored = await readRepaired(() => client.get(from));
      if (stored === undefined) return;
      await this.rotations.begin(id, guestValuesOf(stored));
      // The copy and its link are written first, so that a logout always finds one of the two ids.
      await client.create(to, stored.attributes, { idleMs, owner: stored.owner, ...ackLocal });
      await this.rotations.succeed(id, newId, idleMs, !isNew);
      const [last = stored, wasLive] = await Promise.all([client.get(from), this.#destroy(id)]);
      if (!wasLive) return void (await this.#destroy(newId));
      moved = last;
      if (isDeepStrictEqual(last.attributes, stored.attributes)) return;
      // Another request has saved meanwhile. If copying that fails, the new id is still used.
      await client
        .set(to, last.attributes, { idleMs, owner: last.owner, ...ackLocal })
        .catch(ignoreOutage);
    };
    await this.#write(id, () => this.#turns.take(id, false, write));
    return moved;
  }

  /**
   * Destroys a session that the framework will replace, and starts its id's grace period. The grace
   * is cancelled if the headers are sent by then: the browser cannot get the new id, and must be
   * allowed a new cookie.
   */
  async retire(
    { id, standing }: Baseline,
    response?: { readonly headersSent: boolean },
    destroy: () => Promise<unknown> = () => this.destroy(id),
  ): Promise<void> {
    let isOwnGrace = false;
    const begin = async () => (isOwnGrace = await this.rotations.begin(id));
    if (standing === "stored") await this.#write(id, begin);
    await destroy();
    if (isOwnGrace && response?.headersSent) await this.rotations.cancel(id);
  }

  /** Starts the grace period of an id whose session the framework has already destroyed. */
  retired(id: string): Promise<void> {
    return this.#write(id, () => this.rotations.begin(id), "dropped");
  }

  /** Resolves when the pending saves and logouts of these sessions have finished. */
  unconfirmed(...ids: readonly (string | undefined)[]): Promise<unknown> | undefined {
    const writes = ids.flatMap((id) => (id && this.#unconfirmed.get(id)) || []);
    return writes.length === 0 ? undefined : Promise.all(writes);
  }

  /**
   * Renews a session's idle timeout. The touch is skipped, and undefined returned, if it would move
   * the expiry by less than `touchWindowMs`; see `RecentTouches`.
   */
  touch(baseline: Baseline, idleMs: number): Promise<void> | undefined {
    const { id } = baseline;
    if (baseline.isUnsaved || (idleMs > 0 && this.touches.skip(id, idleMs))) return undefined;
    if (!this.sessions.canHold(id)) return undefined;
    const write = (): Promise<unknown> =>
      idleMs <= 0 ? this.#destroy(id) : this.#touch(baseline, idleMs);
    return this.#write(id, () => this.#turns.take(id, false, write), "dropped");
  }

  /** Finds out whether a session has ended since it was loaded. */
  async checkEnded(baseline: Baseline): Promise<void> {
    if (baseline.touching !== undefined) return baseline.touching;
    baseline.hasEnded = !(await this.client.get(this.sessions.idOf(baseline.id)));
  }

  /** Destroys a session, and the one that the browser had named. Returns whether it was live. */
  async destroy(id: string): Promise<boolean> {
    let wasLive = false;
    const destroy = (each: string) => this.#turns.take(each, false, () => this.#destroy(each));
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
    // A save reports an `owner` that throws. Here the error page itself may be ending.
    const ended = this.rotations.conclude(baseline, values, () => this.owners.isNamedIn(values));
    if (ended !== undefined) void this.#track(baseline.id, ended);
    return ended;
  }

  /** Destroys all sessions of a user, apart from the one whose id is `except`. */
  async destroyAll(owner: OwnerId, except: string | undefined): Promise<DestroyAllResult> {
    const { areGuessed } = this.owners;
    if (areGuessed) warnOnce(ownerMissingWarning);
    const kept = this.sessions.canHold(except) ? this.sessions.idOf(except) : undefined;
    const texts = ownerTexts(owner);
    const knowsOwners = await this.#assignImportedOwners(except);
    const results = await Promise.all(
      texts.map((text) =>
        this.client.destroyAll({ except: kept, owner: this.sessions.ownerOf(text), ...this.ack }),
      ),
    );
    const count = results.reduce((sum, each) => sum + each.count, 0);
    const isUser = count > 0 || isOwnerId(owner);
    if (!isUser) warnOnce("destroyAll() was given no id of a user: pass what owner() returns");
    const { stamp } = results.findLast((each) => each.stamp) ?? {};
    return {
      count,
      stamp,
      complete: isUser && knowsOwners && !areGuessed && results.every((each) => each.complete),
    };
  }

  /** Returns false after an outage, which must not keep `destroyAll` from ending the other sessions. */
  async #assignImportedOwners(except: string | undefined): Promise<boolean> {
    if (this.imported === undefined) return true;
    try {
      await this.imported.assignOwners(this.sessions.canHold(except) ? except : undefined);
      return true;
    } catch (error) {
      return ignoreOutage(error) ?? false;
    }
  }

  async #destroy(id: string): Promise<boolean> {
    if (!this.sessions.canHold(id)) return false;
    this.touches.forget(id);
    const destroy = async () =>
      this.#noteWrite(id, await this.client.destroy(this.sessions.idOf(id), this.ack));
    const ending = { id, isReused: false };
    this.#endings.add(ending);
    try {
      const wasLive = await destroy();
      const destroying = this.imported?.destroyKey(id);
      const wasImported = await (wasLive ? destroying?.catch(ignoreOutage) : destroying);
      // Another request may have renamed the imported key after the first destroy.
      if (wasImported !== undefined && !ending.isReused) await destroy();
      return wasLive || wasImported === true;
    } finally {
      this.#endings.delete(ending);
    }
  }

  /** Returns the companion cookie that the response must set, if any. */
  companionCookie(visit: Visit, id: string | undefined): CompanionCookie | undefined {
    const storedId = id === undefined ? undefined : this.sessions.idOf(id);
    return this.consistency?.cookieFor(visit, storedId, Date.now());
  }

  #read(id: string, visit: Visit | undefined): Promise<Session | undefined> {
    const stamps =
      visit && !visit.isBehind ? (this.consistency?.atLeast(visit, id, Date.now()) ?? []) : [];
    if (visit === undefined || stamps.length === 0) return this.client.get(id, forRequest);
    return this.#readAll(id, stamps).catch((error: unknown) => {
      if (codeOf(error) !== "SESSIONCAST_BEHIND") throw error;
      visit.isBehind = true;
      this.#events.emit("behind");
      return this.client.get(id, forRequest);
    });
  }

  /** Waits for each of these writes, and returns the last reply, which includes them all. */
  async #readAll(id: string, stamps: readonly string[]): Promise<Session | undefined> {
    let latest: Session | undefined;
    const reads = stamps.map(async (atLeast) => {
      latest = await this.client.get(id, { atLeast, ...forRequest });
    });
    await Promise.all(reads);
    return latest;
  }

  /** Stores a session that was not loaded, with all its attributes. */
  async #saveNew(baseline: Baseline, wanted: Wanted): Promise<void> {
    const { id, regenerated } = baseline;
    const { attributes, idleMs, owner } = wanted;
    baseline.standing = "stored";
    baseline.isNew = true;
    for (const ending of this.#endings) ending.isReused ||= ending.id === id;
    const changes = { set: attributes, unset: [], owner };
    await this.#send(baseline, wanted, changes, () => this.#create(id, wanted)).catch((error) => {
      baseline.standing = "absent";
      throw error;
    });
    if (regenerated === undefined) return;
    await this.rotations.succeed(regenerated.from, id, idleMs, regenerated.isReturningUser);
  }

  /** A guessed owner and its mark take two attributes. They give way if the app needs the room. */
  #withRoom(wanted: Wanted): Wanted {
    const isFull = wanted.attributes.size > limits.attributesPerSessionMax - 2;
    if (!isFull || !this.owners.areGuessed || wanted.owner === undefined) return wanted;
    return { ...wanted, owner: null, isUnmarked: true };
  }

  /**
   * Merges the first user into a session, so that what the guest's parallel requests save stays. If
   * another login has come first, the sidecar refuses or mixes the two, and this one replaces all.
   */
  async #claim(baseline: Baseline, wanted: Wanted, changes: Changes): Promise<void> {
    await this.#saveChanges(baseline, wanted, changes);
    if (baseline.isNew) return;
    const stored = await this.client.get(this.sessions.idOf(baseline.id));
    if (stored && ownerMarksIn(stored).some((mark) => !baseline.ownerMarks.includes(mark)))
      await this.#overwrite(baseline, wanted, changes, true);
  }

  #overwrite(
    baseline: Baseline,
    wanted: Wanted,
    changes: Changes,
    isNewOwner: boolean,
  ): Promise<void> {
    const [{ id }, storedId] = [baseline, this.sessions.idOf(baseline.id)];
    return this.#send(baseline, wanted, changes, async () => {
      const [{ applied: wasLive }, isLive] = await Promise.all([
        this.client.touch(storedId),
        this.#replace(id, wanted, isNewOwner ? ackAll : this.ack),
      ]);
      baseline.isImported = false;
      // Unlike a patch, a whole save would start an expired session again.
      if (isLive && !wasLive) await this.#destroy(id);
      if (!isLive || !wasLive) return false;
      if (changes.owner === null) await this.#disown(id, wanted);
      if (!isNewOwner || baseline.isNew) return true;
      // A node accepts the previous user's saves until it has this one. Now all nodes have it, so a
      // save that has slipped in shows as a second mark, and is overwritten.
      const stored = await this.client.get(storedId).catch(ignoreOutage);
      if (stored === undefined || !isMixed(stored)) return true;
      return this.#replace(id, { ...wanted, attributes: baseline.attributes });
    });
  }

  async #saveChanges(baseline: Baseline, wanted: Wanted, changes: Changes): Promise<void> {
    const [{ id, ownerMarks }, { idleMs, owner }] = [baseline, wanted];
    if (changes.set.size === 0 && changes.unset.length === 0 && changes.owner === undefined) {
      await Promise.all([
        this.#touch(baseline, idleMs),
        baseline.repeatsCookie && this.checkEnded(baseline),
      ]);
      return;
    }
    const storedId = this.sessions.idOf(id);
    const set = markedValuesOf(changes.set, wanted);
    const unset = [
      ...changes.unset,
      ...ownerMarks.filter((name) => owner !== undefined && !(name in set)),
    ];
    // An imported session has a deadline, and no idle timeout yet.
    const isAsLong = idleMs === baseline.idleMs && !baseline.isImported;
    await this.#send(baseline, wanted, changes, async () => {
      const patch = this.client.patch(storedId, { ...changes, set, unset, ...this.ack });
      // A patch renews the idle timeout, but only a touch can change its length.
      const touch = isAsLong ? undefined : this.client.touch(storedId, { idleMs, ...this.ack });
      // A conflict means that the session has another user now, whose whole save wins.
      const [result] = await Promise.all([patch.catch(ignoreConflict), touch]);
      return result === undefined || this.#noteWrite(id, result, idleMs);
    });
  }

  /**
   * Updates the baseline for `write`, and reverts it on failure. `write` returns whether the
   * session lives.
   */
  async #send(
    baseline: Baseline,
    { idleMs, owner, isUnmarked }: Wanted,
    changes: Changes,
    write: () => Promise<boolean>,
  ): Promise<void> {
    const before = { idleMs: baseline.idleMs, ownerMarks: baseline.ownerMarks };
    if (owner !== undefined) baseline.ownerMarks = isUnmarked ? [] : [ownerMarkOf(owner)];
    baseline.sent(changes);
    baseline.idleMs = idleMs;
    try {
      baseline.hasEnded = !(await write());
    } catch (error) {
      baseline.failed(changes);
      Object.assign(baseline, before);
      throw error;
    }
  }

  /** Creates a session. An id that the app chose may already exist, and is then overwritten. */
  async #create(id: string, wanted: Wanted): Promise<boolean> {
    const { attributes, idleMs, owner } = wanted;
    const options = { idleMs, owner: owner ?? undefined, ...this.ack };
    const values = markedValuesOf(attributes, wanted);
    const result = await this.client
      .create(this.sessions.idOf(id), values, options)
      .catch(ignoreConflict);
    if (result !== undefined) return this.#noteWrite(id, result, idleMs);
    // If it was destroyed in between, the id is free.
    if (!(await this.#replace(id, wanted))) return this.#create(id, wanted);
    if (owner === null) await this.#disown(id, wanted);
    return true;
  }

  async #replace(id: string, wanted: Wanted, ack = this.ack): Promise<boolean> {
    const { attributes, idleMs, owner } = wanted;
    const values = markedValuesOf(attributes, wanted);
    const options = { idleMs, owner: owner ?? undefined, ...ack };
    return this.#noteWrite(
      id,
      await this.client.set(this.sessions.idOf(id), values, options),
      idleMs,
    );
  }

  /**
   * Removes the stored owner, which a `set` keeps. The patch has a guest's mark, so the sidecar
   * refuses it if a user has logged in since.
   */
  #disown(id: string, wanted: Wanted): Promise<unknown> {
    const changes = { owner: null, set: markedValuesOf(new Map(), wanted), ...this.ack };
    return this.client.patch(this.sessions.idOf(id), changes).catch(ignoreConflict);
  }

  async #touch(baseline: Baseline, idleMs: number): Promise<void> {
    const { id } = baseline;
    if (this.touches.skip(id, idleMs)) return;
    this.touches.sent(id, idleMs);
    try {
      const touch = this.client.touch(this.sessions.idOf(id), { idleMs });
      baseline.touching = touch.then(({ applied }) => {
        baseline.hasEnded = !applied;
      });
      await baseline.touching;
    } catch (error) {
      this.touches.forget(id);
      throw error;
    } finally {
      baseline.touching = undefined;
    }
  }

  /** Returns whether the write was applied. */
  #noteWrite(id: string, { applied, stamp }: WriteResult, idleMs?: number): boolean {
    this.consistency?.noteWrite(this.sessions.idOf(id), stamp);
    if (applied && idleMs !== undefined) this.touches.sent(id, idleMs);
    return applied;
  }

  /** Registers a write for `unconfirmed`. The result never rejects, as the caller gets errors. */
  #track(id: string, write: Promise<void>): Promise<unknown> | undefined {
    if (!this.awaitsPeers) return undefined;
    const all = Promise.allSettled([this.#unconfirmed.get(id), write]).then(() => {
      if (this.#unconfirmed.get(id) === all) this.#unconfirmed.delete(id);
    });
    this.#unconfirmed.set(id, all);
    return all;
  }

  /** Runs a write, and records outages. With `dropped`, `onUnavailable` may hide a failure. */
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

/** Returns the values to send, with the mark of the session's user. */
function markedValuesOf(
  attributes: Attributes,
  { owner, isUnmarked }: Wanted,
): Record<string, unknown> {
  const values = valuesOf(attributes);
  if (owner !== undefined && !isUnmarked) values[ownerMarkOf(owner)] = true;
  return values;
}

/** Whether the app has changed a value. A request that only renews a session must not overwrite it. */
function hasValues({ set, unset }: Changes): boolean {
  return [...set.keys(), ...unset].some((name) => !/^(?:cookie$|sessioncast\.)/.test(name));
}
