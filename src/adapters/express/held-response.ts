import { type Callback, settle } from "../engine/callback.ts";
import type { HttpResponse } from "./express-requests.ts";
import type { ResponseDraft } from "./response-draft.ts";
import { abortResponse, canHoldSocket, holdSocket } from "./socket-hold.ts";

/** What a response needs to know of its request's session. */
export interface Saves {
  /** Whether the next bytes must wait for a save. A draft also waits to get its cookies right. */
  isDue(moment: "write" | "end" | "draft"): boolean;
  save(callback: Callback): void;
  /** Resolves when the pending writes have finished. Returns undefined if there are none. */
  unconfirmed(): Promise<unknown> | undefined;
  /** Corrects the cookies of a draft after its save. */
  revise(): void;
  /** Keeps the error response from saving again. */
  abandon(): void;
  /** Passes an error to the app's error handler. */
  report(error: unknown): void;
}

/**
 * Holds back every byte of a response while a save of its session is unconfirmed, and withdraws it
 * if the save fails. express-session sends all but the last byte before it saves, and a browser
 * follows a redirect as soon as it has the headers.
 *
 * Each call of the app reaches express-session at once, and only the output waits. Create this after
 * express-session has replaced `end`.
 */
export class HeldResponse {
  /** The response for which express-session's `end` is running. */
  static #ending: HeldResponse | undefined;

  readonly #response: HttpResponse;
  readonly #saves: Saves;
  readonly #draft: ResponseDraft | undefined;
  #waits = 0;
  #release: (() => void) | undefined;
  #isEnded = false;
  #isSavedAtEnd = false;
  /** Whether the response would claim too much if a save failed now. */
  #dependsOnSave = true;
  #hasFailed = false;

  constructor(response: HttpResponse, saves: Saves, draft?: ResponseDraft) {
    this.#response = response;
    this.#saves = saves;
    this.#draft = draft;
    for (const name of ["write", "flushHeaders"] as const) {
      const method = response[name];
      response[name] = (...given) => {
        if (!this.#isEnded) this.#beforeWrite();
        return method.apply(response, given);
      };
    }
    const { end } = response;
    response.end = (...given) => {
      if (draft?.isDiscarded) return draft.endInstead(given);
      const call = () => end.apply(response, given);
      return this.#isEnded ? call() : this.#end(call);
    };
  }

  /** Whether a response is ending for which a touch is not enough. */
  static get needsSave(): boolean {
    const held = HeldResponse.#ending;
    return held === undefined ? false : held.#dependsOnSave;
  }

  /** Wraps the callback of a store's method, so that a response that is ending waits for it. */
  static watch(method: "set" | "touch" | "destroy", callback?: Callback): Callback | undefined {
    const held = HeldResponse.#ending;
    if (held === undefined || callback === undefined) return callback;
    held.#isSavedAtEnd ||= method !== "touch";
    return held.#watch(callback);
  }

  #beforeWrite(): void {
    if (this.#saves.isDue("write")) this.#save();
    this.#waitForUnconfirmed();
  }

  #end(end: () => unknown): unknown {
    const isDraft = this.#draft !== undefined && !this.#response.headersSent;
    const isDue = this.#saves.isDue(isDraft ? "draft" : "end");
    this.#isEnded = true;
    // An error page claims no success, and is often the answer to an earlier try of this save.
    this.#dependsOnSave = (isDue || this.#waits > 0) && this.#response.statusCode < 500;
    this.#waitForUnconfirmed();
    const done = isDue ? this.#wait() : undefined;
    if (this.#waits > 0 && (isDraft || !canHoldSocket(this.#response))) this.#draft?.record();
    try {
      const result = this.#watching(end);
      // express-session overlooks a change that undoes an early save, or whose save has failed.
      if (isDue && !this.#isSavedAtEnd) this.#save();
      this.#waitForUnconfirmed();
      return result;
    } catch (error) {
      // express-session could not serialize the session, and would never end this response.
      this.#fail(error);
      return this.#response;
    } finally {
      done?.();
    }
  }

  #watching(end: () => unknown): unknown {
    const outer = HeldResponse.#ending;
    HeldResponse.#ending = this;
    try {
      return end();
    } finally {
      HeldResponse.#ending = outer;
    }
  }

  #save(): void {
    const report: Callback = (error) => {
      if (error && this.#dependsOnSave) setImmediate(this.#saves.report, error);
    };
    this.#saves.save(this.#watch(report));
  }

  /** `callback` must report an error with `setImmediate`, as express-session does. */
  #watch(callback: Callback): Callback {
    const done = this.#wait();
    return (error) => {
      const isNews = error && !this.#hasFailed;
      if (isNews && this.#dependsOnSave) this.#withdraw();
      try {
        callback(isNews ? error : undefined);
      } catch (thrown) {
        this.#fail(thrown);
      }
      done();
    };
  }

  #waitForUnconfirmed(): void {
    const writes = this.#saves.unconfirmed();
    if (writes !== undefined) settle(writes, this.#wait());
  }

  /** Holds the response at least until the returned function is called. */
  #wait(): () => void {
    this.#waits += 1;
    this.#release ??= holdSocket(this.#response, () => this.#isEnded);
    return () => {
      if (this.#waits === 1 && !this.#hasFailed && this.#draft?.isRecording)
        this.#send(this.#draft);
      this.#waits -= 1;
      if (this.#waits > 0) return;
      const release = this.#release;
      this.#release = undefined;
      release?.();
    };
  }

  #send(draft: ResponseDraft): void {
    try {
      draft.send(this.#saves.revise);
    } catch (error) {
      draft.record();
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#withdraw();
    setImmediate(this.#saves.report, error);
  }

  #withdraw(): void {
    const draft = this.#draft;
    this.#hasFailed = true;
    this.#saves.abandon();
    if (!draft?.isRevisable) {
      abortResponse(this.#response);
      return;
    }
    // The response counts as sent until the error handler runs, so that nobody else answers.
    const done = this.#wait();
    setImmediate(() => {
      draft.discard();
      done();
    });
  }
}
