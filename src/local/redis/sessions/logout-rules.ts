/**
 * Libraries made for Redis save whole sessions without looking. So a slow request that had read a
 * session before its logout would bring it back. A plain write to a key that was deleted is
 * therefore dropped if the key is a session's, except where the library uses an id again after a
 * logout: then it counts if its client was told that the session is gone. Nor does the slow request
 * replace the session that was begun anew under that id, as the page after a logout does.
 *
 * Locks, caches and all other keys can be made again at any time. A prefix does not prove a library,
 * since apps keep one login for each user under `session:42`. So a default rule also asks for a
 * random id.
 */
import { Glob } from "../keyspace/glob.ts";
import type { Change } from "../keyspace/record-layout.ts";

/**
 * - `never`: the library chooses a new id if there is no session.
 * - `spring`: the same, and a save of some fields does not begin a session that has expired.
 * - `connection`: it goes on with the browser's id, and a request has a connection of its own.
 * - `pool`: the same, but a request may read by one connection and write by another.
 */
export type LogoutRule = "never" | "spring" | "connection" | "pool" | "off";

/** A rule, and the words for the keys that it covers. They show nothing of a session's id. */
export interface RuleMatch {
  readonly rule: LogoutRule;
  readonly keys: string;
}

/** Names such as `shopping_cart_of_user_42` and `activeProductsPage2` are not random. */
const noWords = /(?![a-z_-]*(?:[A-Z][a-z]{2,}[_-]?)*\d*$|[A-Z_-]*\d*$)/.source;
const uuid = /[\dA-Fa-f]{8}(?:-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}/.source;
/** For libraries that let an app make ids. Fewer than 32 hex digits are a user's, as in MongoDB. */
const randomId = `${uuid}|[\\da-f]{32,}|(?![\\da-f]*$)${noWords}[\\w+/=.-]{20,}`;
const phpId = /[A-Za-z\d,-]{22,}/.source;

/** What comes before the id, the id, and the rule. The first match counts. */
const defaults: readonly (readonly [prefix: RegExp, id: string, rule: LogoutRule])[] = [
  [/^spring:session:sessions:/, randomId, "spring"],
  // Flask-Session shares its prefix with gorilla's stores. A UUID here is often that of a user.
  [/^session:/, `${noWords}[\\w-]{43}`, "never"],
  [/^session[:_]/, `[A-Z2-7]{52,}|${noWords}[\\w-]{40,}`, "pool"],
  // An app or Keyv may add a namespace. After `user:` comes the id of a user.
  [/^(?:koa:)?sess:(?:(?![\w.-]*(?:[Uu]ser|uid|account))[\w.-]{0,19}:){0,2}/, randomId, "never"],
  [/^(?:scs|shiro):session:/, randomId, "never"],
  [/^rack:session:(?:\d::)?/, randomId, "never"],
  [/:\d+:django\.contrib\.sessions\.cache(?:d_db)?/, "[a-z\\d]{32}", "never"],
  // PHP, Symfony, and CodeIgniter, which may put the cookie's name and an address before the id.
  [/^(?:PHPREDIS_SESSION:|sf_s)/, phpId, "connection"],
  [/^ci_session:/, `(?:.*:)?${phpId}`, "connection"],
  // Laravel keeps its sessions in its cache. An SHA-1 there is no session's id.
  [/[_-](?:cache[_-]?:?|database[_-])/, `(?![\\dA-Fa-f]*$)${noWords}[A-Za-z\\d]{40}`, "connection"],
];

const forms = defaults.map(([{ source }, id]) => `${source}(?=(?:${id})$)`);

/** The notes of an import end with the keys that they are about. */
const note = /^sessioncast:moved:/;

/** Every read asks for these, so there is one test that most keys fail. */
const reused = new RegExp(forms.filter((_, at) => isReusing(defaults[at]?.[2])).join("|"));

/** One expression costs a process that has just woken much less than ten. Its groups keep the order. */
const firstDefault = new RegExp(
  `^(?!${note.source})(?:${forms.map((form) => `([^]*?${form})`).join("|")})`,
);

/** What is under these prefixes is a login, whatever its id. */
const loginPrefixes =
  /^(?:session[:_]|(?:sess|koa:sess|(?:scs|rack|shiro):session|PHPREDIS_SESSION|ci_session):)|:\d+:django\.contrib\.sessions\.c/;

