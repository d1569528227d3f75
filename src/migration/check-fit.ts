/** Checks before an import which keys and commands of a Redis sessioncast supports. It only reads. */

import type { LogoutRules } from "../local/redis/key-facts.ts";
import { databaseCount } from "../local/redis/key-facts.ts";
import { reasonOf } from "../redis-connector/connector.ts";
import { type MissingCommand, missingCommands, queueUse } from "./command-usage.ts";
import type { Endpoint } from "./endpoint.ts";
import { type InspectedKey, inspectKey, tooLarge } from "./key-inspection.ts";
import { limits } from "./limits.ts";
import { prefixOfNotes } from "./notes.ts";
import { scan } from "./scan.ts";
import { UnprotectedKeys, type UnprotectedPattern } from "./unprotected-keys.ts";

/** The keys of one database with one prefix. */
export interface KeyGroup {
  readonly database: number;
  readonly prefix: string;
  readonly types: Set<string>;
  keys: number;
  bytes: number;
  /** Why the group must stay on Redis. One list is enough, since a queue needs its hashes too. */
  readonly obstacles: Set<string>;
}

export interface Fit {
  /** The groups with the most keys come first. */
  readonly groups: readonly KeyGroup[];
  readonly unprotected: readonly UnprotectedPattern[];
  /** The size of the largest string or field that an import copies. */
  readonly largestBytes: number;
  /** A string is the reason why the server shows no command statistics. */
  readonly missing: readonly MissingCommand[] | string;
}

/** If `database` is undefined, all databases that have keys are checked. */
export async function checkFit(
  redis: Endpoint,
  database: number | undefined,
  pattern: string,
  rules: LogoutRules,
  onProgress: (keys: number) => void,
): Promise<Fit> {
  try {
    const servers = await redis.primaries(0);
    const missing = await Promise.all(
      servers.flatMap((each) =>
        ["commandstats", "clients", "stats"].map((part) => each.info(part)),
      ),
    ).then(
      (reports) => (reports.join().includes("cmdstat_") ? missingCommands(reports) : "it has none"),
      reasonOf,
    );
    // Without statistics, any list may have a worker.
    const hasWorkers = typeof missing === "string" || missing.some(({ use }) => use === queueUse);
    const groups = new Map<string, KeyGroup>();
    let [seen, largestBytes] = [0, 0];
    const unknown = new UnprotectedKeys();
    for (const number of database === undefined ? (await redis.databases()).keys() : [database]) {
      for (const connection of await redis.primaries(number)) {
        // With this, Redis 7.2 and later do not count these reads for their eviction order.
        await connection.call("CLIENT", "NO-TOUCH", "ON").catch(() => {});
        const place = {
          connection,
          database: number,
          prefixOfNotes: prefixOfNotes(redis, number),
          hasWorkers,
          rules,
        };
        // Every key is read rather than a sample, because one key is enough to fail an import.
        const pages = scan(redis, connection, pattern, { count: limits.checkBatchKeys });
        for await (const page of pages) {
          const keys = (await Promise.all(page.map((key) => inspectKey(place, key)))).flat();
          addTo(groups, number, keys);
          unknown.add(keys);
          seen += keys.length;
          for (const key of keys) largestBytes = Math.max(largestBytes, key.largestBytes ?? 0);
          onProgress(seen);
        }
      }
    }
    const sorted = [...groups.values()].sort((a, b) => b.keys - a.keys);
    return { groups: sorted, unprotected: unknown.patterns, largestBytes, missing };
  } catch (error) {
    throw redis.failure(error);
  } finally {
    redis.close();
  }
}

function addTo(
  groups: Map<string, KeyGroup>,
  database: number,
  keys: readonly InspectedKey[],
): void {
  for (const { prefix: own, type, bytes, obstacle } of keys) {
    const hasRoom = groups.size < limits.checkGroupsMax || groups.has(`${database} false ${own}`);
    const prefix = hasRoom ? own : "";
    // An oversized value does not hold back its group, nor does a list among unprefixed keys.
    const isSeparate = obstacle !== undefined && (prefix === "" || obstacle === tooLarge);
    const name = `${database} ${isSeparate} ${prefix}`;
    const empty = { database, prefix, types: new Set<string>(), keys: 0, bytes: 0 };
    const group = groups.getOrInsert(name, { ...empty, obstacles: new Set() });
    group.types.add(type);
    group.keys += 1;
    group.bytes += bytes;
    if (obstacle !== undefined) group.obstacles.add(obstacle);
    if (database >= databaseCount) group.obstacles.add(`a database above ${databaseCount - 1}`);
  }
}
