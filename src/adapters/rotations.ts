import { createHash } from "node:crypto";
import { type Client, type Session, SessioncastError } from "../client/connect.ts";
import type { Baseline } from "./baseline.ts";
import { type Namespace, notePrefix, ownCopy } from "./namespace.ts";
import { valuesOf } from "./parts.ts";

/** For so long a request with the id from before a login is told apart from one without a session. */
export const rotationGraceMs = 30_000;

const successorMark = "to ";

/** What a session held before a login gave it a new id. */
export type Former = Readonly<Record<string, unknown>>;

/**
 * Remembers for a short time that an id was replaced at a login. Without that, a request that was
 * already on its way would start a session, whose cookie replaces that of the login.
 *
 * A note is a record of its own. It has what the old id could read anyway, and the new ids, which
 * never leave this class. It counts only while all of these sessions live, so a logout ends it.
 */
export class Rotations {
  readonly #client: Client;
  readonly #sessions: Namespace;
  readonly #ack: { readonly ack?: "all" };

  constructor(client: Client, sessions: Namespace, ack: { readonly ack?: "all" }) {
    this.#client = client;
    this.#sessions = sessions;
    this.#ack = ack;
  }

  /**
   * Call it before the old id ends, whose confirmation then covers the note as well. Returns false if
   * another login has come first.
   */
  async begin({ id, parts }: Baseline): Promise<boolean> {
    const lifetime = { idleMs: 0, absoluteMs: rotationGraceMs };
    const create = (former: object) => this.#client.create(this.#idOf(id), { former }, lifetime);
    try {
      await create(valuesOf(parts)).catch((error) => {
        if (!hasCode(error, "SESSIONCAST_TOO_LARGE", "SESSIONCAST_INVALID")) throw error;
        return create({});
      });
      return true;
    } catch (error) {
      if (!hasCode(error, "SESSIONCAST_CONFLICT")) throw error;
      return false;
    }
  }

  /** The session with the new id is stored. */
  async succeed(id: string, newId: string): Promise<void> {
    const set = { [successorMark + digestOf(newId)]: this.#sessions.idOf(newId) };
    await this.#client.patch(this.#idOf(id), { set }).catch((error) => {
      if (!hasCode(error, "SESSIONCAST_TOO_LARGE")) throw error;
    });
  }

  /** Returns what the session held, if its id was replaced lately and nobody has logged out since. */
  async find(id: string): Promise<Former | undefined> {
    const note = await this.#client.get(this.#idOf(id), ownCopy);
    if (note === undefined) return undefined;
    const successors = await Promise.all(successorsIn(note).map((each) => this.#client.get(each)));
    return successors.includes(undefined) ? undefined : Object(note.attributes.former);
  }

  /** A logout with the old id means the sessions that have replaced it. */
  async end(id: string): Promise<void> {
    const note = await this.#client.get(this.#idOf(id));
    const ids = note === undefined ? [] : [note.id, ...successorsIn(note)];
    await Promise.all(ids.map((each) => this.#client.destroy(each, this.#ack)));
  }

  #idOf(id: string): string {
    return notePrefix + digestOf(this.#sessions.idOf(id));
  }
}

function successorsIn({ attributes }: Session): string[] {
  return Object.entries(attributes).flatMap(([name, id]) =>
    name.startsWith(successorMark) && typeof id === "string" ? id : [],
  );
}

function digestOf(id: string): string {
  return createHash("sha256").update(id).digest("base64url");
}

function hasCode(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof SessioncastError && codes.includes(error.code);
}
