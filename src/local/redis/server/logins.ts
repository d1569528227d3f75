import { hash, timingSafeEqual } from "node:crypto";
import type { Connection } from "../../socket/connection.ts";
import type { Connections } from "../../socket/connections.ts";
import { limits } from "../limits.ts";
import type { Arguments } from "../resp/arguments.ts";
import type { Refusal, RefusalCounters } from "../resp/refusals.ts";

export interface LoginOptions {
  readonly password: string;
  /** These override the defaults in `limits`. */
  readonly unauthenticatedMax?: number;
  readonly unauthenticatedMsMax?: number;
}

/**
 * Holds the connections to the TCP port that have not authenticated yet. Any user of the host can
 * open those, so they do not count as clients and are not logged. If there are too many, the oldest
 * is closed: an app sends its password at once, and so still gets in.
 */
export class Logins {
  /** The oldest comes first. */
  readonly waiting = new Map<Connection, NodeJS.Timeout>();
  readonly #digest: Buffer;
  readonly #countMax: number;
  readonly #msMax: number;
  readonly #connections: Connections;
  readonly #refusals: RefusalCounters;

  constructor(options: LoginOptions, connections: Connections, refusals: RefusalCounters) {
    this.#digest = digestOf(Buffer.from(options.password));
    this.#countMax = options.unauthenticatedMax ?? limits.redisUnauthenticatedMax;
    this.#msMax = options.unauthenticatedMsMax ?? limits.redisUnauthenticatedMsMax;
    this.#connections = connections;
    this.#refusals = refusals;
  }

  add(connection: Connection): void {
    if (this.waiting.size >= this.#countMax) {
      const [oldest] = this.waiting.keys();
      if (oldest !== undefined) this.#drop(oldest, "unauthenticatedTooMany");
    }
    const drop = () => this.#drop(connection, "passwordLate");
    this.waiting.set(connection, setTimeout(drop, this.#msMax).unref());
  }

  /**
   * Admits the connection as a client if the password, a byte string, is right. Digests have equal
   * lengths, so the time of the comparison reveals nothing about the password.
   */
  logIn(connection: Connection, password: string): Refusal | undefined {
    const given = digestOf(Buffer.from(password, "latin1"));
    if (!timingSafeEqual(given, this.#digest)) return "wrongPassword";
    if (!this.waiting.has(connection)) return undefined;
    if (this.#connections.isFull) return "clientsTooMany";
    this.delete(connection);
    this.#connections.add(connection);
    return undefined;
  }

  delete(connection: Connection): void {
    clearTimeout(this.waiting.get(connection));
    this.waiting.delete(connection);
  }

  shutDown(): void {
    for (const connection of this.waiting.keys()) connection.destroy();
  }

  #drop(connection: Connection, reason: Refusal): void {
    this.#refusals[reason] += 1;
    this.delete(connection);
    connection.destroy();
  }
}

function digestOf(password: Buffer): Buffer {
  return hash("sha256", password, "buffer");
}

/** A web page can make a browser send a request to the port, whose body would be commands. */
export function isHttp(args: Arguments): boolean {
  return /^HTTP\/\d\.\d$/.test(args.raw(args.count - 1)) || args.word(0) === "HOST:";
}
