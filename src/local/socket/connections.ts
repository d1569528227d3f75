import { limits } from "./limits.ts";
import type { Drain } from "./recent-keys.ts";
import type { SocketCounters } from "./socket-counters.ts";

/** A client's role, inferred from its requests: apps use sessions, monitors only read stats. */
export type ClientRole = "unknown" | "monitor" | "app";

export interface Traffic {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** A connection that a stopping sidecar closes at the least disruptive moment. */
export interface Drainable {
  readonly hasEnded: boolean;
  readonly isSubscribed: boolean;
  isMidRequest(drain: Drain): boolean;
  drain(drain: Drain): void;
}

interface Client extends Drainable {
  readonly traffic: Traffic;
  readonly role: ClientRole;
  /** The buffered bytes of incomplete requests, and of unsent replies and events. */
  readonly heldBytes: number;
  /** Those of them that count against the shared limit; see `LargeTransfers`. */
  readonly chargedBytes: number;
  /** Since when the client has had unread replies (monotonic), or Infinity if it has none. */
  readonly behindSinceMs: number;
  drop(reason: string): void;
  shutDown(): void;
}

/**
 * All connections of a server. It limits their number and their total buffer size, so that clients
 * that do not read cannot starve the others of connections or memory.
 */
export class Connections {
  readonly #counters: SocketCounters;
  readonly #clientsMax: number;
  readonly #heldBytesMax: number;
  readonly #all = new Set<Client>();
  /** How much the buffers may grow before their total has to be recomputed. */
  #freeBytes: number;
  #appLeftMs = Number.NEGATIVE_INFINITY;
  #pastTraffic: Traffic = { bytesRead: 0, bytesWritten: 0 };

  constructor(counters: SocketCounters, clientsMax: number, heldBytesMax: number) {
    this.#counters = counters;
    this.#clientsMax = clientsMax;
    this.#heldBytesMax = heldBytesMax;
    this.#freeBytes = heldBytesMax;
  }

  get count(): number {
    return this.#all.size;
  }

  get all(): Iterable<Drainable> {
    return this.#all;
  }

  get heldBytes(): number {
    let sum = 0;
    for (const { heldBytes } of this.#all) sum += heldBytes;
    return sum;
  }

  /** The total of open and closed connections. */
  get traffic(): Traffic {
    return [...this.#all].reduce(addTraffic, this.#pastTraffic);
  }

  /** Whether a possible app is connected, or an app just was: PHP connects for each request. */
  get hasApps(): boolean {
    if (performance.now() < this.#appLeftMs + limits.lingerQuietMs) return true;
    return [...this.#all].some(({ role }) => role !== "monitor");
  }

  get isFull(): boolean {
    return this.#all.size >= this.#clientsMax;
  }

  /** Whether only the connections reserved for an operator's commands are left. */
  get isNearlyFull(): boolean {
    const reserved = Math.min(limits.localClientsReserved, Math.floor(this.#clientsMax / 8));
    return this.#all.size >= this.#clientsMax - reserved;
  }

  add(connection: Client): void {
    this.#counters.connections += 1;
    this.#all.add(connection);
  }

  delete(connection: Client): void {
    if (connection.role === "app") this.#appLeftMs = performance.now();
    if (this.#all.delete(connection)) this.#pastTraffic = addTraffic(this.#pastTraffic, connection);
  }

  shutDown(): void {
    for (const connection of this.#all) connection.shutDown();
  }

  /** Called when a client's buffers have grown. */
  grew(bytes: number): void {
    this.#freeBytes -= bytes;
    if (this.#freeBytes < 0) this.#enforceLimit();
  }

  /** Drops clients until the buffers fit, ranked by buffered bytes times time spent behind. */
  #enforceLimit(): void {
    // The headroom avoids recomputing the total for each further byte.
    const targetBytes = (this.#heldBytesMax * 15) / 16;
    let held = [...this.#all].reduce((sum, { chargedBytes }) => sum + chargedBytes, 0);
    if (held > targetBytes) {
      const nowMs = performance.now();
      const weightOf = ({ chargedBytes, behindSinceMs }: Client) =>
        chargedBytes * Math.max(1, nowMs - behindSinceMs);
      for (const client of [...this.#all].sort((one, two) => weightOf(two) - weightOf(one))) {
        if (held <= targetBytes) break;
        held -= client.chargedBytes;
        this.#counters.clientsCrowdedOut += 1;
        client.drop("total client buffer limit exceeded");
      }
    }
    this.#freeBytes = this.#heldBytesMax - held;
  }
}

function addTraffic(sum: Traffic, { traffic }: Client): Traffic {
  return {
    bytesRead: sum.bytesRead + traffic.bytesRead,
    bytesWritten: sum.bytesWritten + traffic.bytesWritten,
  };
}
