import { type HttpResponse, type Output, replace } from "../http/http-response.ts";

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

/** The methods that throw once the headers are sent, with the verb of Node's message. */
const headerMethods = [
  ["setHeader", "set"],
  ["appendHeader", "append"],
  ["removeHeader", "remove"],
] as const;

type Methods = Pick<HttpResponse, Output>;

/**
 * Records a response that the app sends in one piece, so that the result of its save can still
 * correct a cookie or replace it with an error page. Node cannot take back headers that it has
 * rendered. To the app and to express-session, the response looks as if it had been sent.
 *
 * Create it before express-session runs, so that it sees what express-session writes.
 */
export class ResponseDraft {
  #onHeaders: (() => void) | undefined;
  readonly #response: HttpResponse;
  readonly #real: Methods;
  /** Corrects the cookies. It runs once, at the last moment at which the headers can change. */
  #revise: (() => void) | undefined;
  /** The app's own headers. They are set once the header listeners of earlier middleware have run. */
  #ownHeaders: Record<string, unknown> | undefined;
  #state: "passing" | "recording" | "discarded" = "passing";
  #hadHeaders = false;
  /** Whether earlier middleware has kept the call of `writeHead`, to make it with the body. */
  #isHeadDeferred = false;
  /** The arguments of a `writeHead` from before the recording, which such middleware may have kept. */
  #passedHead: unknown[] | undefined;
  #calls: [Output, unknown[]][] = [];
  #status: Pick<HttpResponse, "statusCode" | "statusMessage"> | undefined;
  /** The properties of the response that are overridden while it is recorded. */
  #overridden: [string, PropertyDescriptor | undefined][] = [];

