import { EventEmitter } from "node:events";
import { checkNames, clientOptionNames, wrongOption } from "../../client/option-values.ts";
import { SessionEngine } from "./session-engine.ts";
import { type StoreOptions, storeOptionNames } from "./store-options.ts";

/** The options that every store takes. */
export interface SharedOptions
  extends Pick<
    StoreOptions,
    "socket" | "timeoutMs" | "nearCache" | "tokenPrefix" | "client" | "prefix"
  > {
  /** Whether a save waits for "all" reachable nodes (the default) or only the "local" sidecar. */
  readonly consistency?: "all" | "local" | undefined;
}

const sharedNames = [...clientOptionNames, "client", "prefix", "consistency"];

/** `place` names the store in messages, and `furtherNames` lists its own options. */
export function sharedEngine(
  place: string,
  options: StoreOptions,
  furtherNames: readonly string[],
  events: EventEmitter = new EventEmitter(),
): SessionEngine {
  const names = [...sharedNames, ...furtherNames];
  checkNames(place, options, names);
  if (options.consistency === "session") {
    throw wrongOption("consistency", "session", `"all" or "local" in ${place}`);
  }
  const ofEngine = Object.entries(options).filter(
    ([name]) => names.includes(name) && storeOptionNames.includes(name),
  );
  return new SessionEngine(Object.fromEntries(ofEngine), events);
}
