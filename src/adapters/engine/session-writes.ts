import type { Client, WriteResult } from "../../client/connect.ts";
import type { Inheritance } from "../login/inheritance.ts";
import type { Rotations } from "../login/rotations.ts";
import { type Ack, ackAll, ackLocal } from "./acks.ts";
import { type Attribute, type Attributes, valuesOf } from "./attributes.ts";
import type { Consistency } from "./consistency.ts";
import { endName } from "./fixed-end.ts";
import { ignoreConflict, ignoreOutage } from "./ignored-errors.ts";
import type { Namespace } from "./namespace.ts";
import { guessedMarkText, isMixed, ownerMarkOf, ownerMarksIn } from "./owner-marks.ts";
import type { Owners } from "./owners.ts";
import { isNeedlessRenewal } from "./renewal.ts";
import type { SessionSource } from "./session-source.ts";
import type { Changes, Owner, Snapshot } from "./snapshot.ts";
import type { TrackedBaseline } from "./tracked-baseline.ts";

/** How a request wants its session to be stored. */
export interface Wanted {
  readonly attributes: Map<string, Attribute>;
  /** The idle timeout. With 0 or less, the session has expired and is destroyed. */
  readonly idleMs: number;
  /** The result of `Owners.toSave`. */
  readonly owner: Owner | undefined;
  /** Given while the session has no user, to record whose values it holds. */
  readonly inheritance?: Inheritance | undefined;
  /** Whether the attributes also replace what parallel requests have saved. */
  readonly isWhole?: boolean | undefined;
  /** Whether a new session also replaces every other that the source has under its id. */
  readonly replacesAll?: boolean;
  /** Whether the owner gets no mark, so that the saves of two users are not kept apart. */
  readonly isUnmarked?: boolean;
  /** Whether the response would resend the cookie. Then even a save without changes checks that the session exists. */
  readonly repeatsCookie?: boolean | undefined;
}

interface Parts {
  readonly client: Client;
  readonly source: SessionSource;
  readonly sessions: Namespace;
  readonly owners: Owners;
  readonly rotations: Rotations;
  readonly consistency: Consistency | undefined;
  readonly ack: Ack;
  readonly merges: boolean;
}

/**
 * The lower half of the engine: chooses the requests to the sidecar that make one write, and records
 * their outcome in the baseline. `SessionEngine` decides when a write runs, and handles its outages.
 */
export class SessionWrites {
  readonly #parts: Parts;
  readonly #client: Client;
  readonly #sessions: Namespace;
  readonly #ack: Ack;

  constructor(parts: Parts) {
    this.#parts = parts;
    this.#client = parts.client;
    this.#sessions = parts.sessions;
    this.#ack = parts.ack;
  }

  save(baseline: TrackedBaseline, wanted: Wanted): Promise<unknown> {
    if (wanted.idleMs <= 0) return this.destroy(baseline.id);
    const write = (isMergeable: boolean) => {
      baseline.snapshot.isMergeable = isMergeable;
      return baseline.wasStored
        ? this.#saveStored(baseline, wanted)
        : this.#saveNew(baseline, wanted);
    };
    return this.#parts.source.save({ baseline, replacesAll: wanted.replacesAll === true, write });
  }

  /** Stores all attributes of a session. Returns false if it was destroyed, and stays so. */
  async replace(id: string, wanted: Wanted, ack = this.#ack): Promise<boolean> {
    const { attributes, idleMs, owner } = wanted;
    const values = this.#markedValuesOf(attributes, wanted);
    const options = { idleMs, owner: owner ?? undefined, ...ack };
    const result = await this.#client.set(this.#sessions.idOf(id), values, options);
    return this.#noteWrite(id, result);
  }

  async touch(baseline: TrackedBaseline, idleMs: number): Promise<void> {
    const [{ id, snapshot }, endMs] = [baseline, Date.now() + idleMs];
    if (isNeedlessRenewal(snapshot.expiresAt, endMs)) return;
    snapshot.expiresAt = endMs;
    try {
      const touch = this.#client.touch(this.#sessions.idOf(id), { idleMs });
      baseline.touching = touch.then(({ applied }) => baseline.noteExists(applied));
      await baseline.touching;
    } catch (error) {
      snapshot.expiresAt = undefined;
      throw error;
    } finally {
      baseline.touching = undefined;
    }
  }

