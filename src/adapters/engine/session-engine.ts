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
import { formerOwnerName, guestValuesName, type Inheritance } from "../login/inheritance.ts";
import { ignoreOutage, type ReplacedId, Rotations } from "../login/rotations.ts";
import { type Attribute, valuesOf } from "./attributes.ts";
import { Baseline, type Changes, type Owner } from "./baseline.ts";
import { type CompanionCookie, Consistency, type Visit } from "./consistency.ts";
import { markName, Namespace, notePrefix, ownCopy } from "./namespace.ts";
import { type OwnerId, ownerIn, ownerTexts } from "./owner-id.ts";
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
  /** The result of `SessionEngine.ownerOf`. */
  readonly owner: Owner | undefined;
  /** Records whose values the session holds, while it has no user. */
  readonly inheritance?: Inheritance | undefined;
  /** Whether the attributes also replace what parallel requests have saved. */
  readonly isWhole?: boolean;
}

const ownerMissingWarning =
  "destroyAll() ends no session of this store, because the store has no owner option: set it to a " +
  "function that returns the user of a session, such as (session) => session.userId";

/**
 * Loads, saves and destroys sessions for the stores of all frameworks. It emits:
 * - `behind` if a browser's earlier write did not arrive in time, so it got this node's version;
 * - `unavailable` if a request continues although its session could not be loaded;
 * - `dropped` if a request continues although its session could not be saved.
 */
export class SessionEngine {
  readonly client: Client;
  readonly consistency: Consistency | undefined;
  /** The option that every save and logout is sent with. A plain touch is sent without it. */
  readonly ack: { readonly ack?: "all" };
  readonly idleMs: number;
  readonly sessions: Namespace;
  readonly rotations: Rotations;
  readonly touches = new RecentTouches();
  outages = new RecentOutages();
  readonly #settings: StoreSettings;
  readonly #events: EventEmitter;
  readonly #turns = new Turns();
  /** The saves and logouts that wait for other nodes, by session. */
  readonly #unconfirmed = new Map<string, Promise<unknown>>();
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
    // A client of 0.1.0, from another copy of this package, would refuse the option.
    const canWait = "increment" in this.client;
    this.ack = settings.consistency === "all" && canWait ? { ack: "all" } : {};
    this.sessions = new Namespace(this.client, settings.prefix);
    this.rotations = new Rotations(this.client, this.sessions, this.ack, settings.loginGraceMs);
    this.idleMs = settings.idleMs;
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
    if (this.#settings.client === undefined) await this.client.close();
  }

  /** Returns the session from the near cache, or undefined if it must be loaded. */
  copyOf(id: string): Session | undefined {
    return this.client.peek(this.sessions.idOf(id), ownCopy);
  }

  load(id: string, visit: Visit | undefined): Promise<Loaded> {
    return this.#load(id, () => this.#read(this.sessions.idOf(id), visit));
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
    if (this.sessions.idOf(id).startsWith(notePrefix)) return "none";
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
    return new Baseline(id, "stored", { attributes, idleMs, owner });
  }

