import { codeOf } from "../../base/error-code.ts";
import {
  connectRedisPrefix,
  idOfKey,
  importMarkIds,
  importMarksDatabase,
  parseSession,
} from "../../base/import-marks.ts";
import { type Client, isUnavailable, type Session } from "../../client/connect.ts";
import { countOption } from "../../client/option-values.ts";
import { limits } from "../limits.ts";
import { adoptedName, markName, type Namespace, stringName } from "./namespace.ts";
import type { StoreOptions } from "./store-options.ts";

/** Where an import has put the sessions, and a text that changes with each import. */
interface Source {
  readonly prefix: string;
  readonly version: string;
}

type OwnerOf = (session: Session) => string | undefined;

/** The sessions that `decoded` has made from a string. */
const fromStrings = new WeakSet<Session>();

/** Whether a loaded session is still one string, into which no changed value can be merged. */
export function isImported(session: Session): boolean {
  return fromStrings.has(session);
}

/**
 * Gives a store the sessions that `import` has copied from a connect-redis with the same prefix and
 * database. Each is a JSON string until a save replaces it. The first read adopts it, and renames
 * it if its key differs from the store's id. That needs the import's mark: such a key may otherwise
 * belong to an app that uses the Redis socket, or hold a login that a store up to 0.7.0 has ended.
 */
export class ImportedSessions {
  readonly #client: Client;
  readonly #sessions: Namespace;
  readonly #ack: { readonly ack?: "all" };
  readonly #ownerOf: OwnerOf;
  readonly #keyPrefix: string;
  readonly #database: number;
  readonly #isInPlace: boolean;
  /** Whether the app has said that connect-redis used the sidecar itself, which leaves no mark. */
  readonly #needsNoMark: boolean;
  #last: { readonly source: Source | undefined } | undefined;
  #owners: { readonly version: string; readonly assigned: Promise<void> } | undefined;

