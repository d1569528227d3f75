import type { Redis } from "ioredis";
import { optional } from "../redis-connector/connector.ts";
import { limits } from "./limits.ts";

export const expiringFields = "fields that expire";

/** Whether one of these fields has its own TTL. Returns undefined if the server has no field TTLs. */
export async function hasExpiringFields(
  redis: Redis,
  key: Buffer,
  fields: readonly Buffer[],
): Promise<boolean | undefined> {
  for (let at = 0; at < fields.length; at += limits.migrationItemsPerCommandMax) {
    const part = fields.slice(at, at + limits.migrationItemsPerCommandMax);
    const ttls = await optional(redis.call("HPTTL", [key, "FIELDS", part.length, ...part]));
    if (!Array.isArray(ttls)) return undefined;
    // -1 stands for a field without a TTL, and -2 for one that has gone since it was read.
    if (ttls.some((ms) => ms >= 0)) return true;
  }
  return false;
}
