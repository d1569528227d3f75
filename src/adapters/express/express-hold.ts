import type { HttpResponse } from "./express-requests.ts";

/** What a response has to wait for. */
export interface Saves {
  /** Resolves when the writes that are under way have ended; undefined: there are none. */
  unconfirmed(): Promise<unknown> | undefined;
  /** Saves the session if it has changed. `isEnd`: express-session is about to save by itself. */
  begin(isEnd: boolean): Promise<unknown> | undefined;
  failed(error: unknown): void;
}

/**
 * Keeps every byte of a response in its socket while a save of its session is unconfirmed.
 * express-session sends all but the last byte before it saves, and a browser follows a redirect as
 * soon as it has the headers. The socket is corked, so the app sees the response as it always did,
 * backpressure included. Call this after express-session has put its own `end` in place.
 */
export function holdWhileSaving(response: HttpResponse, saves: Saves): void {
  const { write, flushHeaders, end } = response;
  let isEnding = false;
  // A response that has really ended is uncorked already, and its socket may be the next one's.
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
    // The real end would uncork, so it is put off. Later middleware looks at `headersSent`.
    hold(saving, () => finish(given));
    if (!response.headersSent) response._implicitHeader();
    return response;
  };
}