  /** Returns the prefixed result of the `owner` option, or undefined if that option is not set. */
  ownerOf(session: object): Owner | undefined {
    if (this.#settings.owner === undefined) return undefined;
    const owner = ownerIn(session, this.#settings.owner);
    return owner === null ? null : this.sessions.ownerOf(owner);
  }

  /**
   * Stores the attributes that this request has changed. A session that was destroyed meanwhile
   * stays destroyed. Saves of one session run in order, even if the caller does not await them.
   */
  async save(baseline: Baseline, wanted: Wanted): Promise<void> {
    const { id, standing } = baseline;
    const { attributes, idleMs, owner } = wanted;
    baseline.wasSaved = true;
    if (baseline.isUnsaved) {
      if (standing === "lost" && attributes.size > 0) this.#events.emit("dropped");
      return;
    }
    if (this.sessions.mark !== undefined) attributes.set(markName, this.sessions.mark);
    if (!owner) wanted.inheritance?.record(id, attributes);
    const { saving } = baseline;
    const write = (): Promise<unknown> => {
      if (idleMs <= 0) return this.#destroy(id);
      if (baseline.standing !== "stored") return this.#saveNew(baseline, wanted);
      return wanted.isWhole
        ? this.#overwrite(baseline, wanted)
        : this.#saveChanges(baseline, wanted);
    };
    const saved = this.#write(
      id,
      () => this.#turns.take(id, standing === "absent", write),
      "dropped",
    );
    // An earlier save of this request may have sent the changes, and still wait for other nodes.
    baseline.saving = this.#track(id, saved);
    await saved;
    await saving;
  }

  /** Stores a whole session without loading it. Returns false if it was destroyed, and stays so. */
  async replace(id: string, { attributes, idleMs, owner }: Wanted): Promise<boolean> {
    if (this.sessions.mark !== undefined) attributes.set(markName, this.sessions.mark);
    const options = { idleMs, owner: owner ?? undefined, ...this.ack };
    const write = () => this.client.set(this.sessions.idOf(id), valuesOf(attributes), options);
    const { applied } = await this.#turns.take(id, false, write);
    if (applied) this.touches.sent(id, idleMs);
    return applied;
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
      const stored = await client.get(from);
      if (stored === undefined) return;
      await this.rotations.begin(id, guestValuesOf(stored));
      // The copy and its link are written first, so that a logout always finds one of the two ids.
      await client.create(to, stored.attributes, { idleMs, owner: stored.owner });
      await this.rotations.succeed(id, newId, idleMs, !isNew);
      const [last = stored, wasLive] = await Promise.all([client.get(from), this.#destroy(id)]);
      if (!wasLive) return void (await this.#destroy(newId));
      moved = last;
      if (isDeepStrictEqual(last.attributes, stored.attributes)) return;
      // Another request has saved meanwhile. If copying that fails, the new id is still used.
      await client.set(to, last.attributes, { idleMs, owner: last.owner }).catch(ignoreOutage);
    };
    await this.#write(id, () => this.#turns.take(id, false, write));
    return moved;
  }

  /** Destroys a session that the framework will replace, and starts its id's grace period. */
  async retire({ id, standing }: Baseline): Promise<void> {
    if (standing === "stored") await this.#write(id, () => this.rotations.begin(id));
    await this.destroy(id);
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
   * the expiry by less than `touchWindowMs`. So a session may expire early by that much.
   */
  touch(baseline: Baseline, idleMs: number): Promise<void> | undefined {
    const { id } = baseline;
    if (baseline.isUnsaved || (idleMs > 0 && this.touches.skip(id, idleMs))) return undefined;
    const write = (): Promise<unknown> =>
      idleMs <= 0 ? this.#destroy(id) : this.#touch(id, idleMs);
    return this.#write(id, () => this.#turns.take(id, false, write), "dropped");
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
    const ended = this.rotations.conclude(baseline, values, () => {
      try {
        return this.ownerOf(values);
      } catch {
        // The save reports this. Here the error page itself may be ending.
        return undefined;
      }
    });
    if (ended !== undefined) void this.#track(baseline.id, ended);
    return ended;
  }

  /** Destroys all sessions of a user, apart from the one whose id is `except`. */
  async destroyAll(owner: OwnerId, except: string | undefined): Promise<DestroyAllResult> {
    if (this.#settings.owner === undefined) warnOnce(ownerMissingWarning);
    const options = { except: except ? this.sessions.idOf(except) : undefined, ...this.ack };
    const results = await Promise.all(
      ownerTexts(owner).map((text) =>
        this.client.destroyAll({ ...options, owner: this.sessions.ownerOf(text) }),
      ),
    );
    return results.reduce((first, second) => ({
      count: first.count + second.count,
      stamp: second.stamp ?? first.stamp,
      complete: first.complete && second.complete,
    }));
  }

  async #destroy(id: string): Promise<boolean> {
    this.touches.forget(id);
    const result = await this.client.destroy(this.sessions.idOf(id), this.ack);
    this.#noteWrite(id, result);
    return result.applied;
  }

  /** Returns the companion cookie that the response must set, if any. */
  companionCookie(visit: Visit, id: string | undefined): CompanionCookie | undefined {
    const storedId = id === undefined ? undefined : this.sessions.idOf(id);
    return this.consistency?.cookieFor(visit, storedId, Date.now());
  }

  #read(id: string, visit: Visit | undefined): Promise<Session | undefined> {
    const stamps = visit ? (this.consistency?.atLeast(visit, id, Date.now()) ?? []) : [];
    if (visit === undefined || stamps.length === 0) return this.client.get(id, ownCopy);
    return this.#readAll(id, stamps).catch((error: unknown) => {
      if (codeOf(error) !== "SESSIONCAST_BEHIND") throw error;
      visit.isBehind = true;
      this.#events.emit("behind");
      return this.client.get(id, ownCopy);
    });
  }

  /** Waits for each of these writes, and returns the last reply, which includes them all. */
  async #readAll(id: string, stamps: readonly string[]): Promise<Session | undefined> {
    let latest: Session | undefined;
    const reads = stamps.map(async (atLeast) => {
      latest = await this.client.get(id, { atLeast, ...ownCopy });
    });
    await Promise.all(reads);
    return latest;
  }

