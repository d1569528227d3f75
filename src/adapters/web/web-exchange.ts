/** Gives uniform access to the cookies of a request and its response in different frameworks. */
import { hiddenField } from "../../base/hidden-field.ts";
import { wrongOption } from "../../client/option-values.ts";
import { cookiesIn } from "../engine/consistency.ts";

export interface CookieAttributes {
  readonly httpOnly: true;
  readonly secure: boolean;
  readonly sameSite: "lax" | "strict" | "none";
  readonly path: string;
  readonly maxAge?: number;
  readonly domain?: string;
  readonly partitioned?: boolean;
}

/** A cookies object: Next.js's `await cookies()`, SvelteKit's `event.cookies`, `Astro.cookies`. */
export interface Cookies {
  get(name: string): string | { readonly value: string } | undefined;
  set(name: string, value: string, attributes: CookieAttributes): unknown;
}

/** A standard `Request`. */
export interface WebRequest {
  readonly url?: string;
  readonly headers: { get(name: string): string | null };
}

/** The standard `Headers` of a response. */
export interface ResponseHeaders {
  append(name: string, value: string): unknown;
  has?(name: string): boolean;
  delete?(name: string): unknown;
}

/** A request of `node:http`, as in the Pages Router of Next.js. */
export interface NodeRequest {
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly socket?: object;
}

export interface NodeResponse {
  readonly headersSent: boolean;
  getHeader(name: string): unknown;
  setHeader(name: string, value: string[]): unknown;
}

/** Where the cookie is set: a response, its headers, or a function such as TanStack's `setCookie`. */
export type ResponseTarget =
  ResponseHeaders | NodeResponse | { readonly cookies: Pick<Cookies, "set"> } | Cookies["set"];

/** The event of SvelteKit or h3, or `Astro`. */
export type RequestEvent =
  | { readonly request: WebRequest; readonly cookies: Cookies }
  | { readonly node: { readonly req: NodeRequest; readonly res: NodeResponse } }
  | { readonly req: WebRequest; readonly res: { readonly headers: ResponseHeaders } };

export type SessionSource = Cookies | WebRequest | NodeRequest | RequestEvent;

export interface Exchange {
  /** Returns the values of all cookies with this name that the framework exposes. */
  read(name: string): readonly unknown[];
  /** Undefined if the app passed no response to set a cookie on. */
  readonly write: Cookies["set"] | undefined;
  /** Throws if it is too late to set a cookie. If this is undefined, only `write` can tell. */
  readonly checkWritable?: () => void;
  /** Whether the browser is known to use http, to a host for which it refuses `Secure` cookies. */
  readonly isPlainHttp?: () => boolean;
  /** Next.js renders a page again after a Server Action only if the action has set a cookie. */
  readonly isNextAction?: boolean;
  /** These objects identify the request when `open` is called for it a second time. */
  readonly request?: object;
  readonly response?: object;
}

export function exchangeOf(from: SessionSource, to?: ResponseTarget): Exchange {
  const given = Object(from);
  if (isWebRequest(given.req) && given.res?.headers) {
    // h3 2 sends only `errHeaders` with an error.
    return ofRequest(given.req, given.res.headers, given.res.errHeaders);
  }
  if (given.node?.req) {
    const exchange = ofRequest(given.node.req, given.node.res);
    return given.context?.nitro ? ofNitro(given, exchange) : exchange;
  }
  // This check comes first, since the request in Next.js's proxy.js throws if `request` is read.
  if (given.headers && typeof given.headers === "object") return ofRequest(given, to);
  if (isWebRequest(given.request) && typeof given.cookies?.set === "function") {
    const { read, isPlainHttp } = ofRequest(given.request, undefined);
    const { request, cookies } = given;
    // Of the frameworks, only Astro has this method.
    const response = "merge" in cookies ? AstroCookies.of(request, cookies) : cookies;
    return { ...ofCookies(response), request, response, read, ...(isPlainHttp && { isPlainHttp }) };
  }
  if (typeof given.get === "function") return ofCookies(given);
  const meant =
    "a request, an event, or the cookies of a framework, such as await cookies() in Next.js";
  throw wrongOption("the first argument of open()", from, meant);
}

function isWebRequest(request: Partial<WebRequest> | undefined): request is WebRequest {
  return typeof request?.headers?.get === "function";
}

/**
 * Nuxt renders an error page by an inner request with a copy of the request's headers, and runs the
 * middlewares again. With the browser's old cookie they would begin a second session in place of this one.
 */
function ofNitro(
  event: { headers: Headers; node: { req: { headers: { cookie?: string } } } },
  exchange: Exchange,
): Exchange {
  const { headers } = event.node.req;
  const write: Cookies["set"] = (name, value, attributes) => {
    exchange.write?.(name, value, attributes);
    const pairs = (headers.cookie ?? "").split(";").map((pair) => pair.trim());
    const others = pairs.filter((pair) => pair && !pair.startsWith(`${name}=`));
    headers.cookie = (value ? [...others, `${name}=${value}`] : others).join("; ");
    // h3 keeps a second copy of the headers.
    event.headers.set("cookie", headers.cookie);
  };
  return { ...exchange, write };
}

/**
 * The cookies of one request in Astro, which renders an error page with a new cookies object, and
 * drops the old one after an exception. What was set before is set again in the new one.
 */
