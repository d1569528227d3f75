import { endName, overflowName, reservedPrefix, sinceName } from "../../base/stored-names.ts";
import type { Client, WriteResult } from "../../client/connect.ts";
import { ignoreConflict, ignoreOutage, ignoreTooLarge } from "../../client/ignored-errors.ts";
import { replace, update } from "../../client/store-calls.ts";
import { limits } from "../limits.ts";
import { type Ack, ackAll, ackLocal } from "./acks.ts";
import { type Attribute, type Attributes, storedValuesOf } from "./attributes.ts";
import type { Regeneration } from "./baseline.ts";
import type { Cutoff } from "./cutoff.ts";
import type { MaxLifetime } from "./max-lifetime.ts";
import type { Namespace } from "./namespace.ts";
import { fitsAttributes, withOverflow } from "./overflow.ts";
import { forCheck, isMixed, ownerMarkOf, ownerMarksIn } from "./owner-marks.ts";
import { isNeedlessRenewal } from "./renewal.ts";
import { type Ending, revocation, type SessionSource, type SourceParts } from "./session-source.ts";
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
  readonly inheritance?:
    | { record(id: string, attributes: Map<string, Attribute>): void }
    | undefined;
  /** Whether the attributes replace whatever is stored, even if none has changed, or the store merges. */
  readonly isWhole?: boolean | undefined;
  /** Whether the app itself has asked for this save, so that it writes even without changes, unless the store merges. */
  readonly isAsked?: boolean | undefined;
  /** Whether the session is still that of its request; see `SessionEngine.revokeOwn`. */
  readonly mayRestart?: boolean | undefined;
  /** Whether a new session also replaces every other that the source has under its id. */
  readonly replacesAll?: boolean;
  /** Whether the attribute `cookie` is the framework's, and so no value of the app. */
  readonly holdsCookie?: true;
  /** Whether the response would resend the cookie. Then even a save without changes checks that the session exists. */
  readonly repeatsCookie?: boolean | undefined;
}

