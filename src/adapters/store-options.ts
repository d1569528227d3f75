import type { Client, ClientOptions } from "../client/connect.ts";
import {
  checkNames,
  choiceOption,
  clientOptionNames,
  type Duration,
  durationOption,
  warnOnce,
  wrongOption,
} from "../client/option-values.ts";
import type { ConsistencyOptions } from "./consistency.ts";
import { durationMsMax } from "./cookie-session.ts";

/** Options that the stores of all frameworks have, besides those of their client. */
export interface StoreOptions extends ClientOptions, ConsistencyOptions {
  /** A client to share; the store does not close it, and the client's options are its own then. */
  readonly client?: Client | undefined;
  /** Put before each session id; several apps may then share one cluster. Empty by default. */
  readonly prefix?: string | undefined;
  /**
   * How long an unused session lives whose cookie does not say: milliseconds, or a text such as
   * "30m"; 0: for ever. One day by default.
   */
  readonly idleMs?: Duration | undefined;
  /**
   * When the sidecar cannot be reached or does not answer in time: the request fails with the coded
   * error (default), or goes on with an empty session that is not saved and leaves the browser's
   * cookie as it is. Destroying a session fails with either.
   */
  readonly onUnavailable?: "error" | "no-session" | undefined;
  /**
   * Whose a session is, for `destroyAll`: the user's id, or nothing while nobody has logged in. For
   * instance `(session) => session.passport?.user`.
   */
  // biome-ignore lint/suspicious/noExplicitAny: what a session looks like only the app knows
  readonly owner?: ((session: any) => string | number | null | undefined) | undefined;
}

/** The options as the stores use them, beside those for the client and for consistency. */
export interface StoreSettings {
  readonly client: Client | undefined;
  readonly clientOptions: ClientOptions;
  readonly prefix: string;
  readonly idleMs: number;
  /** What the policy for outages is: to go on without the session. */
  readonly goesOn: boolean;
  readonly consistency: "all" | "local" | "session";
  readonly owner: StoreOptions["owner"];
}

const place = "new SessioncastStore()";
const idleMsDefault = 86_400_000;

const ofStore: Readonly<Record<Exclude<keyof StoreOptions, keyof ClientOptions>, true>> = {
  client: true,
  prefix: true,
  idleMs: true,
  onUnavailable: true,
  owner: true,
  consistency: true,
  consistencySecret: true,
  consistencyCookie: true,
};

export const storeOptionNames = [...clientOptionNames, ...Object.keys(ofStore)];

export function readStoreOptions(options: StoreOptions): StoreSettings {
  checkNames(place, options, storeOptionNames);
  const { client, owner, prefix, idleMs, onUnavailable, consistency } = options;
  // Also one of another copy of this package; those of other databases have no such method.
  if (client && typeof client.patch !== "function") {
    throw wrongOption("client", client, "what connect() of sessioncast resolves with");
  }
  if (owner && typeof owner !== "function") {
    throw wrongOption("owner", owner, "a function, such as (session) => session.userId");
  }
  const clientOptions = Object.entries(options).filter(
    ([name, value]) => clientOptionNames.includes(name) && value !== undefined,
  );
  if (client && clientOptions.length > 0) {
    const names = clientOptions.map(([name]) => name).join(" and ");
    warnOnce(`${place} has a client, so that ${names} means nothing: tell connect()`);
  }
  return {
    client,
    clientOptions: Object.fromEntries(clientOptions),
    prefix: String(prefix ?? ""),
    // For ever is as long as the sidecar takes.
    idleMs: durationOption("idleMs", idleMs ?? idleMsDefault) || durationMsMax,
    goesOn: choiceOption("onUnavailable", onUnavailable, ["error", "no-session"]) !== "error",
    consistency: choiceOption("consistency", consistency, ["all", "local", "session"]),
    owner,
  };
}
