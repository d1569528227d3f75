import { limits } from "./limits.ts";
import type { Drain } from "./recent-keys.ts";
import type { SocketCounters } from "./socket-counters.ts";

/** What a client has shown itself to be: an app uses sessions, a monitor has only read stats. */
export type ClientRole = "unknown" | "monitor" | "app";

export interface Traffic {
  readonly bytesRead: number;
  readonly bytesWritten: number;
}

/** A connection that a stopping sidecar ends when its client can best do without it. */
export interface Drainable {
  readonly hasEnded: boolean;
  readonly isSubscribed: boolean;
  isMidRequest(drain: Drain): boolean;
  drain(drain: Drain): void;
}

/** A connection, as far as the set of all connections needs to know it. */
interface Holder extends Traffic, Drainable {
  readonly role: ClientRole;
  /** Bytes held in memory for it: incomplete requests, and replies and events that wait. */
  readonly heldBytes: number;
  /** When its client had last read everything, by the monotonic clock. Infinity: it has now. */
  readonly behindSinceMs: number;
  drop(reason: string): void;
  shutDown(): void;
}

/**
 * All connections of a server. It limits how many there may be, and how much they may hold
 * together, so that clients that do not read take neither places nor memory from the others.
 */
export class Connections {
  readonly #counters: SocketCounters;
  readonly #clientsMax: number;
  readonly #heldBytesMax: number;
  readonly #all = new Set<Holder>();
  /** How much more may come before the total has to be counted again. */
  #roomBytes: number;
  #appLeftMs = Number.NEGATIVE_INFINITY;
  #pastTraffic: Traffic = { bytesRead: 0, bytesWritten: 0 };

  constructor(counters: SocketCounters, clientsMax: number, heldBytesMax: number) {
    this.#counters = counters;
    this.#clientsMax = clientsMax;
    this.#heldBytesMax = heldBytesMax;
    this.#roomBytes = heldBytesMax;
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

  /** Of all connections that there have been. */
  get traffic(): Traffic {
    return [...this.#all].reduce(addTraffic, this.#pastTraffic);
  }

  /** Whether a client that may be an app is connected, or an app was a moment ago, as PHP is. */
  get hasApps(): boolean {
    if (performance.now() < this.#appLeftMs + limits.lingerQuietMs) return true;
    return [...this.#all].some(({ role }) => role !== "monitor");
  }

  get isFull(): boolean {
    return this.#all.size >= this.#clientsMax;
  }

  /** Whether only the places are left that are reserved for an operator's commands. */
  get isNearlyFull(): boolean {
    const reserved = Math.min(limits.localPlacesReserved, Math.floor(this.#clientsMax / 8));
    return this.#all.size >= this.#clientsMax - reserved;
  }

  add(connection: Holder): void {
    this.#counters.connections += 1;
    this.#all.add(connection);
  }

  delete(connection: Holder): void {
    if (connection.role === "app") this.#appLeftMs = performance.now();
    if (this.#all.delete(connection)) this.#pastTraffic = addTraffic(this.#pastTraffic, connection);
  }

  shutDown(): void {
    for (const connection of this.#all) connection.shutDown();
  }

  /** More bytes are held for some client. */
  grew(bytes: number): void {
    this.#roomBytes -= bytes;
    if (this.#roomBytes < 0) this.#makeRoom();
  }

  /**
   * Ends connections until there is room: the one that holds most first, then the one longest
   * behind.
   */
  #makeRoom(): void {
    // Some room to spare saves a new count for each further byte.
    const targetBytes = (this.#heldBytesMax * 15) / 16;
    let held = this.heldBytes;
    if (held > targetBytes) {
      const nowMs = performance.now();
      const weightOf = ({ heldBytes, behindSinceMs }: Holder) =>
        heldBytes * Math.max(1, nowMs - behindSinceMs);
      for (const holder of [...this.#all].sort((one, two) => weightOf(two) - weightOf(one))) {
        if (held <= targetBytes) break;
        held -= holder.heldBytes;
        this.#counters.clientsCrowdedOut += 1;
        holder.drop("total client buffer limit exceeded");
      }
    }
    this.#roomBytes = this.#heldBytesMax - held;
  }
}

function addTraffic(one: Traffic, other: Traffic): Traffic {
  return {
    bytesRead: one.bytesRead + other.bytesRead,
    bytesWritten: one.bytesWritten + other.bytesWritten,
  };
}
