import { invalid } from "../../client/errors.ts";
import {
  checkNames,
  countOption,
  type Duration,
  durationOption,
  warnOnce,
  wrongOption,
} from "../../client/option-values.ts";
import { durationMsMax } from "../engine/durations.ts";
import type { Lifetime, LifetimeChoice } from "./request-session.ts";
import type { CookieAttributes, Exchange } from "./web-exchange.ts";

/** The cookie is always `HttpOnly`. */
export interface CookieOptions {
  /** "sessioncast.id" by default. */
  readonly name?: string | undefined;
  /**
   * Seconds from login until cookie and session expire. The default is a browser-session cookie.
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
/** Browsers cap the lifetime of a cookie at 400 days. */
const longestMaxAge = 400 * 86_400;
/** After this many logins without any request carrying the cookie, browsers must be dropping it. */
const unansweredLoginsMax = 3;
const droppedWarning =
  "browsers drop the session's cookie, since it is Secure and the site is used over http: serve " +
  "it by https, or set cookie.secure to false";
const idleWarning =
  "login() with maxAge overrides the store's idleMs, so that session has no idle timeout: pass " +
  "idleMs to login() to set one, or idleMs: 0 to confirm that there is none";

/** Validates the options of a login, and leaves out those that are not given. */
export function choiceOf(
  call: string,
  options: {
    readonly maxAge?: number | null | undefined;
    readonly idleMs?: Duration | undefined;
  },
): LifetimeChoice {
  checkNames(call, options, ["maxAge", "idleMs"]);
  const { maxAge, idleMs } = options;
  return {
    ...(maxAge !== undefined && {
      maxAge: maxAge === null ? null : countOption("maxAge", maxAge, maxAgeBounds),
    }),
    ...(idleMs !== undefined && { idleMs: durationOption("idleMs", idleMs) || durationMsMax }),
  };
}

/** The cookie that holds the id of a session. */
export class SessionCookie {
  readonly #name: string;
  readonly #attributes: CookieAttributes;
  readonly #maxAge: number | undefined;
  readonly #isRolling: boolean;
  readonly #idleMsMax: number;
  /** Counts logins, and becomes -Infinity once any browser has sent the cookie. */
  #unansweredLogins = 0;

  /** `idleMsMax` is the store's idle timeout, if the app has set one. */
  constructor(options: CookieOptions = {}, idleMsMax: number) {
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
    // Browsers drop such cookies silently, so every request would start a new session.
    if (!secure && (sameSite === "none" || partitioned || /^__(?:Host|Secure)-/i.test(name))) {
      throw invalid("browsers refuse this cookie unless it is secure: set cookie.secure to true");
    }
    if (/^__Host-/i.test(name) && (domain !== undefined || path !== "/")) {
      throw invalid("browsers refuse a __Host- cookie with a domain or a path: leave both out");
    }
    this.#maxAge =
      maxAge === undefined ? undefined : countOption("cookie.maxAge", maxAge, maxAgeBounds);
    this.#isRolling = rolling;
    this.#idleMsMax = idleMsMax;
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

  /** Returns the lifetime of a session that begins now, with the options of its login. */
  lifetimeFor(choice: LifetimeChoice = {}): Lifetime {
    const maxAge = choice.maxAge === undefined ? this.#maxAge : choice.maxAge;
    const kept = Object.keys(choice).length > 0 ? { choice } : {};
    if (maxAge === undefined || maxAge === null) return { idleMs: choice.idleMs, ...kept };
    const ms = maxAge * 1000;
    const isOwn = choice.maxAge !== undefined;
    if (isOwn && choice.idleMs === undefined && this.#idleMsMax < ms) warnOnce(idleWarning);
    const idleMs = Math.min(ms, choice.idleMs ?? (isOwn ? ms : this.#idleMsMax));
    if (this.#isRolling) return { idleMs, ...kept };
    const hasOwnIdleTime = isOwn || choice.idleMs !== undefined;
    return { endMs: Date.now() + ms, idleMs: hasOwnIdleTime ? idleMs : undefined, ...kept };
  }

  /** Whether these login options give a longer lifetime than the store's defaults. */
  isLonger({ maxAge, idleMs = 0 }: LifetimeChoice): boolean {
    return (maxAge ?? 0) > (this.#maxAge ?? 0) || idleMs > this.#idleMsMax;
  }

  read(exchange: Exchange): readonly unknown[] {
    const values = exchange.read(this.#name);
    if (values.some(Boolean)) this.#unansweredLogins = Number.NEGATIVE_INFINITY;
    return values;
  }

  /**
   * Sets the cookie. For a rolling session it gets the longest lifetime, and the sidecar expires
   * the session. Renewing the cookie in each response would let a slow one overwrite a login's new
   * id.
   */
  write(exchange: Exchange, id: string, { endMs, idleMs, choice = {} }: Lifetime): void {
    const length = choice.maxAge === undefined ? this.#maxAge : choice.maxAge;
    const isRolling = idleMs !== undefined && (choice.idleMs === undefined || Boolean(length));
    const rolling = isRolling ? longestMaxAge : undefined;
    const maxAge = endMs === undefined ? rolling : Math.round((endMs - Date.now()) / 1000);
    if (this.#attributes.secure && exchange.isPlainHttp?.()) warnOnce(droppedWarning);
    this.#removeHostOnly(exchange);
    exchange.write?.(this.#name, id, {
      ...this.#attributes,
      ...(maxAge !== undefined && { maxAge }),
    });
  }

  /** Counts a login, to detect dropped cookies even if the framework hides the request. */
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

  /**
   * Throws if cookies cannot be set. It tests this by removing a cookie that does not exist, since
   * resending the session's cookie could overwrite that of a concurrent login.
   */
  probe(exchange: Exchange): void {
    this.remove(exchange, `${this.#name}.saved`);
  }

  /** Makes Next.js render the page again after a Server Action. */
  refresh(exchange: Exchange): void {
    try {
      if (exchange.isNextAction) this.probe(exchange);
    } catch {
      // A page may save while it renders, although it cannot set a cookie then.
    }
  }

  /** Removes an old cookie without `domain`, which frameworks might read instead of ours. */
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
