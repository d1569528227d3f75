import type { HttpResponse } from "./express-requests.ts";

/** The session writes that a response must wait for. */
export interface Saves {
  /** Resolves when the pending writes have finished. Returns undefined if there are none. */
  unconfirmed(): Promise<unknown> | undefined;
  /** Saves the session if it has changed. With `isEnd`, express-session is about to save it. */
  begin(isEnd: boolean): Promise<unknown> | undefined;
  failed(error: unknown): void;
}

/**
 * Holds back every byte of a response while a save of its session is unconfirmed. express-session
 * sends all but the last byte before it saves, and a browser follows a redirect as soon as it has
 * the headers. Corking the socket does this without changing what the app sees, including
 * backpressure. Call this after express-session has replaced `end`.
 */
export function holdWhileSaving(response: HttpResponse, saves: Saves): void {
  const { write, flushHeaders, end } = response;
  let isEnding = false;
  // A finished response is already uncorked, and its socket may now serve the next response.
  const uncork = () => response.writableEnded || response.uncork();
  const hold = (saving: Promise<unknown>, then?: () => unknown) => {
    response.cork();
    saving.catch(saves.failed).then(then).catch(saves.failed).finally(uncork);
  };
  const begin = (isEnd: boolean) => {
    const saving = saves.begin(isEnd);
    return saving ? Promise.all([saving, saves.unconfirmed()]) : saves.unconfirmed();
  };
  const held =
    (method: HttpResponse["write"]) =>
    (...given: unknown[]) => {
      const saving = isEnding ? undefined : begin(false);
      if (saving !== undefined) hold(saving);
      return method.apply(response, given);
    };
  const finish = (given: unknown[]) => {
    response.cork();
    process.nextTick(uncork);
    const result = end.apply(response, given);
    const saving = response.writableEnded ? undefined : saves.unconfirmed();
    if (saving !== undefined) hold(saving);
    return result;
  };
  response.write = held(write);
  response.flushHeaders = held(flushHeaders);
  response.end = (...given) => {
    if (isEnding) return response;
    isEnding = true;
    const saving = begin(true);
    if (saving === undefined) return finish(given);
    // The real `end` would uncork, so it is deferred. Later middleware checks `headersSent`.
    hold(saving, () => finish(given));
    if (!response.headersSent) response._implicitHeader();
    return response;
  };
}
