import { type Callback, settle } from "../engine/callback.ts";
import { type HttpResponse, replace } from "../http/http-response.ts";
import { abortResponse, canHoldSocket, holdSocket } from "../http/socket-hold.ts";
import { limits } from "../limits.ts";
import type { ExpressExchange } from "./express-exchange.ts";
import { interceptSave } from "./express-requests.ts";
import type { ResponseDraft } from "./response-draft.ts";

/**
 * Holds back every byte of a response while a save of its session is unconfirmed, and withdraws it
 * if the save fails. express-session sends all but the last byte before it saves, and a browser
 * follows a redirect as soon as it has the headers.
 *
 * Each call of the app reaches express-session at once, and only the output waits. Create this
 * after express-session has replaced `end`.
 */
export class HeldResponse {
  /** The response for which express-session's `end` is running. */
  static #ending: HeldResponse | undefined;

  readonly #response: HttpResponse;
  readonly #exchange: ExpressExchange;
  readonly #report: Callback;
  readonly #draft: ResponseDraft | undefined;
  #waits = 0;
  #release: (() => void) | undefined;
  #heldSinceMs = 0;
  /** The number of writes in the current second. */
  #writes = 0;
  #isEnded = false;
  #hasSaved = false;
  /** Whether the end needs a save that express-session has not begun. */
  #owesSave = false;
  /** Whether the response is the app's own report of a failed save. */
  #isErrorPage = false;
  #hasFailed = false;

  /** `report` passes an error to the app's error handler. */
  constructor(exchange: ExpressExchange, report: Callback, draft?: ResponseDraft) {
    const { response } = exchange;
    this.#report = report;
    this.#response = response;
    this.#exchange = exchange;
    this.#draft = draft;
    for (const name of ["writeHead", "write", "flushHeaders"] as const) {
      // Only a whole save cannot wait for the first bytes; see `isDue`.
      if (name === "writeHead" && exchange.merges) continue;
      const method = response[name];
      replace(response, name, (...given) => {
        if (!this.#isEnded) this.#beforeWrite();
        return method.apply(response, given);
      });
    }
    const { end } = response;
    replace(response, "end", (...given) => {
      if (draft?.isDiscarded) return draft.endInstead(given);
      const call = () => end.apply(response, given);
      return this.#isEnded ? call() : this.#end(call);
    });
  }

  /** Wraps the callback of a store's method, so that a response that is ending waits for it. */
  static waitFor(callback: Callback): Callback {
    const held = HeldResponse.#ending;
    return held ? held.#waitFor(callback) : callback;
  }

  /** Saves the session and returns true, if a response is ending for which a touch is not enough. */
  static saveInstead(callback?: Callback): boolean {
    const held = HeldResponse.#ending;
    if (held === undefined || !held.#owesSave) return false;
    held.#save(callback);
    return true;
  }

  #beforeWrite(): void {
    if (this.#writes++ === 0) setTimeout(() => this.#endSecond(), 1_000).unref();
    if (this.#writes <= limits.streamChecksPerSecondMax && this.#exchange.isDue("write"))
      this.#save();
    this.#confirmRegeneration();
    this.#waitForUnconfirmed();
  }

  #confirmRegeneration(): void {
    const confirmed = this.#exchange.confirm();
    if (confirmed !== undefined) settle(confirmed, this.#dependOn());
  }

  /** Looks for changes if a write has skipped that, since the stream may not write again. */
  #endSecond(): void {
    const hasSkipped = this.#writes > limits.streamChecksPerSecondMax;
    this.#writes = 0;
    if (hasSkipped && !this.#isEnded) this.#beforeWrite();
  }

  #end(end: () => unknown): unknown {
    const [response, exchange, outer] = [this.#response, this.#exchange, HeldResponse.#ending];
    const isDraft = this.#draft !== undefined && !response.headersSent;
    exchange.noteEnd();
    const isDue = exchange.isDue(isDraft ? "draft" : "end");
    const last = exchange.open?.lastSave;
    this.#isEnded = true;
    this.#isErrorPage = last === "failed" && response.statusCode >= 400;
    // express-session overlooks a change that undoes an early save, or whose save has failed.
    this.#owesSave = isDue && (this.#draft !== undefined || this.#hasSaved);
    if (last instanceof Promise) {
      // The app's own callback runs first, since it may go on with a `regenerate`.
      const saved = this.#dependOn();
      settle(last, (error) => process.nextTick(saved, error));
    }
    this.#waitForUnconfirmed();
    const done = isDue || exchange.owesConfirmation ? this.wait() : undefined;
    // Once the client has left, nothing can be sent too early.
    const mustWait = this.#waits > 0 && !response.destroyed;
    if (mustWait && (isDraft || !canHoldSocket(response))) this.#draft?.record();
    if (isDraft && !response.destroyed) this.#draft.onHeaders(() => this.#checkCookie());
    HeldResponse.#ending = this;
    try {
      const result =
        this.#waits === 0
          ? end()
          : interceptSave(exchange.request.session, end, (callback) => {
              this.#owesSave = false;
              return this.#dependOn(callback);
            });
      if (this.#owesSave) this.#save();
      this.#confirmRegeneration();
      this.#waitForUnconfirmed();
      return result;
    } catch (error) {
      // express-session could not serialize the session, and would never end this response.
      this.#fail(error);
      return response;
    } finally {
      HeldResponse.#ending = outer;
      done?.();
    }
  }

  #checkCookie(): void {
    const checked = this.#exchange.checkCookie();
    if (checked === undefined) return;
    this.#draft?.record();
    settle(checked, this.wait());
  }

  #save(callback?: Callback): void {
    this.#hasSaved = true;
    this.#owesSave = false;
    this.#exchange.save(this.#dependOn(callback));
  }

  /** Wraps the callback of a save, whose failure withdraws the response. */
  #dependOn(callback?: Callback): Callback {
    return this.#waitFor((error) => {
      if (error && !this.#isErrorPage) this.#fail(error);
      callback?.();
    });
  }

