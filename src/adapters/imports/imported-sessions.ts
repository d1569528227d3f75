import {
  connectRedisPrefix,
  idOfKey,
  importMarkIds,
  importMarksDatabase,
  parseSession,
} from "../../base/import-marks.ts";
import { adoptedName, storeMarkName, stringName } from "../../base/stored-names.ts";
import { type Client, isUnavailable, type Session } from "../../client/connect.ts";
import { ignoreConflict } from "../../client/ignored-errors.ts";
import { countOption } from "../../client/option-values.ts";
import { ackAll, ackLocal } from "../engine/acks.ts";
import type { Namespace } from "../engine/namespace.ts";
import type { Owners } from "../engine/owners.ts";
import type { SourceParts } from "../engine/session-source.ts";
import type { StoreOptions } from "../engine/store-options.ts";
import { limits } from "../limits.ts";

/** Where an import has put the sessions, and a text that changes with each import. */
interface Import {
  readonly prefix: string;
  readonly version: string;
}

type ReadOwnId = () => Promise<Session | undefined>;

/** The sessions that `decoded` has made from a string. */
const fromStrings = new WeakSet<Session>();

/** Whether a loaded session is still one string, into which no changed value can be merged. */
export function isImported(session: Session): boolean {
  return fromStrings.has(session);
}

/**
 * Gives a store the sessions that `import` has copied from a connect-redis with the same prefix and
 * database. Each is one JSON string under its imported key, until a save replaces the string.
 *
 * The store's own id is the id under which the store keeps a session in the sidecar. The import's mark
 * is a separate key, which `import` leaves to show that it has run; see import-marks.ts.
 *
 * The first read adopts the session: it adds the store's prefix (`storeMarkName`) and the session's owner
 * to the record that holds the string. An adoption needs the import's mark. Without that mark, the key
 * may belong to an app that uses the Redis socket, or hold a login that a store up to 0.7.0 has ended.
 *
 * If the imported key is the store's own id, the adoption races with other writes:
 *
 * 1. Request A reads the string.
 * 2. Request B adopts the string, and saves a logout that keeps the id.
 * 3. A's adoption would now bring back the former owner. So it applies only to the version that A
 *    has read, and after a conflict A starts again.
 *
 * Otherwise the adoption also renames the key to the store's own id, which races with other reads:
 *
 * 1. Requests A and B both find nothing under the store's own id.
 * 2. A renames the key.
 * 3. B finds the key gone, or its own rename is refused. Either way B reads the store's own id again,
 *    and finds the session there.
 *
 * The rename also races with a logout:
 *
 * 1. Request A reads the imported key.
 * 2. Request B logs out, and destroys the store's own id, under which nothing is stored yet.
 * 3. A renames the key, which would undo the logout.
 * 4. So B calls `destroyKey`, after which no node can rename the key. Then B destroys the store's own
 *    id again, which ends the session if A's rename came first.
 */
export class ImportedSessions {
  readonly #client: Client;
  readonly #sessions: Namespace;
  readonly #owners: Owners;
  readonly #keyPrefix: string;
  readonly #database: number;
  /** Whether the options alone show that each imported key is the store's own id. */
  readonly #isInPlace: boolean;
  /** Whether the app has said that connect-redis used the sidecar itself, which leaves no mark. */
  readonly #needsNoMark: boolean;
  /** The last answer of `#readImport`, which may have been that there is no import. */
  #lastAnswer: { readonly found: Import | undefined } | undefined;
  /** The import for which `assignOwners` has run or is running. */
  #assignment: { readonly version: string; readonly assigned: Promise<void> } | undefined;

