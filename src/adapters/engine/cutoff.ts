import { lru } from "../../base/lru.ts";
import { cutoffNoteId } from "../../base/stored-names.ts";
import type { Client, Session } from "../../client/connect.ts";
import { parseStamp } from "../../client/stamp-text.ts";
import { limits } from "../limits.ts";
import { ignoreOutage } from "./ignored-errors.ts";

/**
 * Tells whether `logout --all` has ended a session since a request has loaded it. The sidecar refuses
 * that request's save, but cannot tell its `create` from a new login.
 */
export class Cutoff {
  readonly #client: Client;
  readonly #loads = lru<string, { stamp: string; atMs: number }>(limits.sessionsRemembered);

  constructor(client: Client) {
    this.#client = client;
  }

  /** Call it after each load, also after one that has found no session. Without a session, it forgets the last load. */
  loaded(id: string, session: Session | undefined): void {
    if (session === undefined) this.#loads.delete(id);
    else this.#loads.set(id, { stamp: session.stamp, atMs: Date.now() });
  }

  /** Returns the stamp of a session that a running request may hold. It is for saves without a baseline. */
  stampOfRecentLoad(id: string): string | undefined {
    const load = this.#loads.peek(id);
    return load && Date.now() <= load.atMs + limits.slowRequestMsMax ? load.stamp : undefined;
  }

  /** Whether the command has ended the session that was loaded with this stamp. */
  async hasEnded(loadedStamp: string): Promise<boolean> {
    const note = await this.#client.get(cutoffNoteId).catch(ignoreOutage);
    return parseStamp("the stamp", loadedStamp).time < Number(note?.attributes.cutoff);
  }
}
