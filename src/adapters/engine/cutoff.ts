import { lru } from "../../base/lru.ts";
import type { Client, Session } from "../../client/connect.ts";
import { isCutOff } from "../../client/cutoff-note.ts";
import { limits } from "../limits.ts";

/**
 * Tells whether `logout --all` has ended a session since a request has loaded it. It is for saves without
 * a baseline, whose `create` the sidecar cannot tell from that of a new session.
 */
export class Cutoff {
  readonly #loads = lru<string, { stamp: string; atMs: number }>(limits.sessionsRemembered);

  /** Call it after each load, also after one that has found no session. Without a session, it forgets the last load. */
  loaded(id: string, session: Session | undefined): void {
    if (session === undefined) this.#loads.delete(id);
    else this.#loads.set(id, { stamp: session.stamp, atMs: Date.now() });
  }

  /** Returns undefined, and asks the sidecar nothing, if no running request can hold this session. */
  hasEnded(client: Client, id: string): Promise<boolean> | undefined {
    const load = this.#loads.peek(id);
    const isRecent = load !== undefined && Date.now() <= load.atMs + limits.slowRequestMsMax;
    return isRecent ? isCutOff(client, load.stamp) : undefined;
  }
}
