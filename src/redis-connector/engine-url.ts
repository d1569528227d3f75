/** Reads the URL of a Redis or Valkey, in the forms that clients and hosting services print. */

export interface Host {
  readonly host: string;
  readonly port: number;
}

export interface EngineAddress {
  /** Sentinels if there is a `master`, or else the server, or some nodes of a cluster. */
  readonly hosts: readonly Host[];
  readonly master: string | undefined;
  /** Undefined: the URL names none. */
  readonly database: number | undefined;
  readonly username: string | undefined;
  readonly password: string | undefined;
  readonly sentinelUsername: string | undefined;
  readonly sentinelPassword: string | undefined;
  readonly hasTls: boolean;
}

/** People paste passwords without escaping them, so the last `@` ends one. */
const form =
  /^(?:redis|valkey)(s?)([+-]sentinel)?:\/\/(?:([^:?]*)(?::(.*))?@)?([^@/?#]+)(\/[^?#]*)?(?:\?([^#]*))?(?:#(.*))?$/is;
const hostForm = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i;

/** Whether the text is meant as a URL. It may have a password then, and must not be shown. */
export function isUrl(text: string): boolean {
  return /^\s*["']?[a-z][\w+.-]*:\/\//i.test(text);
}

/**
 * Returns the address, or what is wrong with the URL in words that repeat nothing of it. Parameters
 * that do not say where the keys are, such as timeouts, are ignored.
 */
export function readEngineUrl(url: string): EngineAddress | string {
  const bare = url.trim().replace(/^(["'])(.*)\1$/s, "$2");
  const [, tls, sentinel, user, password, list, path = "", query = "", fragment] =
    form.exec(bare) ?? [];
  if (list === undefined) return "it is not like redis://user@host:6379/0, or rediss:// for TLS";
  const parameter = (names: string) =>
    decoded(new RegExp(`(?:^|&)(?:${names})=([^&]*)`, "i").exec(query)?.[1]);
  const parts = path.split("/").filter((part) => part !== "");
  const named = parameter("sentinelMasterId|redis_sentinel") ?? (sentinel && decoded(fragment));
  const master = named ?? (sentinel && decoded(parts.shift()));
  if (sentinel !== undefined && master === undefined) return "it names no master after the hosts";
  const databases = new Set([...parts, parameter("db|database|dbindex") ?? []].flat());
  const [database] = databases;
  if (databases.size > 1) return "it names more than one database";
  if (!/^\d{1,4}$/.test(database ?? "0")) return "its database is not a number";
  const hosts = list.split(",").map((entry) => hostOf(entry, master ? 26_379 : 6_379));
  if (!hosts.every((host) => host !== undefined)) return "a host or a port in it is not valid";
  return {
    hosts,
    master,
    database: database === undefined ? undefined : Number(database),
    username: decoded(user) ?? parameter("username"),
    password: decoded(password) ?? parameter("password|auth"),
    sentinelUsername: parameter("sentinelUsername"),
    sentinelPassword: parameter("sentinelPassword"),
    hasTls: tls !== "" || /^(?:true|1|yes)$/i.test(parameter("ssl|tls") ?? ""),
  };
}

export function nameOf({ host, port }: Host): string {
  return `${host.includes(":") ? `[${host}]` : host}:${port}`;
}

function hostOf(entry: string, portDefault: number): Host | undefined {
  const [, numeric, name, digits] = hostForm.exec(entry) ?? [];
  const host = numeric ?? name;
  const port = digits === undefined ? portDefault : Number(digits);
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}

/** A text with a bare `%` was not escaped, and so stands as it is. */
function decoded(text: string | undefined): string | undefined {
  try {
    return text ? decodeURIComponent(text) : undefined;
  } catch {
    return text;
  }
}
