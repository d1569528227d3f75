import { decodeInvalidations } from "../local/protocol/event-codec.ts";
import { Connection, type ConnectionEvent } from "./connection.ts";
import { NearCache } from "./near-cache.ts";
import { textOption } from "./option-values.ts";
import type { ClientOptions } from "./options.ts";
import { trackRequestId } from "./pending-requests.ts";
import { asOperator, failFast } from "./store-switches.ts";
import { Watches } from "./watches.ts";
import { WeakListeners } from "./weak-listeners.ts";

type Tell = (event: ConnectionEvent) => void;

/** A connection to the sidecar, and what depends on the events of that connection. */
export interface Channel {
  readonly connection: Connection;
  readonly near: NearCache | undefined;
  readonly watches: Watches;
  /** Ends one client's use. The connection closes if no other client uses it. */
  release(): void;
}

export function openChannel(options: ClientOptions, timeoutMs: number, tell: Tell): Channel {
  const { socket, nearCache } = options;
  const near = nearCache ? new NearCache(nearCache) : undefined;
  const connection = new Connection({
    path: socket ? textOption("socket", socket) : undefined,
    timeoutMs,
    failsFast: Object(options)[failFast],
    isOperator: Object(options)[asOperator],
    // The sidecar evicts in another order than the near cache. It tracks twice as many sessions,
    // so that it rarely forgets one that is still cached.
    trackCountMax: 2 * (near?.countMax ?? 0),
    changed(event) {
      if (event === "connect") watches.restart();
      else near?.clear();
      tell(event);
    },
    event(requestId, reader) {
      if (requestId !== trackRequestId) return watches.onEvents(requestId, reader);
      const ids = decodeInvalidations(reader);
      if (ids === undefined) near?.clear();
      else for (const id of ids) near?.drop(id);
    },
  });
  const watches: Watches = new Watches(connection);
  return { connection, near, watches, release: () => connection.close() };
}

/**
 * Development servers reload an app's modules after each edit, and bundlers put a copy of this
 * module into each route, so the channels are kept on the global object. Raise the number when
 * the clients of one release need something that the channels of another lack.
 */
const registryKey = Symbol.for("sessioncast.sharedChannels.2");

/** Joins the one channel that this process has for these options. It holds `tell` weakly. */
export function shareChannel(options: ClientOptions, timeoutMs: number, tell: Tell): Channel {
  const global = globalThis as { [registryKey]?: Map<string, SharedChannel> };
  global[registryKey] ??= new Map();
  const channels = global[registryKey];
  const { socket, nearCache } = options;
  // The variable tells concurrent tests apart, each of which has its own sidecar.
  const place = socket || [process.env.SESSIONCAST_SOCKET];
  const key = JSON.stringify([place, timeoutMs, nearCache || undefined, failFast in options]);
  const shared =
    channels.get(key) ?? new SharedChannel(options, timeoutMs, () => channels.delete(key));
  channels.set(key, shared);
  return shared.join(tell);
}

class SharedChannel {
  readonly #channel: Channel;
  /** A request may outlive the client that has made it. Its connection then stays for later clients. */
  readonly #clients = new WeakListeners<ConnectionEvent>(() => {
    if (this.#channel.connection.isIdle) this.#close();
  });
  #unregister: (() => void) | undefined;
  #lastEvent: ConnectionEvent | undefined;

  constructor(options: ClientOptions, timeoutMs: number, unregister: () => void) {
    this.#unregister = unregister;
    this.#channel = openChannel(options, timeoutMs, (event) => {
      this.#lastEvent = event;
      this.#clients.tell(event);
    });
  }

  /** Each client hears the events that a connection of its own would have had. */
  join(tell: Tell): Channel {
    const leave = this.#clients.add(tell);
    if (this.#lastEvent !== undefined) tell(this.#lastEvent);
    const release = () => {
      if (this.#lastEvent === "connect") tell("disconnect");
      leave();
      if (this.#clients.isEmpty) this.#close();
    };
    return { ...this.#channel, release };
  }

  #close(): void {
    this.#unregister?.();
    this.#unregister = undefined;
    this.#channel.release();
  }
}
