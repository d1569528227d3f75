import { invalid } from "../client/errors.ts";
import { checkNames, countOption, warnOnce, wrongOption } from "../client/option-values.ts";
import { durationMsMax } from "./cookie-session.ts";
import type { Lifetime } from "./request-session.ts";
import type { CookieAttributes, Exchange } from "./web-exchange.ts";

/** The cookie is always `HttpOnly`. */
export interface CookieOptions {
  /** "sessioncast.id" by default. */
  readonly name?: string | undefined;
  /**
   * Seconds from login until the cookie and the session expire. By default the cookie lasts until
   * the browser closes.
   */
  readonly maxAge?: number | undefined;
  /** Counts `maxAge` from the last request, so that active users stay logged in. */
  readonly rolling?: boolean | undefined;
  /** Sends the cookie only over HTTPS. Defaults to true, unless NODE_ENV is "development". */
  readonly secure?: boolean | undefined;
  /** "lax" by default. */
  readonly sameSite?: "lax" | "strict" | "none" | undefined;
  /** "/" by default. */
  readonly path?: string | undefined;
  readonly domain?: string | undefined;
  readonly partitioned?: boolean | undefined;
}

const optionNames = "name maxAge rolling secure sameSite path domain partitioned".split(" ");
const maxAgeBounds = { min: 1, max: durationMsMax / 1000 };
/** Browsers keep no cookie for longer. */
const longestMaxAge = 400 * 86_400;
/** So many logins, while no browser has ever sent the cookie, show that browsers drop it. */
const unansweredLoginsMax = 3;
const droppedWarning =
  "browsers drop the session's cookie, since it is Secure and the site is used over http: serve " +
  "it by https, or set cookie.secure to false";

/** The cookie that holds the id of a session. */
export class SessionCookie {
  readonly #name: string;
  readonly #attributes: CookieAttributes;
  readonly #maxAge: number | undefined;
  readonly #isRolling: boolean;
  /** -Infinity once a browser has sent the cookie. */
  #unansweredLogins = 0;

  constructor(options: CookieOptions = {}) {
    checkNames(
      "cookie",
      options,
      optionNames,
      `the cookie is always httpOnly, and valid options are ${optionNames.join(", ")}`,
    );
    const { name = "sessioncast.id", maxAge, sameSite = "lax", path = "/", domain } = options;
    const { secure = process.env.NODE_ENV !== "development", partitioned = false } = options;
    const { rolling = false } = options;
    check("name", name, /^[\w!#$%&'*+.^`|~-]+$/, 'a name such as "session"');
    check("sameSite", sameSite, /^(?:lax|strict|none)$/, '"lax", "strict" or "none"');
    check("path", path, /^\/[!-:=-~]*$/, 'a path such as "/"');
    if (domain !== undefined) check("domain", domain, /^[\w.-]+$/, 'a name such as "example.com"');
    for (const [option, value] of Object.entries({ secure, partitioned, rolling })) {
      if (typeof value !== "boolean") throw wrongOption(`cookie.${option}`, value, "true or false");
    }
    // Browsers drop such cookies without a word, and every request would start a new session.
    if (!secure && (sameSite === "none" || partitioned || /^__(?:Host|Secure)-/i.test(name))) {
      throw invalid("browsers refuse this cookie unless it is secure: set cookie.secure to true");
    }
    if (/^__Host-/i.test(name) && (domain !== undefined || path !== "/")) {
      throw invalid("browsers refuse a __Host- cookie with a domain or a path: leave both out");
    }
    this.#maxAge =
      maxAge === undefined ? undefined : countOption("cookie.maxAge", maxAge, maxAgeBounds);
    this.#isRolling = rolling;
    this.#name = name;
    this.#attributes = {
      httpOnly: true,
      secure,
      sameSite,
      path,
      ...(domain !== undefined && { domain }),
      ...(partitioned && { partitioned }),
    };
  }

  /** The lifetime of a session that begins now. `own`: the `maxAge` of one login, or null for none. */
  lifetimeFor(own?: number | null): Lifetime {
    const isOwn = own !== undefined && own !== null;
    const maxAge = isOwn
      ? countOption("maxAge", own, maxAgeBounds)
      : own === null
        ? undefined
        : this.#maxAge;
    if (maxAge === undefined) return {};
    const ms = maxAge * 1000;
    return this.#isRolling
      ? { idleMs: ms }
      : { endMs: Date.now() + ms, ...(isOwn && { idleMs: ms }) };
  }

  read(exchange: Exchange): readonly unknown[] {
    const values = exchange.read(this.#name);
    if (values.some(Boolean)) this.#unansweredLogins = Number.NEGATIVE_INFINITY;
    return values;
  }

  /**
   * A rolling session ends in the sidecar, and its cookie outlives it. If each response renewed the
   * cookie, a slow one could put an old id in place of that of a login.
   */
  write(exchange: Exchange, id: string, { endMs, idleMs }: Lifetime): void {
    const rolling = idleMs === undefined ? undefined : longestMaxAge;
    const maxAge = endMs === undefined ? rolling : Math.round((endMs - Date.now()) / 1000);
    if (this.#attributes.secure && exchange.isPlainHttp?.()) warnOnce(droppedWarning);
    this.#removeHostOnly(exchange);
    exchange.write?.(this.#name, id, {
      ...this.#attributes,
      ...(maxAge !== undefined && { maxAge }),
    });
  }

  /** Finds a dropped cookie also where the framework does not show the request. */
  noteLogin(): void {
    this.#unansweredLogins += 1;
    const isDropped = this.#attributes.secure && this.#unansweredLogins >= unansweredLoginsMax;
    if (isDropped)
      warnOnce(`no cookie has come back after several logins. Probably ${droppedWarning}`);
  }

  remove(exchange: Exchange, name = this.#name): void {
    if (name === this.#name) this.#removeHostOnly(exchange);
    exchange.write?.(name, "", { ...this.#attributes, maxAge: 0 });
  }

  /** Has Next.js render the page anew, by removing a cookie that no browser has. */
  refresh(exchange: Exchange): void {
    try {
      if (exchange.isNextAction) this.remove(exchange, `${this.#name}.saved`);
    } catch {
      // A page that is being rendered may save, though it cannot set a cookie.
    }
  }

  /** A cookie from before the option `domain` would stay beside ours, and frameworks read only one. */
  #removeHostOnly(exchange: Exchange): void {
    const { domain, ...hostOnly } = this.#attributes;
    if (domain === undefined || !exchange.read(this.#name).some(Boolean)) return;
    exchange.write?.(this.#name, "", { ...hostOnly, maxAge: 0 });
  }
}

function check(option: string, value: unknown, pattern: RegExp, meant: string): void {
  if (typeof value === "string" && pattern.test(value)) return;
  throw wrongOption(`cookie.${option}`, value, meant);
}
