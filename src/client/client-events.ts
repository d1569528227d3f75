import type { Client } from "./client.ts";
import type { ConnectionEvent } from "./connection.ts";
import { WeakListeners } from "./weak-listeners.ts";

const listenersOf = new WeakMap<Client, WeakListeners<ConnectionEvent>>();

/**
 * Passes a client's events to a store, without keeping the store alive: an app may give one client to
 * a new store in each request. Returns a function that ends this.
 */
export function listenWeakly(
  client: Client,
  listener: (event: ConnectionEvent) => void,
): () => void {
  return (listenersOf.get(client) ?? attachTo(client)).add(listener);
}

function attachTo(client: Client): WeakListeners<ConnectionEvent> {
  const onConnect = () => listeners.tell("connect");
  const onDisconnect = () => listeners.tell("disconnect");
  const listeners = new WeakListeners<ConnectionEvent>(() => {
    listenersOf.delete(client);
    client.off("connect", onConnect).off("disconnect", onDisconnect);
  });
  listenersOf.set(client, listeners);
  client.on("connect", onConnect).on("disconnect", onDisconnect);
  return listeners;
}
