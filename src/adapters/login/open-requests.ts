import { type OpenResponse, whileOpen } from "../engine/open-response.ts";

interface OpenRequest {
  readonly response?: OpenResponse;
  readonly hasNewId: () => boolean;
}

/**
 * Tells a logout by `store.destroy(id)` from the cleanup after a login, by the requests that could
 * have made the call. `AsyncLocalStorage` would know the caller, but before Node 24 it slows down
 * every promise of the app.
 */
export class OpenRequests {
  readonly #byFirstId = new Map<string, Set<OpenRequest>>();

  /** Counts a request that began with this id, until its response is over. */
  watch(id: string | undefined, response: OpenResponse | undefined, hasNewId: () => boolean): void {
    if (id) whileOpen(response, (open) => this.add(id, { response: open, hasNewId }));
  }

  /** Counts a request until the result is called. */
  add(id: string, request: OpenRequest): () => void {
    const all = this.#byFirstId.get(id) ?? new Set();
    this.#byFirstId.set(id, all.add(request));
    return () => {
      if (all.delete(request) && all.size === 0) this.#byFirstId.delete(id);
    };
  }

  /** Whether an unanswered request has this id, and no open request has replaced it. */
  isCurrent(id: string): boolean {
    const all = [...(this.#byFirstId.get(id) ?? [])];
    return all.some((each) => !each.response?.headersSent) && !all.some((each) => each.hasNewId());
  }
}
