import { Client, type ClientOptions } from "../../client/connect.ts";

/**
 * Development servers evaluate an app's modules again after each edit, and bundlers put a copy of
 * this module into each route. Only the global object outlives both. The number changes when stores
 * need calls that the clients of an earlier release lack.
 */
const registryKey = Symbol.for("sessioncast.sharedClients.1");

/** Returns the one client that this process has for these options. */
export function sharedClient(options: ClientOptions): Client {
  const global = globalThis as { [registryKey]?: Map<string, Client> };
  global[registryKey] ??= new Map();
  const clients = global[registryKey];
  const key = JSON.stringify(Object.entries(options).sort());
  const client = clients.get(key) ?? new SharedClient(options, () => clients.delete(key));
  clients.set(key, client);
  return client;
}

/** Once an app has closed it, stores that are made later get a new client. */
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