/** Sessions of libraries that have no rule, and what Spring keeps beside its own. */
const unruled = [
  /^(?:spring:session:|redisson:tomcat_session:|satoken:|_oauth2_proxy-|better-auth:)/,
  // Spring under any namespace.
  /:(?:sessions:(?:[\da-f]{8}-|expires:|expirations|index:)|expirations:\d+$|index:org\.springframework\.session\.)/,
];

/** The sessions of Magento, starsessions and Roundcube, whose key is a bare id of PHP. They have no rule. */
const unruledLogins = new RegExp(
  `^(?:sess_${phpId}|starsessions\\.[\\da-f]{32,}|(?!\\d+$)[\\da-v]{26})$`,
);

/** Every write asks for these. */
const known = new RegExp(
  [...[loginPrefixes, unruledLogins, ...unruled].map(({ source }) => source), ...forms].join("|"),
);

const ofAnySpring = new RegExp(`^[^]*?:sessions:(?=(?:${randomId})$)`);
const lock = /_LOCK$|:lock$/;

function defaultMatchOf(key: string): RuleMatch | undefined {
  const groups = firstDefault.exec(key) ?? [];
  for (let at = 1; at < groups.length; at++) {
    const prefix = groups[at];
    if (prefix === undefined) continue;
    return lock.test(key)
      ? undefined
      : { rule: defaults[at - 1]?.[2] ?? "off", keys: `${prefix}*` };
  }
  return undefined;
}

function isReusing(rule: LogoutRule | undefined): boolean {
  return rule === "connection" || rule === "pool";
}

export class LogoutRules {
  readonly #configured: readonly (RuleMatch & { readonly glob: Glob })[];

  /** `configured`: valid entries of the form `rule=pattern`, which come before the defaults. */
  constructor(configured: readonly string[] = []) {
    this.#configured = configured.map((entry) => {
      const at = entry.indexOf("=");
      const keys = entry.slice(at + 1);
      return { rule: entry.slice(0, at).toLowerCase() as LogoutRule, keys, glob: new Glob(keys) };
    });
  }

  ruleOf(key: string): LogoutRule {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key)?.rule : undefined;
    if (rule === "spring" && key.includes(":sessions:expires:")) return "off";
    return rule ?? defaultMatchOf(key)?.rule ?? "off";
  }

  /** The rule that has dropped a write to this key. */
  matchOf(key: string): RuleMatch {
    const match = this.#configuredFor(key) ?? defaultMatchOf(key);
    return match ?? { rule: "spring", keys: `${ofAnySpring.exec(key)?.[0] ?? ""}*` };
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

  /** Whether a rule keeps the key from coming back after its deletion. */
  isProtected(key: string): boolean {
    return this.ruleOf(key) !== "off" || this.dropsPartialSave(key, true);
  }

  /** Whether the deletion of the key is a logout, also if its user may log in again under it. */
  isSession(key: string): boolean {
    return this.#isLogin(key) || (unruledLogins.test(key) && !this.isOff(key));
  }

  /** Whether the operator has said that the key is no session. */
  isOff(key: string): boolean {
    return this.#configuredFor(key)?.rule === "off";
  }

  #isLogin(key: string): boolean {
    if (this.isProtected(key)) return true;
    const isLogin = loginPrefixes.test(key) || key.includes(":sessions:");
    return isLogin && !lock.test(key) && !note.test(key) && this.#configuredFor(key) === undefined;
  }

  /** Whether the key is the lock that a request holds on its session, as phpredis and CodeIgniter do. */
  isSessionLock(key: string): boolean {
    return lock.test(key) && this.#isLogin(key.replace(lock, ""));
  }

  /** Whether the key is a session, or what a library keeps beside its sessions. */
  belongsToSessions(key: string): boolean {
    const rule = this.#configured.length > 0 ? this.#configuredFor(key)?.rule : undefined;
    return rule === undefined ? known.test(key) : rule !== "off";
  }

  /** Under a namespace that nobody has named, only a deleted key is surely a session of Spring. */
  dropsPartialSave(key: string, wasDeleted: boolean): boolean {
    if (this.ruleOf(key) === "spring") return true;
    return wasDeleted && ofAnySpring.test(key) && this.#configuredFor(key) === undefined;
  }

  #configuredFor(key: string): RuleMatch | undefined {
    return this.#configured.find(({ glob }) => glob.matches(key));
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
