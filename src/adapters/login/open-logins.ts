import { lru } from "../../base/lru.ts";
import type { OpenResponse } from "../engine/open-response.ts";
import { limits } from "../limits.ts";

/**
 * Until a login is answered, `store.destroy` of its old id is a cleanup and no logout.
 * `AsyncLocalStorage` would know the caller, but before Node 24 it slows down every promise of the app.
 */
export class OpenLogins {
  readonly #byOldId = lru<string, WeakRef<OpenResponse>[]>(limits.sessionsRemembered);

  add(oldId: string, response: OpenResponse | undefined): void {
    if (response) this.#byOldId.set(oldId, [...this.#unanswered(oldId), new WeakRef(response)]);
  }

  has(oldId: string): boolean {
    return this.#unanswered(oldId).length > 0;
  }

  #unanswered(oldId: string): WeakRef<OpenResponse>[] {
    return this.#byOldId.peek(oldId)?.filter((each) => isUnanswered(each.deref())) ?? [];
  }
}

/** A cancelled response may never send its headers, even when its handler ends. */
function isUnanswered(response: OpenResponse | undefined): boolean {
  if (response?.headersSent !== false) return false;
  return !response.destroyed && !(response.stream ?? response).aborted;
}
