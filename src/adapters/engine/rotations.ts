import { lru } from "../../base/lru.ts";
import { notePrefix, returnedMarkName } from "../../base/stored-names.ts";
import type { Client, Session } from "../../client/connect.ts";
import { limits } from "../limits.ts";
import { type Ack, ackLocal } from "./acks.ts";
import type { Baseline, Regeneration } from "./baseline.ts";
import { digestOf } from "./digests.ts";
import { ignoreOutage, ignoring } from "./ignored-errors.ts";
import type { Namespace } from "./namespace.ts";
import type { Owners } from "./owners.ts";

/** The state of a replaced id during its grace period. */
export interface ReplacedId {
  /** The live sessions that have succeeded it, directly or indirectly. */
  readonly heirs: readonly Session[];
  /** The digests that `begin` was given. */
  readonly guestValues: readonly unknown[];
}

/** An id that a browser has sent, and for which this node has no session. */
export interface MissedId {
  readonly id: string;
  readonly isReplaced: boolean;
}

const noteOptions = { idleMs: 0, absoluteMs: limits.replacedIdMs, ...ackLocal };
const linkMark = "to ";
/** A login must not fail because another has created the record, or hundreds have filled it. */
const ignoreFullOrTaken = ignoring("SESSIONCAST_CONFLICT", "SESSIONCAST_TOO_LARGE");

/**
 * Tracks which session ids stem from which. An id goes through these states:
 *
 *     live ──begin──► in grace ──graceMs──► replaced ──replacedIdMs──► unknown
 *       └─────────────────┴──────── end ───────┴──────────────────────────┘
 *
 * Only a live id reads or writes a session. A request with an id in grace was probably sent before
 * the login's response arrived, so it must not set a cookie. A logout with a replaced id still ends
 * its heirs.
 *
 * The state is in records beside the sessions, which hold links and no values. The note of a
 * replaced id links to its successors. Two successors of one id, as from a double click, are twins
 * and link to each other, since nobody knows which cookie the browser has kept.
 *
 * Express, Fastify and Koa do not say whether a new id is a login or a logout; see `conclude`.
 */
