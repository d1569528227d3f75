import { Client, type ClientOptions } from "../../client/connect.ts";
import { failFast } from "../../client/store-switches.ts";

/**
 * Development servers reload an app's modules after each edit, and bundlers put a copy of this
 * module into each route, so the clients are kept on the global object. Raise the number when
 * stores need methods that the clients of an earlier release lack.
 */
const registryKey = Symbol.for("sessioncast.sharedClients.1");

/** Returns the one client that this process has for these options. */
export function sharedClient(options: ClientOptions): Client {
  const global = globalThis as { [registryKey]?: Map<string, Client> };
  global[registryKey] ??= new Map();
  const clients = global[registryKey];
  const key = JSON.stringify(Object.entries(options).sort()) + (failFast in options ? "!" : "");
  const client = clients.get(key) ?? new SharedClient(options, () => clients.delete(key));
  clients.set(key, client);
  return client;
}

/** A client that unregisters itself when it is closed, so that later stores get a new one. */
class SharedClient extends Client {
  #unregister: (() => void) | undefined;

  constructor(options: ClientOptions, unregister: () => void) {
    super(options);
    this.#unregister = unregister;
  }

  override close(): Promise<void> {
    this.#unregister?.();
    this.#unregister = undefined;
    return super.close();
  }
}