  constructor(response: HttpResponse, revise: () => void) {
    const { writeHead, write, flushHeaders, end } = response;
    this.#response = response;
    this.#revise = revise;
    this.#real = { writeHead, write, flushHeaders, end };
    for (const name of ["writeHead", "write", "flushHeaders", "end"] as const) {
      replace(response, name, (...given) => this.#call(name, given));
    }
  }

  get isRecording(): boolean {
    return this.#state === "recording";
  }

  /** False if the app had begun the response, so that only its rest is recorded. */
  get isRevisable(): boolean {
    return this.isRecording && !this.#hadHeaders;
  }

  get isDiscarded(): boolean {
    return this.#state === "discarded";
  }

  /** Runs `listener` when express-session has set its cookie, unless bytes have been sent by then. */
  onHeaders(listener: () => void): void {
    this.#onHeaders = listener;
  }

  record(): void {
    this.#state = "recording";
    this.#hadHeaders = this.#response.headersSent;
  }

  /** Sends what was recorded. This throws what Node throws. */
  send(): void {
    const calls = this.#stop("passing");
    Object.assign(this.#response, this.#status);
    this.#reviseOnce();
    for (const [name, given] of calls) this.#real[name].apply(this.#response, given);
  }

  /** Resets the response for an error page. A stale Content-Length would make the browser hang. */
  discard(): void {
    this.#stop("discarded");
    const [response, own] = [this.#response, this.#ownHeaders];
    // The error page bypasses earlier middleware that has begun to compress, since its
    // Content-Encoding header is removed, or that would send the status which it has kept.
    const isEncoded = own && own["content-encoding"] !== response.getHeader("Content-Encoding");
    if (isEncoded || this.#isHeadDeferred) {
      const { writeHead, write, end } = Object.getPrototypeOf(response) as Methods;
      Object.assign(this.#real, { write, end });
      response.writeHead = writeHead;
    }
    const added = own ? Object.keys(response.getHeaders()).filter((name) => !(name in own)) : [];
    for (const name of [...pageHeaders, ...added]) response.removeHeader(name);
    Object.assign(this.#response, { statusCode: 200, statusMessage: "" });
    this.#reviseOnce();
  }

  /** Lets an error handler answer a client that has left, although Node has rendered the headers. */
  ignoreHeaders(): void {
    const names = ["writeHead", "setHeaders", ...headerMethods.map(([name]) => name)];
    for (const name of names) this.#override(name, () => this.#response);
  }

  /** Ends the error page, which express-session would ignore as a second response. */
  endInstead(given: unknown[]): unknown {
    const response = this.#response;
    return response.writableEnded ? response : this.#real.end.apply(response, given);
  }

  #call(name: Output, given: unknown[]): unknown {
    const response = this.#response;
    if (this.isDiscarded && name === "end") return response;
    const onHeaders = this.#onHeaders;
    this.#onHeaders = undefined;
    if (name === "writeHead") onHeaders?.();
    if (!this.isRecording) {
      if (name === "writeHead") {
        this.#reviseOnce();
        this.#passedHead = given;
      }
      return this.#real[name].apply(response, given);
    }
    if (name === "writeHead") return this.#recordHeaders(given);
    if (!response.headersSent && this.#passedHead) this.#recordHeaders(this.#passedHead);
    if (!response.headersSent) {
      if (name === "end") this.#showLength(given);
      // The listeners for headers must run now. Node makes its own call, with the Content-Length.
      response.writeHead(response.statusCode);
      if (String(this.#calls.at(-1)?.[1]) === String(response.statusCode)) this.#calls.pop();
    }
    this.#calls.push([name, given]);
    if (name === "end")
      for (const flag of ["writableEnded", "finished"]) this.#override(flag, true);
    // A stream that is piped into the ended response stops here.
    return name === "write" ? false : response;
  }

  #reviseOnce(): void {
    if (!this.#response.headersSent) this.#revise?.();
    this.#revise = undefined;
  }

  /** Makes `getHeader` report the length of this body, by which compression middleware decides. */
  #showLength([chunk]: unknown[]): void {
    const getHeader = this.#response.getHeader.bind(this.#response);
    const length =
      typeof chunk === "string" || ArrayBuffer.isView(chunk)
        ? Buffer.byteLength(chunk as string)
        : 0;
    this.#override(
      "getHeader",
      (name: string) => getHeader(name) ?? (/^content-length$/i.test(name) ? length : undefined),
    );
  }

  /**
   * Runs the header listeners of earlier middleware now, or a timeout middleware would fire after
   * the app has answered. Node's `writeHead` is kept from rendering meanwhile. That is impossible
   * with HTTP/2 and Bun, so their listeners run later.
   */
  #runListeners(given: unknown[]): unknown[] {
    const response = this.#response;
    const { writeHead, _storeHeader } = Object.getPrototypeOf(response);
    if (this.#real.writeHead === writeHead || !_storeHeader || process.versions.bun) return given;
    this.#ownHeaders = response.getHeaders();
    this.#isHeadDeferred = true;
    this.#override("_storeHeader", () => {
      this.#isHeadDeferred = false;
    });
    this.#override("_hasBody", Reflect.get(response, "_hasBody"));
    this.#real.writeHead.apply(response, given);
    if (this.#isHeadDeferred) return given;
    this.#real.writeHead = writeHead;
    return [response.statusCode];
  }

  #recordHeaders(given: unknown[]): HttpResponse {
    if (this.#response.headersSent) throwHeadersSent("write");
    this.#calls.push(["writeHead", this.#runListeners(given)]);
    const { statusCode, statusMessage } = this.#response;
    this.#status = { statusCode, statusMessage };
    this.#override("headersSent", true);
    for (const [name, verb] of headerMethods) this.#override(name, () => throwHeadersSent(verb));
    return this.#response;
  }

  #override(name: string, value: unknown): void {
    this.#overridden.unshift([name, Object.getOwnPropertyDescriptor(this.#response, name)]);
    Object.defineProperty(this.#response, name, { value, configurable: true, writable: true });
  }

  #stop(state: "passing" | "discarded"): [Output, unknown[]][] {
    const response = this.#response;
    for (const [name, own] of this.#overridden.splice(0)) {
      if (own === undefined) Reflect.deleteProperty(response, name);
      else Object.defineProperty(response, name, own);
    }
    // Later middleware has had its call of `writeHead`.
    if (this.#status || state === "discarded") response.writeHead = this.#real.writeHead;
    this.#state = state;
    return this.#calls.splice(0);
  }
}

function throwHeadersSent(verb: string): never {
  const error = new Error(`Cannot ${verb} headers after they are sent to the client`);
  throw Object.assign(error, { code: "ERR_HTTP_HEADERS_SENT" });
}
