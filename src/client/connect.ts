import "./supported-node.ts";
import { type Client, createClient } from "./client.ts";
import type { ClientOptions } from "./options.ts";

export { Client, createClient } from "./client.ts";
export { isUnavailable, SessioncastError, type SessioncastErrorCode } from "./errors.ts";
export type { Lock } from "./locks.ts";
export type { NearCacheOptions, NearCacheStats } from "./near-cache.ts";
export type * from "./options.ts";
export type { Session } from "./session.ts";
export type { SessionEvent, Watch } from "./watches.ts";

/**
 * Returns a client that is connected to the local sidecar. Rejects with SESSIONCAST_UNAVAILABLE if
 * no sidecar answers within `timeoutMs`, and with SESSIONCAST_PROTOCOL if its protocol version is
 * incompatible.
 */
export async function connect(options: ClientOptions = {}): Promise<Client> {
  const client = createClient(options);
  try {
    await client.ready();
    return client;
  } catch (error) {
    await client.close();
    throw error;
  }
}