class AstroCookies implements Cookies {
  static readonly #ofRequests = hiddenField<AstroCookies>();
  readonly #written: Parameters<Cookies["set"]>[] = [];
  #current: Cookies;

  private constructor(cookies: Cookies) {
    this.#current = cookies;
  }

  static of(request: WebRequest, cookies: Cookies): AstroCookies {
    const known = AstroCookies.#ofRequests.get(request) ?? new AstroCookies(cookies);
    AstroCookies.#ofRequests.set(request, known);
    if (known.#current !== cookies) for (const cookie of known.#written) cookies.set(...cookie);
    known.#current = cookies;
    return known;
  }

  get(name: string) {
    return this.#current.get(name);
  }

  set(...cookie: Parameters<Cookies["set"]>): void {
    this.#current.set(...cookie);
    this.#written.push(cookie);
  }
}

const nextCookiesMark = Symbol.for("edge-runtime.inspect.custom");

function ofCookies(cookies: Cookies): Exchange {
  return {
    read: (name) => [cookies.get(name)].map((one) => (typeof one === "object" ? one?.value : one)),
    write: (name, value, attributes) => cookies.set(name, value, attributes),
    // Of the frameworks, only Next.js has both methods.
    isNextAction: "getAll" in cookies && "has" in cookies,
    // Next.js makes its object for one request. An app's own may serve all users.
    ...(nextCookiesMark in cookies && { response: cookies }),
  };
}

function ofRequest(
  request: WebRequest | NodeRequest,
  to?: ResponseTarget,
  errorHeaders?: ResponseHeaders,
): Exchange {
  const { headers } = request;
  const header = (name: string): string =>
    String(
      (typeof headers.get === "function" ? headers.get(name) : Reflect.get(headers, name)) ?? "",
    );
  const isPlainHttp = () => {
    const url = "socket" in request ? undefined : (request as WebRequest).url;
    const host = header("x-forwarded-host") || header("host") || (url && new URL(url).host) || "";
    const scheme = header("x-forwarded-proto") || header("origin") || "";
    return (
      /^http\b/.test(scheme) && !/^(?:(?:.*\.)?localhost|127\.[\d.]+|\[::1\])(?::\d+)?$/.test(host)
    );
  };
  const read = (name: string) => cookiesIn(header("cookie"), name);
  if (to === undefined) return { read, isPlainHttp, write: undefined };
  // One function may serve all requests.
  if (typeof to === "function") return { read, isPlainHttp, write: to, response: request };
  return { read, isPlainHttp, ...cookieWriterOf(to, errorHeaders), request, response: to };
}

function cookieWriterOf(
  to: ResponseTarget,
  errorHeaders?: ResponseHeaders,
): Pick<Exchange, "write" | "checkWritable"> {
  if (typeof (to as NodeResponse | null)?.setHeader === "function") {
    const response = to as NodeResponse;
    const lines = () => [response.getHeader("set-cookie") ?? []].flat().map(String);
    return {
      write: (...cookie) => response.setHeader("Set-Cookie", [...lines(), lineOf(...cookie)]),
      checkWritable: () => void (response.headersSent && response.setHeader("Set-Cookie", lines())),
    };
  }
  // A NextResponse rewrites its Set-Cookie headers from its own list whenever a cookie is set. So the
  // session's cookie has to be in that list, and the lines that the app has appended are put back.
  const { cookies, headers: sent }: { cookies?: Cookies; headers?: Headers } = Object(to);
  if (typeof cookies?.set === "function") {
    const write: Cookies["set"] = (name, value, attributes) => {
      const isOwn = (line: string) => line.startsWith(`${name}=`);
      const lines = () => sent?.getSetCookie?.() ?? [];
      const others = lines().filter((line) => !isOwn(line));
      cookies.set(name, value, attributes);
      if (others.length === 0) return;
      const own = lines().filter(isOwn);
      sent?.delete("Set-Cookie");
      for (const line of [...others, ...own]) sent?.append("Set-Cookie", line);
    };
    return { write, checkWritable() {} };
  }
  const headers = to as ResponseHeaders;
  if (typeof headers?.append !== "function") {
    const meant =
      "the Headers of the response, a NextResponse, a response of node:http, or setCookie";
    throw wrongOption("the second argument of open()", to, meant);
  }
  // A cookie set in Next.js's proxy.js reaches the page of the same request only by this header.
  const isOfProxy = ["next", "rewrite"].some((kind) => headers.has?.(`x-middleware-${kind}`));
  const names = isOfProxy ? ["Set-Cookie", "x-middleware-set-cookie"] : ["Set-Cookie"];
  return {
    write(...cookie) {
      const line = lineOf(...cookie);
      for (const name of names) headers.append(name, line);
      errorHeaders?.append("Set-Cookie", line);
    },
    checkWritable: () => void headers.delete?.("x-sessioncast"),
  };
}

function lineOf(name: string, value: string, attributes: CookieAttributes): string {
  const { path, sameSite, maxAge, domain, secure, partitioned } = attributes;
  const parts = [`${name}=${value}`, `Path=${path}`, "HttpOnly", `SameSite=${sameSite}`];
  if (maxAge !== undefined) parts.push(`Max-Age=${maxAge}`);
  if (domain !== undefined) parts.push(`Domain=${domain}`);
  if (secure) parts.push("Secure");
  if (partitioned) parts.push("Partitioned");
  return parts.join("; ");
}