  constructor(
    client: Client,
    sessions: Namespace,
    ack: { readonly ack?: "all" },
    options: StoreOptions,
    ownerOf: OwnerOf,
  ) {
    this.#ownerOf = ownerOf;
    this.#client = client;
    this.#sessions = sessions;
    this.#ack = ack;
    this.#keyPrefix = String(options.prefix ?? connectRedisPrefix);
    this.#database = countOption("importedDatabase", options.importedDatabase ?? 0, {
      min: 0,
      max: importMarksDatabase,
    });
    this.#isInPlace = this.#database === 0 && this.#keyPrefix === sessions.prefix;
    this.#needsNoMark = this.#isInPlace && Number(options.importedDatabase ?? -1) === 0;
  }

  /** Reads a session with `read`, and takes it over first if only the import has it. */
  async load(id: string, read: () => Promise<Session | undefined>): Promise<Session | undefined> {
    const stored = await read();
    if (stored !== undefined && !(stringName in stored.attributes)) return stored;
    if (stored?.attributes[markName] === this.#sessions.prefix) return decoded(stored);
    const [key, ownId] = [await this.#keyOf(id), this.#sessions.idOf(id)];
    if (key === undefined || (key !== ownId && stored !== undefined)) return undefined;
    const found = key === ownId ? stored && decoded(stored) : await this.#read(key);
    if (found !== undefined && isImported(found)) {
      const set = { [markName]: this.#sessions.prefix, [adoptedName]: true };
      const adoption = { set, owner: this.#ownerOf(found) };
      if (key !== ownId) {
        const patched = this.#client.patch(key, adoption);
        await Promise.all([
          patched,
          this.#client.rotate(key, ownId, this.#ack).catch(ignoreConflict),
        ]);
      } else if (await this.#source()) {
        const patched = this.#client.patch(key, { ...adoption, ifStamp: found.stamp });
        if (!(await patched.catch(ignoreConflict))) return this.load(id, read);
      } else return undefined;
    } else if (key === ownId) return found;
    // A parallel request may have renamed it since the first read.
    const adopted = await read();
    return adopted && decoded(adopted);
  }

  /**
   * Deletes a session's imported key, and waits for all nodes, so that none renames it from now on.
   * Returns whether the key existed, or undefined if no key can be renamed to this id.
   */
  async close(id: string): Promise<boolean | undefined> {
    const key = await this.#keyOf(id);
    if (key === undefined || key === this.#sessions.idOf(id)) return undefined;
    const found = await this.#sessions.read(key);
    if (found !== undefined && !parseSession(found.attributes[stringName])) return undefined;
    return (await this.#client.destroy(key, this.#ack)).applied;
  }

  async count(): Promise<number> {
    let count = 0;
    if (await this.#source()) for await (const _ of this.each()) count += 1;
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
      await Promise.all(page.map(({ id }) => this.#client.destroy(id, this.#ack)));
    }
  }

  /** Stores the user of each session, once after an import, so that `destroyAll` finds them. */
  async assignOwners(spared: string | undefined): Promise<void> {
    const source = await this.#source();
    if (source === undefined) return;
    // The session that is to stay needs the id by which `destroyAll` spares it.
    if (spared) await this.load(spared, () => this.#sessions.read(this.#sessions.idOf(spared)));
    if (this.#owners?.version !== source.version) {
      const assigned = this.#assignOwners(source.prefix);
      this.#owners = { version: source.version, assigned };
      assigned.catch(() => (this.#owners = undefined));
    }
    await this.#owners.assigned;
  }

  async #assignOwners(prefix: string): Promise<void> {
    const assign = async (session: Session | undefined): Promise<void> => {
      const owner = session && !session.owner && this.#ownerOf(session);
      if (!session || !owner) return;
      const patch = this.#client.patch(session.id, { owner, ifStamp: session.stamp });
      if (!(await patch.catch(ignoreConflict))) await assign(await this.#read(session.id));
    };
    for await (const page of this.#pages(prefix)) await Promise.all(page.map(assign));
  }

  async *#pages(prefix: string | undefined): AsyncGenerator<Session[]> {
    const hasImport = (await this.#source()) !== undefined;
    // Without a prefix, what an earlier store has saved into a key is listed only among the keys.
    if (prefix === undefined || (prefix !== "" && !hasImport)) return;
    for await (const { keys } of this.#sessions.pages(prefix)) {
      const own = keys.filter((key) => this.#isId(key.slice(prefix.length)));
      const found = await Promise.all(own.map((key) => this.#read(key)));
      yield found.flatMap((each) => (each && (hasImport || !isImported(each)) ? each : []));
    }
  }

  /** The empty prefix would otherwise cover the keys of every other app and database. */
  #isId(id: string): boolean {
    return this.#keyPrefix !== "" || !/[:#]/.test(id);
  }

  async #read(key: string): Promise<Session | undefined> {
    const stored = await this.#sessions.read(key);
    return stored && stringName in stored.attributes ? decoded(stored) : undefined;
  }

  async #keyOf(id: string): Promise<string | undefined> {
    const prefix = this.#sessions.canHold(id) && this.#isId(id) ? await this.#prefix() : undefined;
    if (prefix === undefined || Buffer.byteLength(prefix + id) > limits.idBytesMax)
      return undefined;
    return prefix + id;
  }

  async #prefix(): Promise<string | undefined> {
    return this.#isInPlace ? this.#keyPrefix : (await this.#source())?.prefix;
  }

  /** While the backing store is down, the last answer holds, since a missing mark cannot be read. */
  async #source(): Promise<Source | undefined> {
    try {
      this.#last = { source: await this.#readSource() };
    } catch (error) {
      if (this.#last === undefined || !isUnavailable(error)) throw error;
    }
    return this.#last.source;
  }

  /** If the sidecar's databases are shared, each key is its own id. */
  async #readSource(): Promise<Source | undefined> {
    const ids = importMarkIds(this.#database, this.#keyPrefix);
    const [separate, shared] = await Promise.all(ids.map((id) => this.#client.get(id)));
    const found = separate ?? shared;
    const prefix = idOfKey(separate ? this.#database : 0, this.#keyPrefix);
    if (found === undefined) return this.#needsNoMark ? { prefix, version: "" } : undefined;
    return { prefix, version: String(found.attributes[stringName]) };
  }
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

export function ignoreConflict(error: unknown): undefined {
  if (codeOf(error) !== "SESSIONCAST_CONFLICT") throw error;
}
