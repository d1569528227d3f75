import { codeOf } from "../../base/error-code.ts";
import { storeMarkName } from "../../base/stored-names.ts";
import type { Client, ListOptions, Session, SessionList } from "../../client/connect.ts";
import { ignoreOutage } from "../../client/ignored-errors.ts";
import { warnOnce } from "../../client/option-values.ts";
import { ofLogins, withKinds } from "../../client/store-switches.ts";
import { limits } from "../limits.ts";

/** Asks the client for a mutable copy, since apps modify the session that they get. */
export const ownCopy = { mutable: true } as const;
/** How many sessions are read at once. Each may be large. */
const pageMax = 100;
/** A name of up to this length always fits, since UTF-8 needs at most three bytes for each unit. */
const nameLengthSure = limits.idBytesMax / 3;

/** The ids of one page of a list. `keys` belong to clients of Redis, and `natives` do not. */
interface Page {
  readonly natives: readonly string[];
  readonly keys: readonly string[];
}

type ListedLogin = { readonly id: string; readonly startedAtMs?: number };
export interface OwnedSessions {
  readonly sessions: (Session & { readonly startedAt: number })[];
  complete: boolean;
}

/** Which of a store's sessions are wanted. */
interface Selection {
  /** Only those of this user. */
  readonly owner?: string | undefined;
  /** Only those whose id, without the store's prefix, begins with this. */
  readonly start?: string;
  /** Without a prefix, this attribute tells this kind of store's sessions from other records. */
  readonly sign?: string;
  /** These ids, without the store's prefix, are left out and not read. */
  readonly except?: ReadonlySet<unknown>;
}

/** Whether an app has passed nothing in place of an id. Zero is an id. */
export function isMissing(id: unknown): boolean {
  return !id && id !== 0 && id !== 0n;
}

/** Whether the sidecar accepts this text as an id, or as the name of an attribute. */
export function fitsName(text: string): boolean {
  if (text === "" || !text.isWellFormed()) return false;
  return text.length <= nameLengthSure || Buffer.byteLength(text) <= limits.idBytesMax;
}

/** Applies a store's prefix to session ids and owners, and finds the sessions of that store. */
export class Namespace {
  readonly prefix: string;
  readonly #client: Client;

  constructor(client: Client, prefix: string) {
    this.#client = client;
    this.prefix = prefix;
  }

  /** The value of the `storeMarkName` attribute. A store without a prefix needs none; see `ownPages`. */
  get mark(): string | undefined {
    return this.prefix === "" ? undefined : this.prefix;
  }

  idOf(id: string): string {
    return this.prefix + id;
  }

  /** Apps pass whatever a cookie held. As with Redis, a value that is no string counts as its text. */
  canHold(id: unknown): id is string {
    if (Array.isArray(id)) warnOnce("a store takes an array as one id: call it once for each id");
    try {
      return !isMissing(id) && fitsName(this.prefix + id);
    } catch {
      return false;
    }
  }

  /** Prefixes a user id, since two apps on one cluster may each have a user 1. */
  ownerOf(owner: string): string {
    return this.prefix === "" ? owner : `${this.prefix}:${owner}`;
  }

  /** Yields the store's sessions one page at a time, with the prefix removed from their ids. */
  async *ownPages({
    owner,
    start = "",
    sign = "cookie",
    except,
  }: Selection = {}): AsyncGenerator<Session[]> {
    // A record without a mark is of another program, or of a store without a prefix.
    const isOwn = ({ attributes }: Session) =>
      storeMarkName in attributes
        ? attributes[storeMarkName] === this.prefix
        : this.prefix !== "" || sign in attributes;
    for await (const { natives } of this.pages(this.idOf(start), owner && this.ownerOf(owner))) {
      const wanted = natives.filter((id) => !except?.has(id.slice(this.prefix.length)));
      const sessions = await Promise.all(wanted.map((id) => this.read(id)));
      yield sessions.flatMap((session) =>
        session && isOwn(session) ? { ...session, id: session.id.slice(this.prefix.length) } : [],
      );
    }
  }

  async *pages(prefix: string, owner?: string): AsyncGenerator<Page> {
    // No key of Redis has an owner.
    for await (const page of this.#list({ prefix, owner, [withKinds]: owner === undefined })) {
      const listed: readonly { readonly id: string; readonly isKey?: boolean }[] = page.sessions;
      yield {
        natives: listed.filter(({ isKey }) => !isKey).map(({ id }) => id),
        keys: listed.filter(({ isKey }) => isKey).map(({ id }) => id),
      };
    }
  }

  /** Lists one page at a time, since a node may hold a million ids. */
  async *#list(options: ListOptions & Record<symbol, boolean>): AsyncGenerator<SessionList> {
    let cursor: string | undefined;
    do {
      const page = await this.#client.list({ ...options, cursor, limit: pageMax });
      yield page;
      cursor = page.cursor;
    } while (cursor !== undefined);
  }

  /** Reads all that has one of these owners, under any id: tokens and imported keys lack the prefix. */
  async ofOwners(owners: readonly string[]): Promise<OwnedSessions> {
    const found: OwnedSessions = { sessions: [], complete: true };
    for (const owner of owners.map((each) => this.ownerOf(each))) {
      const read = async ({ id, startedAtMs: startedAt = 0 }: ListedLogin) => {
        const session = await this.read(id).catch(
          (error) => ignoreOutage(error) ?? (false as const),
        );
        if (session === false) found.complete = false;
        // The session may have another user by now. An unreadable one has only its id.
        else if (session?.owner === owner || session?.stamp === "")
          found.sessions.push({ ...session, startedAt });
      };
      for await (const page of this.#list({ owner, [ofLogins]: true })) {
        found.complete &&= Reflect.get(page, "complete") === true;
        await Promise.all(page.sessions.map(read));
      }
    }
    return found;
  }

  /** Returns an unreadable session of another program as empty, so that it still counts. */
  async read(id: string): Promise<Session | undefined> {
    try {
      return await this.#client.get(id, ownCopy);
    } catch (error) {
      if (codeOf(error) !== "SESSIONCAST_INVALID") throw error;
      return { id, attributes: {}, stamp: "", expiresAt: undefined, owner: undefined };
    }
  }
}