export class Rotations {
  readonly #client: Client;
  readonly #sessions: Namespace;
  readonly #ack: Ack;
  readonly #graceMs: number;
  /** Maps the id of a newly created session to the id that the browser had sent. */
  readonly #missed = lru<string, { readonly id: string; wasLoaded: boolean }>(
    limits.sessionsRemembered,
  );

  constructor(client: Client, sessions: Namespace, ack: Ack, graceMs: number) {
    this.#client = client;
    this.#sessions = sessions;
    this.#ack = ack;
    this.#graceMs = graceMs;
  }

  /**
   * Starts an id's grace period, or returns false if it has begun. It does not wait for other
   * nodes, since the confirmation of the destroy that follows covers this write too.
   */
  async begin(id: string, guestValues: readonly string[] = []): Promise<boolean> {
    const [noteId, twinsId] = recordsOf(this.#sessions.idOf(id));
    const note = { ...(await this.#client.get(twinsId))?.attributes, guestValues };
    return Boolean(await this.#client.create(noteId, note, noteOptions).catch(ignoreFullOrTaken));
  }

  /** Ends an id's grace period. The sessions that have succeeded it stay. */
  async cancel(id: string): Promise<void> {
    await this.#client
      .destroy(recordsOf(this.#sessions.idOf(id))[0], this.#ack)
      .catch(ignoreOutage);
  }

  /**
   * Records that the framework has begun the session `newId` because it found none under `id`. The
   * app can destroy only the new session. But the missed session may still be replicating from
   * another node, so a logout must end both.
   */
  noteMissed(id: string, newId: string): void {
    if (id !== newId) this.#missed.set(newId, { id, wasLoaded: false });
  }

  /** Records that a request has loaded this session, so that logins stem from its own id. */
  loaded(id: string): void {
    const missed = this.#missed.peek(id);
    if (missed !== undefined) missed.wasLoaded = true;
  }

  /** Returns the id, and the ids in whose place this process has created it. */
  withMissedIds(id: string): string[] {
    const ids = new Set([id]);
    for (const each of ids) ids.add(this.#missed.peek(each)?.id ?? id);
    return [...ids];
  }

  /** Records that `newId` replaces a retired session, which this request may have saved. `loaded` is its own. */
  regenerationOf(old: Baseline, wasSaved: boolean, newId: string, loaded: Baseline): Regeneration {
    // Before Fastify 11.2, a loaded session looks absent once another login has replaced it.
    const missed = old.wasStored ? undefined : this.#missed.peek(old.id);
    const from = missed === undefined || missed.wasLoaded ? old.id : missed.id;
    const isAfterSave = wasSaved && old.regenerated === undefined;
    const isReturningUser = (old.wasStored && !old.isNew) || !!old.regenerated?.isReturningUser;
    const loadedStamp = loaded.snapshot.loadedStamp ?? loaded.regenerated?.loadedStamp;
    this.noteMissed(from, newId);
    return { from, loadedStamp, isAfterSave, isReturningUser, isConcluded: false };
  }

  /** Leaves it to a request's later regeneration to conclude its earlier one too. */
  join({ regenerated: earlier }: Baseline, { regenerated: later }: Baseline): void {
    if (earlier === undefined || later === undefined || earlier.isConcluded) return;
    earlier.isConcluded = true;
    later.isAfterSave = earlier.isAfterSave;
    this.noteMissed(earlier.from, later.from);
  }

  /**
   * Passport, and apps that follow express-session's manual, log out by regenerating the session.
   * Call this once the request has filled the new session. After a logout, the other sessions of the
   * same login are destroyed.
   *
   * An empty new session shows a logout. Logins save the old session first too, so only `owner` can
   * tell a logout that does so and then leaves a value, such as a farewell message. Without `owner`
   * only the grace period ends, since after a logout it would drop the next login form's CSRF token.
   */
  conclude(
    { id, regenerated }: Baseline,
    values: object,
    owners: Owners,
  ): Promise<void> | undefined {
    if (regenerated === undefined || regenerated.isConcluded) return undefined;
    regenerated.isConcluded = true;
    const isEmpty = isBlank(values);
    const mayBeLogout = regenerated.isAfterSave || isEmpty;
    // A save reports an `owner` that throws. Here the error page itself may be ending.
    if (!mayBeLogout || owners.isNamedIn(values)) return undefined;
    if (owners.areNamed || isEmpty) return this.end(regenerated.from, id);
    return this.#endGrace(regenerated.from).catch(ignoreOutage);
  }

  /** Unlike `cancel`, it keeps the links, so that a logout with the old id still ends the heirs. */
  async #endGrace(id: string): Promise<void> {
    const ids = this.withMissedIds(id).filter((each) => this.#sessions.canHold(each));
    const noteIds = ids.map((each) => recordsOf(this.#sessions.idOf(each))[0]);
    const change = { set: { isGraceOver: true }, ...this.#ack };
    await Promise.all(
      noteIds.map((noteId) => this.#client.patch(noteId, change).catch(ignoreFullOrTaken)),
    );
  }

  /** Links a stored session to the one it replaces, and passes on its protection from eviction. */
  async succeed(
    id: string,
    newId: string,
    idleMs: number,
    isReturningUser: boolean,
  ): Promise<void> {
    this.#missed.delete(newId);
    await Promise.all([
      isReturningUser &&
        this.#client.patch(this.#sessions.idOf(newId), { unset: [returnedMarkName], ...ackLocal }),
      this.#link(id, newId, idleMs),
    ]).catch(ignoreOutage);
  }

  async #link(id: string, newId: string, idleMs: number): Promise<void> {
    const [from, to] = [this.#sessions.idOf(id), this.#sessions.idOf(newId)];
    const linked = this.#client.patch(recordsOf(from)[0], { set: linksTo([to]), ...this.#ack });
    // After the confirmation, at least one of two concurrent logins sees the other.
    if (!(await linked.catch(ignoreFullOrTaken))?.applied) return;
    const twins = (await this.#walk(from, to)).heirs.map((heir) => heir.id);
    if (twins.length === 0) return;
    const pairs = [[to, twins] as const, ...twins.map((twin) => [twin, [to]] as const)];
    await Promise.all(pairs.map(([one, others]) => this.#pair(one, others, idleMs)));
  }

  /** Returns undefined unless the id is in grace. A logout of its heirs ends the grace at once. */
  async graceOf(id: string): Promise<ReplacedId | undefined> {
    if (this.#graceMs === 0) return undefined;
    const from = this.#sessions.idOf(id);
    const note = await this.#client.get(recordsOf(from)[0]);
    const ageMs = limits.replacedIdMs - ((note?.expiresAt ?? 0) - Date.now());
    if (note === undefined || note.attributes.isGraceOver || ageMs >= this.#graceMs)
      return undefined;
    const { heirs, isUnderWay } = await this.#walk(from);
    const guestValues = [note.attributes.guestValues].flat();
    return heirs.length > 0 || isUnderWay ? { heirs, guestValues } : undefined;
  }

  /**
   * Destroys the heirs and twins of an id, apart from `except`, and removes the links. Outages are
   * ignored: while the backing store is down, the recent links are still found in memory.
   */
  async end(id: string, except?: string): Promise<void> {
    await Promise.all(
      this.withMissedIds(id).map((each) => this.#end(each, except).catch(ignoreOutage)),
    );
  }

  async #end(id: string, except: string | undefined): Promise<void> {
    if (!this.#sessions.canHold(id)) return;
    const { heirs, records } = await this.#walk(this.#sessions.idOf(id));
    const spared = except === undefined ? undefined : this.#sessions.idOf(except);
    const ended = [...heirs, ...records].filter((each) => each.id !== spared);
    await Promise.all(ended.map((each) => this.#client.destroy(each.id, this.#ack)));
  }

  /** Follows all links from an id, but not to `skipped`. A note without links belongs to a login in progress. */
  async #walk(
    from: string,
    skipped?: string,
  ): Promise<{ heirs: Session[]; records: Session[]; isUnderWay: boolean }> {
    const ids = new Set([from]);
    const [heirs, records]: [Session[], Session[]] = [[], []];
    for (const id of ids) {
      const sought = [...recordsOf(id), ...(id === from ? [] : [id])];
      const [note, twins, heir] = await Promise.all(sought.map((each) => this.#client.get(each)));
      if (heir !== undefined) heirs.push(heir);
      for (const record of [note ?? [], twins ?? []].flat()) {
        records.push(record);
        for (const next of linksIn(record))
          if (next !== skipped && ids.size < limits.relatedIdsMax) ids.add(next);
      }
    }
    return { heirs, records, isUnderWay: records.some((each) => linksIn(each).length === 0) };
  }

  /** Links an id to its twins. An unused twin expires after `idleMs`, and so does the link. */
  async #pair(id: string, twins: readonly string[], idleMs: number): Promise<void> {
    const [, twinsId] = recordsOf(id);
    await this.#client
      .create(twinsId, {}, { idleMs, absoluteMs: 0, ...ackLocal })
      .catch(ignoreFullOrTaken);
    await this.#client
      .patch(twinsId, { set: linksTo(twins), ...this.#ack })
      .catch(ignoreFullOrTaken);
  }
}

/** Returns the ids of the note and of the twins record of a stored id. */
function recordsOf(id: string): [string, string] {
  const noteId = notePrefix + digestOf(id);
  return [noteId, `${noteId}:twins`];
}

function linksTo(ids: readonly string[]): Record<string, string> {
  return Object.fromEntries(ids.map((id) => [linkMark + digestOf(id), id]));
}

function linksIn({ attributes }: Session): string[] {
  return Object.entries(attributes).flatMap(([name, id]) =>
    name.startsWith(linkMark) && typeof id === "string" ? id : [],
  );
}

/** Whether a session holds nothing but its cookie and empty values, such as `passport: {}`. */
function isBlank(values: object): boolean {
  return Object.entries(values).every(([name, value]) => {
    try {
      // Only JSON shows the text of an ObjectId.
      return (
        name === "cookie" || /^(?:undefined|null|false|""|\{\}|\[\])$/.test(JSON.stringify(value))
      );
    } catch {
      return false;
    }
  });
}