  async checkEnded(baseline: TrackedBaseline): Promise<void> {
    if (baseline.touching !== undefined) return baseline.touching;
    const stored = await this.#client.get(this.#sessions.idOf(baseline.id));
    baseline.noteExists(stored !== undefined);
  }

  /** Returns whether the session was live. */
  async destroy(id: string): Promise<boolean> {
    if (!this.#sessions.canHold(id)) return false;
    return this.#parts.source.destroy(id);
  }

  /** Stores a session that was not loaded, with all its attributes. */
  async #saveNew(baseline: TrackedBaseline, wanted: Wanted): Promise<void> {
    const { id, regenerated } = baseline;
    const { attributes, idleMs, owner } = wanted;
    baseline.note("creating");
    const changes = { set: attributes, unset: [], owner };
    await this.#send(baseline, wanted, changes, () => this.#create(id, wanted)).catch((error) => {
      baseline.note("creationFailed");
      throw error;
    });
    if (regenerated === undefined) return;
    await this.#parts.rotations.succeed(regenerated.from, id, idleMs, regenerated.isReturningUser);
  }

  /** Merges the changes into a stored session if that is safe, and otherwise overwrites the session. */
  #saveStored(baseline: TrackedBaseline, wanted: Wanted): Promise<void> {
    const [{ snapshot }, { owners, merges }] = [baseline, this.#parts];
    // `keepAlive` has suspended the session by storing a fixed end, which this save removes.
    if (baseline.state === "suspended") snapshot.add(endName);
    baseline.note("resumed");
    const changes = snapshot.changesTo(wanted.attributes, wanted.owner);
    if (wanted.isWhole) return this.#overwrite(baseline, wanted, changes, true);
    const isNewOwner = !wanted.isUnmarked && owners.isChanged(snapshot, wanted.owner);
    const canMerge = merges && snapshot.isMergeable;
    if (isNewOwner && canMerge && owners.isUnclaimed(snapshot))
      return this.#claim(baseline, wanted, changes);
    return isNewOwner || (!canMerge && hasValues(changes))
      ? this.#overwrite(baseline, wanted, changes, isNewOwner)
      : this.#saveChanges(baseline, wanted, changes);
  }

  /**
   * Merges the first user into a session, so that what the guest's parallel requests save stays. If
   * another login has come first, the sidecar refuses or mixes the two, and this one replaces all.
   */
  async #claim(baseline: TrackedBaseline, wanted: Wanted, changes: Changes): Promise<void> {
    await this.#saveChanges(baseline, wanted, changes);
    if (baseline.isNew) return;
    const stored = await this.#client.get(this.#sessions.idOf(baseline.id));
    const { ownerMarks } = baseline.snapshot;
    if (stored && ownerMarksIn(stored).some((mark) => !ownerMarks.includes(mark)))
      await this.#overwrite(baseline, wanted, changes, true);
  }

  #overwrite(
    baseline: TrackedBaseline,
    wanted: Wanted,
    changes: Changes,
    isNewOwner: boolean,
  ): Promise<void> {
    const [{ id }, storedId] = [baseline, this.#sessions.idOf(baseline.id)];
    return this.#send(baseline, wanted, changes, async () => {
      const [{ applied: wasLive }, isLive] = await Promise.all([
        this.#client.touch(storedId),
        this.replace(id, wanted, isNewOwner ? ackAll : this.#ack),
      ]);
      baseline.snapshot.isMergeable = true;
      // Unlike a patch, a whole save would start an expired session again.
      if (isLive && !wasLive) await this.destroy(id);
      if (!isLive || !wasLive) return false;
      if (changes.owner === null) await this.#disown(id, wanted);
      if (!isNewOwner || baseline.isNew) return true;
      // A node accepts the previous user's saves until it has this save. Now all nodes have it, so a
      // save that has slipped in shows as a second mark, and is overwritten.
      const stored = await this.#client.get(storedId).catch(ignoreOutage);
      if (stored === undefined || !isMixed(stored)) return true;
      return this.replace(id, { ...wanted, attributes: baseline.snapshot.attributes });
    });
  }

  async #saveChanges(baseline: TrackedBaseline, wanted: Wanted, changes: Changes): Promise<void> {
    const [{ id, snapshot }, { idleMs, owner }] = [baseline, wanted];
    if (changes.set.size === 0 && changes.unset.length === 0 && changes.owner === undefined) {
      await Promise.all([
        this.touch(baseline, idleMs),
        wanted.repeatsCookie && this.checkEnded(baseline),
      ]);
      return;
    }
    const storedId = this.#sessions.idOf(id);
    const set = this.#markedValuesOf(changes.set, wanted);
    const unset = [
      ...changes.unset,
      ...snapshot.ownerMarks.filter((name) => owner !== undefined && !(name in set)),
    ];
    // A session that is not mergeable has a deadline, and no idle timeout yet.
    const hasIdleMs = idleMs === snapshot.idleMs && snapshot.isMergeable;
    const ack = isLaterEnd(snapshot, changes) ? ackLocal : this.#ack;
    await this.#send(baseline, wanted, changes, async () => {
      // A conflict means that the session has another user now, whose whole save wins.
      const patch = this.#client
        .patch(storedId, { set, unset, owner: changes.owner, ...ack })
        .catch(ignoreConflict);
      // A patch renews the idle timeout, but only a touch can change its length.
      const touch = hasIdleMs ? undefined : this.#client.touch(storedId, { idleMs, ...ack });
      const result = touch ? (await Promise.all([patch, touch]))[0] : await patch;
      return result === undefined || this.#noteWrite(id, result);
    });
  }

  /**
   * Records the changes in the snapshot, and runs `write`, which returns whether the session exists.
   * After a failure, the next save sends the changes again.
   */
  async #send(
    baseline: TrackedBaseline,
    { idleMs, owner, isUnmarked }: Wanted,
    changes: Changes,
    write: () => Promise<boolean>,
  ): Promise<void> {
    const { snapshot } = baseline;
    const { ownerMarks, expiresAt } = snapshot;
    const before = { idleMs: snapshot.idleMs, ownerMarks, expiresAt };
    if (owner !== undefined) snapshot.ownerMarks = isUnmarked ? [] : [ownerMarkOf(owner)];
    snapshot.sent(changes);
    snapshot.idleMs = idleMs;
    snapshot.expiresAt = Date.now() + idleMs;
    try {
      baseline.noteExists(await write());
    } catch (error) {
      snapshot.failed(changes);
      Object.assign(snapshot, before);
      throw error;
    }
  }

  /** Creates a session. An id that the app chose may already exist, and is then overwritten. */
  async #create(id: string, wanted: Wanted): Promise<boolean> {
    const { attributes, idleMs, owner } = wanted;
    const options = { idleMs, owner: owner ?? undefined, ...this.#ack };
    const values = this.#markedValuesOf(attributes, wanted);
    const result = await this.#client
      .create(this.#sessions.idOf(id), values, options)
      .catch(ignoreConflict);
    if (result !== undefined) return this.#noteWrite(id, result);
    // If it was destroyed in between, the id is free.
    if (!(await this.replace(id, wanted))) return this.#create(id, wanted);
    if (owner === null) await this.#disown(id, wanted);
    return true;
  }

  /**
   * Removes the stored owner, which a `set` keeps. The patch has a guest's mark, so the sidecar
   * refuses it if a user has logged in since.
   */
  #disown(id: string, wanted: Wanted): Promise<unknown> {
    const changes = { owner: null, set: this.#markedValuesOf(new Map(), wanted), ...this.#ack };
    return this.#client.patch(this.#sessions.idOf(id), changes).catch(ignoreConflict);
  }

  /** Remembers a write for the companion cookie. Returns whether it was applied. */
  #noteWrite(id: string, { applied, stamp }: WriteResult): boolean {
    this.#parts.consistency?.noteWrite(this.#sessions.idOf(id), stamp);
    return applied;
  }

  /** Returns the values to send, with the mark of the session's user. */
  #markedValuesOf(attributes: Attributes, { owner, isUnmarked }: Wanted): Record<string, unknown> {
    const values = valuesOf(attributes);
    if (owner !== undefined && !isUnmarked)
      values[ownerMarkOf(owner)] = this.#parts.owners.areGuessed ? guessedMarkText : true;
    return values;
  }
}

/** Whether the app has changed a value. A request that only renews a session must not overwrite it. */
function hasValues({ set, unset }: Changes): boolean {
  return [...set.keys(), ...unset].some((name) => !/^(?:cookie$|sessioncast\.)/.test(name));
}

/** Whether a save only postpones the session's fixed end. That is a renewal, which waits for no peer. */
function isLaterEnd(snapshot: Snapshot, { set, unset, owner }: Changes): boolean {
  if (set.size !== 1 || unset.length > 0 || owner !== undefined) return false;
  return Number(set.get(endName)) > Number(snapshot.attributes.get(endName));
}
