type Method = (...given: unknown[]) => unknown;

/** The parts of a response of `node:http` that are used. */
export interface HttpResponse {
  readonly headersSent: boolean;
  readonly writableEnded: boolean;
  statusCode: number;
  statusMessage: string;
  writeHead: Method;
  write: Method;
  end: Method;
  flushHeaders: Method;
  _implicitHeader: Method;
  cork(): void;
  uncork(): void;
  destroy(): unknown;
  getHeader(name: string): unknown;
  appendHeader(name: string, value: string): unknown;
  removeHeader(name: string): unknown;
}

/** A request with the fields that express-session adds. */
export interface SessionRequest {
  readonly headers: { readonly cookie?: string | undefined };
  /** Express sets this; Connect and `node:http` do not. */
  readonly res?: object | undefined;
  sessionID?: string;
  session?: LiveSession | null;
}

interface LiveSession {
  readonly cookie?: object;
  touch?(): unknown;
  save?(callback: (error?: unknown) => void): unknown;
}

export type Middleware = (
  request: SessionRequest,
  response: HttpResponse,
  next: (error?: unknown) => void,
) => unknown;

/** Runs `act`, and holds back its output until the response ends. */
export type Hold = (act: () => unknown) => unknown;

/** The headers that describe a page or a redirect, and would be wrong on an error response. */
const pageHeaders = [
  "Accept-Ranges",
  "Cache-Control",
  "Content-Disposition",
  "Content-Encoding",
  "Content-Language",
  "Content-Length",
  "Content-Location",
  "Content-Range",
  "Content-Type",
  "ETag",
  "Expires",
  "Last-Modified",
  "Location",
  "Refresh",
  "Trailer",
  "Transfer-Encoding",
];

/** The store's hooks for the end of a request. */
export interface SessionAtEnd {
  isWorthSaving(session: object): boolean;
  /** Called after a failed save, so that the error response does not try to save again. */
  failed(session: object): void;
}

/** Calls `act` once, just before the headers are written, while it can still add some. */
export function beforeHeaders(response: HttpResponse, act: () => void): void {
  const { writeHead } = response;
  let isDone = false;
  response.writeHead = (...given) => {
    if (!isDone) act();
    isDone = true;
    return writeHead.apply(response, given);
  };
}

/** Call this before express-session runs, so that it wraps the methods that are installed here. */
export function holdUntilEnd(response: HttpResponse): Hold {
  const { write, end, _implicitHeader } = response;
  let held: unknown[][] | undefined;
  response.write = (...given) => {
    if (held === undefined) return write.apply(response, given);
    held.push(given);
    return true;
  };
  response.end = (...given) => {
    if (held !== undefined) {
      response._implicitHeader = _implicitHeader;
      for (const each of held.splice(0)) write.apply(response, each);
      held = undefined;
    }
    return end.apply(response, given);
  };
  return (act) => {
    held = [];
    response._implicitHeader = () => {};
    return act();
  };
}

/**
 * Saves the session before any of the response is written, so that the app's error handlers can
 * still respond if the save fails. express-session itself writes the headers before it knows the
 * result. This has no effect if the app has already started writing.
 *
 * If the request has no session any more, express-session may be about to destroy it (the `unset`
 * option). The output is then held until that is done.
 */
export function saveBeforeEnd(
  request: SessionRequest,
  response: HttpResponse,
  at: SessionAtEnd & { readonly hold: Hold },
  next: (error?: unknown) => void,
): void {
  const { end } = response;
  let stage: "open" | "held" | "saving" | "saved" = "open";
  response.end = (...given) => {
    const { session } = request;
    // A second call of `end` is ignored, as express-session does.
    if (stage === "saving" || stage === "held") return response;
    const isLate = stage === "saved" || response.headersSent;
    if (!isLate && !session) {
      stage = "held";
      return at.hold(() => end.apply(response, given));
    }
    const canSave = !isLate && typeof request.sessionID === "string";
    if (!canSave || !session?.save || !at.isWorthSaving(session)) return end.apply(response, given);
    stage = "saving";
    session.touch?.();
    session.save((error) => {
      stage = "saved";
      if (error === undefined || error === null) end.apply(response, given);
      else {
        at.failed(session);
        forgetPage(response);
        next(error);
      }
    });
    return response;
  };
}

/** Resets the response for an error page. A stale Content-Length would make the browser hang. */
function forgetPage(response: HttpResponse): void {
  for (const name of pageHeaders) response.removeHeader(name);
  response.statusCode = 200;
  response.statusMessage = "";
}