  /** Stores a session that was not loaded, with all its attributes. */
  async #saveNew(baseline: Baseline, { attributes, idleMs, owner }: Wanted): Promise<void> {
    const { id } = baseline;
    const changes: Changes = { set: attributes, unset: [], owner };
    baseline.standing = "stored";
    baseline.isNew = true;
    baseline.idleMs = idleMs;
    baseline.sent(changes);
    try {
      this.#noteWrite(
        id,
        await this.#create(this.sessions.idOf(id), valuesOf(attributes), idleMs, owner),
      );
      this.touches.sent(id, idleMs);
    } catch (error) {
      baseline.standing = "absent";
      baseline.failed(changes);
      throw error;
    }
    const { regenerated } = baseline;
    if (regenerated === undefined) return;
    await this.rotations.succeed(regenerated.from, id, idleMs, regenerated.isReturningUser);
  }

  async #overwrite(baseline: Baseline, { attributes, idleMs, owner }: Wanted): Promise<void> {
    const { id } = baseline;
    const options = { idleMs, owner: owner ?? undefined, ...this.ack };
    const result = await this.client.set(this.sessions.idOf(id), valuesOf(attributes), options);
    baseline.sent(baseline.changesTo(attributes, owner));
    baseline.idleMs = idleMs;
    baseline.hasEnded = !result.applied;
    this.#noteWrite(id, result);
    this.touches.sent(id, idleMs);
  }

  /** Creates a session. An id that the app chose may already exist, and is then overwritten. */
  async #create(
    id: string,
    values: object,
    idleMs: number,
    owner: Owner | undefined,
  ): Promise<WriteResult> {
    const options = { idleMs, owner: owner ?? undefined, ...this.ack };
    try {
      return await this.client.create(id, values, options);
    } catch (error) {
      if (codeOf(error) !== "SESSIONCAST_CONFLICT") throw error;
    }
    const replaced = await this.client.set(id, values, options);
    // It was destroyed in between, so the id is free.
    if (!replaced.applied) return this.#create(id, values, idleMs, owner);
    return owner === null ? this.client.patch(id, { owner, ...this.ack }) : replaced;
  }

  async #saveChanges(baseline: Baseline, { attributes, idleMs, owner }: Wanted): Promise<void> {
    const { id, idleMs: idleMsBefore } = baseline;
    const changes = baseline.changesTo(attributes, owner);
    const { set, unset } = changes;
    if (set.size === 0 && unset.length === 0 && changes.owner === undefined) {
      const isAlive = await this.#touch(id, idleMs);
      if (!baseline.repeatsCookie) return;
      baseline.hasEnded = !(isAlive ?? (await this.client.get(this.sessions.idOf(id))));
      return;
    }
    baseline.sent(changes);
    baseline.idleMs = idleMs;
    try {
      const storedId = this.sessions.idOf(id);
      const patch = this.client.patch(storedId, { ...changes, set: valuesOf(set), ...this.ack });
      // A patch renews the idle timeout, but only a touch can change its length.
      const isAsLong = idleMs === idleMsBefore;
      const touch = isAsLong ? undefined : this.client.touch(storedId, { idleMs, ...this.ack });
      const [result] = await Promise.all([patch, touch]);
      baseline.hasEnded = !result.applied;
      this.#noteWrite(id, result);
      this.touches.sent(id, idleMs);
    } catch (error) {
      baseline.failed(changes);
      baseline.idleMs = idleMsBefore;
      throw error;
    }
  }

  /** Returns whether the session lives, or undefined if the sidecar was not asked. */
  async #touch(id: string, idleMs: number): Promise<boolean | undefined> {
    if (this.touches.skip(id, idleMs)) return undefined;
    this.touches.sent(id, idleMs);
    try {
      return (await this.client.touch(this.sessions.idOf(id), { idleMs })).applied;
    } catch (error) {
      this.touches.forget(id);
      throw error;
    }
  }

  #noteWrite(id: string, { stamp }: WriteResult): void {
    this.consistency?.noteWrite(this.sessions.idOf(id), stamp);
  }

  /** Registers a write for `unconfirmed`. The result never rejects, as the caller gets errors. */
  #track(id: string, write: Promise<void>): Promise<unknown> | undefined {
    if (this.ack.ack === undefined) return undefined;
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
