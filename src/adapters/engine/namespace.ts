import {
  type AckOptions,
  type Client,
  type Session,
  SessioncastError,
} from "../../client/connect.ts";

/**
 * The attribute that says which store a session is of, where stores have prefixes. Ids alone do not
 * tell: `shop2ab` may be `2ab` of the store `shop` as well as `ab` of the store `shop2`.
 */
export const markName = "sessioncast.prefix";

/** The ids of the notes of `Rotations`, which the sidecar knows by the same prefix. */
export const notePrefix = "sessioncast.replaced:";

/** Apps change the session that they are given. */
export const ownCopy = { mutable: true } as const;
/** So many sessions are read at once, each of which may be large. */
const pageMax = 100;

/** What a store with a prefix calls its sessions and their owners, and which of all are its own. */
export class Namespace {
  readonly #client: Client;
  readonly #prefix: string;

  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.#prefix = prefix;
  }

  get prefix(): string {
    return this.#prefix;
  }

  /** Undefined: there is none, as without a prefix all sessions are the store's. */
  get mark(): string | undefined {
    return this.#prefix === "" ? undefined : this.#prefix;
  }

  idOf(id: string): string {
    return this.#prefix + id;
  }

  /** Two apps on one cluster may each have a user 1. */
  ownerOf(owner: string): string {
    return this.#prefix === "" ? owner : `${this.#prefix}:${owner}`;
  }

  async count(): Promise<number> {
    if (this.#prefix === "") return this.#client.count();
    let count = 0;
    for await (const ids of this.#pages()) count += (await this.#own(ids)).length;
    return count;
  }

  /** All sessions, or those of one user. Their ids are without the prefix. */
  async *each(owner?: string): AsyncGenerator<Session> {
    for await (const ids of this.#pages(owner && this.ownerOf(owner))) {
      for (const session of await this.#own(ids)) {
        yield { ...session, id: session.id.slice(this.#prefix.length) };
      }
    }
  }

  async clear(options: AckOptions): Promise<void> {
    for await (const ids of this.#pages()) {
      const own = this.#prefix === "" ? ids : (await this.#own(ids)).map(({ id }) => id);
      await Promise.all(own.map((id) => this.#client.destroy(id, options)));
    }
  }

  /** A page at a time: a node may hold a million. */
  async *#pages(owner?: string): AsyncGenerator<string[]> {
    let cursor: string | undefined;
    do {
      const page = await this.#client.list({ prefix: this.#prefix, owner, cursor, limit: pageMax });
      yield page.sessions.map(({ id }) => id);
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** One without a mark was begun by something else than a store, or by an older one. */
  async #own(ids: readonly string[]): Promise<Session[]> {
    const sessions = await Promise.all(ids.map((id) => this.#read(id)));
    return sessions.flatMap((session) => {
      const mark = session?.attributes[markName];
      const isOwn = mark === undefined || this.#prefix === "" || mark === this.#prefix;
      return session !== undefined && isOwn ? [session] : [];
    });
  }

  /** What other programs have stored and no client can read is there all the same. */
  async #read(id: string): Promise<Session | undefined> {
    try {
      return await this.#client.get(id, ownCopy);
    } catch (error) {
      if (!(error instanceof SessioncastError) || error.code !== "SESSIONCAST_INVALID") throw error;
      return { id, attributes: {}, stamp: "", expiresAt: undefined, owner: undefined };
    }
  }
}
