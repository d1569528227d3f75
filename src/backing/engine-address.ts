export interface Host {
  readonly host: string;
  readonly port: number;
}

export interface EngineAddress {
  /** Sentinels if there is a `master`, or else the server, or some nodes of a cluster. */
  readonly hosts: readonly Host[];
  readonly master: string | undefined;
  readonly database: number;
  readonly username: string | undefined;
  readonly hasTls: boolean;
}

const form = /^(?:redis|valkey)(s?)([+-]sentinel)?:\/\/(?:([^@:/]+)@)?([^@/]+)(\/[^?#]*)?$/i;
const hostForm = /^(?:\[([\da-f:.]+)\]|([\w.-]+))(?::(\d{1,5}))?$/i;

/** Reads `backing.url`; undefined: it has another form, or a password. */
export function readEngineAddress(url: string): EngineAddress | undefined {
  const [, tls, sentinel, username, list, path = ""] = form.exec(url) ?? [];
  if (list === undefined) return undefined;
  const parts = path.split("/").filter((part) => part !== "");
  const master = sentinel === undefined ? undefined : parts.shift();
  const [database = "0", ...more] = parts;
  const hosts = list.split(",").map((entry) => hostOf(entry, sentinel ? 26_379 : 6_379));
  const isComplete = sentinel === undefined || master !== undefined;
  if (!isComplete || more.length > 0 || !/^\d{1,4}$/.test(database)) return undefined;
  if (!hosts.every((host) => host !== undefined)) return undefined;
  return { hosts, master, database: Number(database), username, hasTls: tls !== "" };
}

function hostOf(entry: string, portDefault: number): Host | undefined {
  const [, numeric, name, digits] = hostForm.exec(entry) ?? [];
  const host = numeric ?? name;
  const port = digits === undefined ? portDefault : Number(digits);
  return host === undefined || port < 1 || port > 65_535 ? undefined : { host, port };
}
