/**
 * Libraries made for Redis save whole sessions without looking. So a slow request that had read a
 * session before its logout would bring it back. A plain write to a key that was deleted is
 * therefore dropped if the key is a session's, except where the library uses an id again after a
 * logout: then it counts if its client was told that the session is gone. Nor does the slow request
 * replace the session that was begun anew under that id, as the page after a logout does.
 *
 * Locks, caches and all other keys can be made again at any time.
 */
import { Glob } from "./glob.ts";
import type { Change } from "./record-layout.ts";

/**
 * - `never`: the library chooses a new id if there is no session.
 * - `spring`: the same, and a save of some fields does not begin a session that has expired.
 * - `connection`: it goes on with the browser's id, and a request has a connection of its own.
 * - `pool`: the same, but a request may read by one connection and write by another.
 */
export type LogoutRule = "never" | "spring" | "connection" | "pool" | "off";

/** The first match counts. */
const defaults: readonly (readonly [RegExp, LogoutRule])[] = [
  // The notes of an import end with the keys that they are about.
  [/^sessioncast:moved:/, "off"],
  // What Spring keeps beside a session, and phpredis while it works on one.
  [/:sessions:expires:|_LOCK$|:lock$/, "off"],
  [/^spring:session:sessions:/, "spring"],
  // Flask-Session shares its prefix with gorilla's stores, but not the form of its ids.
  [/^session:[\w-]{43}$/, "never"],
  [/^session[:_]/, "pool"],
  [/^(?:sess|koa:sess|scs:session|rack:session):/, "never"],
  [/:\d+:django\.contrib\.sessions\.c/, "never"],
  // PHP, CodeIgniter and Symfony.
  [/^(?:PHPREDIS_SESSION:|ci_session:|sf_s[\w,-]{22})/, "connection"],
  // Laravel keeps its sessions in its cache. An SHA-1 there is no session's id.
  [/[_-](?:cache[_-]?:?|database[_-])(?![0-9a-f]{40})[A-Za-z0-9]{40}$/, "connection"],
];

/** Every read asks for these, so there is one test that most keys fail. */
const reused = new RegExp(
  defaults.flatMap(([{ source }, rule]) => (isReusing(rule) ? [source] : [])).join("|"),
);

/** Sessions of libraries that have no rule, and what Spring keeps beside its own. */
const unruled = [
  /^(?:spring:session:|redisson:tomcat_session:|satoken:|_oauth2_proxy-|better-auth:)/,
  // Spring under any namespace.
  /:(?:sessions:(?:[\da-f]{8}-|expires:|expirations|index:)|expirations:\d+$|index:org\.springframework\.session\.)/,
];

/** Every write asks for these. */
const known = new RegExp(
  [...unruled, ...defaults.flatMap(([pattern, rule]) => (rule === "off" ? [] : [pattern]))]
    .map(({ source }) => source)
    .join("|"),
);

/** One expression costs a process that has just woken much less than ten. Its groups keep the order. */
const firstDefault = new RegExp(
  `^(?:${defaults.map(([{ source }]) => `(?=[^]*?(?:${source}))()`).join("|")})`,
);

function defaultRuleOf(key: string): LogoutRule {
  const group = firstDefault.exec(key)?.indexOf("", 1) ?? 0;
  return defaults[group - 1]?.[1] ?? "off";
}

function isReusing(rule: LogoutRule): boolean {
  return rule === "connection" || rule === "pool";
}

export class LogoutRules {
  readonly #configured: readonly (readonly [Glob, LogoutRule])[];

  /** `configured`: valid entries of the form `rule=pattern`, which come before the defaults. */
  constructor(configured: readonly string[] = []) {
    this.#configured = configured.map((entry) => {
      const at = entry.indexOf("=");
      return [new Glob(entry.slice(at + 1)), entry.slice(0, at).toLowerCase() as LogoutRule];
    });
  }

  ruleOf(key: string): LogoutRule {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key) : undefined;
    if (rule === "spring" && key.includes(":sessions:expires:")) return "off";
    return rule ?? defaultRuleOf(key);
  }

  /** Whether the key is a session's whose id is used again after a logout. */
  isReused(key: string): boolean {
    return this.reuseOf(key) !== undefined;
  }

  /** The rule of such a key. */
  reuseOf(key: string): LogoutRule | undefined {
    const rule = this.#configured.length > 0 || reused.test(key) ? this.ruleOf(key) : "off";
    return isReusing(rule) ? rule : undefined;
  }

  /** Whether the deletion of the key is a logout. */
  isSession(key: string): boolean {
    return this.ruleOf(key) !== "off" || this.dropsPartialSave(key, true);
  }

  /** Whether the key is a session, or what a library keeps beside its sessions. */
  belongsToSessions(key: string): boolean {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key) : undefined;
    return rule === undefined ? known.test(key) : rule !== "off";
  }

  /** Under a namespace that nobody has named, only a deleted key is surely a session of Spring. */
  dropsPartialSave(key: string, wasDeleted: boolean): boolean {
    if (this.ruleOf(key) === "spring") return true;
    return wasDeleted && key.includes(":sessions:") && this.#configuredFor(key) === undefined;
  }

  #configuredFor(key: string): LogoutRule | undefined {
    return this.#configured.find(([glob]) => glob.matches(key))?.[1];
  }
}

/**
 * Spring saves only what a request has changed, also if the session has ended meanwhile. That would
 * leave a part of a session, and maybe one without an end. The first save has a `creationTime`.
 */
export function isPartialSpringSave(fields: readonly Change[]): boolean {
  return fields.every(({ name }) =>
    /^(?:lastAccessedTime$|maxInactiveInterval$|sessionAttr:)/.test(name),
  );
}
