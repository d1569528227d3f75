/**
 * The table of session libraries. Logout rules, eviction, `import --check` and the commands that take
 * a cookie know a library only from its row. A row with `name` and `key` gives a library a default
 * logout rule, which `new LogoutRules().ruleOf(key)` of logout-rules.ts then returns.
 *
 * The patterns are joined into a few expressions, so they must have no flags, their capturing
 * groups need names of their own, and one that starts with `^` is tried only at the start of a key.
 */
import { parseJson } from "../../../base/parse-json.ts";

/**
 * Says which writes to a deleted session are dropped; see late-saves.ts. If a library reuses ids, only
 * the writes of clients that have not seen the deletion are. Otherwise all are.
 *
 * - `never`: the library chooses a new id if it finds no session.
 * - `spring`: the same, and a save of some fields does not recreate an expired session.
 * - `connection`: the library reuses the browser's id, and each request has its own connection.
 * - `request`: the same, but a request reads again before it saves, so only its first read counts.
 * - `pool`: like `connection`, but a request may read on one connection and write on another.
 * - `off`: no write is dropped.
 */
export type LogoutRule = "never" | "spring" | "connection" | "request" | "pool" | "off";

export interface SessionLibrary {
  readonly name: string;
  /** A session's key is the prefix, followed by an id that matches the pattern `id`. */
  readonly key?: {
    /** A string is the very start of the key. A pattern without `^` may match further on. */
    readonly prefix: string | RegExp;
    /** The source of a regular expression, without anchors. It has to match all the rest of the key. */
    readonly id: string;
    readonly rule: LogoutRule;
  };
  /**
   * Apps use such keys for other things too, so the default rule drops only what plainly is the
   * library's: a string that matches one of `strings`, or a write to a hash with one of `fields`.
   * A string is matched as bytes. It may be large, so each pattern must take linear time.
   */
  readonly signature?: { readonly strings: readonly RegExp[]; readonly fields?: readonly string[] };
  /** Deleting such a key is a logout, whatever its id. It must match every key of the form `key`. */
  readonly logins?: RegExp;
  /** Eviction treats all of these keys as sessions. */
  readonly namespace?: RegExp;
  /** These keys list sessions or mark their expiry, and are evicted as late as they are. */
  readonly indexes?: RegExp;
  /** A lock's key is the session's key with this suffix. It holds under any prefix. */
  readonly lockSuffix?: string;
  /** These fields of a session's hash are its lock. A command that uses only them is no read or save. */
  readonly lockFields?: readonly string[];
  /** By default the cookie holds the id, and `key.prefix` is tried if that is a string. */
  readonly cookie?: CookieForm;
  /** The cookie is encrypted or encoded in a way that does not lead to the key. */
  readonly hidesId?: true;
  /** If an encrypted cookie can be told from an id, its value starts like this. */
  readonly encryptedStart?: string;
}

interface CookieForm {
  /** These prefixes are tried, with every id unless `id` restricts them. */
  readonly prefixes?: readonly string[];
  readonly id?: string;
  /**
   * Returns the id if the value is in this library's encoding. The id is then sought only under
   * `prefixes`. A library without prefixes works with any store, so all prefixes are tried.
   */
  readonly decode?: (value: string) => string | undefined;
}

/** Names such as `shopping_cart_of_user_42` and `activeProductsPage2` are not random. */
export const noWords = /(?![a-z_-]*(?:[A-Z][a-z]{2,}[_-]?)*\d*$|[A-Z_-]*\d*$)/.source;
export const uuid = /[\dA-Fa-f]{8}(?:-[\dA-Fa-f]{4}){3}-[\dA-Fa-f]{12}/.source;
/** Some libraries let the app make ids. Fewer than 32 hex digits are a user's id, as in MongoDB. */
const randomId = `${uuid}|[\\da-f]{32,}|(?![\\da-f]*$)${noWords}[\\w+/=.-]{20,}`;
export const phpIdCharsMin = 22;
export const phpId = `[A-Za-z\\d,-]{${phpIdCharsMin},}`;
/** Laravel keeps its sessions in its cache, where an SHA-1 is not a session's id. */
const laravelId = `(?![\\dA-Fa-f]*$)${noWords}[A-Za-z\\d]{40}`;
/** These are 32 random bytes. A word and a UUID may be as long, but have no capital. */
const bytes32Base64 = `${noWords}(?=[^A-Z]*[A-Z])[\\w-]{42}[AEIMQUYcgkosw048]`;

/**
 * A session of express-session or @fastify/session has these fields in its `cookie`. JSON leaves the
 * first out if the app has set `maxAge` to undefined. A store such as Keyv may quote the JSON again.
 */