  #waitFor(callback?: Callback): Callback {
    const done = this.wait();
    return (error) => {
      try {
        callback?.(error);
      } catch (thrown) {
        this.#fail(thrown);
      }
      done();
    };
  }

  #waitForUnconfirmed(): void {
    const writes = this.#exchange.unconfirmed();
    if (writes === undefined) return;
    const done = this.wait();
    settle(writes, () => {
      done();
      if (this.#waits > 0 && !this.#isEnded) setImmediate(() => this.#flushIfStarved());
    });
  }

  /** Holds the response at least until the returned function is called. */
  wait(): () => void {
    this.#waits += 1;
    if (this.#release === undefined) this.#hold();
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

  #hold(): void {
    this.#heldSinceMs = performance.now();
    this.#release = holdSocket(this.#response, () => this.#isEnded);
  }

  /** A stream whose saves keep overlapping would never send, nor notice that its client has left. */
  #flushIfStarved(): void {
    if (this.#release === undefined || this.#isEnded) return;
    if (performance.now() - this.#heldSinceMs < limits.streamHoldMs) return;
    this.#release();
    this.#hold();
  }

  #send(draft: ResponseDraft): void {
    try {
      draft.send();
    } catch (error) {
      draft.record();
      this.#fail(error);
    }
  }

  #fail(error: unknown): void {
    if (this.#hasFailed) return;
    this.#hasFailed = true;
    // The error response must not save again.
    this.#exchange.abandon();
    const draft = this.#draft?.isRevisable ? this.#draft : undefined;
    const hasClientLeft = this.#response.destroyed;
    if (draft === undefined) abortResponse(this.#response);
    // A handler that has called `next()` must not find the response unsent, and answer with a 404.
    setImmediate(() => {
      draft?.discard();
      if (hasClientLeft && this.#response.headersSent) this.#draft?.ignoreHeaders();
      // The error page waits for nothing, since a save that has thrown may never call back.
      this.#release?.();
      this.#release = undefined;
      this.#report(error);
    });
  }
}
