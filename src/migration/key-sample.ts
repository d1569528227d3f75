/** Estimates from a sample what the keys of a database are, and what they would take in a sidecar. */
import type { Redis } from "ioredis";
import { measureBytes } from "../core/store/stored-record.ts";
import { Glob } from "../local/redis/glob.ts";
import { prefixOf } from "../local/redis/key-patterns.ts";
import { limits as redisLimits } from "../local/redis/limits.ts";
import { databaseMark, stringName } from "../local/redis/record-layout.ts";
import { limits as protocolLimits } from "../protocol/limits.ts";
import { expiringFields, hasExpiringFields } from "./field-ttls.ts";
import { limits } from "./limits.ts";

export interface SampledKey {
  readonly key: string;
  /** It shows nothing of an id. */
  readonly prefix: string;
  readonly type: string;
  /** The memory in a sidecar. */
  readonly bytes: number;
  /** Why it cannot move, if it cannot. */
  readonly obstacle: string | undefined;
}

export const tooLarge = "a value that is too large";

export interface Sample {
  readonly keys: readonly SampledKey[];
  /** For how many keys each of them stands. */
  readonly weight: number;
}

/** How to count the items of a type, how to get some, and how many words each takes in that reply. */
const collections: Readonly<Record<string, readonly [count: string, scan: string, words: number]>> =
  { hash: ["HLEN", "HSCAN", 2], set: ["SCARD", "SSCAN", 1], zset: ["ZCARD", "ZSCAN", 2] };

/** Redis scans in the order of a hash, so the first keys are a random sample. It sends reads only. */
export async function sampleKeys(connection: Redis, pattern: string): Promise<Sample> {
  const names = new Map<string, Buffer>();
  let cursor = "0";
  do {
    const [next, page] = await connection.scanBuffer(cursor, "COUNT", limits.checkBatchKeys);
    cursor = next.toString();
    for (const key of page) names.set(key.toString("latin1"), key);
  } while (cursor !== "0" && names.size < limits.checkSampleKeys);
  const weight = cursor === "0" ? 1 : (await connection.dbsize()) / names.size;
  const glob = new Glob(Buffer.from(pattern).toString("latin1"));
  const waiting = [...names].flatMap(([name, key]) => (glob.matches(name) ? [key] : []));
  const keys: SampledKey[] = [];
  while (waiting.length > 0) {
    const batch = waiting.splice(0, limits.checkBatchKeys).map((key) => look(connection, key));
    keys.push(...(await Promise.all(batch)).flat());
  }
  return { keys, weight };
}

/** Returns nothing for a key that has ended or changed its type meanwhile. */
async function look(connection: Redis, key: Buffer): Promise<SampledKey[]> {
  const type = await connection.type(key);
  if (type === "none") return [];
  const id = key.toString("latin1");
  const found = { key: key.toString(), prefix: prefixOf(key.toString()), type };
  if (type !== "string" && collections[type] === undefined) {
    return [{ ...found, bytes: 0, obstacle: `a ${type}` }];
  }
  try {
    const { bytes, largest, names = [] } = await sizeOf(connection, key, type);
    const isLarge =
      largest > protocolLimits.sessionBytesMax || id.length > protocolLimits.redisKeyBytesMax;
    const own = measureBytes({ id, attributes: [databaseMark] });
    const expires = type === "hash" && (await hasExpiringFields(connection, key, names));
    const obstacle = isLarge ? tooLarge : expires ? expiringFields : undefined;
    return [{ ...found, bytes: own + bytes, obstacle }];
  } catch (error) {
    if (String(error).includes("WRONGTYPE")) return [];
    throw error;
  }
}

/** `largest`: the longest value that was seen. `names`: the fields or members that were. */
async function sizeOf(connection: Redis, key: Buffer, type: string) {
  const collection = collections[type];
  if (collection === undefined) {
    const largest = await connection.strlen(key);
    return { bytes: itemBytes(stringName.length + largest), largest };
  }
  const [countName, scanName, words] = collection;
  const count = Number(await connection.call(countName, key));
  const scan = [key, 0, "COUNT", limits.checkSampleItems];
  const [, texts] = (await connection.callBuffer(scanName, scan)) as [Buffer, Buffer[]];
  const lengths = texts.map(({ length }) => length);
  const mean = (words * lengths.reduce((sum, each) => sum + each, 0)) / Math.max(1, texts.length);
  // A page is half full on average.
  const paged = Math.max(0, count - protocolLimits.attributesPerSessionMax);
  const pageBytes = measureBytes({ id: "", attributes: [] }) + limits.checkPageIdBytes;
  const pagesBytes = (2 * paged * pageBytes) / redisLimits.redisPageItemsMax;
  const largest = lengths.reduce((most, each) => Math.max(most, each), 0);
  const names = texts.filter((_, at) => at % words === 0);
  return { bytes: count * itemBytes(mean) + pagesBytes, largest, names };
}

function itemBytes(textBytes: number): number {
  const attribute = { name: "", nameBytes: textBytes, value: undefined };
  return (
    measureBytes({ id: "", attributes: [attribute] }) - measureBytes({ id: "", attributes: [] })
  );
}
