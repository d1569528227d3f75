import { invalid } from "../client/errors.ts";
import { checkNames, countOption, wrongOption } from "../client/option-values.ts";
import { cookieIn } from "./consistency.ts";
import { durationMsMax } from "./cookie-session.ts";

/** The cookie is always `HttpOnly`. */
export interface CookieOptions {
  /** "sessioncast.id" by default. */
  readonly name?: string | undefined;
  /** Seconds from the login until cookie and session end. By default the cookie ends with the browser. */
  readonly maxAge?: number | undefined;
  /** True by default, unless NODE_ENV is "development". */
  readonly secure?: boolean | undefined;
  /** "lax" by default. */
  readonly sameSite?: "lax" | "strict" | "none" | undefined;
  /** "/" by default. */
  readonly path?: string | undefined;
  readonly domain?: string | undefined;
  readonly partitioned?: boolean | undefined;
}

export interface CookieAttributes {
  readonly httpOnly: true;
  readonly secure: boolean;
  readonly sameSite: "lax" | "strict" | "none";
  readonly path: string;
  readonly maxAge?: number;
  readonly domain?: string;
  readonly partitioned?: boolean;
}

/** What `await cookies()` of Next.js, `event.cookies` of SvelteKit and `Astro.cookies` have in common. */
export interface Cookies {
  get(name: string): string | { readonly value: string } | undefined;
  set(name: string, value: string, attributes: CookieAttributes): unknown;
}

/** The parts of a standard `Request`, and of the `Headers` of a response, that are used. */
export interface WebRequest {
  readonly headers: { get(name: string): string | null };
}

export interface ResponseHeaders {
  append(name: string, value: string): unknown;
}

const optionNames = ["name", "maxAge", "secure", "sameSite", "path", "domain", "partitioned"];

/** The cookie that holds the id of a session. */
export class SessionCookie {
  readonly #name: string;
  readonly #attributes: CookieAttributes;

  constructor(options: CookieOptions = {}) {
    checkNames(
      "cookie",
      options,
      optionNames,
      `it is always httpOnly, and has ${optionNames.join(", ")}`,
    );
    const { name = "sessioncast.id", maxAge, sameSite = "lax", path = "/", domain } = options;
    const { secure = process.env.NODE_ENV !== "development", partitioned = false } = options;
    check("name", name, /^[\w!#$%&'*+.^`|~-]+$/, 'a name such as "session"');
    check("sameSite", sameSite, /^(?:lax|strict|none)$/, '"lax", "strict" or "none"');
    check("path", path, /^\/[!-:=-~]*$/, 'a path such as "/"');
    if (domain !== undefined) check("domain", domain, /^[\w.-]+$/, 'a name such as "example.com"');
    for (const [option, value] of Object.entries({ secure, partitioned })) {
      if (typeof value !== "boolean") throw wrongOption(`cookie.${option}`, value, "true or false");
    }
    // Browsers drop such cookies without a word, and every request would start a new session.
    if (!secure && (sameSite === "none" || partitioned || /^__(?:Host|Secure)-/i.test(name))) {
      throw invalid("browsers refuse this cookie unless it is secure: set cookie.secure to true");
    }
    if (/^__Host-/i.test(name) && (domain !== undefined || path !== "/")) {
      throw invalid("browsers refuse a __Host- cookie with a domain or a path: leave both out");
    }
    const bounds = { min: 1, max: durationMsMax / 1000 };
    this.#name = name;
    this.#attributes = {
      httpOnly: true,
      secure,
      sameSite,
      path,
      ...(maxAge !== undefined && { maxAge: countOption("cookie.maxAge", maxAge, bounds) }),
      ...(domain !== undefined && { domain }),
      ...(partitioned && { partitioned }),
    };
  }

  /** When a cookie ends that is set now, or undefined if it ends with the browser. */
  get endMs(): number | undefined {
    const { maxAge } = this.#attributes;
    return maxAge === undefined ? undefined : Date.now() + maxAge * 1000;
  }

  read(cookies: Cookies): string | undefined {
    const found = cookies.get(this.#name);
    return typeof found === "object" ? found?.value : found;
  }

  write(cookies: Cookies, id: string): void {
    cookies.set(this.#name, id, this.#attributes);
  }

  remove(cookies: Cookies): void {
    cookies.set(this.#name, "", { ...this.#attributes, maxAge: 0 });
  }
}

/** Returns cookies that are read from a request, and written to the headers of its response. */
export function cookiesOf(request: WebRequest, headers: ResponseHeaders | undefined): Cookies {
  return {
    get: (name) => cookieIn(request.headers.get("cookie") ?? "", name),
    set: (name, value, attributes) =>
      headers?.append("Set-Cookie", lineOf(name, value, attributes)),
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

function check(option: string, value: unknown, pattern: RegExp, meant: string): void {
  if (typeof value === "string" && pattern.test(value)) return;
  throw wrongOption(`cookie.${option}`, value, meant);
}