  constructor({ client, sessions, owners }: SourceParts, options: StoreOptions) {
    this.#owners = owners;
    this.#client = client;
    this.#sessions = sessions;
    this.#keyPrefix = String(options.prefix ?? connectRedisPrefix);
    this.#database = countOption("importedDatabase", options.importedDatabase ?? 0, {
      min: 0,
      max: importMarksDatabase,
    });
    this.#isInPlace = this.#database === 0 && this.#keyPrefix === sessions.prefix;
    this.#needsNoMark = this.#isInPlace && Number(options.importedDatabase ?? -1) === 0;
  }

  /** Adopts a session if only the import has it. `stored` is what `read` has just returned. */
  async load(
    id: string,
    stored: Session | undefined,
    read: ReadOwnId,
  ): Promise<Session | undefined> {
    if (stored !== undefined && !(stringName in stored.attributes)) return stored;
    // The store has adopted the string, or saved beside it. So the eviction of the import's mark logs nobody out.
    if (stored?.attributes[storeMarkName] === this.#sessions.prefix) return decoded(stored);
    const key = await this.#keyOf(id);
    // No import can have brought a session with this id.
    if (key === undefined) return undefined;
    const isOwnId = key === this.#sessions.idOf(id);
    // The session can only be under another key, if there is one.
    if (stored === undefined) return isOwnId ? undefined : this.#adoptByRename(key, id, read);
    // The import has put its sessions elsewhere, so this string is another app's.
    if (!isOwnId) return undefined;
    return this.#adoptInPlace(stored, id, read);
  }

  async #adoptInPlace(stored: Session, id: string, read: ReadOwnId): Promise<Session | undefined> {
    const session = decoded(stored);
    // The string is no session of connect-redis.
    if (session === undefined) return undefined;
    // A store up to 0.7.0 has saved its own session beside the string, and that session counts.
    if (!isImported(session)) return session;
    // Without the import's mark, the string may be another app's session or an ended login.
    if ((await this.#findImport()) === undefined) return undefined;
    const adoption = { ...this.#adoptionOf(session), ifStamp: session.stamp, ...ackLocal };
    const patched = await this.#client
      .patch(this.#sessions.idOf(id), adoption)
      .catch(ignoreConflict);
    // Another request has written to the session since the first read.
    if (patched === undefined) return this.load(id, await read(), read);
    return readDecoded(read);
  }

  /** The import's mark needs no check here: `#keyOf` returns such a key only if it finds the mark. */
  async #adoptByRename(key: string, id: string, read: ReadOwnId): Promise<Session | undefined> {
    const session = await this.#readKey(key);
    if (session !== undefined && isImported(session)) {
      // The sidecar runs both in order, so the rename carries the adoption along. A conflict means
      // that a parallel request has stored the session under the store's own id first.
      await Promise.all([
        this.#client.patch(key, { ...this.#adoptionOf(session), ...ackLocal }),
        this.#client.rotate(key, this.#sessions.idOf(id), ackAll).catch(ignoreConflict),
      ]);
    }
    // Even if the key was gone, a parallel request may have renamed it since the first read.
    return readDecoded(read);
  }

  #adoptionOf(session: Session): { set: Record<string, unknown>; owner: string | null } {
    const set = { [storeMarkName]: this.#sessions.prefix, [adoptedName]: true };
    return { set, owner: this.#owners.ofStored(session.attributes) ?? null };
  }

  /**
   * Destroys a session's imported key, and waits for all nodes, so that none renames it from now on.
   * Returns whether the key existed, or undefined if no key can be renamed to this id.
   */
  async destroyKey(id: string): Promise<boolean | undefined> {
    const key = await this.#keyOf(id);
    // No import can have brought a session with this id.
    if (key === undefined) return undefined;
    // The imported key is the store's own id, so nothing renames the key.
    if (key === this.#sessions.idOf(id)) return undefined;
    const found = await this.#sessions.read(key);
    // The key holds something else than a session of connect-redis, so it is another app's.
    if (found !== undefined && !parseSession(found.attributes[stringName])) return undefined;
    // A key that is missing here is destroyed too, since it may be on its way from another node.
    return (await this.#client.destroy(key, ackAll)).applied;
  }

  /** Returns a session with the values and the id that it has after its first read. */
  async asAdopted<S extends Session>(stored: S): Promise<S> {
    const session = { ...stored, ...decoded(stored) };
    const prefix = stringName in stored.attributes ? await this.#prefix() : undefined;
    if (prefix === undefined || !session.id.startsWith(prefix)) return session;
    return { ...session, id: this.#sessions.idOf(session.id.slice(prefix.length)) };
  }

  /** Whether the store's own id of a session still holds the imported string. */
  async isStillString(id: string): Promise<boolean> {
    const stored = await this.#client.get(this.#sessions.idOf(id));
    return stored !== undefined && stringName in stored.attributes;
  }

  async count(): Promise<number> {
    let count = 0;
    if (await this.#findImport()) for await (const _ of this.each()) count += 1;
    return count;
  }

  /** Yields the sessions that the store has not taken over yet, with the prefix removed from their ids. */
  async *each(): AsyncGenerator<Session> {
    const prefix = await this.#prefix();
    for await (const page of this.#pages(prefix)) {
      for (const session of page) yield { ...session, id: session.id.slice(prefix?.length) };
    }
  }

  async clear(): Promise<void> {
    for await (const page of this.#pages(await this.#prefix())) {
      await Promise.all(page.map(({ id }) => this.#client.destroy(id, ackAll)));
    }
  }

  /** Stores the user of each session, once after an import, so that `destroyAll` finds them. */
  async assignOwners(spared: string | undefined): Promise<void> {
    const found = await this.#findImport();
    if (found === undefined) return;
    // The session that is to stay needs the id by which `destroyAll` spares it.
    if (spared) {
      const read = () => this.#sessions.read(this.#sessions.idOf(spared));
      await this.load(spared, await read(), read);
    }
    if (this.#assignment?.version !== found.version) {
      const assigned = this.#assignOwners(found.prefix);
      this.#assignment = { version: found.version, assigned };
      assigned.catch(() => (this.#assignment = undefined));
    }
    await this.#assignment.assigned;
  }

  async #assignOwners(prefix: string): Promise<void> {
    const assign = async (session: Session | undefined): Promise<void> => {
      // The key was destroyed, renamed or replaced after a conflict.
      if (session === undefined) return;
      // An adoption or an earlier call has stored the owner.
      if (session.owner) return;
      const owner = this.#owners.ofStored(session.attributes);
      // Nobody is logged in.
      if (!owner) return;
      const patch = this.#client.patch(session.id, { owner, ifStamp: session.stamp, ...ackLocal });
      // A conflicting write may have changed the user, so the session is read again.
      if (!(await patch.catch(ignoreConflict))) await assign(await this.#readKey(session.id));
    };
    for await (const page of this.#pages(prefix)) await Promise.all(page.map(assign));
  }

  async *#pages(prefix: string | undefined): AsyncGenerator<Session[]> {
    const hasImport = (await this.#findImport()) !== undefined;
    // No import has told where its keys are.
    if (prefix === undefined) return;
    // A store up to 0.7.0 may have saved its session beside a string. Under the empty prefix, the
    // sidecar lists such a record only as a key of Redis, so the keys are read even without an import.
    if (!hasImport && prefix !== "") return;
    for await (const { keys } of this.#sessions.pages(prefix)) {
      const own = keys.filter((key) => this.#isId(key.slice(prefix.length)));
      const found = await Promise.all(own.map((key) => this.#readKey(key)));
      yield found.flatMap((each) => (each && (hasImport || !isImported(each)) ? each : []));
    }
  }

  /** The empty prefix would otherwise cover the keys of every other app and database. */
  #isId(id: string): boolean {
    return this.#keyPrefix !== "" || !/[:#]/.test(id);
  }

  async #readKey(key: string): Promise<Session | undefined> {
    const stored = await this.#sessions.read(key);
    return stored && stringName in stored.attributes ? decoded(stored) : undefined;
  }

  /** Returns the key that an import would have given this session, or undefined if there is none. */
  async #keyOf(id: string): Promise<string | undefined> {
    // Apps pass whatever a cookie held, which may be no text at all.
    if (!this.#sessions.canHold(id)) return undefined;
    // The key would be another app's, or of another database.
    if (!this.#isId(id)) return undefined;
    const prefix = await this.#prefix();
    // No import has left its mark.
    if (prefix === undefined) return undefined;
    // The sidecar holds no key of this length, and would refuse the question.
    if (Buffer.byteLength(prefix + id) > limits.idBytesMax) return undefined;
    return prefix + id;
  }

  async #prefix(): Promise<string | undefined> {
    return this.#isInPlace ? this.#keyPrefix : (await this.#findImport())?.prefix;
  }

  /**
   * While the backing store is down, the sidecar cannot tell whether a mark exists that its memory
   * lacks. The last answer holds then.
   */
  async #findImport(): Promise<Import | undefined> {
    try {
      this.#lastAnswer = { found: await this.#readImport() };
    } catch (error) {
      if (!isUnavailable(error)) throw error;
      // A guess that there is no import would log the imported users out.
      if (this.#lastAnswer === undefined) throw error;
    }
    return this.#lastAnswer.found;
  }

  /**
   * Looks for the import's mark under both ids that it can have. If the sidecar's databases are
   * separate, the id of a key names its database, unless that is 0. If they are shared, the id is the key.
   */
  async #readImport(): Promise<Import | undefined> {
    const ids = importMarkIds(this.#database, this.#keyPrefix);
    const [separate, shared] = await Promise.all(ids.map((id) => this.#client.get(id)));
    const found = separate ?? shared;
    const prefix = idOfKey(separate ? this.#database : 0, this.#keyPrefix);
    if (found === undefined) return this.#needsNoMark ? { prefix, version: "" } : undefined;
    return { prefix, version: String(found.attributes[stringName]) };
  }
}

async function readDecoded(read: ReadOwnId): Promise<Session | undefined> {
  const stored = await read();
  return stored && decoded(stored);
}

/** Unpacks an imported session. Returns a native one as it is, and undefined for any other string. */
export function decoded(stored: Session): Session | undefined {
  if (!(stringName in stored.attributes)) return stored;
  const { [stringName]: text, ...later } = stored.attributes;
  const values = parseSession(text);
  if (values === undefined) return undefined;
  // A store up to 0.7.0 has ignored the string, and has saved its own session beside it.
  if (Object.keys(later).length > 0 && !(adoptedName in later)) return stored;
  const session = { ...stored, attributes: { ...values, ...later } };
  fromStrings.add(session);
  return session;
}
