import type { Client, ClientOptions } from "../../client/connect.ts";
import {
  checkNames,
  choiceOption,
  clientOptionNames,
  type Duration,
  durationOption,
  warnOnce,
  wrongOption,
} from "../../client/option-values.ts";
import { failFast, sharesConnection } from "../../client/store-switches.ts";
import { limits } from "../limits.ts";
import type { ConsistencyOptions } from "./consistency.ts";
import { durationMsMax } from "./durations.ts";
import type { OwnerId } from "./owner-id.ts";

/** A session as the app's functions get it. A guest's lacks fields, and without a type anything goes. */
// biome-ignore lint/suspicious/noExplicitAny: what a session looks like only the app knows
export type SessionValues<Data> = unknown extends Data ? any : Partial<Data>;

/** Options of the Express, Fastify and Koa stores, including those of their client. */
export interface StoreOptions<Data = unknown> extends ClientOptions, ConsistencyOptions {
  /** An existing client to use. The store does not close it, and ignores other client options. */
  readonly client?: Client | undefined;
  /** A prefix for session ids, so that several apps can share a cluster. Empty by default. */
  readonly prefix?: string | undefined;
  /**
   * The idle timeout of a session whose cookie has no lifetime: milliseconds, or a string such as
   * "30m". 0 means no limit. Defaults to one day.
   */
  readonly idleMs?: Duration | undefined;
  /**
   * The maximum lifetime of each login, or a function that returns it for a session's values, as for
   * "remember me". It counts from the session's last new id or new user. 0, the default, means no limit.
   */
  readonly absoluteMs?: Duration | ((session: SessionValues<Data>) => Duration) | undefined;
  /**
   * Decides what happens if the sidecar does not answer. With "error" (the default), the request
   * fails with a `SessioncastError`. With "no-session", it continues with an empty session that is
   * not saved, and the browser keeps its cookie. Destroying a session fails with either setting.
   */
  readonly onUnavailable?: "error" | "no-session" | undefined;
  /** Returns the id of a session's user, or nothing for a guest. Without it, the store knows no user. */
  readonly owner?: ((session: SessionValues<Data>) => OwnerId | null | undefined) | undefined;
  /** With true, a save writes only the top-level keys that have changed, and not the whole session. */
  readonly merge?: boolean | undefined;
  /**
   * For this long after a login, a request with the previous id cannot set a cookie, so that it does
   * not replace the login's. It may be up to 30 seconds. 0, the default, turns it off.
   */
  readonly loginGraceMs?: Duration | undefined;
  /**
   * In Express and Fastify: the Redis database from which sessions were imported, if it is not 0.
   * With 0 and a `prefix`, the store reads the keys of connect-redis even without an import.
   */
  readonly importedDatabase?: number | undefined;
}

/** The validated options of a store, with defaults applied. */
export type StoreSettings = Readonly<ReturnType<typeof readStoreOptions>>;

const place = "new SessioncastStore()";
const idleMsDefault = 86_400_000;

const ofStore: Readonly<Record<Exclude<keyof StoreOptions, keyof ClientOptions>, true>> = {
  client: true,
  prefix: true,
  idleMs: true,
  absoluteMs: true,
  onUnavailable: true,
  owner: true,
  merge: true,
  loginGraceMs: true,
  importedDatabase: true,
  consistency: true,
  consistencySecret: true,
  consistencyCookie: true,
};

export const storeOptionNames = [...clientOptionNames, ...Object.keys(ofStore)];

export function readStoreOptions(options: StoreOptions) {
  checkNames(place, options, storeOptionNames);
  const { client, owner, prefix, idleMs, onUnavailable, consistency, merge = false } = options;
  const graceMs = options.loginGraceMs ?? 0;
  const absoluteMs = options.absoluteMs ?? 0;
  // This accepts a client from another copy of this package, but not one of another database.
  if (client && typeof client.patch !== "function") {
    throw wrongOption("client", client, "a sessioncast client, as from await connect()");
  }
  if (owner && typeof owner !== "function") {
    throw wrongOption("owner", owner, "a function, such as (session) => session.userId");
  }
  if (typeof merge !== "boolean") throw wrongOption("merge", merge, "true or false");
  const clientOptions = Object.entries(options).filter(
    ([name, value]) => clientOptionNames.includes(name) && value !== undefined,
  );
  if (client && clientOptions.length > 0) {
    const names = clientOptions.map(([name]) => name).join(" and ");
    warnOnce(`${place} ignores ${names} because it has a client: pass client options to connect()`);
  }
  return {
    client,
    clientOptions: withPatience(Object.fromEntries([...clientOptions, [sharesConnection, true]])),
    prefix: String(prefix ?? ""),
    // 0 means no limit, which is sent as the longest duration that the sidecar accepts.
    idleMs: durationOption("idleMs", idleMs ?? idleMsDefault) || durationMsMax,
    absoluteMs:
      typeof absoluteMs === "function" ? absoluteMs : durationOption("absoluteMs", absoluteMs),
    continuesInOutage:
      choiceOption("onUnavailable", onUnavailable, ["error", "no-session"]) !== "error",
    consistency: choiceOption("consistency", consistency, ["all", "local", "session"]),
    owner,
    merge,
    loginGraceMs: durationOption("loginGraceMs", graceMs, { min: 0, max: limits.loginGraceMsMax }),
  };
}

/** By default a page outwaits a stall. Only the first ones wait for a frozen sidecar. */
function withPatience(options: ClientOptions): ClientOptions {
  const patience = { timeoutMs: limits.storeTimeoutMsDefault, [failFast]: true };
  return (options.timeoutMs ?? undefined) === undefined ? { ...options, ...patience } : options;
}
