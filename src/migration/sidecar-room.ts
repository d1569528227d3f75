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
 * Stops an import before it fills the sidecar. A full sidecar accepts every write by evicting other
 * keys, and the next run would mistake those for logouts.
 */
export class SidecarRoom {
  readonly #sidecar: Endpoint;
  readonly #connection: Redis;
  readonly #evictedBefore: number;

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
   * Rejects unless `bytes` more bytes fit. It also rejects after any eviction, because apps may fill
   * the sidecar meanwhile, and INFO does not show `sessions.countMax`.
   */
  async check(bytes = 0): Promise<void> {
    const { freeBytes, evicted } = await usageOf(this.#sidecar, this.#connection);
    if (evicted > this.#evictedBefore) {
      throw new OperatorError(
        "E_MIGRATION",
        `the keys do not fit: the sidecar has evicted ${evicted - this.#evictedBefore} during the import`,
        "Raise sessions.bytesMax or sessions.countMax on every node. Then run the command again " +
          "with --fresh, or the evicted keys count as deleted",
      );
    }
    if (bytes > Math.max(0, freeBytes)) {
      throw new OperatorError(
        "E_MIGRATION",
        "the keys do not fit: the import has stopped, since the sidecar would evict others for the rest",
        "Raise sessions.bytesMax on every node, to the size that import --check reports plus what " +
          "the cluster held before. Then run the command again",
      );
    }
  }
}

async function usageOf(sidecar: Endpoint, connection: Redis): Promise<Usage> {
  const info = await sidecar.ask(connection.info("memory", "stats"));
  const field = (name: string) => new RegExp(`^${name}:(\\S+)`, "m").exec(info)?.[1];
  // Sidecars of 0.3.0 show only the sum of sessions and tombstones.
  const used = Number(field("used_memory_dataset") ?? field("used_memory"));
  const freeBytes = Number(field("maxmemory")) * limits.migrationFullShare - used;
  return {
    freeBytes: field("maxmemory_policy") === "noeviction" ? Number.POSITIVE_INFINITY : freeBytes,
    evicted: Number(field("evicted_keys")),
  };
}