const expressSession = /originalMaxAge|"cookie\\*":\s*\{[^{}]*"httpOnly\\*":/;
/** PHP's own format starts with a variable's name and type. phpredis saves it under any prefix. */
const phpSession = /^[^|]+\|(?:[abdisCEO]:-?\d|N;)/;
/** Go's gob starts by declaring the type, which for gorilla is a map from anything to anything. */
const gorillaSession = new RegExp(`^[^]{0,16}${RegExp.escape("\x00\x01\x10\x01\x10\x00\x00")}`);

export const betterAuthPrefix = "better-auth:";

/** Apps may rename Spring's namespace, so the rule `spring` recognizes its keys by these parts. */
export const springKeys = {
  infix: ":sessions:",
  expiresInfix: ":sessions:expires:",
  session: new RegExp(`^[^]*?:sessions:(?=(?:${randomId})$)`),
} as const;

/** If a key matches several rows, the first one decides its rule. */
export const libraries: readonly SessionLibrary[] = [
  { name: "React Router", cookie: { decode: (value) => /^"(\w+)"$/.exec(fromBase64(value))?.[1] } },
  { name: "@fastify/session", cookie: { decode: storeIdOfFastify } },
  { name: "unstorage", cookie: { prefixes: ["unstorage:"] } },
  {
    name: "Better Auth",
    key: { prefix: betterAuthPrefix, id: `${noWords}[A-Za-z\\d]{32}`, rule: "never" },
    namespace: new RegExp(`^${betterAuthPrefix}`),
    cookie: { prefixes: [betterAuthPrefix] },
  },
  {
    name: "connect-redis, koa-redis",
    key: {
      // An app or Keyv may add a namespace. After `user:` comes the id of a user.
      prefix: /^(?:koa:)?sess:(?:(?![\w.-]*(?:[Uu]ser|uid|account))[\w.-]{0,19}:){0,2}/,
      id: randomId,
      rule: "never",
    },
    signature: {
      strings: [
        expressSession,
        // These are koa-session and koa-generic-session. A store such as Keyv may quote them again.
        /"_maxAge\\*":|"_session\\*":\s*true/,
        /"cookie\\*":\s*\{[^{}]*"overwrite\\*":/,
      ],
    },
    logins: /^(?:koa:)?sess:/,
    cookie: { prefixes: ["sess:", "koa:sess:"] },
  },
  // Flask-Session shares its prefix with gorilla's stores. A UUID there is often a user's id.
  {
    name: "Flask-Session",
    key: { prefix: "session:", id: bytes32Base64, rule: "never" },
    // Its id is proof enough for all but a web token, which an app may keep under a user's hash.
    signature: { strings: [/^(?!eyJ)/] },
  },
  {
    name: "gorilla/sessions",
    key: { prefix: /^session[:_]/, id: "[A-Z2-7]{52,}", rule: "pool" },
    logins: /^session[:_]/,
    hidesId: true,
  },
  {
    name: "gorilla/sessions, Flask-Session with other ids",
    key: { prefix: /^session[:_]/, id: `${noWords}[\\w-]{40,}`, rule: "pool" },
    signature: { strings: [gorillaSession, /\b_permanent/, expressSession, phpSession] },
    hidesId: true,
  },
  {
    name: "scs, Shiro",
    key: { prefix: /^(?:scs|shiro):session:/, id: randomId, rule: "never" },
    logins: /^(?:scs|shiro):session:/,
    cookie: { prefixes: ["scs:session:", "shiro:session:"], id: randomId },
  },
  {
    name: "Rack",
    key: { prefix: /^rack:session:(?:\d::)?/, id: randomId, rule: "never" },
    logins: /^rack:session:/,
    hidesId: true,
  },
  {
    name: "Django",
    key: {
      prefix: /:\d+:django\.contrib\.sessions\.cache(?:d_db)?/,
      id: "[a-z\\d]{32}",
      rule: "never",
    },
    logins: /:\d+:django\.contrib\.sessions\.c/,
    cookie: {
      prefixes: [":1:django.contrib.sessions.cache", ":1:django.contrib.sessions.cached_db"],
      id: "[a-z\\d]{32}",
    },
  },
  {
    name: "phpredis",
    key: { prefix: /^PHPREDIS_(?:CLUSTER_)?SESSION:/, id: phpId, rule: "connection" },
    logins: /^PHPREDIS_(?:CLUSTER_)?SESSION:/,
    lockSuffix: "_LOCK",
    cookie: { prefixes: ["PHPREDIS_SESSION:", "PHPREDIS_CLUSTER_SESSION:"] },
  },
  {
    name: "Symfony",
    key: { prefix: "sf_s", id: phpId, rule: "connection" },
    signature: { strings: [/_sf2_meta/, phpSession] },
  },
  {
    name: "CodeIgniter",
    // The cookie's name and the client's address may come before the id.
    key: { prefix: "ci_session:", id: `(?:.*:)?${phpId}`, rule: "connection" },
    logins: /^ci_session:/,
    lockSuffix: ":lock",
    cookie: { prefixes: ["ci_session:", "ci_session:ci_session:"], id: phpId },
  },
  {
    name: "Spring Session",
    key: { prefix: "spring:session:sessions:", id: randomId, rule: "spring" },
    namespace: /^spring:session:/,
    indexes:
      /:(?:sessions:(?:[\da-f]{8}-|expires:|expirations|index:)|expirations:\d+$|index:org\.springframework\.session\.)/,
    cookie: {
      prefixes: ["spring:session:sessions:"],
      id: uuid,
      decode: (value) => /^[\da-f-]{36}$/.exec(fromBase64(value))?.[0],
    },
  },
  {
    name: "Laravel",
    key: {
      prefix: /[_-](?:cache[_-]?:?|database[_-])/,
      id: laravelId,
      rule: "connection",
    },
    // Each save adds `_flash`. The cache wraps an encrypted session in a short header.
    signature: { strings: [/"_flash\\*"[;:]/, /^.{0,24}eyJpdiI6/s] },
    hidesId: true,
    encryptedStart: "eyJpdiI6",
  },
  {
    name: "Laravel 13",
    // Its optional prefix for sessions repeats the app's name. A cache key may end in `-session-` too.
    key: {
      prefix: /^(?<app>[a-z\d-]+)[_-]database[_-]\k<app>-session-/,
      id: laravelId,
      rule: "connection",
    },
    hidesId: true,
  },
  {
    name: "Moodle",
    // PHP's ids have 26 characters up to 8.3, and 32 hex digits from 8.4 on.
    key: { prefix: "session_", id: `${noWords}[\\da-v]{26}|[\\da-f]{32}`, rule: "connection" },
    signature: { strings: [phpSession], fields: ["sessdata", "timemodified"] },
  },
  {
    name: "Magento",
    // A logout changes the id, but the response of a slow request sets the old cookie again.
    key: { prefix: "sess_", id: phpId, rule: "connection" },
    signature: { strings: [phpSession], fields: ["lock", "writes"] },
    lockFields: ["lock", "wait", "pid"],
  },
  { name: "starsessions", key: { prefix: "starsessions.", id: "[\\da-f]{32,}", rule: "pool" } },
  {
    name: "mod_auth_openidc",
    // It hashes its keys by default. The prefix is too common to take other ids for sessions.
    key: { prefix: "s:", id: bytes32Base64, rule: "never" },
    // It encrypts its values with AES-GCM, whose tag comes last. The header before them is optional.
    signature: { strings: [/^[\w.-]+\.[\w-]{22}$/] },
    indexes: new RegExp(`^d:${bytes32Base64}$`),
    hidesId: true,
  },
  // Roundcube needs `request`. That would harm a cache, and a key without a prefix may be anything.
  { name: "Roundcube", key: { prefix: "", id: "(?!\\d+$)[\\da-v]{26}", rule: "off" } },
  {
    name: "Redisson for Tomcat",
    namespace: /^redisson:tomcat_session:/,
    // The id may end with the name of a server (`jvmRoute`).
    cookie: { prefixes: ["redisson:tomcat_session:"], id: "[\\dA-Fa-f]{32,}(?:\\..+)?" },
  },
  {
    name: "Sa-Token",
    namespace: /^satoken:/,
    cookie: { prefixes: ["satoken:login:token:"], id: randomId },
  },
  { name: "oauth2-proxy", namespace: /^_oauth2_proxy-/, hidesId: true },
  {
    name: "ASP.NET Core",
    // No rule fits its tickets: a sign-out and a sign-in in one request write the deleted key again.
    // The app's instance name may come first.
    namespace: /AuthSessionStore-/,
    hidesId: true,
    encryptedStart: "CfDJ8",
  },
];

/** From 11.2 on, @fastify/session may send the store's id and the session's id as a JSON array. */
function storeIdOfFastify(value: string): string | undefined {
  const [, encoded = ""] = /^(?:[\w.-]+=)?@fastify\/session:v1\.([\w-]+)/.exec(value) ?? [];
  const ids = parseJson(fromBase64(encoded));
  return Array.isArray(ids) && typeof ids[0] === "string" ? ids[0] : undefined;
}

function fromBase64(text: string): string {
  return Buffer.from(text, "base64").toString();
}