interface Parts extends SourceParts {
  readonly source: SessionSource;
  readonly cutoff: Cutoff;
  readonly merges: boolean;
  readonly maxLifetime: MaxLifetime | undefined;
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
    const { id, regenerated, revokedWith } = baseline;
    // A session that has expired before its first save still ends the one that it replaces.
    if (wanted.idleMs <= 0)
      return this.destroy(baseline.wasStored ? id : (regenerated?.from ?? id));
    if (
      revokedWith &&
      wanted.mayRestart &&
      hasValues(revokedWith.changesTo(wanted.attributes), wanted)
    ) {
      baseline.revokedWith = undefined;
      baseline.note("restarted");
    }
    const write = (isMergeable: boolean) => {
      baseline.snapshot.isMergeable = isMergeable;
      return baseline.wasStored
        ? this.#saveStored(baseline, wanted)
        : this.#saveNew(baseline, wanted);
    };
    return this.#parts.source.save({ baseline, replacesAll: wanted.replacesAll === true, write });
  }

  /** Stores an entry of a key-value store. Returns false if it was destroyed, and stays so. */
  async overwrite(id: string, { attributes, idleMs, owner }: Wanted): Promise<boolean> {
    const options = { idleMs, owner: owner ?? undefined, ...this.#ack };
    const values = storedValuesOf(attributes);
    return this.#noteWrite(id, await this.#client.set(this.#sessions.idOf(id), values, options));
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
    const stored = await this.#client.get(this.#sessions.idOf(baseline.id), forCheck);
    baseline.noteExists(stored !== undefined);
  }

  /** Returns whether the session was live. */
  async destroy(id: string, ending: Ending = revocation): Promise<boolean> {
    if (!this.#sessions.canHold(id)) return false;
    return (await this.#parts.source.destroy(id, ending)).applied;
  }

  /** Stores a session that was not loaded, with all its attributes. */
  async #saveNew(baseline: TrackedBaseline, wanted: Wanted): Promise<void> {
    const [{ regenerated }, { attributes, owner }] = [baseline, wanted];
    baseline.note("creating");
    const changes = { set: attributes, unset: [], owner };
    const write = () =>
      regenerated ? this.#succeed(baseline, wanted, regenerated) : this.#create(baseline, wanted);
    try {
      await this.#send(baseline, wanted, changes, write);
    } catch (error) {
      // The visitor keeps the old id, so the framework's next save must not try again to end it.
      const isGivenUp = regenerated?.terms.isHeld && !regenerated.terms.isEnded;
      baseline.owesConfirmation &&= !isGivenUp;
      baseline.note(isGivenUp ? "abandoned" : "creationFailed");
      throw error;
    }
  }

  /** A save with changes replaces the session, unless the app has asked for merging. */
  #saveStored(baseline: TrackedBaseline, given: Wanted): Promise<void> {
    const [{ snapshot }, { owners, merges }] = [baseline, this.#parts];
    // `keepAlive` has suspended the session by storing a fixed end, which this save removes.
    if (baseline.state === "suspended") snapshot.add(endName);
    baseline.note("resumed");
    const changes = snapshot.changesTo(given.attributes, given.owner);
    if (owners.areNamed && (given.isWhole || owners.isChanged(snapshot, given.owner)))
      return this.#saveForNewUser(baseline, given, changes);
    const isWhole = given.isWhole || (given.isAsked && !merges);
    if (!isWhole && !hasValues(changes, given)) return this.#patch(baseline, given, changes);
    const wanted = withOwner(given, snapshot);
    const all = { ...changes, owner: snapshot.isOwnedBy(wanted.owner) ? undefined : wanted.owner };
    const canMerge = merges && !isWhole && snapshot.isMergeable && !snapshot.hasOverflow;
    return canMerge && fitsAttributes([...given.attributes.keys(), ...changes.unset])
      ? this.#patch(baseline, wanted, all)
      : this.#saveWhole(baseline, wanted, all);
  }

  /** With `owner`, the sidecar refuses this save if the session has another user by now. */
  #saveWhole(baseline: TrackedBaseline, wanted: Wanted, changes: Changes): Promise<void> {
    const ownMark = this.#markOf(wanted);
    const ifMark = ownMark && (baseline.snapshot.ownerMarks[0] ?? ownMark);
    const write = () => this.#update(baseline, wanted, this.#ack, ifMark);
    return this.#send(baseline, wanted, changes, write);
  }

  /**
   * A node accepts the previous user's saves until it has this save. Once all nodes have it, a save
   * that has crossed it shows by its mark, and is overwritten.
   */
  #saveForNewUser(baseline: TrackedBaseline, wanted: Wanted, changes: Changes): Promise<void> {
    const [{ id, snapshot }, ownMark] = [baseline, this.#markOf(wanted)];
    const [loadedMark] = snapshot.ownerMarks;
    const isLogout = wanted.owner === null && this.#parts.owners.isChanged(snapshot, null);
    let isLive = true;
    const isCrossed = async () => {
      const stored = await this.#client
        .get(this.#sessions.idOf(id), forCheck)
        .catch((error) => ignoreOutage(error) ?? null);
      isLive = stored !== undefined;
      // A later save of this request may have changed the user again.
      if (!stored || snapshot.ownerMarks[0] !== ownMark) return false;
      const [mark = ownMark] = ownerMarksIn(stored).keys();
      return isMixed(stored) || (mark !== ownMark && mark === (loadedMark ?? mark));
    };
    return this.#send(baseline, wanted, changes, async () => {
      isLive = await this.#update(baseline, wanted, ackAll);
      for (let left = baseline.isNew ? 0 : limits.userChangeRepeatsMax; left > 0; left--) {
        if (!isLive || !(await isCrossed())) break;
        const latest = { ...wanted, attributes: snapshot.attributes };
        isLive = await this.#update(baseline, latest, ackAll);
      }
      // A login may have taken the user along to a new id.
      if (!isLive && isLogout && !baseline.hasSuccessor)
        await this.destroy(id, { reason: "logout" });
      return isLive;
    });
  }

  /** Replaces a live session, and returns whether there is one. */
  async #update(
    baseline: TrackedBaseline,
    wanted: Wanted,
    ack: Ack,
    ifMark?: string,
  ): Promise<boolean> {
    const [{ id, snapshot }, { idleMs, owner }] = [baseline, wanted];
    const values = this.#wholeValuesOf(baseline, wanted);
    const options = { idleMs, owner: owner ?? undefined, ...ack };
    if (ack === ackAll) baseline.owesConfirmation = false;
    const result = await update(
      this.#client,
      this.#sessions.idOf(id),
      values,
      options,
      ifMark,
    ).catch(ignoreConflict);
    if (result === undefined) return true;
    snapshot.isMergeable = true;
    return this.#noteWrite(id, result);
  }

  /** Sends only the changed attributes, or a touch if there are none. */
  async #patch(baseline: TrackedBaseline, wanted: Wanted, changes: Changes): Promise<void> {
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
    // A session that is not mergeable has a deadline, and no idle timeout yet. A maximum lifetime may have cut the timeout.
    const hasIdleMs =
      idleMs === snapshot.idleMs && snapshot.isMergeable && !this.#parts.maxLifetime;
    const ack = isRenewal(snapshot, changes) ? ackLocal : this.#ack;
    if (ack === ackAll) baseline.owesConfirmation = false;
    const patched = this.#send(baseline, wanted, changes, async () => {
      // A conflict means that the session has another user now, whose whole save wins.
      const patch = this.#client
        .patch(storedId, { set, unset, owner: changes.owner, ...ack })
        .catch(ignoreConflict);
      // A patch renews the idle timeout, but only a touch can change its length.
      const touch = hasIdleMs ? undefined : this.#client.touch(storedId, { idleMs, ...ack });
      const result = touch ? (await Promise.all([patch, touch]))[0] : await patch;
      return result === undefined || this.#noteWrite(id, result);
    });
    // With what parallel requests have added, the session may have too many attributes.
    await patched.catch((error: unknown) => {
      ignoreTooLarge(error);
      return this.#saveWhole(baseline, withOwner(wanted, snapshot), changes);
    });
  }

  /**
   * Records the changes in the snapshot, and runs `write`, which returns whether the session exists.
   * After a failure, the next save sends the changes again.
   */
  async #send(
    baseline: TrackedBaseline,
    wanted: Wanted,
    changes: Changes,
    write: () => Promise<boolean>,
  ): Promise<void> {
    const [{ snapshot }, { idleMs, owner }, mark] = [baseline, wanted, this.#markOf(wanted)];
    const { ownerMarks, expiresAt } = snapshot;
    const before = { idleMs: snapshot.idleMs, ownerMarks, expiresAt };
    if (owner !== undefined) snapshot.ownerMarks = mark === undefined ? [] : [mark];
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

  /** Creates a session in the place of another, and returns whether `logout --all` has let it. */
  async #succeed(
    baseline: TrackedBaseline,
    wanted: Wanted,
    { from, loadedStamp, ifMark, isImported, terms }: Regeneration,
  ): Promise<boolean> {
    const { needs = "nothing", ifStamp, alias, isEnded, isHeld } = terms;
    const ack = isHeld && !isEnded ? ackLocal : this.#ack;
    if (ack === ackAll) baseline.owesConfirmation = false;
    const options = { idleMs: wanted.idleMs, owner: wanted.owner ?? undefined, ack: ack.ack };
    const [id, values] = [this.#sessions.idOf(baseline.id), this.#wholeValuesOf(baseline, wanted)];
    const old = { oldId: this.#sessions.idOf(from), loadedStamp, needs, ifMark, ifStamp, alias };
    const replacing = replace(this.#client, id, values, options, old);
    const result = await (needs === "nothing" ? replacing.catch(ignoreConflict) : replacing);
    // The sidecar has not ended the old id if the app's new id is in use, and never ends an imported key.
    if (!isEnded && (result === undefined || isImported) && (from !== baseline.id || !result))
      await this.destroy(from, { reason: "replacement" });
    return result ? this.#noteWrite(baseline.id, result) : this.#create(baseline, wanted);
  }

  /** Creates a session. An id that the app chose may already exist, and is then overwritten. */
  async #create(baseline: TrackedBaseline, wanted: Wanted): Promise<boolean> {
    const [{ id }, { idleMs, owner }] = [baseline, wanted];
    const options = { idleMs, owner: owner ?? undefined, ...this.#ack };
    const isCutOff = this.#parts.cutoff.hasEnded(this.#client, id);
    if (isCutOff !== undefined && (await isCutOff)) return false;
    const result = await this.#client
      .create(this.#sessions.idOf(id), this.#wholeValuesOf(baseline, wanted), options)
      .catch(ignoreConflict);
    if (result !== undefined) return this.#noteWrite(id, result);
    await this.#parts.maxLifetime?.carryOver(baseline, wanted);
    // If it was destroyed in between, the id is free.
    return (await this.#update(baseline, wanted, this.#ack)) || this.#create(baseline, wanted);
  }

  /** Remembers a write for the companion cookie. Returns whether it was applied. */
  #noteWrite(id: string, { applied, stamp }: WriteResult): boolean {
    this.#parts.consistency?.noteWrite(this.#sessions.idOf(id), stamp);
    return applied;
  }

  /** Returns the attributes to send for a whole session, and notes whether some keys share one. */
  #wholeValuesOf({ snapshot }: TrackedBaseline, wanted: Wanted): object {
    const marked = this.#markedValuesOf(wanted.attributes, wanted);
    if (snapshot.since !== undefined) marked[sinceName] = snapshot.since;
    const values = withOverflow(marked);
    snapshot.hasOverflow ||= overflowName in values;
    return values;
  }

  #markedValuesOf(attributes: Attributes, wanted: Wanted): Record<string, unknown> {
    const [values, mark] = [storedValuesOf(attributes), this.#markOf(wanted)];
    if (mark !== undefined) values[mark] = true;
    return values;
  }

  /** Only a store with `owner` marks its saves with the session's user. */
  #markOf({ owner }: Wanted): string | undefined {
    return this.#parts.owners.areNamed ? ownerMarkOf(owner ?? null) : undefined;
  }
}

/** A store without `owner` keeps an owner that another program has named, and removes a guess. */
function withOwner(wanted: Wanted, { owner }: Snapshot): Wanted {
  return wanted.owner === undefined ? { ...wanted, owner: owner || null } : wanted;
}

/** Whether the app has changed a value. A request that only renews a session must not overwrite it. */
function hasValues({ set, unset }: Changes, { holdsCookie }: Wanted): boolean {
  const names = [...set.keys(), ...unset];
  const isOwn = (name: string) =>
    name.startsWith(reservedPrefix) || (holdsCookie && name === "cookie");
  return !names.every(isOwn) || !fitsAttributes(names);
}

/**
 * Whether a save only postpones the session's fixed end, or records the owner that its values already
 * name. The app has changed nothing then, so the page waits for no peer.
 */
function isRenewal(snapshot: Snapshot, { set, unset }: Changes): boolean {
  if (set.size > 1 || unset.length > 0) return false;
  return set.size === 0 || Number(set.get(endName)) > Number(snapshot.attributes.get(endName));
}
