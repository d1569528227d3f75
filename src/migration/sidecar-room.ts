import type { Redis } from "ioredis";
import { OperatorError } from "../base/operator-error.ts";
import type { Endpoint } from "./endpoint.ts";
import { limits } from "./limits.ts";

interface Usage {
  /** This is Infinity with a backing store, which keeps the evicted keys. */
  readonly freeBytes: number;
  readonly evicted: number;
}

/**
 * Keeps an import from filling the sidecar. A full sidecar accepts every write and evicts other keys
 * for it, which the next run would take for logouts.
 */
export class SidecarRoom {
  readonly #sidecar: Endpoint;
  readonly #connection: Redis;
  readonly #evictedBefore: number;
  /** Whether keys were left out for lack of room. */
  isShort = false;

  private constructor(sidecar: Endpoint, connection: Redis, evictedBefore: number) {
    this.#sidecar = sidecar;
    this.#connection = connection;
    this.#evictedBefore = evictedBefore;
  }

  static async open(sidecar: Endpoint): Promise<SidecarRoom> {
    const connection = await sidecar.connect(0);
    return new SidecarRoom(sidecar, connection, (await usageOf(sidecar, connection)).evicted);
  }

  /**
   * Whether so many more bytes fit. It rejects after an eviction, since apps may fill the
   * sidecar meanwhile, and INFO does not show `sessions.countMax`.
   */
  async fits(bytes: number): Promise<boolean> {
    const { freeBytes, evicted } = await usageOf(this.#sidecar, this.#connection);
    if (evicted > this.#evictedBefore) {
      throw new OperatorError(
        "E_MIGRATION",
        `the keys do not fit: the sidecar has evicted ${evicted - this.#evictedBefore} during the import`,
        "Raise sessions.bytesMax, sessions.countMax or the memory of every node. Then empty the sidecars " +
          "and import again. If apps use them already, import with --fresh, which misses the logouts " +
          "since this run. If the sidecar holds a cache, add --evict instead",
      );
    }
    const fits = bytes <= Math.max(0, freeBytes);
    this.isShort ||= !fits;
    return fits;
  }
}

export function noRoomError(): OperatorError {
  return new OperatorError(
    "E_MIGRATION",
    "the keys do not fit: some were left out, since the sidecar would evict others for them",
    "Raise sessions.bytesMax on every node, to what import --check names plus what the cluster " +
      "held before. Then run the command again. If a cache fills the sidecar, add --evict instead",
  );
}

async function usageOf(sidecar: Endpoint, connection: Redis): Promise<Usage> {
  const info = await sidecar.ask(connection.info("memory", "stats"));
  const field = (name: string) => new RegExp(`^${name}:(\\S+)`, "m").exec(info)?.[1];
  const used = Number(field("used_memory_dataset"));
  const freeBytes = Number(field("maxmemory")) * limits.migrationFullShare - used;
  return {
    freeBytes: field("maxmemory_policy") === "noeviction" ? Number.POSITIVE_INFINITY : freeBytes,
    evicted: Number(field("evicted_keys")),
  };
}
