import { importMarksDatabase } from "../../base/import-marks.ts";
import { warnOnce } from "../../client/option-values.ts";
import { asDuration } from "../engine/durations.ts";
import { type StoreOptions, storeOptionNames } from "../engine/store-options.ts";

/** The options of connect-redis, so that an app only has to change its import. */
export interface ConnectRedisOptions<Data = unknown> extends Omit<StoreOptions<Data>, "client"> {
  /** A client of Redis only gives the default of `importedDatabase`. */
  readonly client?: StoreOptions["client"] | { readonly sendCommand: unknown };
  /** `idleMs` in seconds. */
  readonly ttl?: number | undefined;
  /** With true, only a save renews a session. */
  readonly disableTouch?: boolean | undefined;
  /** Has no effect. */
  readonly scanCount?: number | undefined;
}

const remedies = {
  client:
    "sessions are in the sidecar and not in this Redis, so remove the option. If its database is not 0, set importedDatabase",
  ttl: "give a number of seconds, or set req.session.cookie.maxAge for each session",
  disableTTL: "use idleMs: 0, and a cookie without maxAge",
  serializer: "sessions are JSON, so convert other values where the app reads them",
};
const foreignNames = [...Object.keys(remedies), "disableTouch", "scanCount"];

/** Translates the options. Those without a counterpart only cause a warning, as unknown ones do. */
export function fromConnectRedis(options: ConnectRedisOptions): StoreOptions {
  if (typeof options !== "object" || options === null) return options;
  const { client, ttl, disableTTL, serializer, idleMs, importedDatabase } = Object(options);
  const ttlMs = Number(ttl) > 0 ? asDuration(Number(ttl) * 1000) : undefined;
  const ignored = { client: client?.sendCommand, ttl: ttl && !ttlMs, disableTTL, serializer };
  for (const [name, remedy] of Object.entries(remedies)) {
    if (Reflect.get(ignored, name)) warnOnce(`new SessioncastStore() ignores "${name}": ${remedy}`);
  }
  const database = Number(client?.options?.database ?? client?.options?.db);
  // Only the app may say 0, which makes the store read keys without an import.
  const ofClient = database > 0 && database <= importMarksDatabase ? database : undefined;
  const own: Record<string, unknown> = {
    client: ignored.client ? undefined : client,
    idleMs: idleMs ?? ttlMs,
    importedDatabase: importedDatabase ?? ofClient,
  };
  // Options may be inherited or getters, which a spread would lose.
  for (const name of [...Object.keys(options), ...storeOptionNames]) {
    if (!(name in own) && !foreignNames.includes(name)) own[name] = Reflect.get(options, name);
  }
  return own;
}
